/**
 * Serves `pollux topic send`, which writes messages to a topic, and `pollux topic tail`, which reads the newest
 * messages.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { v7 } from 'uuid';
import { must } from '../../../core/primitives/assert.ts';
import { sortedBy } from '../../../core/primitives/lists.ts';
import { SEARCH_LIMITS } from '../../../core/primitives/message-life.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { TAG_PROPERTY } from '../../../core/primitives/tags.ts';
import type { BrokerOf } from '../../brokers/kinds.ts';
import type { SendOrder, Sent, TailPage, TopicTailQuery } from '../../topics/messages/views.ts';
import type { FeaturePorts } from '../feature.ts';

/** Waits until this node may write that many messages to the topic `cluster/name`, under the topic's rate limit. */
export type AwaitTurn = (topic: string, count: number, perSecond: number | null) => Promise<Result<null>>;

export function turnsOf({ brokers }: FeaturePorts): AwaitTurn {
  /** For each topic that is at its rate limit, when this node may send to it again. */
  const freeMs = new Map<string, number>();
  return async (topic, count, perSecond) => {
    const nowMs = brokers.clock.now().monotonicMs;
    for (const [other, atMs] of freeMs) if (atMs <= nowMs) freeMs.delete(other);
    const waitMs = (freeMs.get(topic) ?? nowMs) - nowMs;
    if (waitMs > SEARCH_LIMITS.sendWaitMs)
      return refused('rateLimited', `Topic ${topic} has reached its rate limit. Send less.`);
    freeMs.set(topic, nowMs + waitMs + (1_000 * count) / (perSecond ?? Number.POSITIVE_INFINITY));
    await sleep(waitMs);
    return accepted(null);
  };
}

export function senderOf(
  { node }: FeaturePorts,
  awaitTurn: AwaitTurn,
): (brokerOf: BrokerOf, order: SendOrder) => Promise<Result<Sent>> {
  let turn = 0;
  return async (brokerOf, { topic, places: permitted, bodies, key, tag, by, limitPerSecond }) => {
    const places = await node.reachablePlaces(topic, permitted);
    if (!places.ok) return places;
    const first = must(places.value[0], 'a named topic has a place');
    const allowed = bodies.slice(0, Math.ceil(limitPerSecond ?? Number.POSITIVE_INFINITY));
    const messages = allowed.map((body) => ({ id: v7(), body }));
    const awaited = await awaitTurn(`${first.cluster}/${topic}`, messages.length, limitPerSecond);
    if (!awaited.ok) return awaited;
    turn += 1;
    const properties = { ...(tag && { [TAG_PROPERTY]: tag }) };
    const stored = await brokerOf(first.kind).send([first, ...places.value.slice(1)], {
      messages,
      key,
      properties,
      turn,
      by,
    });
    return stored.ok ? accepted({ ids: messages.map(({ id }) => id), ...stored.value }) : stored;
  };
}

/**
 * Reads the newest messages at all places of a topic. If a place cannot be read, its positions are returned unchanged,
 * so that the next request continues there, for example after a failover.
 */
export async function tail(
  { node }: FeaturePorts,
  brokerOf: BrokerOf,
  { topic, places: permitted, last, after }: TopicTailQuery,
): Promise<Result<TailPage>> {
  const places = await node.reachablePlaces(topic, permitted);
  if (!places.ok) return places;
  const positions = new Map(Object.entries(after ?? {}));
  const { messages, problems }: Omit<TailPage, 'next'> = { messages: [], problems: [] };
  await Promise.all(
    places.value.map(async (place) => {
      const { kind, group } = place;
      const queues = await brokerOf(kind).tail(place, { last, after: positions.get(group) });
      if (!queues.ok) return void problems.push(queues.refusal);
      for (const { skipped } of queues.value)
        if (skipped !== undefined) problems.push({ code: 'limitReached', message: skipped });
      positions.set(
        group,
        queues.value.map(({ next }) => next),
      );
      messages.push(
        ...queues.value.flatMap((one, queue) =>
          one.messages.map((message) => ({ ...message, group, queue })),
        ),
      );
    }),
  );
  const leftOut = after === undefined ? Math.max(0, messages.length - last) : 0;
  return accepted({
    messages: sortedBy(messages, ({ wallMs }) => wallMs).slice(leftOut),
    next: Object.fromEntries(positions),
    problems,
  });
}

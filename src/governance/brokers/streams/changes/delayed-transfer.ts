/**
 * Delayed messages may wait for a year, so those of a queue that is being removed are moved to a queue that
 * remains.
 */
import { z } from 'zod';
import { must } from '../../../../core/primitives/assert.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { delayedKey } from '../../../../core/streams/delayed.ts';
import { streamKey } from '../../../../core/streams/keys.ts';
import { FIND_DELAYED_SCRIPT, WITH_BYTES_SCRIPT } from '../../../../core/streams/queue-changes.ts';
import { recordedTime } from '../clock-watch.ts';
import { allOf, integerReply, type MasterSession, script } from '../master-session.ts';
import { confirm } from './cuts.ts';
import type { ChangingTopic, QueueSurvey, SessionOf } from './survey.ts';

/**
 * One page of delayed messages: the next cursor, and sorted set members with their scores. The members are binary,
 * decoded as one character per byte.
 */
const pageReply = z.tuple([z.string(), z.array(z.tuple([z.string(), z.string()]))]);
const prefixOf = (stream: string): string => `${stream.length}:${stream}`;

/**
 * Moves the delayed messages of the `retiring` queues to queues that remain. Each message is confirmed by the
 * target's slaves before it is removed from the source. An interruption may duplicate a message, but never loses
 * one.
 */
export async function transferDelayed(
  topic: ChangingTopic,
  source: MasterSession,
  retiring: readonly QueueSurvey[],
  sessionOf: SessionOf,
): Promise<Result<unknown>> {
  const key = delayedKey(topic.cluster);
  const prefixes = retiring.map((queue) => prefixOf(queue.key));
  const targets = topic.change.to.flatMap(({ group, writeQueues }) =>
    Array.from({ length: writeQueues }, (_, queue) => ({
      group,
      stream: streamKey(topic.cluster, topic.name, queue),
    })),
  );
  const times = new Map<MasterSession, ReturnType<typeof recordedTime>>();
  const timeAt = (session: MasterSession): ReturnType<typeof recordedTime> => {
    const time = times.get(session) ?? recordedTime(session);
    times.set(session, time);
    return time;
  };
  const copy = async ([member, score]: readonly [string, string]): Promise<Result<MasterSession>> => {
    const at = prefixes.findIndex((prefix) => member.startsWith(prefix));
    const { group, stream } = must(targets[at % targets.length], 'a topic has a write queue');
    const target = await sessionOf(group);
    if (!target.ok) return target;
    const fields = member.slice(prefixes[at]?.length);
    const [from, to] = await Promise.all([timeAt(source), timeAt(target.value)]);
    if (!from.ok) return from;
    if (!to.ok) return to;
    // A score is in microseconds of its own master's clock.
    const due = String(Number(score) + (to.value.offsetMs - from.value.offsetMs) * 1_000);
    const added = await target.value.ask(
      script(WITH_BYTES_SCRIPT, [key], ['ZADD', due, prefixOf(stream) + fields]),
      integerReply,
    );
    return added.ok ? target : added;
  };
  for (let cursor = '0'; ; ) {
    const page = await source.ask(script(FIND_DELAYED_SCRIPT, [key], [cursor, ...prefixes]), pageReply);
    if (!page.ok) return page;
    const [next, found] = page.value;
    const copied = await allOf(found.map(copy));
    if (!copied.ok) return copied;
    const confirmed = await allOf([...new Set(copied.value)].map(confirm));
    if (!confirmed.ok) return confirmed;
    const removed = await allOf(
      found.map(([member]) => source.ask(script(WITH_BYTES_SCRIPT, [key], ['ZREM', member]), integerReply)),
    );
    if (!removed.ok) return removed;
    // The script also returns cursor 0 for an incomplete first page, so that case needs another pass.
    if (next === '0' && (cursor !== '0' || found.length === 0)) return accepted(null);
    cursor = next;
  }
}

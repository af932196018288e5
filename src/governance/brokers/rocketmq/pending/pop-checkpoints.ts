/**
 * Finds the messages that POP consumers have fetched, and may not have acknowledged. A POP request advances the group's
 * offset at once, and stores a checkpoint as a timer. When the checkpoint falls due, the broker's revive service copies
 * the unacknowledged messages to the group's retry topic, unless their topic has been deleted.
 *
 * Acknowledgements are not read. A checkpoint counts until the revive service has passed it, and then the retry topic
 * shows what is left.
 */
import { z } from 'zod';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { popRetryTopics, RETRY_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { requestModesSchema } from '../../../../rocketmq/wire/messages/admin.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import { parseBody } from '../../../../rocketmq/wire/parse.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import { askForEach, readExtents, readMembers } from '../requests.ts';
import { readEntries, viewMessage } from '../stored-messages.ts';
import { Sweep, type Swept } from './sweep.ts';
import { POP_TAGS_CODES, TIMER_TOPIC, type TimerWheel } from './timer-wheel.ts';
import { type BrokerProperties, boundsOf, type RetiringTopic } from './topic-on-set.ts';

const { sweep: LIMITS, popInvisibleMs: INVISIBLE_MS } = GOVERNANCE_LIMITS;
const REVIVE_PREFIX = 'rmq_sys_REVIVE_LOG_';
const REVIVE_GROUP = 'CID_RMQ_SYS_REVIVE_GROUP';

/** RocketMQ's `PopCheckPoint`: the topic, the consumer group, the time of the request and the invisible time. */
const checkpointSchema = z
  .object({ t: z.string(), c: z.string(), pt: z.number(), it: z.number() })
  .transform(({ t, c, pt, it }) => ({ topic: t, consumerGroup: c, dueWallMs: pt + it }));

export type PopCheckpoint = z.output<typeof checkpointSchema>;

function checkpointIn({ body }: StoredMessage): PopCheckpoint | null {
  const parsed = parseBody(checkpointSchema, body);
  return parsed.kind === 'damaged' ? null : parsed.value;
}

/**
 * The topic's consumer groups, without those that are known to pull. Only a push consumer subscribes to its group's
 * retry topic, and it pulls unless the broker tells it to use POP.
 */
export async function possiblePopReaders(
  { master, topic, readers }: RetiringTopic,
  properties: BrokerProperties,
): Promise<Result<string[]>> {
  const groups = await askForEach(readers, async (name) => {
    const members = await readMembers(master, name);
    if (!members.ok) return members;
    return accepted({ name, isPush: members.value.subscriptionTable.has(RETRY_PREFIX + name) });
  });
  if (!groups.ok) return groups;
  if (!groups.value.some(({ isPush }) => isPush)) return accepted([...readers]);
  const modes = await master.read(requestModesSchema, { code: ADMIN_REQUEST.getAllRequestModes });
  if (!modes.ok) return modes;
  const modeOf = (name: string): string | undefined =>
    modes.value.messageRequestModeMap.get(topic)?.get(name)?.mode ??
    properties.get('defaultMessageRequestMode');
  return accepted(
    groups.value.flatMap(({ name, isPush }) => (isPush && modeOf(name) === 'PULL' ? [] : name)),
  );
}

export class PopCheckpoints {
  readonly #sweep = new Sweep<PopCheckpoint>();
  /**
   * For each revive queue, the offset before which no checkpoint waits. The service commits only the offsets of
   * checkpoints, so the acknowledgements after the last one look unread for ever.
   */
  readonly #revivedOffsets = new Map<number, number>();

  /** Continues the search for the checkpoints of `groups`. `key` is as for `Sweep.advance`. */
  async advance(
    at: RetiringTopic,
    groups: readonly string[],
    { properties, wheel }: { readonly properties: BrokerProperties; readonly wheel: TimerWheel },
    key: string,
  ): Promise<Result<Swept<PopCheckpoint>>> {
    const { master, topic, sdkReaders } = at;
    const reviveTopic = REVIVE_PREFIX + properties.get('brokerClusterName');
    const waiting = await this.#firstWaiting(at, reviveTopic);
    if (!waiting.ok) return waiting;
    const revivedWallMs = Math.min(wheel.readWallMs, ...waiting.value) - LIMITS.dueSlackMs;
    const isSdk = groups.every((name) => sdkReaders.includes(name));
    const invisibleMs = isSdk ? INVISIBLE_MS.sdk : INVISIBLE_MS.any;
    const start = await master.readNumber('offset', {
      code: ADMIN_REQUEST.searchOffset,
      fields: { topic: TIMER_TOPIC, queueId: 0, timestamp: Math.max(0, revivedWallMs - invisibleMs) },
    });
    if (!start.ok) return start;
    const bounds = await boundsOf(master, TIMER_TOPIC);
    if (!bounds.ok) return bounds;
    return this.#sweep.advance(master, `${key} ${groups}`, [
      {
        ...bounds.value,
        name: `checkpoints of ${invisibleMs} ms`,
        from: start.value,
        readsTag: (tagsCode) => tagsCode === POP_TAGS_CODES.ck,
        identify(message) {
          const found = checkpointIn(message);
          if (found === null) return null;
          return [topic, ...popRetryTopics(found.consumerGroup, topic)].includes(found.topic) ? found : null;
        },
        isPending: ({ consumerGroup, dueWallMs }) =>
          dueWallMs > revivedWallMs && groups.includes(consumerGroup),
      },
    ]);
  }

  /** For each revive queue in which a checkpoint waits, a time before which the service has passed all checkpoints. */
  async #firstWaiting({ master, offsets }: RetiringTopic, reviveTopic: string): Promise<Result<number[]>> {
    const extents = await readExtents(master, reviveTopic);
    if (!extents.ok) return extents;
    const committed = offsets.get(`${reviveTopic}@${REVIVE_GROUP}`);
    const times = await askForEach(extents.value, async ([queue, { minOffset, maxOffset }]) => {
      const next = (committed?.get(String(queue)) ?? -1) + 1;
      const from = Math.max(minOffset, next, this.#revivedOffsets.get(queue) ?? 0);
      const until = Math.min(maxOffset, from + LIMITS.entriesPerRequest);
      const entries = await readEntries(master, reviveTopic, queue, from, until);
      if (!entries.ok) return entries;
      const checkpoint = entries.value.find(({ tagsCode }) => tagsCode === POP_TAGS_CODES.ck);
      if (checkpoint === undefined) this.#revivedOffsets.set(queue, until);
      const first = checkpoint ?? (until < maxOffset ? entries.value.at(-1) : undefined);
      if (first === undefined) return accepted([]);
      const message = await viewMessage(master, reviveTopic, first.physicOffset);
      if (!message.ok) return message;
      // A late wheel stores a record long after it was due. Each record keeps its due time in this property.
      const dueWallMs = Number(message.value.properties.get('TIMER_OUT_MS'));
      return accepted([dueWallMs > 0 ? dueWallMs : message.value.storedWallMs]);
    });
    return times.ok ? accepted(times.value.flat()) : times;
  }
}

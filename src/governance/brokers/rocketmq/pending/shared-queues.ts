/** The queues, other than its own, in which a topic's messages wait at a master, and how to recognise them there. */
import { nextOutside } from '../../../../core/primitives/offset-sets.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { DEAD_LETTER_PREFIX, RETRY_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { delayOffsetsSchema } from '../../../../rocketmq/wire/messages/admin.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import { CHECKER, HALF_TOPIC } from '../messages/transactions.ts';
import { SCHEDULE_TOPIC } from '../old-queues.ts';
import { askForEach, readExtents } from '../requests.ts';
import { hasFailedIn, settledOffsets } from '../stored-messages.ts';
import type { SweptQueue } from './sweep.ts';
import { POP_TAGS_CODES, TIMER_TOPIC, type TimerWheel } from './timer-wheel.ts';
import { boundsOf, type RetiringTopic } from './topic-on-set.ts';

export type PendingRecord =
  | { readonly kind: 'transaction' | 'delayed' }
  | { readonly kind: 'timer'; readonly dueWallMs: number }
  | { readonly kind: 'retry' | 'deadLetter'; readonly consumerGroup: string };

type Queues = Promise<Result<SweptQueue<PendingRecord>[]>>;

/** A broker writes such a message to the queue that its producer chose, whether or not the topic still has that queue. */
const isForOldQueue = ({ topic, oldQueues }: RetiringTopic, { properties }: StoredMessage): boolean =>
  properties.get('REAL_TOPIC') === topic && (oldQueues?.includes(Number(properties.get('REAL_QID'))) ?? true);

/** The broker's checker passes a half message once its transaction has ended, or once it has stored the message again. */
async function halfMessages(at: RetiringTopic): Queues {
  const bounds = await boundsOf(at.master, HALF_TOPIC);
  if (!bounds.ok) return bounds;
  return accepted([
    {
      ...bounds.value,
      name: HALF_TOPIC,
      from: at.offsets.get(CHECKER)?.get('0') ?? 0,
      identify: (message) => (isForOldQueue(at, message) ? { kind: 'transaction' } : null),
    },
  ]);
}

/** The timers that the wheel's count omits: those that are not filed yet, or all of them once that count shows none. */
async function uncountedTimers(at: RetiringTopic, wheel: TimerWheel | null): Queues {
  if (wheel === null) return accepted([]);
  const bounds = await boundsOf(at.master, TIMER_TOPIC);
  if (!bounds.ok) return bounds;
  const unfiled: SweptQueue<PendingRecord> = {
    ...bounds.value,
    name: 'unfiled timers',
    from: wheel.filedOffset,
    identify: (message) =>
      isForOldQueue(at, message)
        ? { kind: 'timer', dueWallMs: Number(message.properties.get('TIMER_OUT_MS')) }
        : null,
  };
  const count = wheel.countOf(at.topic);
  if (count === null || count > 0) return accepted([unfiled]);
  const deliveredWallMs = wheel.readWallMs - GOVERNANCE_LIMITS.sweep.dueSlackMs;
  const filed: SweptQueue<PendingRecord> = {
    ...unfiled,
    name: 'filed timers',
    from: 0,
    until: wheel.filedOffset,
    // A busy set stores millions of POP's records a day.
    readsTag: (tagsCode) => !Object.values<number>(POP_TAGS_CODES).includes(tagsCode),
    isPending: (found) => found.kind === 'timer' && found.dueWallMs > deliveredWallMs,
  };
  return accepted([unfiled, filed]);
}

/** The delay levels hold the producers' delayed messages, and the retries of push consumers until they are due. */
async function delayLevels(at: RetiringTopic, delivered: ReadonlyMap<string, number>): Queues {
  const extents = await readExtents(at.master, SCHEDULE_TOPIC);
  if (!extents.ok) return extents;
  const identify = (message: StoredMessage): PendingRecord | null => {
    if (isForOldQueue(at, message)) return { kind: 'delayed' };
    const target = message.properties.get('REAL_TOPIC') ?? '';
    if (at.oldQueues !== null || !target.startsWith(RETRY_PREFIX)) return null;
    const consumerGroup = target.slice(RETRY_PREFIX.length);
    return hasFailedIn(at.topic, consumerGroup, message) ? { kind: 'retry', consumerGroup } : null;
  };
  const levels = [...extents.value].sort(([one], [other]) => one - other);
  return accepted(
    levels.map(([queue, { minOffset, maxOffset }]) => ({
      name: `${SCHEDULE_TOPIC} ${queue}`,
      topic: SCHEDULE_TOPIC,
      queue,
      oldest: minOffset,
      from: delivered.get(String(queue + 1)) ?? 0,
      until: maxOffset,
      identify,
      isPending: (found) => found.kind !== 'retry' || at.readers.includes(found.consumerGroup),
    })),
  );
}

async function retries(at: RetiringTopic, consumerGroup: string): Queues {
  const topic = RETRY_PREFIX + consumerGroup;
  const extents = await readExtents(at.master, topic);
  if (!extents.ok) return extents;
  return accepted(
    [...extents.value].map(([queue, { minOffset, maxOffset }]) => ({
      name: `${topic} ${queue}`,
      topic,
      queue,
      oldest: minOffset,
      from: at.offsets.get(`${topic}@${consumerGroup}`)?.get(String(queue)) ?? 0,
      until: maxOffset,
      identify: (message) =>
        hasFailedIn(at.topic, consumerGroup, message) ? { kind: 'retry', consumerGroup } : null,
    })),
  );
}

async function deadLetters(at: RetiringTopic, consumerGroup: string): Queues {
  const topic = DEAD_LETTER_PREFIX + consumerGroup;
  const extents = await readExtents(at.master, topic);
  if (!extents.ok) return extents;
  const extent = extents.value.get(0);
  if (extent === undefined) return accepted([]);
  const record = at.settledLetters.find((one) => one.consumerGroup === consumerGroup);
  const settled = await settledOffsets(at.master, record, extent);
  if (!settled.ok) return settled;
  return accepted([
    {
      name: topic,
      topic,
      queue: 0,
      oldest: extent.minOffset,
      from: nextOutside(settled.value, extent.minOffset),
      until: extent.maxOffset,
      identify: (message) =>
        hasFailedIn(at.topic, consumerGroup, message) ? { kind: 'deadLetter', consumerGroup } : null,
      isSettled: (offset) => nextOutside(settled.value, offset) !== offset,
    },
  ]);
}

/** Takes the snapshot for a sweep. Retries and dead letters matter only if the topic leaves the set. */
export async function sharedQueuesOf(at: RetiringTopic, wheel: TimerWheel | null): Queues {
  const delivered = await at.master.read(delayOffsetsSchema, { code: ADMIN_REQUEST.getAllDelayOffsets });
  if (!delivered.ok) return delivered;
  const groups = at.oldQueues === null ? at.readers : [];
  const reads = [
    () => halfMessages(at),
    () => uncountedTimers(at, wheel),
    () => delayLevels(at, delivered.value.offsetTable),
    ...groups.flatMap((name) => [() => retries(at, name), () => deadLetters(at, name)]),
  ];
  const queues = await askForEach(reads, (read) => read());
  return queues.ok ? accepted(queues.value.flat()) : queues;
}

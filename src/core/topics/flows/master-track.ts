/**
 * What the successive readings of one broker group show: rates, and how long a queue has stalled. Such durations
 * are sums of the intervals that were observed, so the time of a failover or an outage is never part of them.
 */
import type { ConsumerReading, QueuePosition, Reading, TopicReading } from '../readings.ts';
import { type CommitWindow, isOverdue, type Lag, NEW_WINDOW, nextWindow } from './commit-window.ts';
import { FLOW_LIMITS } from './limits.ts';
import { type Meter, metered, NO_METER } from './meter.ts';

type QueueTrack = {
  readonly written: number;
  /** The growth of `written` in the last interval. Null if the two samples cannot be compared. */
  readonly growth: number | null;
  readonly meter: Meter;
};

/**
 * Unread messages that a group has lost. The evidence is often gone by the next sample, because a stock consumer resets an
 * offset that is out of range, so a loss is remembered. `atMs` and `offset` are those of the last sample that showed it.
 */
export type Loss = {
  readonly name: 'offsetBeyondEnd' | 'messagesDropped' | 'messagesVanished';
  readonly offset: number | null;
  readonly messages: number;
  readonly atMs: number;
};

export type PositionTrack = QueuePosition & {
  readonly loss?: Loss | undefined;
  /** The most messages that the group has been seen to be done with, on the scale of the queue's `written`. */
  readonly done: number;
  readonly meter: Meter;
  /** How long messages have waited while the group acknowledged none. */
  readonly stalledMs: number;
  /** Only for a group that has had members which commit in batches. */
  readonly window?: CommitWindow | undefined;
  /** The time since the last interval of such a group's `meter` ended. Undefined until a commit has been seen. */
  readonly unmeteredMs?: number | undefined;
  /** While such a group's next commit is not overdue, causes and alerts go by what its last commit left. */
  readonly atCommit?: Lag | undefined;
};

export type ConsumerTrack = Omit<ConsumerReading, 'queues'> & {
  readonly atMs: number;
  readonly positions: ReadonlyMap<number, PositionTrack>;
  readonly pausedAtMs: number | null;
  readonly rewoundAtMs: number | null;
  readonly readAtMs: number | null;
  readonly hadMembers: boolean;
  readonly withoutMembersMs: number;
};

export type TopicTrack = Omit<TopicReading, 'queues' | 'consumers'> & {
  readonly atMs: number;
  readonly firstAtMs: number;
  readonly queues: ReadonlyMap<number, QueueTrack>;
  readonly consumers: ReadonlyMap<string, ConsumerTrack>;
  readonly writtenAtMs: number | null;
  readonly idleMs: number;
};

export type MasterTrack = Omit<Reading, 'topics'> & {
  readonly topics: ReadonlyMap<string, TopicTrack>;
  readonly intervalMs: number;
  /** The time of the first sample after the last change of master or outage. */
  readonly disturbedAtMs: number | null;
};

/** The time from one reading to the next. `intervalMs` is 0 if their counters cannot be compared. */
type Step = {
  readonly atMs: number;
  readonly intervalMs: number;
  readonly keepsAbsent: boolean;
  readonly skippedGroups: Reading['skippedGroups'];
  readonly committers: ReadonlySet<string>;
  /** The topic was deleted and created again in between. */
  readonly isRecreated?: boolean;
};

type CommitStep = {
  readonly growth: number | null;
  readonly intervalMs: number;
  readonly commitsInBatches: boolean;
  /** The queue's reader has committed in this interval, here or in another queue. */
  readonly hasReaderCommitted: boolean;
};

/** A long backlog may be an estimate, so a position may seem to fall back by this much. */
const jitterOf = (growth: number): number => 2 + growth / 20;

function nextLoss(
  before: PositionTrack | undefined,
  { offset, fault }: QueuePosition,
  done: number,
  { atMs, isRecreated }: Step,
): Loss | undefined {
  if (offset === undefined) return undefined;
  if (fault?.kind === 'beyondEnd')
    return { name: 'offsetBeyondEnd', offset: fault.offset, messages: 0, atMs };
  if (fault !== undefined)
    return { name: 'messagesDropped', offset, messages: fault.bound - fault.offset, atMs };
  if (before === undefined) return undefined;
  if (isRecreated && before.backlog > 0)
    return { name: 'messagesVanished', offset, messages: before.backlog, atMs };
  const loss =
    before.loss !== undefined && atMs - before.loss.atMs < FLOW_LIMITS.lossMs ? before.loss : undefined;
  // Without an offset, the group's position is the oldest message, which only a removal moves.
  const removed = offset === null && before.offset === null ? done - before.done : 0;
  if (removed > 0)
    return { name: 'messagesDropped', offset, messages: removed + (loss?.messages ?? 0), atMs };
  if (loss?.name !== 'offsetBeyondEnd') return loss;
  // New messages bring the end up to the offset, and are passed over all the same. Only moving the offset back helps.
  if (offset === loss.offset) return { ...loss, atMs };
  return (offset ?? 0) < (loss.offset ?? 0) ? undefined : loss;
}

function nextPosition(
  before: PositionTrack | undefined,
  position: QueuePosition,
  { written, growth }: Pick<QueueTrack, 'written' | 'growth'>,
  step: Step,
  isPaused: boolean,
): PositionTrack {
  const { intervalMs } = step;
  const { queue, backlog, oldestAgeMs, readers, offset, fault } = position;
  let done = position.done ?? written - backlog;
  let meter = before?.meter ?? NO_METER;
  let stalledMs = backlog === 0 || isPaused ? 0 : (before?.stalledMs ?? 0);
  if (before !== undefined && growth !== null && intervalMs > 0) {
    const isRewound = done < before.done - jitterOf(growth);
    if (!isRewound) done = Math.max(done, before.done);
    // The interval of a rewind says nothing about the group's speed.
    if (!isRewound) meter = metered(meter, intervalMs, done - before.done);
    const isStalled = done === before.done && before.backlog > 0 && backlog > 0 && !isPaused;
    stalledMs = isStalled ? stalledMs + intervalMs : 0;
  }
  const loss = nextLoss(before, position, position.done ?? written - backlog, step);
  return { queue, backlog, oldestAgeMs, readers, offset, fault, loss, done, meter, stalledMs };
}

/**
 * A member commits all its queues at once. So each of its commits ends an interval in all of them, also in those that it has let
 * rest. Otherwise a resting queue would keep the rate of its last turn, and the sum would count the member several times.
 */
function meteredByCommits(
  before: PositionTrack,
  next: PositionTrack,
  window: CommitWindow,
  { intervalMs, hasReaderCommitted }: CommitStep,
): Pick<PositionTrack, 'meter' | 'unmeteredMs'> {
  const endsInterval = window.waitedMs === 0 || hasReaderCommitted;
  // The first commit that is seen covers an unknown time, so it gives no rate.
  if (before.unmeteredMs === undefined)
    return { meter: metered(before.meter, intervalMs, 0), unmeteredMs: endsInterval ? 0 : undefined };
  const unmeteredMs = before.unmeteredMs + intervalMs;
  if (endsInterval)
    return {
      meter: metered(before.meter, unmeteredMs, Math.max(0, next.done - before.done)),
      unmeteredMs: 0,
    };
  const hasStopped = isOverdue({ ...window, waitedMs: unmeteredMs });
  return { meter: hasStopped ? metered(NO_METER, unmeteredMs, 0) : before.meter, unmeteredMs };
}

/** Replaces the rate and the stall of `next`, which follow from one interval, by those that follow from the group's commits. */
function overCommits(
  before: PositionTrack | undefined,
  next: PositionTrack,
  step: CommitStep,
): PositionTrack {
  const { growth, intervalMs, commitsInBatches } = step;
  if (before === undefined || (!commitsInBatches && before.window === undefined)) return next;
  const earlier = before.window ?? NEW_WINDOW;
  const isComparable = growth !== null && intervalMs > 0;
  const hasCommitted = isComparable && next.done !== before.done;
  // The window also runs while the group has no such member, so that one which keeps restarting is found out.
  const window = isComparable ? nextWindow(earlier, next, { intervalMs, growth, hasCommitted }) : earlier;
  const { meter, unmeteredMs } = isComparable ? meteredByCommits(before, next, window, step) : before;
  if (!commitsInBatches) return { ...next, window, unmeteredMs };
  return isOverdue(window)
    ? { ...next, window, meter, unmeteredMs, stalledMs: window.waitedMs }
    : { ...next, window, meter, unmeteredMs, stalledMs: 0, atCommit: window.atCommit ?? undefined };
}

/** If a queue's readers are unknown, its consumer group counts as one member. */
const readerKeysOf = (consumerGroup: string, { readers }: QueuePosition): string[] =>
  readers?.map(({ member }) => `${consumerGroup} ${member}`) ?? [consumerGroup];

/** The members that commit in batches, and have done so in any topic since the last reading. */
function committersIn({ topics }: Reading, before: MasterTrack | undefined): Set<string> {
  const committers = new Set<string>();
  for (const { topic, queues, consumers } of topics) {
    for (const { consumerGroup, commitsInBatches, queues: positions } of consumers) {
      if (!commitsInBatches) continue;
      const earlier = before?.topics.get(topic)?.consumers.get(consumerGroup)?.positions;
      const ends = new Map(queues.map(({ queue, written }) => [queue, written]));
      const advanced = positions.filter(
        ({ queue, done, backlog }) =>
          (done ?? (ends.get(queue) ?? 0) - backlog) > (earlier?.get(queue)?.done ?? Infinity),
      );
      for (const key of advanced.flatMap((position) => readerKeysOf(consumerGroup, position)))
        committers.add(key);
    }
  }
  return committers;
}

/** Whether the group acknowledged something in the last interval that was measured. */
export const hasAdvanced = ({ meter }: PositionTrack): boolean => (meter[1] ?? 0) > 0;

function nextConsumer(
  before: ConsumerTrack | undefined,
  {
    consumerGroup,
    members,
    namesakes,
    isPaused,
    deadLetters,
    commitsInBatches = false,
    queues: read,
  }: ConsumerReading,
  queues: TopicTrack['queues'],
  step: Step,
): ConsumerTrack {
  const { atMs, intervalMs } = step;
  const positions = new Map<number, PositionTrack>();
  let rewoundAtMs = before?.rewoundAtMs ?? null;
  // A group that keeps seeking back must not have its backlog excused for ever.
  const mayRewind = intervalMs > 0 && atMs - (rewoundAtMs ?? -Infinity) > FLOW_LIMITS.recoveryMs;
  for (const position of read) {
    const queue = queues.get(position.queue) ?? { written: 0, growth: null };
    const earlier = before?.positions.get(position.queue);
    const next = nextPosition(earlier, position, queue, step, isPaused);
    const hasReaderCommitted =
      commitsInBatches && readerKeysOf(consumerGroup, position).some((key) => step.committers.has(key));
    const measured = overCommits(earlier, next, {
      growth: queue.growth,
      // A paused group has nothing to commit, so its next commit does not become overdue.
      intervalMs: isPaused ? 0 : intervalMs,
      commitsInBatches: commitsInBatches && !isPaused,
      hasReaderCommitted,
    });
    // In a skip pollux has moved the offset, and the group has consumed nothing. Its rate is measured anew.
    const isSkipped = step.skippedGroups?.includes(consumerGroup) === true;
    positions.set(position.queue, isSkipped ? { ...measured, meter: NO_METER } : measured);
    const isComparable = earlier !== undefined && queue.growth !== null && !position.isEstimate;
    if (mayRewind && isComparable && next.done < earlier.done) rewoundAtMs = atMs;
  }
  const hasMembers = (members?.length ?? 0) > 0;
  const emptyMs = members?.length === 0 && before?.members?.length === 0 ? intervalMs : 0;
  return {
    consumerGroup,
    members,
    namesakes,
    isPaused,
    deadLetters,
    atMs,
    positions,
    pausedAtMs: isPaused ? atMs : (before?.pausedAtMs ?? null),
    rewoundAtMs,
    readAtMs: [...positions.values()].some(hasAdvanced) ? atMs : (before?.readAtMs ?? null),
    hadMembers: hasMembers || before?.hadMembers === true,
    withoutMembersMs: hasMembers || isPaused ? 0 : (before?.withoutMembersMs ?? 0) + emptyMs,
  };
}

/** The step for a topic or consumer group. One that the previous reading lacked has no interval. */
const stepFrom = (before: { readonly atMs: number } | undefined, step: Step): Step =>
  before !== undefined && Math.abs(step.atMs - before.atMs - step.intervalMs) < 1
    ? step
    : { ...step, intervalMs: 0 };

function nextTopic(before: TopicTrack | undefined, reading: TopicReading, step: Step): TopicTrack {
  const { atMs, intervalMs } = step;
  const queues = new Map<number, QueueTrack>();
  let isWritten = false;
  for (const { queue, written } of reading.queues) {
    const earlier = before?.queues.get(queue);
    // A counter falls when its queue is deleted and created again.
    const isComparable = earlier !== undefined && intervalMs > 0 && written >= earlier.written;
    const growth = isComparable ? written - earlier.written : null;
    const meter = earlier?.meter ?? NO_METER;
    queues.set(queue, {
      written,
      growth,
      meter: growth === null ? meter : metered(meter, intervalMs, growth),
    });
    isWritten ||= (growth ?? 0) > 0;
  }
  const consumers = new Map(step.keepsAbsent ? before?.consumers : []);
  const { incarnation } = reading;
  const ofTopic =
    incarnation === (before?.incarnation ?? incarnation) ? step : { ...step, isRecreated: true };
  for (const consumer of reading.consumers) {
    const earlier = before?.consumers.get(consumer.consumerGroup);
    consumers.set(
      consumer.consumerGroup,
      nextConsumer(earlier, consumer, queues, stepFrom(earlier, ofTopic)),
    );
  }
  return {
    topic: reading.topic,
    incarnation,
    hotKey: reading.hotKey,
    overdueMs: reading.overdueMs,
    atMs,
    queues,
    consumers,
    meanBytes: reading.meanBytes ?? before?.meanBytes ?? null,
    firstAtMs: before?.firstAtMs ?? atMs,
    writtenAtMs: isWritten ? atMs : (before?.writtenAtMs ?? null),
    idleMs: isWritten ? 0 : (before?.idleMs ?? 0) + intervalMs,
  };
}

/** `hasFailed`: an attempt to sample the master has failed since `before`. */
export function nextMaster(
  before: MasterTrack | undefined,
  reading: Reading,
  hasFailed: boolean,
): MasterTrack {
  const { atMs } = reading;
  const { outageMs, graceMs } = FLOW_LIMITS.byKind[reading.kind];
  const gapMs = atMs - (before?.atMs ?? atMs);
  const isDisturbed =
    before !== undefined && (before.master !== reading.master || (hasFailed && gapMs > outageMs));
  const disturbedAtMs = isDisturbed ? atMs : (before?.disturbedAtMs ?? null);
  // A new master of RocketMQ may lack topics and groups until they are restored. They must not look deleted.
  const keepsAbsent = disturbedAtMs !== null && atMs - disturbedAtMs < graceMs;
  const step = {
    atMs,
    intervalMs: isDisturbed ? 0 : gapMs,
    keepsAbsent,
    skippedGroups: reading.skippedGroups,
    committers: committersIn(reading, before),
  };
  const topics = new Map(keepsAbsent ? before?.topics : []);
  // A topic that could not be read keeps its last figures, which then count as missing.
  for (const { topic, overdueMs } of reading.failed ?? []) {
    const earlier = before?.topics.get(topic);
    if (earlier === undefined) continue;
    // Only a new sample can confirm an overdue message. The rates are dropped, so that they do not pass for current.
    topics.set(topic, overdueMs === undefined ? earlier : { ...earlier, atMs, overdueMs, queues: new Map() });
  }
  for (const topic of reading.topics) {
    const earlier = before?.topics.get(topic.topic);
    topics.set(topic.topic, nextTopic(earlier, topic, stepFrom(earlier, step)));
  }
  return { ...reading, topics, intervalMs: step.intervalMs, disturbedAtMs };
}

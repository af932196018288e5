/**
 * Derives rates, and how long each queue has been stalled, from the successive readings of one master. A duration is
 * the sum of the sampling intervals that were observed, so it never includes the time of a failover or an outage.
 */
import type { ConsumerReading, QueuePosition, Reading, TopicReading } from '../readings.ts';
import { type CommitWindow, type ConsumerLag, isOverdue, NEW_WINDOW, nextWindow } from './commit-window.ts';
import { FLOW_LIMITS } from './limits.ts';
import { metered, NO_METER, type RateMeter } from './meter.ts';
import { nextRetryTrack, type RetryTrack } from './retries.ts';

type QueueTrack = {
  readonly written: number;
  /** The growth of `written` in the last interval. Null if the two samples cannot be compared. */
  readonly growth: number | null;
  readonly meter: RateMeter;
};

/**
 * Unread messages that a consumer group has lost. A loss is remembered, because a stock consumer resets an offset that
 * is out of range, and the next sample then no longer shows the loss. `atMs` and `offset` come from the last sample
 * that showed it.
 */
export type MessageLoss = {
  readonly name: 'offsetBeyondEnd' | 'messagesDropped' | 'messagesVanished';
  readonly offset: number | null;
  readonly messages: number;
  readonly atMs: number;
};

export type PositionTrack = QueuePosition & {
  readonly loss?: MessageLoss | undefined;
  /**
   * The highest count of acknowledged messages that a sample has shown for the group. It counts from the same origin as
   * the queue's `written`.
   */
  readonly done: number;
  readonly meter: RateMeter;
  /** How long messages have waited while the group acknowledged none. */
  readonly stalledMs: number;
  /**
   * The group's recent commits. They are tracked only if the group has had members that commit their offsets in
   * batches.
   */
  readonly window?: CommitWindow | undefined;
  /**
   * For a group that commits in batches, the time that has passed since the last interval was added to `meter`. It is
   * undefined until a commit has been seen.
   */
  readonly unmeteredMs?: number | undefined;
  /**
   * For a group that commits in batches, the backlog just after its last commit. Causes and alerts use it instead of
   * the current backlog, until the next commit is overdue.
   */
  readonly atCommit?: ConsumerLag | undefined;
};

export type ConsumerTrack = Omit<ConsumerReading, 'queues' | 'retryQueue'> & {
  readonly atMs: number;
  readonly retryQueue: RetryTrack | undefined;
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

/**
 * Describes the interval between two readings. `intervalMs` is 0 if the counters of the two readings cannot be
 * compared.
 */
type Step = {
  readonly atMs: number;
  readonly intervalMs: number;
  readonly keepsAbsent: boolean;
  readonly skippedGroups: Reading['skippedGroups'];
  readonly committers: ReadonlySet<string>;
  /** Whether the topic was deleted and created again between the two readings. */
  readonly isRecreated?: boolean;
};

type CommitStep = {
  readonly growth: number | null;
  readonly intervalMs: number;
  readonly commitsInBatches: boolean;
  /** Whether the member that reads this queue has committed in this interval, in this queue or in any other. */
  readonly hasReaderCommitted: boolean;
};

/**
 * How many messages a group's position may seem to move back without counting as a rewind. The position is derived from
 * the backlog, and the size of a large backlog may be an estimate.
 */
const jitterOf = (growth: number): number => 2 + growth / 20;

function nextLoss(
  before: PositionTrack | undefined,
  { offset, fault }: QueuePosition,
  done: number,
  { atMs, intervalMs, isRecreated }: Step,
): MessageLoss | undefined {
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
  // A group without a committed offset is positioned at the queue's oldest message. If that position has advanced, the
  // broker has removed messages that the group never read.
  const removed = offset === null && before.offset === null ? done - before.done : 0;
  // An outage can come between a new group's start and its first commit, and the next master may keep fewer old messages.
  const mayBeStarting = intervalMs === 0 && before.stalledMs < FLOW_LIMITS.startingGroupMs;
  if (removed > 0 && !mayBeStarting)
    return { name: 'messagesDropped', offset, messages: removed + (loss?.messages ?? 0), atMs };
  if (loss?.name !== 'offsetBeyondEnd') return loss;
  // New messages eventually move the queue's end past the group's offset, but the consumers have still skipped them. So
  // the loss lasts while the offset is unchanged, and only a rewind ends it at once.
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
  const { queue, backlog, oldestAgeMs, readers, offset, fault, end, wasRead } = position;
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
  return { queue, backlog, oldestAgeMs, readers, offset, fault, end, wasRead, loss, done, meter, stalledMs };
}

/**
 * Measures the consumption rate of a queue from one commit of its reader to the next. A member commits all its queues
 * at once, so each commit ends a measuring interval in all of them, including those that the member has not read
 * meanwhile. Otherwise such a queue would keep its last rate, and the sum over the queues would count the member's
 * speed several times.
 */
function meteredByCommits(
  before: PositionTrack,
  next: PositionTrack,
  window: CommitWindow,
  { intervalMs, hasReaderCommitted }: CommitStep,
): Pick<PositionTrack, 'meter' | 'unmeteredMs'> {
  const endsInterval = window.waitedMs === 0 || hasReaderCommitted;
  // The first commit that is seen covers an unknown length of time, so no rate can be computed from it.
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

/**
 * For a group that commits in batches, derives the rate and the stall time from the group's commits. They replace the
 * values in `next`, which were derived from a single sampling interval.
 */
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
  // The commit window also advances while the group has no member that commits in batches. Otherwise a consumer that
  // keeps restarting without a commit would never become overdue.
  const window = isComparable ? nextWindow(earlier, next, { intervalMs, growth, hasCommitted }) : earlier;
  const { meter, unmeteredMs } = isComparable ? meteredByCommits(before, next, window, step) : before;
  if (!commitsInBatches) return { ...next, window, unmeteredMs };
  return isOverdue(window)
    ? { ...next, window, meter, unmeteredMs, stalledMs: window.waitedMs }
    : { ...next, window, meter, unmeteredMs, stalledMs: 0, atCommit: window.atCommit ?? undefined };
}

/** Returns a key for each member that reads the queue. If the readers are unknown, the whole group counts as one member. */
const readerKeysOf = (consumerGroup: string, { readers }: QueuePosition): string[] =>
  readers?.map(({ member }) => `${consumerGroup} ${member}`) ?? [consumerGroup];

/** Returns the keys of the members that commit in batches and have committed in any topic since the last reading. */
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
  reading: ConsumerReading,
  queues: TopicTrack['queues'],
  step: Step,
): ConsumerTrack {
  const { consumerGroup, members, namesakes, isPaused, deadLetters, commitsInBatches = false } = reading;
  const { atMs, intervalMs } = step;
  const positions = new Map<number, PositionTrack>();
  let rewoundAtMs = before?.rewoundAtMs ?? null;
  // A rewind suppresses the backlog alerts for a while. At most one rewind is noted in each `recoveryMs`, so that a
  // group that keeps seeking back is still alerted.
  const mayRewind = intervalMs > 0 && atMs - (rewoundAtMs ?? -Infinity) > FLOW_LIMITS.recoveryMs;
  for (const position of reading.queues) {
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
    // After `pollux consumer-group skip`, the offset has advanced although the group has consumed nothing. So the
    // measurement of its rate starts again.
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
    attempts: reading.attempts,
    retryQueue: nextRetryTrack(before?.retryQueue, reading.retryQueue, intervalMs),
    atMs,
    positions,
    pausedAtMs: isPaused ? atMs : (before?.pausedAtMs ?? null),
    rewoundAtMs,
    readAtMs: [...positions.values()].some(hasAdvanced) ? atMs : (before?.readAtMs ?? null),
    hadMembers: hasMembers || before?.hadMembers === true,
    withoutMembersMs: hasMembers || isPaused ? 0 : (before?.withoutMembersMs ?? 0) + emptyMs,
  };
}

/**
 * Adapts the step to one topic or consumer group. If the previous reading lacked that topic or group, there is nothing
 * to compare with, so `intervalMs` becomes 0.
 */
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
    // The counter `written` falls when its queue is deleted and created again, and the two samples then cannot be
    // compared.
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

/**
 * Advances a master's track by one reading. `hasFailed` says whether an attempt to sample the master has failed since
 * `before`.
 */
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
  // A new RocketMQ master may lack topics and consumer groups until they are restored on it. They are kept for a grace
  // period, so that they do not look deleted.
  const keepsAbsent = disturbedAtMs !== null && atMs - disturbedAtMs < graceMs;
  const step = {
    atMs,
    intervalMs: isDisturbed ? 0 : gapMs,
    keepsAbsent,
    skippedGroups: reading.skippedGroups,
    committers: committersIn(reading, before),
  };
  const topics = new Map(keepsAbsent ? before?.topics : []);
  // A topic that could not be sampled keeps its last figures, but counts as having no current sample.
  for (const { topic, overdueMs } of reading.failed ?? []) {
    const earlier = before?.topics.get(topic);
    if (earlier === undefined) continue;
    // If the failed sample still says how overdue the delayed messages are, the topic gets the new sample time, because
    // only a new sample can confirm that alert. The topic's old rates are then dropped, so that they are not mistaken
    // for current ones.
    topics.set(topic, overdueMs === undefined ? earlier : { ...earlier, atMs, overdueMs, queues: new Map() });
  }
  for (const topic of reading.topics) {
    const earlier = before?.topics.get(topic.topic);
    topics.set(topic.topic, nextTopic(earlier, topic, stepFrom(earlier, step)));
  }
  return { ...reading, topics, intervalMs: step.intervalMs, disturbedAtMs };
}

/** The bounds and times of a consumer. */
import { LIMITS } from '../../core/primitives/limits.ts';

export const CONSUMER_LIMITS = {
  defaultInFlight: 64,
  mostInFlight: 1_024,
  defaultBatchSize: 100,
  mostBatchSize: 10_000,
  defaultPrefetch: 4_096,
  defaultBufferedBytes: 32 * 1024 * 1024,
  /** A take (one fetch from a queue) starts small after an idle time, and grows each time that it is filled. */
  entriesPerTake: { fewest: 8, growth: 4, most: 256 },
  bytesPerTake: { fewest: 64 * 1024, growth: 4, most: 4 * 1024 * 1024 },
  /** Ids in one call. Lua unpacks at most 8,000 values. */
  idsPerCall: 1_024,
  queuesPerCall: 256,
  /** The most messages of one queue that wait for a retry. Beyond this, the queue takes no new messages. */
  postponedPerQueue: 50_000,
  /**
   * After handlers have been starting for this long in one event loop turn, the rest wait for the next turn, so that
   * leases and the session can be renewed.
   */
  timeSliceMs: 50,
  /**
   * How many of a crashed owner's unattempted batches are suspected of causing the crash. If a later message caused
   * it, the next crash reveals that one.
   */
  suspectsPerQueue: 64,
  /** The limits of dead letters for one topic and consumer group on one broker group. */
  deadLetters: 10_000,
  deadLetterBytes: 64 * 1024 * 1024,
  /** A queue's owner relies on its lease only for this fraction of the lease time, to allow for clock drift. */
  usedPartOfLease: 0.9,
  /** The standby thread takes over when the member's own thread has not renewed for this part of the lease. */
  standbyPartOfLease: 3 / 8,
  /** The most calls that may be queued for one master to acknowledge handlers which succeeded too late. */
  lateCalls: 1_024,
  /** A problem is reported when this many working connections to one master break within this time. */
  repeatedFailures: { count: 3, withinMs: 120_000 },
} as const;

/** The simulator and tests replace some of these. All members of a group need the same lease. */
export const CONSUMER_TIMES = {
  leaseMs: LIMITS.queueLeaseMs as number,
  renewMs: 1_000,
  /** The timeout of the WAIT that follows a claim or a lease renewal. */
  waitMs: 500,
  /** How long a broker may stay silent, on top of a command's blocking time, before its connection is closed. */
  answerMs: 5_000,
  /** The target duration of one fetch from a queue. `TakeSize` adapts the size of fetches to it. */
  takeMs: 1_000,
  /** How long an incomplete batch waits for one fetch from Kafka or RocketMQ, if the broker has shown a backlog. */
  backlogFetchMs: 250,
  blockMs: 1_000,
  refreshMs: 2_000,
  claimIdleMs: 30_000,
  /** How often a queue's owner checks for entries that consumers without a claim left pending. */
  sweepMs: 30_000,
  /** A consumer prefetches as many messages as it handled in this time. */
  paceMs: 100,
  /**
   * In a handover, fetched messages may still start for this long. A new owner that may not run scripts would pick them
   * up only after its `claimIdleMs`.
   */
  drainMs: 300,
  /**
   * The default for `handlerTimeoutMs` in two cases: how long a queue's hand-over waits for a running handler, and how
   * long the standby thread renews the lease while the event loop is blocked.
   */
  handlerWaitMs: 60_000,
  /** The polling interval for a queue that a blocking read cannot watch. */
  pollMs: 100,
  /** The pause after a blocking read that returned only entries of queues which were already busy. */
  wakePauseMs: 5,
  claimPauseMs: { first: 20, longest: 250 },
  connectPauseMs: { first: 20, longest: 2_000 },
  /** Pauses between route requests while a master is missing, and (`refusedPauseMs`) while nodes refuse. */
  masterPauseMs: { first: 20, longest: 500 },
  refusedPauseMs: { first: 100, longest: 5_000 },
  /** How long a member waits for an unreachable master before it treats its consumer group as new. */
  startWaitMs: 30_000,
  closeMs: 5_000,
  /** Extra time after `closeMs`, to tell the broker that the attempts of unfinished handlers do not count. */
  closeGraceMs: 500,
};

export type ConsumerTimes = Readonly<typeof CONSUMER_TIMES>;

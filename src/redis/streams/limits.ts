import { ROUTE_TRUSTED_MS } from '../../core/streams/queue-changes.ts';

/** The pace of the maintenance. Tests and the simulator may set another. */
export const MAINTENANCE_TIMING = {
  /** Between two rounds on one master. A topic that changes is tended in each. */
  roundMs: 1_000,
  /** A quiet topic is looked at no more often than this. */
  sweepMs: 5_000,
  /** The shortest rest between two scans for undeclared Streams, and the time between two looks at those that were found. */
  scanMs: 15_000,
  /** The shortest time between two connections to a master on which there is nothing to do. */
  idleMs: 60_000,
  /** Between two looks at delayed messages, while any wait. */
  delayedMs: 100,
  /** A topic's alert stands for this long before an unacknowledged message is dropped. */
  noticeMs: 10_000,
  /** The alert about dropped messages outlasts the last drop by this. */
  droppedShownMs: 600_000,
  /** Failovers and elections end sooner, and need no further alert. */
  failingMs: 30_000,
  /** A consumer group may hold trimming back for this long without an alert. */
  heldMs: 3_600_000,
  /** A queue that has an owner may make no progress for this long while messages wait, and while none waits behind the pending ones. */
  stalledMs: 120_000,
  stalledAloneMs: 900_000,
  /** Between two looks at a topic whose queues change. Consumers of an ordered one wait for the next look. */
  changeMs: 100,
  /** No queue retires sooner after the change-over. The second half covers a late answer of a node, and a late write. */
  changeOverMs: 2 * ROUTE_TRUSTED_MS,
};
export type MaintenanceTiming = Readonly<typeof MAINTENANCE_TIMING>;

export const STREAM_LIMITS = {
  /** Queues of the whole tier in one round: this many that change, and as many quiet ones. */
  queuesPerRound: 2_000,
  /** With more masters that carry topics, rounds take longer. */
  mastersPerRound: 200,
  topicsAtOnce: 64,
  /** Queue changes on which the leader works at one moment; the others take turns. */
  changesAtOnce: 16,
  /** Keeps the cost of looking at a changing topic the same for any number of queues. */
  changePauseMsPerQueue: 5,
  /** For one queue in one round. */
  scriptsPerQueue: 100,
  movesAtOnce: 8,
  countsAtOnce: 4,
  /** Of the whole tier in one round. With more masters without topics, each is visited less often. */
  idleMastersPerRound: 4,
  scan: {
    /** One step blocks the master for about a millisecond at most. */
    keysPerStep: 1_000,
    stepsPerRound: 4,
    /** Ten times what a step takes of its round, so a large master is scanned for a tenth of the time. */
    restPerStepMs: 2_500,
    /** A server whose `SCAN` is renamed gets one error in this time. */
    restAfterRefusalMs: 600_000,
    /** Undeclared Streams of one master that are shown, and that are looked at in one round. */
    streams: 2_000,
    checksPerRound: 200,
  },
  commandTimeoutMs: 5_000,
  /** Time for slaves to confirm an operator's change. */
  confirmTimeoutMs: 3_000,
  /** Alerts begin at this share of `maxmemory` or of a retention limit. */
  warningShare: 0.8,
  /** Messages are named as the reason for short memory from this share of it. */
  blamedShare: 0.2,
  /** With short memory, a consumer group that is this far behind is named before the time that messages are kept. */
  laggingMs: 5_000,
  /** Topics or consumer groups of one master that get an alert of one name. */
  alertsPerName: 32,
  /** Of one consumer group and topic on one master. Below `count`, `sizeSamples.estimate` covers every block. */
  deadLettersForAlert: { count: 100, bytes: 16 * 1024 * 1024 },
  /**
   * A server measures this many of a Stream's oldest blocks, and extrapolates to the rest. A block has about 4 kB or one
   * larger message, and takes 0.1 µs to measure. The result is arbitrarily wrong where the size of messages has changed.
   */
  sizeSamples: { estimate: 200, exact: 1_000_000 },
  /** A topic with a size limit is measured less often as its largest queue grows, so that the cost stays the same. */
  measuredBytesPerSecond: 100_000_000,
  /** A Stream takes about this much however few messages it has, so no size limit cuts it further. */
  leastQueueBytes: 8 * 1024,
  /** Requests of operators at one node. */
  requestsAtOnce: 4,
  /** What one sample cannot count in this time is estimated. */
  countingMs: 3_000,
  /** A list of dead letters has this much of each field. */
  previewBytes: 256,
} as const;

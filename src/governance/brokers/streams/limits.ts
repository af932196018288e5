import { ROUTE_TRUSTED_MS } from '../../../core/streams/queue-changes.ts';

/** The intervals of Stream maintenance. Tests and the simulator override them. */
export const MAINTENANCE_TIMING = {
  /** Interval between rounds on one master. A topic with traffic is handled in every round. */
  roundMs: 1_000,
  /** Shortest interval between checks of a topic without traffic. */
  sweepMs: 5_000,
  /** Shortest pause between scans for undeclared Streams, and the interval for rechecking those found. */
  scanMs: 15_000,
  /** The shortest time between two connections to a master on which there is nothing to do. */
  idleMs: 60_000,
  /** Interval for polling delayed messages, while any are waiting. */
  delayedMs: 100,
  /** A topic's alert must have been raised for this long before an unacknowledged message is dropped. */
  noticeMs: 10_000,
  /** The alert about dropped messages stays raised for this long after the last drop. */
  droppedShownMs: 600_000,
  /**
   * If a consumer reports a deleted queue within this time after a loss was counted, the report is taken to be about
   * the same loss.
   */
  sameDeletionMs: 60_000,
  /** Maintenance must fail for this long before it raises an alert. Failovers and elections end sooner. */
  failingMs: 30_000,
  /** A consumer group may block trimming with unacknowledged messages for this long without an alert. */
  heldMs: 3_600_000,
  /**
   * How long an owned queue may make no progress before an alert: `stalledMs` if other messages wait behind
   * the pending ones, otherwise `stalledAloneMs`.
   */
  stalledMs: 120_000,
  stalledAloneMs: 900_000,
  /** Interval between steps of a queue change. Consumers of an ordered topic wait for the next step. */
  changeMs: 100,
  /**
   * Minimum time from the route change until an old queue is removed. It is twice the time for which producers
   * trust a route, to allow for a late answer from a node and a late write.
   */
  changeOverMs: 2 * ROUTE_TRUSTED_MS,
};
export type MaintenanceTiming = Readonly<typeof MAINTENANCE_TIMING>;

export const STREAM_LIMITS = {
  /** How many queues the leader maintains per round, over all masters: this many with traffic, and as many without. */
  queuesPerRound: 2_000,
  /** If more masters than this have topics, the interval between rounds grows in proportion. */
  mastersPerRound: 50,
  /**
   * If more masters than this have topics, the interval between polls for delayed messages grows in proportion. A poll
   * costs one command.
   */
  pollsPerRound: 200,
  topicsAtOnce: 64,
  /**
   * The pause between steps grows with a topic's queues, so that a change causes the same load at any size.
   */
  changePauseMsPerQueue: 5,
  /** Most script calls for one queue in one round. */
  scriptsPerQueue: 100,
  movesAtOnce: 8,
  countsAtOnce: 4,
  /** How many masters without topics the leader visits in one round. With more of them, each is visited less often. */
  idleMastersPerRound: 4,
  scan: {
    /** The `COUNT` of one `SCAN` call (a step). One step blocks the master for about a millisecond at most. */
    keysPerStep: 1_000,
    stepsPerRound: 4,
    /**
     * The pause after a complete scan, per `SCAN` call that it took. A call accounts for 250 ms of scanning (four
     * per round), so a large master is being scanned for about a tenth of the time.
     */
    restPerStepMs: 2_500,
    /** Pause after a refused `SCAN`, so that a server on which it is renamed rarely sees the error. */
    restAfterRefusalMs: 600_000,
    /** Most undeclared Streams of one master that are tracked, and most that are checked in one round. */
    streams: 2_000,
    checksPerRound: 200,
  },
  commandTimeoutMs: 5_000,
  /** Time for slaves to confirm an operator's change. */
  confirmTimeoutMs: 3_000,
  /** Alerts begin at this fraction of `maxmemory` or of a retention limit. */
  warningShare: 0.8,
  /** The memory alert names messages as the cause only if they take at least this fraction of the used memory. */
  blamedShare: 0.2,
  /** The memory alert blames a consumer group that is this far behind, rather than the retention time. */
  laggingMs: 5_000,
  /** Most alerts of one name for the topics or consumer groups of one master. */
  alertsPerName: 32,
  /**
   * The number and size of dead letters that raise an alert, per consumer group, topic and master. Below `count`,
   * `sizeSamples.estimate` covers every block, so the size is exact.
   */
  deadLettersForAlert: { count: 100, bytes: 16 * 1024 * 1024 },
  /**
   * `SAMPLES` for `MEMORY USAGE`. Redis measures this many of a Stream's oldest blocks, and extrapolates to
   * the rest. A block has about 4 kB or one larger message, and takes 0.1 µs to measure. The result is
   * arbitrarily wrong where the size of messages has changed.
   */
  sizeSamples: { estimate: 200, exact: 1_000_000 },
  /**
   * Sets the pause between size measurements of a topic with a size limit: the bytes of its largest queue divided
   * by this rate. So measuring costs the same at any size.
   */
  measuredBytesPerSecond: 100_000_000,
  /** A Stream takes about this much however few messages it has, so no size limit trims it below this. */
  leastQueueBytes: 8 * 1024,
  /** Time for counting a backlog for a request. The rest is estimated. */
  countingMs: 3_000,
  /** A list of dead letters shows this many bytes of each field. */
  previewBytes: 256,
} as const;

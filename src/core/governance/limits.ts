/** The pace and the bounds of the governance worker. */
export const GOVERNANCE_LIMITS = {
  /** The budget for one master, and for all masters together. A large answer counts as one request for each `requestBytes`. */
  requestsPerSecond: { master: 120, all: 1_200 },
  requestBytes: 8 * 1024,
  /** A job is repeated no sooner than this, however many readers ask. */
  shortestRestMs: 1_000,
  /** A job also rests for at least this multiple of its own duration. */
  restPerDuration: 3,
  /**
   * After each failure at a RocketMQ broker the rest doubles, up to this. Anybody can register an address, so
   * it may be no broker.
   */
  longestBackoffMs: 30_000,
  /** The leader has each RocketMQ master sampled, and reconciled, this often where the budget allows it. */
  samplePeriodMs: 10_000,
  reconcilePeriodMs: 60_000,
  /** A reader waits this long for a new sample, and then gets the previous one. */
  readerWaitMs: 5_000,
  /** An operator's change waits this long for the masters. */
  changeWaitMs: 10_000,
  /** If a node has not finished a job in this time, the next node is asked. */
  jobTimeoutMs: 30_000,
  /** Concurrent jobs of each kind on one node. */
  jobsAtOnce: 8,
  /** Results cached on one node. The oldest is evicted first. */
  results: 20_000,
  /** A result that is not refreshed is dropped once both this time and ten of its job's rests have passed. */
  keptMs: 300_000,
  /**
   * Concurrent requests to one broker. A broker has 16 threads for such requests, and elections need one of
   * them.
   */
  requestsAtOnce: 4,
  requestTimeoutMs: 5_000,
  /** A broker waits 10 s for a consumer's report, and one of its threads waits with it. */
  reportTimeoutMs: 11_000,
  /** No further consumer is asked for its report after this time. */
  reportsWithinMs: 10_000,
  /** A rebalance period, a first pull and a commit: after it, each queue that has a reader has an offset. */
  firstOffsetsWithinMs: 45_000,
  /** The interval at which a stock consumer rebalances. */
  rebalancePeriodMs: 20_000,
  /** The most Streams that one job samples. */
  queuesPerJob: 500,
  backlogPage: { queues: 2_000, masters: 64 },
  clientsListed: 5_000,
  /** Two rebalance periods of a stock consumer. A shorter condition raises no alert. */
  confirmMs: 40_000,
  alertsPerName: 32,
  /**
   * An IDC's consumers count as overloaded if each gets `ratio` times the messages of those in the other IDC,
   * and at least `perSecond`.
   */
  uneven: { ratio: 2.5, perSecond: 1 },
  /** A new master gets the topics that it lacks for this long after its election, if no earlier result is known. */
  restoreWithinMs: 600_000,
  problemsNamed: 5,
  /** The largest result that nodes exchange, compressed and uncompressed. */
  sharedBytes: { packed: 2 * 1024 * 1024, plain: 64 * 1024 * 1024 },
  /** Requests of readers that wait for the worker. */
  readersAtOnce: 64,
  workerHeapMb: 512,
} as const;

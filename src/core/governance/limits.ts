/** The pace and the bounds of the governance worker. */
export const GOVERNANCE_LIMITS = {
  /** The budget for one master, and for all masters together. A large answer counts as one request for each `requestBytes`. */
  requestsPerSecond: { master: 120, all: 1_200 },
  requestBytes: 8 * 1024,
  /** A job is repeated no sooner than this, however many readers ask. */
  shortestRestMs: 1_000,
  /** Nor sooner than after this multiple of the time that it took. */
  restPerDuration: 3,
  /** The rest after a failure at a RocketMQ broker doubles up to this. Anybody can register an address. */
  longestBackoffMs: 30_000,
  /** The leader has each RocketMQ master sampled, and reconciled, this often where the budget allows it. */
  samplePeriodMs: 10_000,
  reconcilePeriodMs: 60_000,
  /** A reader waits this long for a new sample, and then gets the one before. */
  readerWaitMs: 5_000,
  /** An operator's change waits this long for the masters. */
  changeWaitMs: 10_000,
  /** A node that has not finished a job by then is passed over. */
  jobTimeoutMs: 30_000,
  /** Of each kind at one node. */
  jobsAtOnce: 8,
  /** Results at one node. The one that was stored longest ago goes first. */
  results: 20_000,
  /** A result that nobody has renewed is dropped after this time, and after ten of its rests. */
  keptMs: 300_000,
  /** At one broker. A broker has 16 threads for such requests, and elections need one of them. */
  requestsAtOnce: 4,
  requestTimeoutMs: 5_000,
  /** A broker waits 10 s for a consumer's report, and one of its threads waits with it. */
  reportTimeoutMs: 11_000,
  /** No further consumer is asked for its report after this time. */
  reportsWithinMs: 10_000,
  /** A rebalance period, a first pull and a commit: after it, each queue that has a reader has an offset. */
  firstOffsetsWithinMs: 45_000,
  /** A stock consumer looks this often which queues of its route are its own. */
  rebalancePeriodMs: 20_000,
  /** Of Streams in one job. */
  queuesPerJob: 500,
  backlogPage: { queues: 2_000, masters: 64 },
  clientsListed: 5_000,
  /** Two rebalance periods of a stock consumer. What lasts less raises no alert. */
  confirmMs: 40_000,
  alertsPerName: 32,
  /** The consumers of one IDC are called overloaded at this multiple of the other's messages, from this many a second. */
  uneven: { ratio: 2.5, perSecond: 1 },
  /** A new master gets the topics that it lacks for this long after its election, if no earlier result is known. */
  restoreWithinMs: 600_000,
  problemsNamed: 5,
  /** Of a result between nodes, compressed and not. */
  sharedBytes: { packed: 2 * 1024 * 1024, plain: 64 * 1024 * 1024 },
  /** Requests of readers that wait for the worker. */
  readersAtOnce: 64,
  workerHeapMb: 512,
} as const;

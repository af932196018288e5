/** The pace and the bounds of the governance worker. */
export const GOVERNANCE_LIMITS = {
  /**
   * The maximum rate of requests to one master, and to all masters together. A large answer counts as one request for
   * each `requestBytes`.
   */
  requestsPerSecond: { master: 120, all: 1_200 },
  requestBytes: 8 * 1024,
  /** The shortest pause before a job is repeated, however many callers ask for its result. */
  shortestRestMs: 1_000,
  /**
   * The pause after a job is also at least this multiple of the job's duration. The time for which a sample has waited for
   * consumers is added without this factor.
   */
  restPerDuration: 3,
  /**
   * After each failure at a RocketMQ broker, the pause before the next attempt doubles, up to this. Anybody can
   * register an address, so it may be no broker.
   */
  longestBackoffMs: 30_000,
  /**
   * How often each RocketMQ master is sampled, and how often the declared topics and groups are applied to it, as far
   * as `requestsPerSecond` allows.
   */
  samplePeriodMs: 10_000,
  reconcilePeriodMs: 60_000,
  /** The settings and the runtime information of a RocketMQ master, which are costly to read. */
  masterStatus: {
    periodMs: 60_000,
    /** They are read sooner while timer messages wait and the timer wheel's checkpoint is more than this behind. */
    checkpointLagMs: 5_000,
    shortestPauseMs: 5_000,
    /** The inspection shows no older figures. */
    outdatedMs: 180_000,
  },
  /** The leader's alerts wait this long for the first sample of a broker set, and are then judged without it. */
  firstSampleWithinMs: 60_000,
  streams: {
    /** How often each Redis master that carries topics is read, as far as the two rates allow. */
    periodMs: 5_000,
    /** A queue counts once for each consumer group that is declared with it, and at least once. */
    queuesPerSecond: 1_000,
    mastersPerSecond: 40,
    /** A script blocks the server, so it stops at either bound. */
    perScript: { queues: 50, lengths: 500, bytes: 4 * 1024 * 1024 },
    /** The time in which one sample counts long backlogs. The rest is estimated, and counted by the next samples. */
    countingMs: 500,
    /** A client that reads without a claim counts as a reader for this long after its last read. */
    plainReaderIdleMs: 30_000,
    /** The leader lists sessions on its consensus thread, so each one lengthens the pause between two lists. */
    restMsPerSession: 4,
  },
  /** A result counts as outdated after both this time and three of the pauses between its job's runs. */
  outdatedMs: 30_000,
  hotQueue: {
    /** A queue is hot if it got at least `messages` since the last sample, and `ratio` times the mean of the others. */
    messages: 10,
    ratio: 2,
    /** How many hot queues one sample looks into, and how many of the newest messages of each. */
    perSample: 4,
    newest: 8,
    keyCharacters: 128,
  },
  /** How many RocketMQ topics one sample measures the message size of. */
  sizesPerSample: 16,
  /** How many of such a topic's newest messages are fetched for their sender, and how many senders are remembered. */
  senders: { viewed: 3, kept: 8 },
  /** A larger RocketMQ message is not fetched for its key. */
  viewedBytes: 256 * 1024,
  /** A delayed message is overdue after `graceMs`. `oldest` of them are read to find their topics. */
  overdue: { graceMs: 2_000, oldest: 16 },
  /** A request for backlogs or clients waits this long for a new sample, and then gets the previous one. */
  readerWaitMs: 5_000,
  /** An operator's change waits this long for the masters. */
  changeWaitMs: 10_000,
  /** If a node has not finished a job in this time, the next node is asked. */
  jobTimeoutMs: 30_000,
  /** Concurrent jobs of each kind on one node. */
  jobsAtOnce: 8,
  /** How many changes of queues of each procedure the leader works on at once; the others take turns. */
  changesAtOnce: 16,
  /** A request for what a change waits for waits this long for a round that is under way. */
  roundWaitMs: 3_000,
  /** How a change of queues reads the queues that a RocketMQ topic shares with others. */
  sweep: {
    recordsPerRound: 128,
    bytesPerRound: 16 * 1024 * 1024,
    entriesPerRequest: 1_024,
    /** So many entries of a consume queue cost the broker as much as one record. */
    entriesPerRecord: 64,
    /** A queue is not read further while so many of the topic's records are pending in it. */
    foundPerQueue: 1_000,
    /** The unread ranges of one queue. A further one is joined to the last, so some records are read twice. */
    ranges: 8,
    /** The pairs of a topic and a broker set whose progress a node remembers. */
    watches: 4_096,
    /** A timer counts as pending for this long after it was due, because the wheel works in whole seconds. */
    dueSlackMs: 3_000,
  },
  /**
   * The longest time for which a POP consumer hides a message. The SDK asks for 20 s. For any other client, RocketMQ's
   * proxy allows 12 h by default.
   */
  popInvisibleMs: { sdk: 60_000, any: 12 * 3_600_000 },
  /** Results cached on one node. The oldest is evicted first. */
  results: 20_000,
  /**
   * A cached result that is not refreshed is dropped once both this time and ten of the pauses between its job's runs
   * have passed.
   */
  keptMs: 300_000,
  /**
   * Concurrent requests to one broker. A broker has 16 threads for such requests, and elections need one of
   * them.
   */
  requestsAtOnce: 4,
  requestTimeoutMs: 5_000,
  /**
   * The timeout for fetching a consumer's report through a broker. The broker itself waits 10 s for it, which blocks
   * one of its threads.
   */
  reportTimeoutMs: 11_000,
  /** One sample asks consumers for their reports for at most this long. */
  reportsWithinMs: 10_000,
  /**
   * The time within which each queue that has a reader gets a committed offset: a rebalance period, a first pull and a
   * commit.
   */
  firstOffsetsWithinMs: 45_000,
  /** The interval at which a stock consumer rebalances. */
  rebalancePeriodMs: 20_000,
  /** The most Streams that one job samples. */
  queuesPerJob: 500,
  backlogPage: { queues: 2_000, masters: 64 },
  clientsListed: 5_000,
  /** Stock clients choose their ids, their groups' names and their filters. A sample abridges longer ones. */
  sampledNameCharacters: 512,
  sampledFilterCharacters: 4_096,
  /** The topics and the queues in the report of one RocketMQ consumer. */
  reportedTopics: 1_024,
  reportedQueues: 65_536,
  /** How long a condition must last to raise an alert: two rebalance periods of a stock consumer. */
  confirmMs: 40_000,
  alertsPerName: 32,
  /**
   * An IDC's consumers count as overloaded if each gets `ratio` times the messages of those in the other IDC,
   * and at least `perSecond`.
   */
  uneven: { ratio: 2.5, perSecond: 1 },
  /**
   * For this long after its election, a new master is given the topics that it lacks, if no earlier job's result is
   * known.
   */
  restoreWithinMs: 600_000,
  /** The rewinds that the samples of one broker set follow. The oldest is dropped first. */
  rewindsPerSet: 200,
  problemsNamed: 5,
  /** How often the leader looks for names that collide at a broker, and for how many it raises an alert. */
  collisionsEveryMs: 30_000,
  collisionAlerts: 50,
  /** In a large tier the search runs less often, so that it takes at most this share of the consensus thread's time. */
  collisionsShareOfTime: 0.02,
  /** The largest result that nodes exchange, compressed and uncompressed. */
  sharedBytes: { packed: 2 * 1024 * 1024, plain: 64 * 1024 * 1024 },
  /** The maximum number of callers' requests that wait for the worker. */
  readersAtOnce: 64,
  workerHeapMb: 512,
  /** V8 would grow the young generation to 48 MB, which is half of the memory that governance may take. */
  workerYoungHeapMb: 12,
} as const;

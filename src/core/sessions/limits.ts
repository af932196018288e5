/** Limits on the resources that producers and consumers may use on a node. `REPORT_LIMITS` bounds a single report. */
export const SESSION_LIMITS = {
  /** More than any client can send or handle. A counter that grows faster is not believed. */
  messagesPerSecond: 1_000_000,
  /** The maximum number of clients, with or without a session, and the total bytes of their last requests. */
  clients: 5_000,
  bytes: 16 * 1024 * 1024,
  bytesOpenToNewClients: 12 * 1024 * 1024,
  /**
   * Producers get a session only while less than this fraction of the limits on clients and bytes is used. That leaves
   * room for consumers; producers also work without a session. For an application with few producers, the excess of
   * the largest applications does not count.
   */
  shareOpenToProducers: 0.6,
  /** Per consumer group: the sum of all members' topics, and the number of queues. Both bound the time of a rebalance. */
  subscriptionsPerGroup: 65_536,
  queuesPerGroup: 65_536,
  /**
   * The maximum size of the queue list assigned to one member. Its reports list these queues twice, and must fit into
   * an HTTP body.
   */
  shareBytes: 96 * 1024,
  problemsPerSession: 8,
  /** The most reports of failing sends that one check looks at, because it runs on the thread of consensus. */
  failingSends: 2_000,
  /**
   * A session ends after this time without a report. A new leader collects reports for this long before it rebalances.
   */
  silenceMs: 4_000,
  /** A member that claims none of its free queues for this long is left out of rebalances for `passedOverMs`. */
  unclaimedMs: 15_000,
  passedOverMs: 45_000,
  /** After this long without a leader, a node assigns queues to starting consumers from its own copy of the state. */
  leaderlessMs: 10_000,
  sweepMs: 50,
  /**
   * If two checks for expired sessions are further apart than this, the node itself has stalled, so that time does not
   * count as clients' silence.
   */
  stallMs: 1_000,
  /** A client's message rate covers about `windowMs`, as the rates of flows do, in steps of at least `shortestMs`. */
  clientRate: { shortestMs: 1_000, windowMs: 15_000 },
  /**
   * Paces rebalances: the queues and subscriptions assigned per millisecond on average, and the burst that small
   * rebalances may use without a pause.
   */
  assignedPerMs: 200,
  rebalanceBurstMs: 20,
  longestRebalancePauseMs: 800,
  /** The maximum number of held (long-polling) requests that one tick checks for a due answer. */
  answersPerTick: 128,
  /**
   * The maximum number and bytes of requests that a node has forwarded to the leader. They share a send queue with
   * Raft's messages.
   */
  forwards: 8_192,
  forwardBytes: 8 * 1024 * 1024,
  /** The timeout of a forwarded request: the longest time for which the leader holds an answer, plus the round trip. */
  forwardMs: 4_000,
  /** The maximum size of a list of clients, which has to fit into one frame between nodes. */
  listBytes: 4 * 1024 * 1024,
  listsAtOnce: 16,
} as const;

/**
 * Limits for consumers without a session. By default they poll every 2 s with a timeout of 1.5 s, and block for 1 s in
 * a read.
 */
export const POLL_LIMITS = {
  /**
   * A poll that lists more members than this is answered as a preview of the assignment, not as a running consumer's.
   */
  listedMembers: 256,
  /** The bytes that a poll's member list counts against `SESSION_LIMITS.bytes`, for each queue of its topic. */
  bytesPerQueue: 32,
  /** A polled member list is forgotten, and a queue is free, this long after the last answer that named it. */
  silenceMs: 6_000,
  /**
   * How long the answer to a first poll is held, since it may be an operator's preview. A real consumer times out
   * earlier and polls again, which identifies it.
   */
  previewHoldMs: 2_000,
  /**
   * How long withdrawn queues are given to nobody. Consumers poll twice a second after a refusal, so by then all have
   * learned of the withdrawal.
   */
  recallMs: 3_000,
  pollsOfAMember: 3,
  /**
   * A listed member that reads nothing for this long counts as absent. With pending messages its handlers may just be
   * slow.
   */
  unreadMs: 8_000,
  unreadWithPendingMs: 90_000,
  /** An absent member is offered queues again after a growing pause. */
  absenceMs: { first: 30_000, longest: 600_000 },
} as const;

/** How rate limits are shared among clients. */
export const RATE_LIMITS = {
  /** Pairs of a client and a limit: for the topics that are only smoothed, and for those with a rate limit. */
  members: { smoothed: 10_000, limited: 20_000 },
  /** A client whose report is this late counts as gone. */
  lateMs: 600,
  /** At most this much of one stall of the leader counts towards the lateness of its clients. */
  countedStallMs: 200,
  /** While a new leader collects reports, a client without a share gets one as if there were this many. */
  assumedMembers: 10,
  /** The demand of a client as a multiple of its rate, and the least demand as a fraction of an equal share. */
  demand: { headroom: 1.1, growth: 4, least: 0.02 },
  /** How often the shares are computed, and by which fraction one has to change before its client is told. */
  tight: { periodMs: 200, tolerance: 0.02 },
  roomy: { periodMs: 1_000, tolerance: 0.2 },
  divisionPause: { shortestMs: 20, perMemberMs: 0.1 },
  surge: {
    defaultAbovePerSecond: 10_000,
    defaultWarmUpMs: 10_000,
    /** A rate is a surge if it is above the bound, and this multiple of the usual rate. */
    ratio: 2,
    /** The usual rate fades by this factor each second, and so halves in 35 s. */
    fade: 0.98,
    /** Producers that use this fraction of their ceiling, and are held back, would send more. */
    saturation: 0.7,
  },
} as const;

export const JAVA_CALLER_LIMITS = {
  callers: 10_000,
  /** Longer than the weekly report's interval, so that it sees the last totals of a client that has stopped. */
  keptMs: 60_000,
} as const;

/** Limits on the resources that producers and consumers may use on a node. `REPORT_LIMITS` bounds a single report. */
export const SESSION_LIMITS = {
  /** Sessions and the members of polled lists, and the bytes of their last requests. */
  clients: 5_000,
  bytes: 16 * 1024 * 1024,
  bytesOpenToNewClients: 12 * 1024 * 1024,
  /** Producers also work without a session. They get none beyond this share of either limit, to leave room for consumers. */
  shareOpenToProducers: 0.6,
  /** Per consumer group: the sum of all members' topics, and the number of queues. Both bound the time of a rebalance. */
  subscriptionsPerGroup: 65_536,
  queuesPerGroup: 65_536,
  /** The size of one member's assignment. Its reports list these queues twice, and must fit into an HTTP body. */
  shareBytes: 96 * 1024,
  problemsPerSession: 8,
  /** A session ends after this time without a report. A new leader collects reports for as long. */
  silenceMs: 4_000,
  /** A member that claims none of its free queues for this long is left out of rebalances for `passedOverMs`. */
  unclaimedMs: 15_000,
  passedOverMs: 45_000,
  /** After this long without a leader, a node assigns queues to starting consumers from its own copy of the state. */
  leaderlessMs: 10_000,
  sweepMs: 50,
  /**
   * If two sweeps are further apart than this, the node itself has stalled, so that time does not count as clients'
   * silence.
   */
  stallMs: 1_000,
  /** The shortest time over which a rate is taken. */
  rateMs: 1_000,
  /**
   * Paces rebalances: the queues and subscriptions assigned per millisecond on average, and the burst that small
   * rebalances may use without a pause.
   */
  assignedPerMs: 200,
  rebalanceBurstMs: 20,
  longestRebalancePauseMs: 800,
  /** Held requests that one tick checks for a due answer. */
  answersPerTick: 128,
  /** Requests that a node has forwarded to the leader, and their bytes, which share a send queue with Raft's messages. */
  forwards: 8_192,
  forwardBytes: 8 * 1024 * 1024,
  /** The timeout of a forwarded request: the longest hold, plus the round trip. */
  forwardMs: 4_000,
  /** A list of clients has to fit into one frame between nodes. */
  listBytes: 4 * 1024 * 1024,
  listsAtOnce: 16,
} as const;

/**
 * Limits for consumers without a session. By default they poll every 2 s with a timeout of 1.5 s, and block for 1 s in
 * a read.
 */
export const POLL_LIMITS = {
  /** A longer list is answered like a preview. */
  listedMembers: 256,
  /** The bytes that a member list is charged for each queue of its topic. */
  bytesPerQueue: 32,
  /** A list is forgotten, and a queue is free, this long after the last answer that named it. */
  silenceMs: 6_000,
  /** How long the answer to a possible preview is held. A consumer times out earlier and polls again, which identifies it. */
  previewHoldMs: 2_000,
  /** Consumers poll twice a second after a refusal, so within this time all have learned that their queues are withdrawn. */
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

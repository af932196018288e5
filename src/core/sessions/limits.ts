/** Bounds on what producers and consumers may cost a node. Those of one report are `REPORT_LIMITS`. */
export const SESSION_LIMITS = {
  /** Sessions and the members of polled lists, and the bytes of their last requests. */
  clients: 5_000,
  bytes: 16 * 1024 * 1024,
  bytesOpenToNewClients: 12 * 1024 * 1024,
  /** Producers work without a session. They get none beyond this part of either limit, so that consumers do. */
  shareOpenToProducers: 0.6,
  /** Of one consumer group: the topics of all members added up, and the queues. Both bound the time of one deal. */
  subscriptionsPerGroup: 65_536,
  queuesPerGroup: 65_536,
  /** The queues in one member's orders. Its reports name them twice, and have to fit into an HTTP body. */
  shareBytes: 96 * 1024,
  problemsPerSession: 8,
  /** A session ends after this time without a report. A new leader collects reports for as long. */
  silenceMs: 4_000,
  /** A member that claims none of its free queues for this long is passed over for a while. */
  unclaimedMs: 15_000,
  passedOverMs: 45_000,
  /** After this long without a leader, a node lets consumers start by its own state. */
  leaderlessMs: 10_000,
  sweepMs: 50,
  /** After a longer time between two sweeps, the silence of clients may be this node's own. */
  stallMs: 1_000,
  /** The shortest time over which a rate is taken. */
  rateMs: 1_000,
  /** Queues and subscriptions that are dealt in a millisecond on average, and the time that small deals may use at once. */
  assignedPerMs: 200,
  rebalanceBurstMs: 20,
  longestRebalancePauseMs: 800,
  /** Held answers that one tick looks at. */
  answersPerTick: 128,
  /** Requests that a node has passed on to the leader, and their bytes, which wait beside those of consensus. */
  forwards: 8_192,
  forwardBytes: 8 * 1024 * 1024,
  /** The longest hold, and the way there and back. */
  forwardMs: 4_000,
  /** A list of clients has to fit into one frame between nodes. */
  listBytes: 4 * 1024 * 1024,
  listsAtOnce: 16,
} as const;

/** The same for consumers without a session. By default they poll every 2 s, wait 1.5 s for it, and block 1 s in a read. */
export const POLL_LIMITS = {
  /** A longer list is answered like a preview. */
  listedMembers: 256,
  /** What a list counts for each queue of its topic. */
  bytesPerQueue: 32,
  /** A list is forgotten, and a queue is free, this long after the last answer that named it. */
  silenceMs: 6_000,
  /** A preview waits this long. A consumer gives up earlier and asks again. */
  previewHoldMs: 2_000,
  /** Refused consumers poll twice a second, so all have stopped reading after this time. */
  recallMs: 3_000,
  pollsOfAMember: 3,
  /** A listed member that reads nothing for this long is absent. Pending messages may mean slow handlers. */
  unreadMs: 8_000,
  unreadWithPendingMs: 90_000,
  /** An absent member is offered queues again after a growing pause. */
  absenceMs: { first: 30_000, longest: 600_000 },
} as const;

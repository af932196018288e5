/** How much the page keeps and shows, and how long it waits. */
export const PAGE_LIMITS = {
  /** A search for messages stops after this many. */
  messagesFound: 40,
  /**
   * A node sends one frame (a status update) each second. After this long without one, the page tries the next node.
   */
  silenceMs: 4_000,
  /** The delay before all nodes are tried again, after none of them answered. */
  retryMs: 1_000,
  /** A background tab fetches one status update per this interval, to keep its title and icon current. */
  hiddenPeekMs: 15_000,
  /** After this many stale status updates in a row, the page looks for a node that is up to date. */
  staleFrames: 3,
  /** A form asks for a plan once nothing was typed for this long. */
  typingPauseMs: 400,
  readTimeoutMs: 10_000,
  actionTimeoutMs: 30_000,
  /** History records: the most that the page keeps, that it fetches on request, and that it fetches on load. */
  records: 2_000,
  recordsOfHistory: 1_000,
  recordsAtStart: 100,
  trafficSeconds: 15 * 60,
  /** Rows of the home page, and of a page of a list. */
  homeRows: 12,
  listRows: 20,
  deadLetters: 50,
  newestMessages: 10,
  cardsPerIdc: 18,
  searchResults: 8,
  /** Columns and rows of one page of the grid of queues by members. */
  gridQueues: 32,
  gridMembers: 32,
  /** How many reasons are shown when masters cannot be sampled. */
  problems: 3,
  /** The topics whose rates the list of topics fetches, the busiest first. */
  ratedTopics: 2_000,
  /** How often an open page has the brokers read for details. A RocketMQ broker's figures are costly. */
  detailsEverySeconds: { consumers: 10, topic: 30, brokers: 60 },
  /** How many kinds of alert the headline explains. */
  headlineAlerts: 2,
  /** How long the headline reports a failover, and its row stays expanded. */
  newsMs: 120_000,
  /** How long an expanded failover stays before another group's failover may replace it. */
  featuredMs: 10_000,
  /** The duration of a failover's replay, regardless of how long the failover took. */
  playbackMs: 4_000,
} as const;

/** How a view of sampled figures refreshes. It keeps its rows while a filter changes. */
export const LIVE = { everySeconds: 2, keepsLast: true } as const;

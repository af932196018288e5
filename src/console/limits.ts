/** How much the page keeps and shows, and how long it waits. */
export const PAGE_LIMITS = {
  /** A node sends a frame a second. After this silence the page tries the next node. */
  silenceMs: 4_000,
  /** Between two rounds in which no node answered. */
  retryMs: 1_000,
  /** A tab in the background asks for one frame so often, for its title and its icon. */
  hiddenPeekMs: 15_000,
  /** Frames from a node that is not current, before the page looks for a better one. */
  staleFrames: 3,
  readTimeoutMs: 10_000,
  actionTimeoutMs: 30_000,
  /** Records that the page holds, that it reads of each history when asked to, and that it reads at its start. */
  records: 2_000,
  recordsOfHistory: 1_000,
  recordsAtStart: 100,
  trafficSeconds: 15 * 60,
  /** Rows of the home page, and of a page of a list. */
  homeRows: 12,
  listRows: 20,
  cardsPerIdc: 18,
  searchResults: 8,
  /** The headline tells of a failover for so long, and its row stays open. */
  newsMs: 120_000,
  /** An open failover keeps its place for so long when other groups fail over too. */
  featuredMs: 10_000,
  /** A slow playback takes about so long, whatever the failover took. */
  playbackMs: 4_000,
} as const;

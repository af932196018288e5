/**
 * Bounds on what connections may cost. Limits on the requests of each protocol are in
 * `core/primitives/limits.ts`.
 */
export const CONNECTION_LIMITS = {
  /**
   * The longest time from the first byte of a request to its last. Time in which the listener itself delays an
   * answer does not count.
   */
  requestMs: 30_000,
  /**
   * Time within which a client has to read some of its pending answers. It is long because the kernel reports
   * progress in large steps.
   */
  readerMs: 60_000,
  /** How often `requestMs` and `readerMs` are checked. */
  checkIntervalMs: 1_000,
  /** The most bytes of unfinished requests and unread answers, over all connections of a listener. */
  httpBytes: 128 * 1024 * 1024,
  sentinelBytes: 64 * 1024 * 1024,
  /** Requests of one HTTP connection that wait behind the one that is being answered. */
  httpPipelinedRequests: 256,
  /**
   * Most connections that one check closes after the listener's limit has shrunk, because consensus runs on
   * the same thread.
   */
  shedAtOnce: 512,
} as const;

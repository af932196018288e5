/** Bounds on what connections may cost. Those of one protocol's requests stand in `core/primitives/limits.ts`. */
export const CONNECTION_LIMITS = {
  /** From the first byte of a request to its last. Held answers do not count. */
  requestMs: 30_000,
  /** Time in which a reader has to take something of what waits for it. The system reports progress in large steps. */
  readerMs: 60_000,
  /** How often both times are checked. */
  checkIntervalMs: 1_000,
  /** Unfinished requests and unread answers, over all connections of a listener. */
  httpBytes: 128 * 1024 * 1024,
  sentinelBytes: 64 * 1024 * 1024,
  /** Requests of one HTTP connection that wait behind the one that is being answered. */
  httpPipelinedRequests: 256,
  /** Connections that one check ends where the listener's limit has shrunk; consensus runs on the same thread. */
  shedAtOnce: 512,
} as const;

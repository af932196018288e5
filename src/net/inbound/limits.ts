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
  /** The defaults of `access.rates`, for each listener. */
  requestsPerAddress: 10_000,
  requestsPerToken: 20_000,
  /** The longest time for which the refusal of a request beyond these rates is held back. */
  refusalDelayMs: 100,
  /** A TLS handshake takes the processor time of about this many route requests, and counts as that many. */
  requestsPerHandshake: 40,
  /** TLS handshakes that begin in one turn of the event loop, so that a fleet that reconnects does not stall consensus. */
  handshakesPerTurn: 4,
} as const;

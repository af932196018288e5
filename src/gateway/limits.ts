/** The gateway's limits. Those of a message are the SDK's. */
export const GATEWAY_LIMITS = {
  /** The SDK's largest batch in base64, with room for the JSON around it. */
  bodyBytes: 6 * 1024 * 1024,
  messagesPerRequest: 1_000,
  /** An answer takes no further message once its bodies have this size. */
  answerBytes: 4 * 1024 * 1024,
  requestMs: 60_000,
  /** How long the rest of an oversized body is read and dropped before the refusal. */
  discardMs: 2_000,
  connections: 10_000,
  longestWaitMs: 30_000,
  leaseMs: { least: 1_000, usual: 30_000, most: 3_600_000 },
  /** The messages of one subscription that callers hold at once, and the callers that wait for more. */
  leasesPerSubscription: 1_024,
  pollsPerSubscription: 1_024,
  /** Producers and subscriptions. Each token has its own. */
  clients: 1_024,
  /** A subscription without callers gives its queues to the other gateways after this time. */
  subscriptionIdleMs: 10_000,
  producerIdleMs: 300_000,
  /** A token is checked again after the first time. While no node answers, it stays valid for the second. */
  tokenMs: { fresh: 5_000, withoutTier: 3_600_000 },
  tokens: 4_096,
  tokenChecksAtOnce: 64,
  /** How long a gateway that stops waits for the acknowledgements of what it has handed out. */
  drainMs: 10_000,
} as const;

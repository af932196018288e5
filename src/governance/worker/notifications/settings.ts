/** The node's settings for webhooks. */
export type WebhookSettings = {
  /** Host names or addresses, each with an optional port. A name may begin with `*.`. */
  readonly allowedHosts: readonly string[];
  readonly timeoutMs: number;
  /** The webhook for the tier's own alerts. */
  readonly operators: string | null;
  /** Where the links of a message lead, without a final slash. */
  readonly consoleUrl: string;
  /** The key from which each application's signing secret is derived. It is the same on all nodes. */
  readonly rootKey: Uint8Array;
};

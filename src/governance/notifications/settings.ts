/** The node's settings for webhooks. */
export type WebhookSettings = Record<never, never>;

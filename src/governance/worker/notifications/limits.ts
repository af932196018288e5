/** Named limits of the calls of webhooks. The state's limits are in `core/state/applications/notifications.ts`. */
export const WEBHOOK_LIMITS = {
  /**
   * The maximum number of concurrent webhook calls. Retries of failed webhooks have a separate limit of the same size,
   * so receivers that hang cannot crowd out those that work.
   */
  callsAtOnce: 128,
  /** The delay after a failed call doubles from the first value to the second. */
  firstRetryMs: 1_000,
  longestRetryMs: 60_000,
  /** The longest delay for the operators' webhook. Five nodes that retry at this rate stay within a chat robot's limit. */
  operatorsRetryMs: 20_000,
  /** The longest `Retry-After` that is obeyed. */
  longestRetryAfterMs: 600_000,
  /** The timeout for a test message. It is short, because the operator's request waits for the result. */
  testTimeoutMs: 4_000,
  /** A chat message shows this many alerts, and counts the others. */
  linesPerMessage: 10,
  lineCharacters: 400,
  /** A critical alert gets a longer line. It stays within the 1,024 characters of a summary at PagerDuty. */
  criticalCharacters: 800,
  /**
   * The maximum number of lines about consequences beneath an alert. With these, the alert's text stays within the
   * 3,000 characters of a section in Slack.
   */
  consequenceLines: 5,
  /** The maximum length at which an alert quotes a service's reason for refusing a message. */
  refusalCharacters: 120,
  /** The time for which calls have to fail before `webhookFails` is raised. */
  failingMs: 30_000,
  /** The time for which `webhookFails` reports a message that was dropped. */
  droppedMs: 600_000,
  /** The alerts `webhookFails` are renewed at least this often, so that a new leader keeps those that it inherited. */
  renewAlertsMs: 10_000,
} as const;

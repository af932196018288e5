/** Named limits of the calls of webhooks. The state's limits are in `core/state/applications/notifications.ts`. */
export const WEBHOOK_LIMITS = {
  /**
   * The most calls under way, counted apart for webhooks whose last call failed. So receivers that hang cannot take
   * the places of those that work.
   */
  callsAtOnce: 128,
  /** The delay after a failed call doubles from the first value to the second. */
  firstRetryMs: 1_000,
  longestRetryMs: 60_000,
  /** The time for which calls have to fail before `webhookFails` is raised. */
  failingMs: 30_000,
  /** The alerts `webhookFails` are renewed at least this often, so that a new leader keeps those that it inherited. */
  renewAlertsMs: 10_000,
} as const;

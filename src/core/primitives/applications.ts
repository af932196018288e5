/** What the state, the contract and the command line all need to know about applications. This file loads no schema. */

/** The service classes, the most important first. */
export const SERVICE_CLASSES = ['S1', 'S2', 'S3', 'S4'] as const;
export type ServiceClass = (typeof SERVICE_CLASSES)[number];

/** One application is one log entry, so its lists are bounded. */
export const APPLICATION_LIMITS = {
  applications: 2_000,
  topicsPerApplication: 200,
  consumerGroupsPerApplication: 200,
  /** The most topics, and the most consumer groups, in one list of what has no application. */
  unownedListed: 2_000,
} as const;

/** Ends a webhook's URL whose path and query are withheld. A declaration with this ending is refused. */
export const WITHHELD = '/…';

/** The URL for readers without a token. Chat services put the secret of a webhook into its path or query. */
export const shownWebhook = (url: string): string =>
  url.replace(/^(\w+:\/\/[^/?#]+)(?:\/.+|[?#].*)$/s, `$1${WITHHELD}`);

/** What the state, the contract and the command line all need to know about applications. This file loads no schema. */

/** The service classes, the most important first. */
export const SERVICE_CLASSES = ['S1', 'S2', 'S3', 'S4'] as const;
export type ServiceClass = (typeof SERVICE_CLASSES)[number];

/** Core applications get the lane `stable`, of brokers and of services, so that the others' bursts cannot reach them. */
export const LANES = ['stable', 'standalone'] as const;
export type Lane = (typeof LANES)[number];
export const laneOf = (serviceClass: ServiceClass): Lane =>
  serviceClass === 'S1' || serviceClass === 'S2' ? 'stable' : 'standalone';

/** What a flow rule does with calls beyond its rate, in the order of Alibaba Sentinel's `controlBehavior`. */
export const FLOW_BEHAVIOURS = ['refuse', 'warmUp', 'queue', 'warmUpAndQueue'] as const;

/** One application is one log entry, so its lists are bounded. */
export const APPLICATION_LIMITS = {
  applications: 2_000,
  topicsPerApplication: 200,
  consumerGroupsPerApplication: 200,
  /** Flow rules, breakers and called applications of one service, each. */
  rulesPerService: 200,
  addressesPerLaneAndIdc: 200,
  /** Processes with an Alibaba Sentinel client. */
  serviceHosts: 2_000,
  hostsPerService: 200,
  longestWriteStopMs: 86_400_000,
  /** The most topics, and the most consumer groups, in one list of what has no application. */
  unownedListed: 2_000,
  /** The most writers, and the most readers, that are named for one topic of that list. */
  usersListed: 16,
} as const;

/** Ends a webhook's URL whose path and query are withheld. A declaration with this ending is refused. */
export const WITHHELD = '/…';

/** The URL for readers without a token. Chat services put the secret of a webhook into its path or query. */
export const shownWebhook = (url: string): string =>
  url.replace(/^(\w+:\/\/[^/?#]+)(?:\/.+|[?#].*)$/s, `$1${WITHHELD}`);

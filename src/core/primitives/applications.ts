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

export const TOPIC_USES = ['read', 'write'] as const;
export type TopicUse = (typeof TOPIC_USES)[number];

/** What an apply may need somebody else's consent for. */
export const CONSENT_KINDS = [...TOPIC_USES, 'adoptTopic', 'adoptConsumerGroup', 'createTopic'] as const;
type ConsentKind = (typeof CONSENT_KINDS)[number];

const CONSENT_WORDS: Readonly<Record<ConsentKind, string>> = {
  read: 'read topic',
  write: 'write to topic',
  adoptTopic: 'take over the existing topic',
  adoptConsumerGroup: 'take over the existing consumer group',
  createTopic: 'create topic',
};

export const consentText = ({ kind, name }: { readonly kind: ConsentKind; readonly name: string }): string =>
  `${CONSENT_WORDS[kind]} ${name}`;

/** A grant as `--remove-grant` takes it. */
export const namedGrantText = (grant: {
  readonly topic: string;
  readonly use: TopicUse;
  readonly application: string;
}): string => `${grant.topic}:${grant.use}:${grant.application}`;

export const approverText = (approver: string | null): string =>
  approver === null ? 'an operator' : `the owner of ${approver}`;

export const noGrantText = (topic: string, owner: string, use: TopicUse, user: string): string =>
  `${user} has no grant to ${consentText({ kind: use, name: topic })}, which belongs to ${owner}. List the topic in your application's file, and ask with \`pollux apply FILE --request REASON\`.`;

/** One application is one log entry, so its lists are bounded. */
export const APPLICATION_LIMITS = {
  applications: 2_000,
  topicsPerApplication: 200,
  consumerGroupsPerApplication: 200,
  /** The applications that one topic names as its readers, and as its writers. */
  granteesPerTopic: 200,
  /** The grants that approvals have added to an application's topics, and that its file does not list. */
  approvedGrantsPerApplication: 1_000,
  /** The unknown applications, and the absent grants, that a plan warns of by name. */
  grantWarningsListed: 10,
  /** A removal looks through all applications, and a transaction holds the thread of consensus until it ends. */
  removalsPerTransaction: 32,
  environmentsPerFile: 16,
  /** Removed topics that no RocketMQ broker registers any more, and that stay closed in case one does so again. */
  deletedTopicsRemembered: 1_000,
  /** An application has one request at a time. */
  openRequests: 200,
  endedRequests: 200,
  /** A request's file and plan together. */
  requestCharacters: 64 * 1024,
  requestOpenMs: 14 * 86_400_000,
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

/** The URL for readers without a token. Chat services put the secret of a webhook into its path or query, which a backslash begins too. */
export const shownWebhook = (url: string): string =>
  url.replace(/^(\w+:\/\/\\*[^/\\?#]+)(?:\/.+|[\\?#].*)$/s, `$1${WITHHELD}`);

/** The most alerts to owners that one check raises. */
export const OWNER_ALERT_LIMITS = { perApplication: 50, all: 1_000 } as const;

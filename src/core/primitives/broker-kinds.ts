/**
 * The kinds of broker that can hold a topic, and the operations that each kind lacks. Both the refusals of such
 * operations and the manual's table of broker kinds are generated from this declaration, so they always agree.
 */
import { LIMITS } from './limits.ts';
import { type Refusal, type Result, refused } from './refusal.ts';

export const BROKER_KINDS = ['streams', 'rocketmq', 'kafka'] as const;
export type BrokerKind = (typeof BROKER_KINDS)[number];

export const EXTERNAL_KINDS = ['kafka', 'rocketmq'] as const;
export type ExternalKind = (typeof EXTERNAL_KINDS)[number];

/** The optional npm package with which the SDK reaches each kind of external cluster. */
export const CLIENT_PACKAGES: Readonly<Record<ExternalKind, string>> = {
  kafka: '@platformatic/kafka',
  rocketmq: 'rocketmq-client-nodejs',
};

/** Names what a client needs for a kind of external cluster. */
export function packageText(kind: ExternalKind): string {
  const builtIn = { kafka: ' (built into pollux-client)', rocketmq: '' };
  return `the package ${CLIENT_PACKAGES[kind]}${builtIn[kind]}`;
}

/** The operations on a topic that a kind of broker may lack. Each text completes the sentence "pollux cannot …". */
export const TOPIC_OPERATIONS = {
  send: 'carry id, key, properties and body, and keep the order of keys',
  delay: 'delay a message',
  delayInOrder: 'delay a message with a key on an ordered topic',
  manageDelayed: 'list or cancel delayed messages',
  startFrom: 'start a new consumer group elsewhere than at the first message (`startFrom`)',
  retry: 'retry a message, and then make it a dead letter',
  pause: 'pause a consumer group, and limit rates',
  listBacklogs: 'show a backlog with its cause and its members, and alert the owner',
  reposition: 'rewind or skip a consumer group',
  readDeadLetters: 'list and show dead letters',
  settleDeadLetters: 'resend or drop dead letters',
  search: 'search messages by id, key, time and text in the body',
  resend: 'resend a message to one consumer group',
  forget: 'forget an abandoned consumer group',
  stopWrites: "stop a topic's writes for a while",
  stopOverLimit: 'stop the writes by itself when a topic is over its limit (`stopWritesFor`)',
} as const;
export type TopicOperation = keyof typeof TOPIC_OPERATIONS;

export type KindDeclaration = {
  readonly title: string;
  /** Whether closing a topic to writes can harm its producers. If so, pollux checks at the brokers before it closes one. */
  readonly closingCanHarm: boolean;
  /**
   * Whether these brokers can hold topics that others have created and that the tier's state does not list. If so, a
   * plan has to ask the brokers which topics exist.
   */
  readonly hasUnregisteredTopics: boolean;
  /** Whether the brokers record which stock producer has sent a message. */
  readonly recordsProducers: boolean;
  /** Whether the brokers list the live members of a consumer group that do not use the SDK. */
  readonly listsStockConsumers: boolean;
  /** Whether the tier removes the messages that all consumer groups have acknowledged, to free the brokers' memory. */
  readonly trimsAcknowledged: boolean;
  /** A sentence for users that names the setting which decides how long a topic keeps its messages. */
  readonly retentionText: string;
  /** For each operation that this kind of broker lacks, a text that says why, or what to do instead. */
  readonly cannot: Readonly<Partial<Record<TopicOperation, string>>>;
  /** For an operation that this kind of broker supports, a text that describes its restrictions. */
  readonly reach: Readonly<Partial<Record<TopicOperation, string>>> & { readonly stopWrites: string };
};

const NEW_GROUPS = 'The tier creates each group at the first message. Skip the group instead.';
const NEEDS_SDK_MEMBER = 'A resend needs a running member with the SDK or the gateway.';
const NO_TIMER = 'Kafka has no delayed messages.';

export const KINDS = {
  streams: {
    title: 'Redis Streams',
    closingCanHarm: false,
    hasUnregisteredTopics: false,
    recordsProducers: false,
    listsStockConsumers: false,
    trimsAcknowledged: true,
    retentionText: `On Redis Streams, a handled message is kept for its topic's retention.keepAcknowledged (pollux topic set --keep-acknowledged), by default ${LIMITS.defaultKeepAcknowledgedMs / 60_000} minutes.`,
    cannot: { stopOverLimit: 'A stop binds only the SDK and the gateway, which keep to the limit anyway.' },
    reach: {
      stopWrites:
        'The SDK and the gateway stop within seconds. A program that writes to Redis by itself goes on.',
    },
  },
  rocketmq: {
    title: 'RocketMQ',
    closingCanHarm: false,
    hasUnregisteredTopics: false,
    recordsProducers: true,
    listsStockConsumers: true,
    trimsAcknowledged: false,
    retentionText:
      "On RocketMQ, a message is kept for the brokers' fileReservedTime, unless their disks fill up.",
    cannot: {
      delayInOrder: 'RocketMQ gives a message either a delay or an order.',
      manageDelayed: 'The brokers keep no list of them by topic. A search finds one by its id or key.',
      startFrom: NEW_GROUPS,
      forget: 'A group holds back no retention there. `mqadmin deleteSubGroup` deletes one.',
    },
    reach: {
      delay: "Up to the proxy's limit of a day.",
      retry: 'It goes to `%DLQ%GROUP`, without the reason.',
      search: 'Bodies that are compressed with LZ4 or zstd are not searched.',
      resend: 'A group that consumes in order gets none.',
      stopWrites:
        'Producers stop with their next route, by default within 30 s. Until then the brokers store what they send.',
    },
  },
  kafka: {
    title: 'Kafka',
    closingCanHarm: true,
    hasUnregisteredTopics: true,
    recordsProducers: true,
    listsStockConsumers: true,
    trimsAcknowledged: false,
    retentionText: "On Kafka, a message is kept within its topic's retention.ms and retention.bytes.",
    cannot: {
      delay: NO_TIMER,
      delayInOrder: NO_TIMER,
      manageDelayed: NO_TIMER,
      startFrom: NEW_GROUPS,
      forget: 'A group holds back no retention there. `kafka-consumer-groups.sh --delete` deletes one.',
    },
    reach: {
      retry: 'It goes to the topic `GROUP.dead-letters`.',
      reposition: 'The group must have no members.',
      settleDeadLetters: NEEDS_SDK_MEMBER,
      resend: NEEDS_SDK_MEMBER,
      stopWrites:
        'The brokers refuse producers at once: by an ACL where the cluster allows one, and otherwise by a size limit.',
      stopOverLimit:
        'An adopted topic, or one with transactional producers, is stopped only where an ACL can close it.',
    },
  },
} as const satisfies Record<BrokerKind, KindDeclaration>;

/** A node of a later release may name a kind of broker that {@link KINDS} lacks. */
export const isKnownKind = (kind: string): boolean => Object.hasOwn(KINDS, kind);

export const kindTitle = (kind: BrokerKind): string => (isKnownKind(kind) ? KINDS[kind].title : kind);

/** Returns the refusal of a client that does not know the kind of broker on which the topic is, or else null. */
export function unknownKindRefusal(topic: string, kind: BrokerKind): Refusal | null {
  if (isKnownKind(kind)) return null;
  const message = `Topic ${topic} is on a broker of the kind ${kind}, which this client does not know. Upgrade the client.`;
  return { code: 'invalidRequest', field: 'topic', message };
}

/** Returns the reason why this kind of broker lacks the operation, or null if it supports the operation. */
export function whyNot(kind: BrokerKind, operation: TopicOperation): string | null {
  if (!isKnownKind(kind)) return 'This release does not know that kind of broker.';
  const { cannot }: KindDeclaration = KINDS[kind];
  return cannot[operation] ?? null;
}

export const cannotText = (kind: BrokerKind, operation: TopicOperation): string =>
  `On ${kindTitle(kind)}, pollux cannot ${TOPIC_OPERATIONS[operation]}. ${whyNot(kind, operation)}`;

export const refuseOperation = (kind: BrokerKind, operation: TopicOperation): Result<never> =>
  refused('invalidRequest', cannotText(kind, operation), { field: 'topic' });

/** On Kafka, a consumer group's dead letters are in a topic whose name is the group's name plus this suffix. */
export const KAFKA_DEAD_LETTER_SUFFIX = '.dead-letters';
/** On Kafka, messages that are resent to a consumer group go to a topic whose name is the group's name plus this suffix. */
export const KAFKA_RESENT_SUFFIX = '.pollux-resent';
/** On Kafka, the nodes write their probe messages to this topic. */
export const KAFKA_PROBE_TOPIC = 'pollux.probe';

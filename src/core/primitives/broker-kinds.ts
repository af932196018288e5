/**
 * The kinds of broker that can hold a topic, and what each of them cannot do. Refusals and the manual's table of kinds are
 * both made from this declaration, so neither can deny what exists.
 */
import { type Result, refused } from './refusal.ts';

export const BROKER_KINDS = ['streams', 'rocketmq', 'kafka'] as const;
export type BrokerKind = (typeof BROKER_KINDS)[number];

/** The operations on a topic that a kind may lack. Each text continues the words "pollux cannot". */
export const TOPIC_OPERATIONS = {
  listBacklogs: "list a topic's backlog by queue",
  reposition: 'rewind or skip a consumer group',
  readDeadLetters: 'list and show dead letters',
  settleDeadLetters: 'resend or drop dead letters',
  search: 'search messages by id, key and time',
  resend: 'resend a message to one consumer group',
  forget: 'forget an abandoned consumer group',
  stopWrites: "stop a topic's writes for a while",
} as const;
export type TopicOperation = keyof typeof TOPIC_OPERATIONS;

type KindDeclaration = {
  readonly title: string;
  /** For each operation that the kind lacks: why, or what to do instead. */
  readonly cannot: Readonly<Partial<Record<TopicOperation, string>>>;
};

export const KINDS = {
  streams: {
    title: 'Redis Streams',
    cannot: {
      stopWrites: "Lower `limits.perSecond` in the application's file instead, which the SDK keeps to.",
    },
  },
  rocketmq: {
    title: 'RocketMQ',
    cannot: { forget: 'A group holds back no retention there. `mqadmin deleteSubGroup` deletes one.' },
  },
  kafka: {
    title: 'Kafka',
    cannot: {
      settleDeadLetters: 'Every consumer group would get a letter that is written to the topic again.',
      resend: 'Every consumer group would get a message that is written to the topic again.',
      forget: 'A group holds back no retention there. `kafka-consumer-groups.sh --delete` deletes one.',
      stopWrites: "Lower `limits.perSecond` in the application's file instead, which the SDK keeps to.",
    },
  },
} as const satisfies Record<BrokerKind, KindDeclaration>;

/** Why the kind lacks the operation, or null if it has it. */
export function whyNot(kind: BrokerKind, operation: TopicOperation): string | null {
  const { cannot }: KindDeclaration = KINDS[kind];
  return cannot[operation] ?? null;
}

export const refuseOperation = (kind: BrokerKind, operation: TopicOperation): Result<never> =>
  refused(
    'invalidRequest',
    `On ${KINDS[kind].title}, pollux cannot ${TOPIC_OPERATIONS[operation]}. ${whyNot(kind, operation)}`,
    { field: 'topic' },
  );

/** The manual's table of what works on each kind of broker, from the declaration that the refusals are made of. */
import {
  BROKER_KINDS,
  KINDS,
  TOPIC_OPERATIONS,
  type TopicOperation,
  whyNot,
} from '../../src/core/primitives/broker-kinds.ts';
import { pageTitle, table } from './markdown.ts';

const rowOf = (operation: TopicOperation): string[] => [
  TOPIC_OPERATIONS[operation],
  ...BROKER_KINDS.map((kind) => {
    const why = whyNot(kind, operation);
    return why === null ? 'yes' : `No. ${why}`;
  }),
];

export const kindsPage = (): string =>
  [
    pageTitle('Kinds of broker', 'the declaration of the kinds'),
    'What operators and owners can do with a topic. While a topic moves between two kinds, an operation covers each kind that has it.',
    '[Put a topic on Kafka or RocketMQ](../guides/kafka-and-rocketmq.md) says what applications get on each kind.',
    'On RocketMQ, [not every group can get a resend](../guides/dead-letters.md#on-rocketmq), and the writes of a topic behind proxies cannot be stopped.\n',
    table(
      ['operation', ...BROKER_KINDS.map((kind) => KINDS[kind].title)],
      (Object.keys(TOPIC_OPERATIONS) as TopicOperation[]).map(rowOf),
    ),
  ].join('\n');

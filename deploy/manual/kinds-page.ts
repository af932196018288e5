/** Generates the manual's table of what works on each kind of broker. The nodes word their refusals from the same table, `KINDS`. */

import type { KindDeclaration } from '../../src/core/primitives/broker-kinds.ts';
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
    const { reach }: KindDeclaration = KINDS[kind];
    return why !== null ? `No. ${why}` : operation in reach ? `Yes. ${reach[operation]}` : 'yes';
  }),
];

export const kindsPage = (): string =>
  [
    pageTitle('Kinds of broker', 'the declaration of the kinds'),
    'The table says what applications, owners and operators can do with a topic. While a topic moves between two kinds, an operation covers each of the two kinds that supports it.',
    '[Put a topic on Kafka or RocketMQ](../guides/kafka-and-rocketmq.md) says how the SDK reaches them.',
    '`npm test -- test/interop/topics` tries the rows on real brokers, except for forgetting a group and `stopWritesFor`.\n',
    table(
      ['operation', ...BROKER_KINDS.map((kind) => KINDS[kind].title)],
      (Object.keys(TOPIC_OPERATIONS) as TopicOperation[]).map(rowOf),
    ),
  ].join('\n');

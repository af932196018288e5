/** What `pollux topic` and `pollux topic route` do for a topic of RocketMQ. */

import type { AnswerOf } from '../../contract/endpoints.ts';
import type { RocketmqTopicAnswer } from '../../contract/rocketmq-topics.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { isRefusedWith } from '../ask.ts';
import { done, failureOutcome, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { pairsText } from '../setting-options.ts';
import { facts, type Paint, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';

type ByRecord<OfTopic, OfRocketmq> = {
  topic(answer: AdminAnswer<OfTopic>): Outcome | Promise<Outcome>;
  rocketmq(found: OfRocketmq): Outcome | Promise<Outcome>;
};

/** A name that neither lookup knows goes to `topic`, whose request then gets the tier's own refusal. */
async function byRecord<OfTopic, OfRocketmq>(
  own: AdminAnswer<OfTopic>,
  askRocketmq: () => Promise<AdminAnswer<OfRocketmq>>,
  actions: ByRecord<OfTopic, OfRocketmq>,
): Promise<Outcome> {
  // RocketMQ allows names that are invalid elsewhere.
  if (own.ok || !isRefusedWith(own.failure, 'unknownTopic', 'unknownGroup', 'invalidRequest'))
    return actions.topic(own);
  const other = await askRocketmq();
  if (other.ok) return actions.rocketmq(other.value);
  const isUnknown = isRefusedWith(other.failure, 'unknownTopic', 'unknownBrokerSet', 'invalidRequest');
  return isUnknown ? actions.topic(own) : failureOutcome(other.failure);
}

/** The HTTP interface has one set of endpoints for each record of a topic. This runs the action for the topic's record,
 * given the answer of a request that took the name for a declared topic. */
export const onTopic = <Value>(
  { client }: Invocation,
  topic: string,
  answer: AdminAnswer<Value>,
  actions: ByRecord<Value, RocketmqTopicAnswer>,
): Promise<Outcome> =>
  byRecord(answer, () => client.call('rocketmqTopicGet', { parameters: { topic } }), actions);

/** The same for the name of a place for queues, given the answer of a request that took it for a broker group. */
export const onHolder = <Value>(
  { client }: Invocation,
  brokerSet: string,
  asGroup: AdminAnswer<Value>,
  actions: ByRecord<Value, AnswerOf<'brokerSetGet'>>,
): Promise<Outcome> =>
  byRecord(asGroup, () => client.call('brokerSetGet', { parameters: { brokerSet } }), actions);

export const rocketmqTopicRow = ({
  name,
  queues,
  permission,
  order,
  near,
  source,
  owner,
}: RocketmqTopicAnswer): string[] => [
  `${queues[0]?.cluster ?? '?'}/${name}`,
  queues.map(({ set, readQueues }) => `${set}=${readQueues}`).join(' '),
  permission,
  yesNo(order),
  near,
  source,
  owner,
];

export function rocketmqTopicOutcome(paint: Paint, topic: RocketmqTopicAnswer): Outcome {
  const head = facts([
    ['topic', `${topic.name} (RocketMQ)`],
    ['permission', topic.permission],
    ['ordered', yesNo(topic.order)],
    ['near', topic.near],
    ['source', topic.source],
    ['owner', topic.owner || '-'],
    ['labels', pairsText(topic.labels)],
    ['attributes', pairsText(topic.attributes)],
  ]);
  const rows = topic.queues.map(({ set, cluster, readQueues, writeQueues }) => [
    set,
    cluster ?? paint.bad('(not registered)'),
    String(readQueues),
    String(writeQueues),
  ]);
  return done(
    topic,
    `${head}\n${section(paint, 'QUEUES', table(paint, ['BROKER SET', 'CLUSTER', 'READ', 'WRITE'], rows))}`,
  );
}

export function rocketmqRouteOutcome(paint: Paint, topic: string, route: AnswerOf<'rocketmqRoute'>): Outcome {
  const head = facts([
    ['topic', `${topic} (RocketMQ)`],
    ['as seen from', route.idc ?? 'no IDC; --idc names one'],
    ...(route.fellBack ? [['near', paint.warning('no near broker set takes writes')] as const] : []),
  ]);
  const rows = route.sets.map(
    ({ set, idc, near, writable, withheld, readQueues, writeQueues, masterAddress }) => [
      set,
      idc ?? '',
      yesNo(near),
      writable ? paint.good('yes') : withheld ? 'withheld' : paint.bad('no'),
      String(readQueues),
      String(writeQueues),
      masterAddress ?? paint.bad('none'),
    ],
  );
  const headings = ['BROKER SET', 'IDC', 'NEAR', 'WRITABLE', 'READ', 'WRITE', 'MASTER'];
  return done(
    route,
    `${head}\n${section(paint, 'BROKER SETS, nearest first', table(paint, headings, rows))}`,
  );
}

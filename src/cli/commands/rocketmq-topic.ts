/** What `pollux topic` and `pollux topic route` do for a topic of RocketMQ. */

import type { AnswerOf } from '../../contract/endpoints.ts';
import type { RocketmqTopicAnswer } from '../../contract/rocketmq-topics.ts';
import type { AdminAnswer, AdminFailure } from '../../sdk/admin-client.ts';
import { isRefusedWith } from '../ask.ts';
import { done, failureOutcome, type Outcome } from '../outcome.ts';
import { pairsText } from '../setting-options.ts';
import { facts, type Paint, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';

/**
 * Retries a command on RocketMQ after it failed on Redis Streams (`ofStreams`) because a name is unknown or invalid
 * there. If RocketMQ does not know the name either, the failure from Streams is reported.
 */
export async function orOnRocketmq<Value>(
  ofStreams: AdminFailure,
  ask: () => Promise<AdminAnswer<Value>>,
  outcomeOf: (value: Value) => Outcome | Promise<Outcome>,
): Promise<Outcome> {
  const isOfName =
    ofStreams.kind === 'refused' &&
    isRefusedWith(ofStreams, 'invalidRequest') &&
    /^(name|topic|consumerGroup|queues\.\d+\.group|(members|join)\.\d+\.member|leave\.\d+)$/.test(
      ofStreams.refusal.field ?? '',
    );
  if (!isOfName && !isRefusedWith(ofStreams, 'unknownTopic', 'unknownGroup'))
    return failureOutcome(ofStreams);
  const answer = await ask();
  if (answer.ok) return outcomeOf(answer.value);
  const isUnknown = isRefusedWith(
    answer.failure,
    'unknownTopic',
    'unknownBrokerSet',
    'unknownPath',
    'methodNotAllowed',
  );
  return failureOutcome(isUnknown ? ofStreams : answer.failure);
}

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
  ...[permission, yesNo(order), near, source, owner],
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
      ...[set, idc ?? '', yesNo(near)],
      writable ? paint.good('yes') : withheld ? 'withheld' : paint.bad('no'),
      ...[String(readQueues), String(writeQueues), masterAddress ?? paint.bad('none')],
    ],
  );
  const headings = ['BROKER SET', 'IDC', 'NEAR', 'WRITABLE', 'READ', 'WRITE', 'MASTER'];
  return done(
    route,
    `${head}\n${section(paint, 'BROKER SETS, nearest first', table(paint, headings, rows))}`,
  );
}

/** Pure look-ups about RocketMQ's topics. */
import type { GroupName } from '../../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { MetadataState } from '../state.ts';
import {
  type DeclaredTopic,
  EVERY_TOPIC,
  ORDER_TOPIC_NAMESPACE,
  PERMISSION_BITS,
  type SetQueues,
  type TopicNear,
} from './broker-set-state.ts';

export const RETRY_PREFIX = '%RETRY%';
export const DEAD_LETTER_PREFIX = '%DLQ%';
export const TRACE_TOPIC = 'RMQ_SYS_TRACE_TOPIC';
const REPLY_SUFFIX = '_REPLY_TOPIC';

/** The topic through which a broker retries the messages of a POP consumer, without and with `enableRetryTopicV2`. */
export const popRetryTopics = (consumerGroup: string, topic: string): readonly [string, string] => [
  `${RETRY_PREFIX}${consumerGroup}_${topic}`,
  `${RETRY_PREFIX}${consumerGroup}+${topic}`,
];

const SYSTEM_TOPIC =
  /^(%RETRY%|%DLQ%|rmq_sys_|RMQ_SYS_|(TBW102|SCHEDULE_TOPIC_XXXX|SELF_TEST_TOPIC|OFFSET_MOVED_EVENT|BenchmarkTest|TRANS_CHECK_MAX_TIME_TOPIC|CHECKPOINT_TOPIC|DefaultHeartBeatSyncerTopic)$)/;

/** Whether the name is that of a system topic in every RocketMQ cluster. */
export const isReservedTopicName = (topic: string): boolean => SYSTEM_TOPIC.test(topic);

/** Whether the topic `cluster/name` has queues behind RocketMQ's proxies. Its brokers then register it under its bare name too. */
export const isBehindProxies = ({ topics, externalClusters }: MetadataState, key: string): boolean =>
  topics.get(key)?.queues.some(({ group }) => externalClusters.get(group)?.kind === 'rocketmq') === true;

/** Whether brokers create the topic for their own use. That includes those named after their set or cluster. */
export function isSystemTopic(state: MetadataState, topic: string): boolean {
  if (isReservedTopicName(topic)) return true;
  const place = state.topicQueues.get(topic)?.[0];
  if (place === undefined) return false;
  const cluster = state.namedSets.get(place.name)?.cluster;
  const isReplyTopic = topic.endsWith(REPLY_SUFFIX) && topic === `${cluster}${REPLY_SUFFIX}`;
  return topic === place.name || topic === cluster || isReplyTopic;
}

export const ruleOfTopic = (state: MetadataState, topic: string): TopicNear =>
  state.topicNears.get(topic) ?? state.topicNears.get(EVERY_TOPIC) ?? 'client';

/** Whether the topic is ordered. Producers then map keys to its list of writable queues, which must not change. */
export const isOrderedTopic = (state: MetadataState, topic: string): boolean =>
  state.orderedTopics.has(topic) ||
  state.declaredTopics.get(topic)?.order === true ||
  Boolean(state.namespaces.get(ORDER_TOPIC_NAMESPACE)?.get(topic));

/** Whether routes may send the topic's producers to other sets. Clients ignore the permissions of a static topic. */
export const mayRedirect = (state: MetadataState, topic: string): boolean =>
  ruleOfTopic(state, topic) !== 'everywhere' &&
  !isOrderedTopic(state, topic) &&
  !state.staticTopics.has(topic) &&
  !isSystemTopic(state, topic);

export const hasWriteQueues = ({ permission, writeQueues }: SetQueues): boolean =>
  (permission & PERMISSION_BITS.write) !== 0 && writeQueues > 0;

/** The broker sets on which the topic is writable by configuration, whatever their current health. */
export const writableSetsOf = (state: MetadataState, places: readonly SetQueues[]): GroupName[] =>
  places
    .filter((place) => hasWriteQueues(place) && state.namedSets.get(place.name)?.writePermission !== 'wiped')
    .map(({ name }) => name);

/** The declaration of a topic. For a topic that only brokers know, it is made from what they have registered. */
export function requireRocketmqTopic(state: MetadataState, name: string): Result<DeclaredTopic> {
  const declared = state.declaredTopics.get(name);
  if (declared !== undefined) return accepted(declared);
  const places = state.topicQueues.get(name);
  if (places === undefined)
    return refused('unknownTopic', `No RocketMQ topic ${name} is registered or declared.`, {
      field: 'topic',
    });
  const isReadable = places.some(({ permission }) => (permission & PERMISSION_BITS.read) !== 0);
  return accepted({
    name,
    queues: places.map(({ name: set, readQueues, writeQueues }) => ({ set, readQueues, writeQueues })),
    permission: places.some(hasWriteQueues) ? (isReadable ? 'readWrite' : 'write') : 'read',
    order: false,
    attributes: {},
    owner: '',
    labels: {},
  });
}

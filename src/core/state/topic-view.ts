/**
 * One view of a topic, whichever kind of broker holds it. The state has two records of topics, which released data
 * directories contain: `topics`, whose queues are on broker groups or on an external cluster, and RocketMQ's topics, which
 * are declared or only registered by brokers. Code that reads a topic asks here, and does not look into either.
 */
import type { BrokerKind, TopicOperation } from '../primitives/broker-kinds.ts';
import { refuseOperation, whyNot } from '../primitives/broker-kinds.ts';
import { clusterName, type GroupKey, groupName, keyParts, topicName } from '../primitives/identifiers.ts';
import type { QueueCounts } from '../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { findTopic } from './queries.ts';
import type { TopicNear } from './rocketmq/broker-set-state.ts';
import { isOrderedTopic, requireRocketmqTopic, ruleOfTopic } from './rocketmq/topic-queries.ts';
import type { MetadataState, Topic } from './state.ts';

/** One topic on one broker group, broker set or Kafka cluster, which `group` names. */
export type TopicPlace = {
  readonly kind: BrokerKind;
  /** The cluster in which the topic's application and consumer groups are declared. */
  readonly cluster: string;
  readonly topic: string;
  readonly group: string;
};

export type TopicView = {
  readonly name: string;
  /** While the topic moves between kinds, this is the kind that it moves to. */
  readonly kind: BrokerKind;
  /** Which record holds the topic, and therefore which commands change it. */
  readonly record: 'topic' | 'rocketmqTopic';
  /** While the queues are being changed, this is the layout that the change leads to. */
  readonly layout: readonly QueueCounts[];
  /** Where messages of the topic are now. While the queues are being changed, these are the old and the new places. */
  readonly places: readonly TopicPlace[];
  readonly isChanging: boolean;
  readonly owner: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly retention: Topic['retention'];
  readonly traits: Pick<Topic, 'permission' | 'order' | 'attributes'> & { readonly near: TopicNear };
};

export const kindOfGroup = ({ externalClusters }: MetadataState, key: GroupKey): BrokerKind =>
  externalClusters.get(key)?.kind ?? 'streams';

/** RocketMQ's proxies hold no messages, so the place of a topic behind them is their broker set. */
function placeOn(state: MetadataState, { cluster, name }: Topic, key: GroupKey): TopicPlace {
  const group = state.externalClusters.get(key)?.brokerSet ?? keyParts(key).group;
  return { kind: kindOfGroup(state, key), cluster, topic: name, group };
}

export function viewOfTopic(state: MetadataState, topic: Topic): TopicView {
  const { name, owner, labels, retention, permission, order, near, attributes, change } = topic;
  const target = (change?.abort === 'requested' ? change.from : change?.to) ?? topic.queues;
  return {
    name,
    kind: target[0] === undefined ? 'streams' : kindOfGroup(state, target[0].group),
    record: 'topic',
    layout: target.map((one) => ({ ...one, group: keyParts(one.group).group })),
    places: topic.queues.map(({ group }) => placeOn(state, topic, group)),
    isChanging: change !== undefined,
    owner,
    labels,
    retention,
    traits: { permission, order, near, attributes },
  };
}

/** A RocketMQ topic has the same name in all clusters, so this finds it in any of them. */
export function viewOfRocketmqTopic(state: MetadataState, name: string): TopicView | null {
  const topic = requireRocketmqTopic(state, name);
  if (!topic.ok) return null;
  const { queues, owner, labels, permission, attributes } = topic.value;
  const change = state.rocketmqQueueChanges.get(name);
  const sets = (state.topicQueues.get(name) ?? []).flatMap(
    (one) => state.namedSets.get(groupName(one.name)) ?? [],
  );
  return {
    name,
    kind: 'rocketmq',
    record: 'rocketmqTopic',
    layout: change?.to ?? queues.map(({ set: group, ...counts }) => ({ group, ...counts })),
    places: sets.map(({ cluster, name: group }) => ({ kind: 'rocketmq', cluster, topic: name, group })),
    isChanging: change !== undefined,
    owner,
    labels,
    retention: undefined,
    traits: { permission, order: isOrderedTopic(state, name), near: ruleOfTopic(state, name), attributes },
  };
}

/** The cluster's own topic of this name, or else the RocketMQ topic of this name. */
export function findTopicView(state: MetadataState, cluster: string, name: string): TopicView | null {
  const topic = findTopic(state, clusterName(cluster), topicName(name));
  return topic === null ? viewOfRocketmqTopic(state, name) : viewOfTopic(state, topic);
}

export const refuseUnknownTopic = (cluster: string, name: string): Result<never> =>
  refused('unknownTopic', `Cluster ${cluster} has no topic ${name}; \`pollux topic list\` shows all.`, {
    field: 'topic',
  });

export function requireTopicView(state: MetadataState, cluster: string, name: string): Result<TopicView> {
  const topic = findTopicView(state, cluster, name);
  return topic === null ? refuseUnknownTopic(cluster, name) : accepted(topic);
}

/** Refuses an operation that the topic's kind lacks. A moving topic has the operations of both its kinds. */
export const checkOperation = ({ kind, places }: TopicView, operation: TopicOperation): Result<null> =>
  [kind, ...places.map((place) => place.kind)].some((one) => whyNot(one, operation) === null)
    ? accepted(null)
    : refuseOperation(kind, operation);

/**
 * One view of a topic, whichever kind of broker holds it. The state stores topics in two forms, which both stay because
 * released data directories contain them. `topics` has the topics whose queues are on broker groups or on an external
 * cluster. Native RocketMQ topics are stored separately, and are either declared or only registered by brokers. Code
 * that reads a topic should use this module instead of either stored form.
 */
import type { BrokerKind, TopicOperation } from '../primitives/broker-kinds.ts';
import { refuseOperation, whyNot } from '../primitives/broker-kinds.ts';
import { clusterName, type GroupKey, groupName, keyParts, topicName } from '../primitives/identifiers.ts';
import type { QueueCounts } from '../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Command } from './command.ts';
import { findTopic, topicKey } from './queries.ts';
import type { RocketmqQueueChange, TopicNear } from './rocketmq/broker-set-state.ts';
import { isOrderedTopic, requireRocketmqTopic, ruleOfTopic } from './rocketmq/topic-queries.ts';
import type { MetadataState, Topic } from './state.ts';
import { externalsOf } from './tier/external-clusters.ts';
import { declaredQueuesOf } from './tier/topic-changes.ts';
import type { WriteStopOrder } from './tier/write-stops.ts';

/** Something that holds queues: a broker group, a broker set or a Kafka cluster. `group` is its name. */
export type Holder = { readonly kind: BrokerKind; readonly cluster: string; readonly group: string };

/**
 * The part of a topic that is on one broker group, broker set or Kafka cluster. `cluster` is the cluster in which the
 * topic's application and consumer groups are declared.
 */
export type TopicPlace = Holder & { readonly topic: string };

/** The part of the state that is about topics. The leader's worker has a copy of it. */
export type TopicState = Pick<
  MetadataState,
  | 'tierId'
  | 'appliedIndex'
  | 'groups'
  | 'topics'
  | 'consumerGroups'
  | 'externalClusters'
  | 'declaredTopics'
  | 'rocketmqQueueChanges'
>;

/**
 * The procedure that carries out a change of a topic's queues, each with its own phases. It is `move` if the old or the
 * new queues are on an external cluster.
 */
export type ChangeProcedure = 'streams' | 'rocketmq' | 'move';

export type QueueChangeView = {
  /** The key of the topic. */
  readonly key: string;
  readonly procedure: ChangeProcedure;
  readonly from: readonly QueueCounts[];
  readonly to: readonly QueueCounts[];
  /** The queues that producers write to, once the phase allows writes. */
  readonly written: readonly QueueCounts[];
  readonly phase: string;
  /** The log index at which the phase began. */
  readonly sinceIndex: number;
  readonly isAborted: boolean;
  readonly isUnsafe: boolean;
};

export type TopicView = {
  readonly name: string;
  /** A key that is unique among all topics: `cluster/name`, or only the name for a native RocketMQ topic. */
  readonly key: string;
  /** The kind of broker that holds the topic. While the topic moves between kinds, this is the kind that it moves to. */
  readonly kind: BrokerKind;
  /** Which of the two stored forms the topic has, and therefore which commands change it. */
  readonly record: 'topic' | 'rocketmqTopic';
  /**
   * The topic's numbers of queues on each holder. During a change of queues, this is the layout that the change leads
   * to.
   */
  readonly layout: readonly QueueCounts[];
  /** Where messages of the topic are now. While the queues are being changed, these are the old and the new places. */
  readonly places: readonly TopicPlace[];
  readonly change: QueueChangeView | null;
  readonly writeStop: { readonly untilWallMs: number; readonly by: string } | undefined;
  readonly owner: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly retention: Topic['retention'];
  readonly completeSinceWallMs: number | undefined;
  readonly traits: Pick<Topic, 'permission' | 'order' | 'attributes'> & { readonly near: TopicNear };
};

export const kindOfGroup = ({ externalClusters }: TopicState, key: GroupKey): BrokerKind =>
  externalClusters.get(key)?.kind ?? 'streams';

/**
 * Returns the topic's place on the broker group or external cluster `key`. RocketMQ's proxies hold no messages, so for
 * them the place is the broker set behind them.
 */
export function placeOn(state: TopicState, { cluster, name }: Topic, key: GroupKey): TopicPlace {
  const group = state.externalClusters.get(key)?.brokerSet ?? keyParts(key).group;
  return { kind: kindOfGroup(state, key), cluster, topic: name, group };
}

const withNames = (queues: Topic['queues']): QueueCounts[] =>
  queues.map((one) => ({ ...one, group: keyParts(one.group).group }));

export function changeOfTopic(state: TopicState, topic: Topic): QueueChangeView | null {
  const { cluster, name, queues, change } = topic;
  if (change === undefined) return null;
  const { from, to, phase, sinceIndex, abort, isUnsafe = false } = change;
  return {
    key: topicKey(cluster, name),
    procedure: externalsOf(state, queues).length > 0 ? 'move' : 'streams',
    from: withNames(from),
    to: withNames(to),
    written: withNames(declaredQueuesOf(topic)),
    phase,
    sinceIndex,
    isAborted: abort !== undefined,
    isUnsafe,
  };
}

export const changeOfRocketmqTopic = ({
  name,
  from,
  to,
  phase,
  sinceIndex,
  isReturning,
}: RocketmqQueueChange): QueueChangeView => ({
  key: name,
  procedure: 'rocketmq',
  from,
  to,
  written: phase === 'preparing' ? from : to,
  phase,
  sinceIndex,
  isAborted: isReturning,
  isUnsafe: false,
});

export function viewOfTopic(state: TopicState, topic: Topic): TopicView {
  const { name, owner, labels, retention, permission, order, near, attributes, change } = topic;
  const target = (change?.abort === 'requested' ? change.from : change?.to) ?? topic.queues;
  return {
    name,
    key: topicKey(topic.cluster, name),
    kind: target[0] === undefined ? 'streams' : kindOfGroup(state, target[0].group),
    record: 'topic',
    layout: withNames(target),
    places: topic.queues.map(({ group }) => placeOn(state, topic, group)),
    change: changeOfTopic(state, topic),
    writeStop: topic.writeStop,
    owner,
    labels,
    retention,
    completeSinceWallMs: topic.completeSinceWallMs,
    traits: { permission, order, near, attributes },
  };
}

/**
 * Returns the view of a native RocketMQ topic, or null. It needs no cluster, because such a name is global across
 * clusters.
 */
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
    key: name,
    kind: 'rocketmq',
    record: 'rocketmqTopic',
    layout: change?.to ?? queues.map(({ set: group, ...counts }) => ({ group, ...counts })),
    places: sets.map(({ cluster, name: group }) => ({ kind: 'rocketmq', cluster, topic: name, group })),
    change: change === undefined ? null : changeOfRocketmqTopic(change),
    writeStop: topic.value.writeStop,
    owner,
    labels,
    retention: undefined,
    completeSinceWallMs: topic.value.completeSinceWallMs,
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

/**
 * Refuses an operation that the topic's kind of broker lacks. While a topic moves between two kinds, an operation is
 * allowed if either kind supports it.
 */
export const checkOperation = ({ kind, places }: TopicView, operation: TopicOperation): Result<null> =>
  [kind, ...places.map((place) => place.kind)].some((one) => whyNot(one, operation) === null)
    ? accepted(null)
    : refuseOperation(kind, operation);

/**
 * Returns the number of queues that the topic declares for this place, and the name by which the declaration refers to
 * the place's holder. Returns null if the topic is not declared, or if its queues are being changed.
 */
export function declaredQueuesAt(
  state: TopicState,
  { kind, cluster, topic: name, group }: TopicPlace,
): { readonly group: string; readonly queues: number } | null {
  const countOf = ({ readQueues = 0, writeQueues = 0 } = {}): number => Math.max(readQueues, writeQueues);
  const topic = findTopic(state, clusterName(cluster), topicName(name));
  const here = topic?.queues.find((one) => {
    const place = placeOn(state, topic, one.group);
    return place.kind === kind && place.group === group;
  });
  if (here !== undefined)
    return topic?.change === undefined ? { group: keyParts(here.group).group, queues: countOf(here) } : null;
  const declared = state.declaredTopics.get(name);
  if (kind !== 'rocketmq' || declared === undefined || state.rocketmqQueueChanges.has(name)) return null;
  return { group, queues: countOf(declared.queues.find(({ set }) => set === group)) };
}

/** Builds the command that stops or resumes the topic's writes. */
export function writeStopCommand(
  { record, name }: Pick<TopicView, 'record' | 'name'>,
  cluster: string,
  order: WriteStopOrder,
): Command {
  return {
    topic: {
      type: 'topic.stopWrites',
      cluster: clusterName(cluster),
      name: topicName(name),
      ...order,
    } as const,
    rocketmqTopic: { type: 'rocketmqTopic.stopWrites', name, ...order } as const,
  }[record];
}

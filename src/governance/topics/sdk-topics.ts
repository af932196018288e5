/**
 * Lists the topics that the SDK reaches through RocketMQ's gRPC proxies. The reconciliation of a broker set uses this
 * list to configure those topics and their consumer groups on the master.
 */
import { type GroupName, groupName } from '../../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { topicKey } from '../../core/state/queries.ts';
import { requireProxiedTopic } from '../../core/state/rocketmq/proxies.ts';
import type { ConsumerGroup, MetadataState, Topic } from '../../core/state/state.ts';

/** A consumer group with a member that uses the SDK, and one topic to which that member subscribes. */
export type SdkReader = { readonly cluster: string; readonly topic: string; readonly consumerGroup: string };

/**
 * The settings of a topic that is declared on an external cluster. `isWritable` is null while the topic moves, because
 * the move itself then opens and closes the old and the new queues.
 */
export type HostedTopic = { readonly queues: number; readonly isWritable: boolean | null };

export type SdkTopic = {
  /** The cluster in which the topic is declared. The topic's broker sets may belong to another cluster. */
  readonly cluster: string;
  readonly topic: string;
  readonly sets: readonly GroupName[];
  readonly isOrdered: boolean;
  /** The consumer groups that read this topic through the SDK. */
  readonly readers: readonly string[];
  /**
   * The settings to give the topic. They are null for a native RocketMQ topic, which is configured from its declaration
   * as a RocketMQ topic instead.
   */
  readonly hosted: HostedTopic | null;
};

/**
 * Returns the queues that the reconciliation has to maintain. During a move, it maintains the old queues only until
 * they are closed to writes. An unsafe move does not rely on the old queues at all.
 */
function keptQueues({ queues, change }: Topic): Topic['queues'] {
  if (change === undefined) return queues;
  return change.phase === 'preparing' && !change.isUnsafe ? [...change.from, ...change.to] : change.to;
}

function hostedSides(state: MetadataState, topic: Topic, declared: readonly ConsumerGroup[]): SdkTopic[] {
  return keptQueues(topic).flatMap(({ group, readQueues }) => {
    const set = state.externalClusters.get(group)?.brokerSet;
    if (set === undefined) return [];
    const isWritable = topic.change === undefined ? topic.writeStop === undefined : null;
    return {
      cluster: topic.cluster,
      topic: topic.name,
      sets: [set],
      isOrdered: topic.order,
      readers: declared.map(({ name }) => name),
      hosted: { queues: readQueues, isWritable },
    };
  });
}

/**
 * Describes a native RocketMQ topic that the SDK reads. Only consumer groups that have used the SDK are listed as its
 * readers, because the group settings that the SDK needs would change how a stock consumer reads.
 */
function ownTopic(
  state: MetadataState,
  members: readonly SdkReader[],
  declared: readonly ConsumerGroup[],
): SdkTopic[] {
  const [first] = members;
  if (first === undefined) return [];
  const { cluster, topic } = first;
  const view = requireProxiedTopic(state, cluster, topic);
  if (!view?.ok) return [];
  const running = new Set(members.map(({ consumerGroup }) => consumerGroup));
  const readers = declared
    .filter(({ name, proxiedTopics }) => running.has(name) || proxiedTopics?.some((one) => one === topic))
    .map(({ name }) => name);
  const sets = view.value.places.map(({ group }) => groupName(group));
  return [{ cluster, topic, sets, isOrdered: view.value.traits.order, readers, hosted: null }];
}

/**
 * Returns the SDK's topics on all broker sets in the cluster of `set`. A proxy reads a consumer group's settings from a
 * random master of the cluster, so even a set without the topic needs those settings. Otherwise the proxy would at
 * times deliver the messages of one key out of order.
 */
export function* sdkTopicsAround(
  state: MetadataState,
  set: GroupName,
  sdkReaders: readonly SdkReader[],
): Steps<SdkTopic[]> {
  if (state.externalClusters.size === 0) return [];
  const declared = new Map<string, ConsumerGroup[]>();
  for (const group of state.consumerGroups.values()) {
    yield VALUE_WORK_BYTES;
    for (const topic of group.topics ?? []) pushTo(declared, topicKey(group.cluster, topic), group);
  }
  const found: SdkTopic[] = [];
  for (const [key, topic] of state.topics) {
    yield VALUE_WORK_BYTES;
    found.push(...hostedSides(state, topic, declared.get(key) ?? []));
  }
  const running = new Map<string, SdkReader[]>();
  for (const reader of sdkReaders) pushTo(running, `${reader.cluster}/${reader.topic}`, reader);
  for (const [key, members] of running) {
    yield VALUE_WORK_BYTES;
    if (!state.topics.has(key)) found.push(...ownTopic(state, members, declared.get(key) ?? []));
  }
  const clusterOf = (name: GroupName) => state.namedSets.get(name)?.cluster;
  return found.filter(({ sets }) => sets.some((one) => clusterOf(one) === clusterOf(set)));
}

/** Which topics the SDK reaches through RocketMQ's gRPC proxies, as the reconciliation of a broker set has to keep them. */
import { type GroupName, groupName } from '../primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { pushTo } from '../routing/allocate.ts';
import { topicKey } from '../state/queries.ts';
import { requireProxiedTopic } from '../state/rocketmq/proxies.ts';
import type { ConsumerGroup, MetadataState, Topic } from '../state/state.ts';
import { TOPICS_LEVEL } from '../state/state-parts.ts';

/** A consumer group that has a member with the SDK, and one topic that this member subscribes to. */
export type SdkReader = { readonly cluster: string; readonly topic: string; readonly consumerGroup: string };

/** A topic that is declared on an external cluster. `isWritable` is null during a move, which opens and closes its sides itself. */
export type HostedTopic = { readonly queues: number; readonly isWritable: boolean | null };

export type SdkTopic = {
  /** The cluster of the topic's declaration, which may not be that of its broker sets. */
  readonly cluster: string;
  readonly topic: string;
  readonly sets: readonly GroupName[];
  readonly isOrdered: boolean;
  /** The consumer groups that the SDK reads for. */
  readonly readers: readonly string[];
  /** Null for one of RocketMQ's own topics, whose configuration follows from its own declaration. */
  readonly hosted: HostedTopic | null;
};

/** The old side of a move is kept only until it is closed. An unsafe move expects nothing of it. */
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

/** The settings that the SDK needs would change how a stock consumer reads, so only groups that have used the SDK get them. */
function ownTopic(
  state: MetadataState,
  members: readonly SdkReader[],
  declared: readonly ConsumerGroup[],
): SdkTopic[] {
  const [first] = members;
  if (first === undefined || state.featureLevel < TOPICS_LEVEL) return [];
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
 * The SDK's topics on all broker sets of this set's cluster. A proxy reads a consumer group's settings from a random master of
 * the cluster, so a set without the topic needs them too. Otherwise the proxy would at times ignore the order of keys.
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

/**
 * Finds out which topics and consumer groups are on RocketMQ. By default the RocketMQ listener does not authenticate
 * clients, so it must not hand out shares of a rate limit that belongs to Redis Streams or Kafka. Anybody may also
 * register a broker with any topic at that listener, so a topic's declaration takes precedence over a registration.
 */

import { groupName } from '../../primitives/identifiers.ts';
import { rateLimitsOf } from '../applications/ownership.ts';
import type { MetadataState } from '../state.ts';
import { findTopicView } from '../topic-view.ts';
import { setsMeantBy } from './broker-set-queries.ts';
import type { NamedSet } from './broker-set-state.ts';
import { RETRY_PREFIX } from './topic-queries.ts';

export const isTopicOnRocketmq = (state: MetadataState, cluster: string, name: string): boolean => {
  const topic = findTopicView(state, cluster, name);
  return topic !== null && [topic, ...topic.places].some(({ kind }) => kind === 'rocketmq');
};

/**
 * Returns the rate-limited topics that have queues on this broker set. `equalShare` is a topic's rate limit divided by
 * the number of broker sets that hold the topic.
 */
export function limitedTopicsOn(state: MetadataState, set: string) {
  const limited = new Map<string, { readonly cluster: string; readonly equalShare: number }>();
  for (const application of state.applications.values())
    for (const [topic, perSecond] of rateLimitsOf(application)) {
      const { cluster } = application;
      const places = state.topicQueues.get(topic) ?? [];
      if (places.some(({ name }) => name === set) && isTopicOnRocketmq(state, cluster, topic))
        limited.set(topic, { cluster, equalShare: perSecond / places.length });
    }
  return limited;
}

const hasOtherBrokers = ({ groups, externalClusters }: MetadataState, cluster: string): boolean =>
  [...groups.values()].some((group) => group.cluster === cluster) ||
  [...externalClusters.values()].some(({ key, kind }) => kind === 'kafka' && key.startsWith(`${cluster}/`));

/**
 * Whether a consumer group reads from RocketMQ. A group is not tied to a kind of broker, so its declared topics decide.
 * A group without declared topics counts if the cluster has no other kind of broker, or if the group has a retry topic,
 * which RocketMQ's brokers create when a group joins.
 */
export function isGroupOnRocketmq(state: MetadataState, cluster: string, name: string): boolean {
  const topics = state.consumerGroups.get(`${cluster}/${name}`)?.topics ?? [];
  if (topics.length > 0) return topics.some((topic) => isTopicOnRocketmq(state, cluster, topic));
  const retryQueues = state.topicQueues.get(RETRY_PREFIX + name) ?? [];
  return (
    retryQueues.some((place) => state.namedSets.get(place.name)?.cluster === cluster) ||
    !hasOtherBrokers(state, cluster)
  );
}

/**
 * Returns the broker sets that a backlog query has to sample. A RocketMQ topic's name is global, so these are all sets
 * of every cluster that has the topic. Sets without the topic are included, because a consumer is asked for its queues
 * through only one set, which can be any set of the cluster.
 */
export function setsToSample(state: MetadataState, cluster: string, topic: string | undefined): NamedSet[] {
  if (topic === undefined) return setsMeantBy(state, cluster);
  const places = findTopicView(state, cluster, topic)?.places.filter(({ kind }) => kind === 'rocketmq') ?? [];
  const clusters = new Set(places.map(({ group }) => state.namedSets.get(groupName(group))?.cluster));
  return [...state.namedSets.values()].filter((set) => clusters.has(set.cluster));
}

/**
 * Which topics and consumer groups are RocketMQ's. The RocketMQ listener has no login for clients by default, so it must
 * not give away shares of a limit that belongs to Streams or Kafka. Anybody may register a broker with any topic there,
 * so a declaration counts for more than a registration.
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

/** The topics with a rate limit that have queues on this broker set. `equalShare` divides the limit among the topic's sets. */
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

/** A consumer group belongs to no kind of broker, so its topics decide. Brokers make a retry topic for a group that joins. */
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
 * The broker sets that a backlog query has to sample. A topic's name is global across clusters, so these are all sets of the
 * clusters that have the topic: any of them may be the one at which its consumers were asked for their queues.
 */
export function setsToSample(state: MetadataState, cluster: string, topic: string | undefined): NamedSet[] {
  if (topic === undefined) return setsMeantBy(state, cluster);
  const places = findTopicView(state, cluster, topic)?.places.filter(({ kind }) => kind === 'rocketmq') ?? [];
  const clusters = new Set(places.map(({ group }) => state.namedSets.get(groupName(group))?.cluster));
  return [...state.namedSets.values()].filter((set) => clusters.has(set.cluster));
}

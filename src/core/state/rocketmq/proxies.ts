/**
 * Finds the gRPC proxies through which the SDK reaches native RocketMQ topics. A proxy serves every topic that its name
 * server knows, on all broker sets. So the SDK may use the proxies of every external cluster that is declared in its
 * cluster, whichever broker set that declaration names.
 */

import { commandLine } from '../../primitives/command-line.ts';
import { groupName } from '../../primitives/identifiers.ts';
import type { Result } from '../../primitives/refusal.ts';
import { accepted, refused } from '../../primitives/refusal.ts';
import type { ExternalCluster, MetadataState } from '../state.ts';
import type { TopicState, TopicView } from '../topic-view.ts';
import { viewOfRocketmqTopic } from '../topic-view.ts';
import { isSystemTopic } from './topic-queries.ts';

/**
 * Returns the external clusters of the kind `rocketmq` that are declared in this cluster. Their addresses are the
 * proxies.
 */
export const proxiesOf = ({ externalClusters }: TopicState, cluster: string): ExternalCluster[] =>
  [...externalClusters.values()].filter(
    ({ key, kind }) => kind === 'rocketmq' && key.startsWith(`${cluster}/`),
  );

/**
 * Returns a RocketMQ topic for the SDK's clients in this cluster, or a refusal that says why they cannot use it.
 * Returns null if RocketMQ has no such topic, or if it is a system topic.
 */
export function requireProxiedTopic(
  state: MetadataState,
  cluster: string,
  name: string,
): Result<TopicView> | null {
  const topic = viewOfRocketmqTopic(state, name);
  if (topic === null || isSystemTopic(state, name)) return null;
  const homes = topic.layout.flatMap(({ group }) => state.namedSets.get(groupName(group))?.cluster ?? []);
  const refuse = (why: string) => refused('unknownTopic', why, { field: 'topic' });
  if (homes.length > 0 && !homes.some((home) => home === cluster))
    return refuse(
      `Topic ${name} is in the RocketMQ cluster ${homes[0]}, and not in ${cluster}. Name that cluster.`,
    );
  if (proxiesOf(state, cluster).length > 0) return accepted(topic);
  const command = commandLine('external-cluster set', ['NAME', 'rocketmq'], {
    address: 'HOST:PORT@IDC',
    cluster,
  });
  return refuse(
    `Topic ${name} is on RocketMQ, which the SDK and the gateway reach through its gRPC proxies. Declare those with: ${command}`,
  );
}

/**
 * Returns the consumer groups that are declared as readers of the topic. `isPrepared` says whether the leader has set
 * the group up for reading that topic through the proxies.
 */
export const readersOfProxiedTopic = ({ consumerGroups }: TopicState, cluster: string, topic: string) =>
  [...consumerGroups.values()]
    .filter((group) => group.cluster === cluster && group.topics?.some((one) => one === topic))
    .map(({ name, proxiedTopics = [] }) => ({
      name,
      isPrepared: proxiedTopics.some((one) => one === topic),
    }));

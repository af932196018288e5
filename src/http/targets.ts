/**
 * Resolves the topic that a request names. This is done only once, so that the check of the token's scope and
 * the handler see the same topic.
 */
import type { EndpointName } from '../contract/endpoints.ts';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { type ResolvedTopic, resolveTopic, withAccess } from '../core/state/applications/topic-access.ts';
import type { MetadataState } from '../core/state/state.ts';
import { viewOfRocketmqTopic } from '../core/state/topic-view.ts';

export type UnparsedRequest = {
  readonly parameters: unknown;
  readonly query: unknown;
  readonly body: unknown;
};

export const valueAt = (value: unknown, ...path: readonly string[]): unknown =>
  path.reduce(
    (held, key) => (typeof held === 'object' && held !== null ? Reflect.get(held, key) : undefined),
    value,
  );

export function textAt(value: unknown, ...path: readonly string[]): string {
  const found = valueAt(value, ...path);
  return typeof found === 'string' ? found : '';
}

/**
 * The cluster and the topic that a request is about. Groups and applications need not be resolved, because
 * `cluster/name` identifies them unambiguously.
 */
export type TargetTopic = {
  readonly cluster: string;
  /** Empty if the request names no topic. */
  readonly topicName: string;
  readonly topic: ResolvedTopic | null;
};

/**
 * These endpoints always refer to the RocketMQ topic, even if the cluster also has a topic of another kind
 * with the same name.
 */
const ABOUT_ROCKETMQ: ReadonlySet<EndpointName> = new Set([
  'topicNearSet',
  'rocketmqTopicChange',
  'rocketmqTopicRemove',
]);

export function targetOf(
  name: EndpointName,
  { parameters, query, body }: UnparsedRequest,
  state: MetadataState,
): TargetTopic {
  const cluster = textAt(query, 'cluster') || DEFAULT_CLUSTER;
  const topicName = textAt(name === 'topicNearSet' ? body : parameters, 'topic');
  if (topicName === '') return { cluster, topicName, topic: null };
  if (!ABOUT_ROCKETMQ.has(name))
    return { cluster, topicName, topic: resolveTopic(state, cluster, topicName) };
  const view = viewOfRocketmqTopic(state, topicName);
  return { cluster, topicName, topic: view && withAccess(state, cluster, view) };
}

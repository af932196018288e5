/** Reads topics and consumer groups of either kind of broker from the state, as an application would declare them. */
import type {
  ConsumerGroupOfApplication,
  PlacedTopic,
  TopicOfApplication,
} from '../../contract/applications.ts';
import { clusterName, topicName } from '../../core/primitives/identifiers.ts';
import type { QueueCounts } from '../../core/primitives/queue-counts.ts';
import { findTopic } from '../../core/state/queries.ts';
import {
  isOrderedTopic,
  requireRocketmqTopic,
  ruleOfTopic,
} from '../../core/state/rocketmq/topic-queries.ts';
import type { ConsumerGroup, MetadataState } from '../../core/state/state.ts';
import { queuesView } from '../endpoints/topics.ts';

export type HeldTopic = Required<Pick<TopicOfApplication, 'name' | 'retention'>> & {
  readonly kind: 'streams' | 'rocketmq';
  /** While the queues are being changed, this is the layout that the change leads to. */
  readonly layout: readonly QueueCounts[];
  readonly owner: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly traits: {
    readonly [Name in 'permission' | 'order' | 'near' | 'attributes']: NonNullable<TopicOfApplication[Name]>;
  };
};

export function heldOnStreams(state: MetadataState, cluster: string, name: string): HeldTopic | null {
  const topic = findTopic(state, clusterName(cluster), topicName(name));
  if (topic === null) return null;
  const { owner, labels, retention, permission, order, near, attributes, change } = topic;
  const target = change?.abort === 'requested' ? change.from : change?.to;
  const [layout, traits] = [queuesView(target ?? topic.queues), { permission, order, near, attributes }];
  return { kind: 'streams', name, layout, owner, labels, retention, traits };
}

/** A RocketMQ topic has the same name in all clusters, so this finds it in any of them. */
export function heldOnRocketmq(state: MetadataState, name: string): HeldTopic | null {
  const topic = requireRocketmqTopic(state, name);
  if (!topic.ok) return null;
  const { queues, owner, labels, permission, attributes } = topic.value;
  const layout =
    state.rocketmqQueueChanges.get(name)?.to ??
    queues.map(({ set: group, ...counts }) => ({ group, ...counts }));
  const traits = {
    permission,
    order: isOrderedTopic(state, name),
    near: ruleOfTopic(state, name),
    attributes,
  };
  return { kind: 'rocketmq', name, layout, owner, labels, retention: undefined, traits };
}

/** `sets` are the broker sets of the cluster. */
export function heldTopic(
  state: MetadataState,
  cluster: string,
  sets: readonly string[],
  name: string,
): HeldTopic | null {
  const topic = heldOnStreams(state, cluster, name) ?? heldOnRocketmq(state, name);
  return topic?.kind === 'streams' || topic?.layout.some(({ group }) => sets.includes(group)) ? topic : null;
}

export const isFilled = (values: object | undefined): boolean => Object.keys(values ?? {}).length > 0;

/** Defaults are left out, so that an exported file is as short as one that a person would write. */
export function topicDeclaration({ name, layout, labels, retention, traits }: HeldTopic): PlacedTopic {
  const { permission, order, near, attributes } = traits;
  const queues = layout.map(
    ({ group, readQueues, writeQueues }) =>
      [group, readQueues === writeQueues ? readQueues : { readQueues, writeQueues }] as const,
  );
  return {
    name,
    queues: Object.fromEntries(queues),
    ...(permission !== 'readWrite' && { permission }),
    ...(order && { order }),
    ...(near !== 'prefer' && { near }),
    ...(isFilled(attributes) && { attributes }),
    ...(isFilled(labels) && { labels }),
    ...(isFilled(retention) && { retention }),
  };
}

export function consumerGroupDeclaration(group: ConsumerGroup): ConsumerGroupOfApplication {
  const { name, topics = [], retry, maxInFlight, labels } = group;
  return {
    name,
    ...(topics.length > 0 && { topics: [...topics] }),
    ...(isFilled(retry) && { retry }),
    ...(maxInFlight !== undefined && { maxInFlight }),
    ...(isFilled(labels) && { labels }),
  };
}

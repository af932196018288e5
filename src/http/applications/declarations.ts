/** Topics and consumer groups as an application would declare them. */
import type { ConsumerGroupOfApplication, PlacedTopic } from '../../contract/applications.ts';
import type { ConsumerGroup, MetadataState } from '../../core/state/state.ts';
import type { TopicView } from '../../core/state/topic-view.ts';
import { findTopicView } from '../../core/state/topic-view.ts';

/** What an application's file says about a topic. */
export type DeclaredTopicSettings = Omit<
  TopicView,
  'key' | 'places' | 'change' | 'kind' | 'writeStop' | 'completeSinceWallMs'
>;

/** The topic as an application of this cluster may have it. `sets` are the broker sets of the cluster. */
export function heldTopic(
  state: MetadataState,
  cluster: string,
  sets: readonly string[],
  name: string,
): TopicView | null {
  const topic = findTopicView(state, cluster, name);
  return topic?.record === 'topic' || topic?.layout.some(({ group }) => sets.includes(group)) ? topic : null;
}

export const isFilled = (values: object | undefined): boolean => Object.keys(values ?? {}).length > 0;

/** Defaults are left out, so that an exported file is as short as one that a person would write. */
export function topicDeclaration({
  name,
  layout,
  labels,
  retention,
  traits,
}: DeclaredTopicSettings): PlacedTopic {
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
    ...(group.declaresBroadcasting && { broadcasting: true }),
    ...(isFilled(labels) && { labels }),
  };
}

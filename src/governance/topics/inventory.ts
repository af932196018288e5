/** What a listener may ask the worker about what exists on the brokers. */

import type { GroupKey } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../core/state/topic-view.ts';

export type Inventory = {
  /** The consumer groups that have members or positions on the cluster's brokers, declared or not, sorted by name. */
  readonly consumerGroups: readonly { readonly name: string; readonly topics: readonly string[] }[];
  /** Kafka's topics, and Streams with unread messages, that are not declared. `queues` is the highest queue number plus one. */
  readonly undeclaredTopics: readonly {
    readonly name: string;
    readonly queues: readonly { readonly group: string; readonly queues: number }[];
  }[];
  /** By RocketMQ topic, the producer groups that sent its sampled messages, or their hosts if they have disconnected. */
  readonly writers?: ReadonlyMap<string, readonly string[]>;
  /** One sentence for each master that could not be read, so that the lists may lack what it holds. */
  readonly problems: readonly string[];
  /** The external clusters that were not read completely, each with the first of its `problems`. */
  readonly unreadClusters?: ReadonlyMap<GroupKey, string>;
};

export type InventoryViews = {
  inventory(query: { readonly cluster: string }): Promise<Inventory>;
  /** The names of the topics that exist at their place already. A topic on Kafka with one of `ownIds` is left out. */
  existingTopics(query: {
    readonly places: readonly TopicPlace[];
    readonly ownIds?: readonly string[];
  }): Promise<Result<string[]>>;
};

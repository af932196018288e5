/** The order in which broker groups and broker sets recover and move: by the highest class among their topics. */
import { SERVICE_CLASSES } from '../../primitives/applications.ts';
import { clusterName, topicName } from '../../primitives/identifiers.ts';
import { findTopic } from '../queries.ts';
import type { MetadataState } from '../state.ts';

/** Nothing is known about a group without an application, so it does not wait behind S3 and S4. */
const ORDINARY_RANK = SERVICE_CLASSES.indexOf('S3');

/** Returns the rank of a group or set by its key; a lower rank goes first. A caller keeps the result for one pass. */
export function ranksOf(state: MetadataState): (key: string) => number {
  const ranks = new Map<string, number>();
  for (const { cluster, class: serviceClass, topics } of state.applications.values()) {
    const rank = SERVICE_CLASSES.indexOf(serviceClass);
    for (const { name } of rank < ORDINARY_RANK ? topics : []) {
      const keys =
        findTopic(state, clusterName(cluster), topicName(name))?.queues.map(({ group }) => group) ??
        state.declaredTopics.get(name)?.queues.map(({ set }) => `${cluster}/${set}`);
      for (const key of keys ?? []) ranks.set(key, Math.min(rank, ranks.get(key) ?? rank));
    }
  }
  return (key) => ranks.get(key) ?? ORDINARY_RANK;
}

/** Checks of the limits on clusters and labels, which apply to several kinds of objects. */
import type { ClusterName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { MetadataState } from './state.ts';

/** Refuses a new cluster beyond the limit. A cluster exists while any group, consumer group or broker set names it. */
export function checkClusters(store: MetadataState, added: ClusterName): Result<null> {
  const clusters = new Set<ClusterName>();
  for (const owners of [store.groups, store.consumerGroups, store.brokerSets, store.namedSets]) {
    for (const { cluster } of owners.values()) {
      if (cluster === added) return accepted(null);
      clusters.add(cluster);
    }
  }
  return clusters.size < LIMITS.clusters
    ? accepted(null)
    : refused('limitReached', `The tier holds ${LIMITS.clusters} clusters already.`, { field: 'cluster' });
}

/** Checks the number of labels or attributes on one object. */
export function checkLabels(labels: Readonly<Record<string, string>>, field: string): Result<null> {
  const count = Object.keys(labels).length;
  return count <= LIMITS.labelsPerObject
    ? accepted(null)
    : refused(
        'limitReached',
        `${count} entries; at most ${LIMITS.labelsPerObject} are kept with one object.`,
        { field },
      );
}

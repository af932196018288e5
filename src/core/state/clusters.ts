/** Bounds that several kinds of objects share. */
import type { ClusterName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { MetadataState } from './state.ts';

/** A cluster exists as long as a broker group, a consumer group or a broker set of RocketMQ names it. */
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

/** The part of a topic's route that is about external clusters. `contract/routes.ts` explains the fields. */
import type { RouteAnswer } from '../../contract/routes.ts';
import type { SiteName } from '../primitives/identifiers.ts';
import { groupsOf } from '../primitives/queue-counts.ts';
import type { MetadataState, Topic } from '../state/state.ts';

export type ExternalRoute = NonNullable<RouteAnswer['external']>;

const nameOf = (key: Topic['queues'][number]['group']): string => key.slice(key.indexOf('/') + 1);

/** Where a topic is moving to, as long as some consumer group must not read there. */
function closedOf({ change, order }: Topic): ExternalRoute['closed'] {
  if (change === undefined) return null;
  // An aborted move returns to queues that every group knows, and may not have finished yet.
  const isReady = change.phase === 'draining' || change.abort === 'returning';
  const isOpen = isReady && (!order || change.isUnsafe === true);
  return isOpen ? null : { groups: groupsOf(change.to).map(nameOf), exceptFor: [...(change.passed ?? [])] };
}

/** Null for a topic that is only on Streams. */
export function externalRouteOf(
  state: MetadataState,
  topic: Topic,
  idc: SiteName | null,
): ExternalRoute | null {
  const distanceOf = (site: SiteName): number => (state.idcStates.has(site) ? 2 : site === idc ? 0 : 1);
  const clusters = topic.queues.flatMap(({ group, writeQueues }) => {
    const external = state.externalClusters.get(group);
    if (external === undefined) return [];
    const nearestFirst = external.addresses.toSorted(
      (one, other) => distanceOf(one.idc) - distanceOf(other.idc),
    );
    return {
      name: nameOf(group),
      kind: external.kind,
      addresses: nearestFirst.map(({ address }) => address),
      writable: writeQueues > 0,
    };
  });
  return clusters.length === 0
    ? null
    : { clusters, readers: [...(topic.readers ?? [])], closed: closedOf(topic) };
}

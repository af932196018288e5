/** The part of a topic's route that is about external clusters. `contract/routes.ts` explains the fields. */
import type { RouteAnswer } from '../../contract/routes.ts';
import { must } from '../primitives/assert.ts';
import type { SiteName } from '../primitives/identifiers.ts';
import { groupsOf } from '../primitives/queue-counts.ts';
import { proxiesOf, readersOfProxiedTopic } from '../state/rocketmq/proxies.ts';
import type { ExternalCluster, MetadataState, Topic } from '../state/state.ts';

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

function nearestFirst(
  state: MetadataState,
  addresses: ExternalCluster['addresses'],
  idc: SiteName | null,
): string[] {
  const distanceOf = (site: SiteName): number => (state.idcStates.has(site) ? 2 : site === idc ? 0 : 1);
  const sorted = addresses.toSorted((one, other) => distanceOf(one.idc) - distanceOf(other.idc));
  return [...new Set(sorted.map(({ address }) => address))];
}

/** Null for a topic that is only on Streams. */
export function externalRouteOf(
  state: MetadataState,
  topic: Topic,
  idc: SiteName | null,
): ExternalRoute | null {
  const clusters = topic.queues.flatMap(({ group, writeQueues }) => {
    const external = state.externalClusters.get(group);
    if (external === undefined) return [];
    const addresses = nearestFirst(state, external.addresses, idc);
    const writable = writeQueues > 0 && topic.writeStop === undefined;
    return { name: nameOf(group), kind: external.kind, addresses, writable };
  });
  return clusters.length === 0
    ? null
    : { clusters, readers: [...(topic.readers ?? [])], closed: closedOf(topic) };
}

/** The way to one of RocketMQ's own topics. All the cluster's proxies are listed under the name of the first. */
export function proxiedRouteOf(
  state: MetadataState,
  {
    cluster,
    topic,
    idc,
  }: { readonly cluster: string; readonly topic: string; readonly idc: SiteName | null },
  writable: boolean,
): ExternalRoute {
  const proxies = proxiesOf(state, cluster);
  const addresses = nearestFirst(
    state,
    proxies.flatMap((one) => one.addresses),
    idc,
  );
  const name = nameOf(must(proxies[0], 'the topic is reached through proxies').key);
  const readers = readersOfProxiedTopic(state, cluster, topic);
  return {
    clusters: [{ name, kind: 'rocketmq', addresses, writable }],
    readers: readers.flatMap(({ name, isPrepared }) => (isPrepared ? { name, hasMoved: false } : [])),
    unprepared: readers.flatMap(({ name, isPrepared }) => (isPrepared ? [] : name)),
    closed: null,
  };
}

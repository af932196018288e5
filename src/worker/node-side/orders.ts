/** Finds in the replicated state which masters a request concerns, and builds the jobs for them. */

import { type Catalog, managedGroupsOf, queueCountOn } from '../../brokers/streams/catalog.ts';
import type { Alert } from '../../core/alerts/board.ts';
import type { GroupKey, NodeName, SiteName } from '../../core/primitives/identifiers.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { sum } from '../../core/primitives/lists.ts';
import { standsIn } from '../../core/routing/route.ts';
import { idcOfSet, setsMeantBy } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { NamedSet } from '../../core/state/rocketmq/broker-set-state.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { findTopicView, viewOfTopic } from '../../core/state/topic-view.ts';
import type { BacklogQuery } from '../../core/topics/backlogs.ts';
import { groupsWithUndeclaredStreams } from '../../core/topics/backlogs.ts';
import type { Declaration } from '../../core/topics/consumer-groups.ts';
import { GOVERNANCE_LIMITS } from '../../core/topics/limits.ts';
import type { BacklogOrder, SetPlace } from '../ports.ts';

/** The nodes that can be asked to run a job at a master in this IDC. */
export type NodesFor = (idc: SiteName | null) => readonly NodeName[];

export const placesOf = (state: MetadataState, sets: readonly NamedSet[], nodesFor: NodesFor): SetPlace[] =>
  sets.map(({ cluster, name }) => ({ cluster, set: name, nodes: nodesFor(idcOfSet(state, name)) }));

export function declarationsFor(
  { consumerGroups }: MetadataState,
  sets: readonly { readonly cluster: string }[],
): Declaration[] {
  const clusters = new Set(sets.map(({ cluster }) => cluster));
  return clusters.size === 0
    ? []
    : [...consumerGroups.values()].filter(({ cluster }) => clusters.has(cluster));
}

const byName = (one: Topic, other: Topic): number => (one.name < other.name ? -1 : 1);

function pageOfTopics(state: MetadataState, { cluster, topic, after = '' }: BacklogQuery) {
  const wanted = [...state.topics.values()]
    .filter((one) => one.cluster === cluster && one.name > after && (topic ?? one.name) === one.name)
    .sort(byName);
  const topics: Topic[] = [];
  const masters = new Set<GroupKey>();
  let queues = 0;
  for (const one of wanted) {
    if (
      queues >= GOVERNANCE_LIMITS.backlogPage.queues ||
      masters.size >= GOVERNANCE_LIMITS.backlogPage.masters
    )
      return { topics, masters, last: topics.at(-1)?.name ?? null };
    topics.push(one);
    queues += sum(one.queues.map(({ readQueues, writeQueues }) => Math.max(readQueues, writeQueues)));
    for (const group of managedGroupsOf(state, one)) masters.add(group);
  }
  return { topics, masters, last: null };
}

/**
 * Splits the topics of a master into jobs of bounded size. The split does not depend on the request, so all
 * callers share the same jobs.
 */
function jobsOf(group: GroupKey, topics: readonly Topic[]): string[][] {
  const jobs: string[][] = [];
  let queues = Number.POSITIVE_INFINITY;
  for (const topic of topics.toSorted(byName)) {
    if (queues >= GOVERNANCE_LIMITS.queuesPerJob) {
      jobs.push([]);
      queues = 0;
    }
    jobs.at(-1)?.push(topic.name);
    queues += queueCountOn(topic, group);
  }
  return jobs;
}

/**
 * The RocketMQ broker sets that a backlog query has to sample. A topic's name is global across clusters, so these are
 * all sets of the clusters that have the topic: any of them may be the one at which its consumers were asked for their
 * queues.
 */
function setsOfQuery(state: MetadataState, { cluster, topic }: BacklogQuery): NamedSet[] {
  if (topic === undefined) return setsMeantBy(state, cluster);
  const places = findTopicView(state, cluster, topic)?.places ?? [];
  const holders = places.flatMap(({ kind, group }) => (kind === 'rocketmq' ? groupName(group) : []));
  const clusters = new Set(holders.map((name) => state.namedSets.get(name)?.cluster));
  return [...state.namedSets.values()].filter((set) => clusters.has(set.cluster));
}

export function backlogOrderOf(
  state: MetadataState,
  catalog: Catalog,
  query: BacklogQuery,
  nodesFor: NodesFor,
  alerts: readonly Alert[],
): BacklogOrder {
  const { topics, masters, last } = pageOfTopics(state, query);
  const names = new Set<string>(topics.map(({ name }) => name));
  const orderOf = (group: GroupKey, job: readonly string[]) => {
    const declared = state.groups.get(group);
    const nodes = nodesFor(declared === undefined ? null : standsIn(declared));
    return { job: { kind: 'streams', group, topics: job } as const, nodes };
  };
  const withUndeclared = groupsWithUndeclaredStreams(state, alerts, query.cluster);
  const streams = [
    ...withUndeclared.map((group) => orderOf(group, [])),
    ...[...masters].flatMap((group) =>
      jobsOf(group, catalog.topicsByGroup().get(group) ?? [])
        .filter((job) => job.some((name) => names.has(name)))
        .map((job) => orderOf(group, job)),
    ),
  ];
  const own = setsOfQuery(state, query);
  const proxied = topics
    .flatMap((topic) => viewOfTopic(state, topic).places)
    .filter(({ kind }) => kind === 'rocketmq');
  const borrowed = [...state.namedSets.values()].filter(
    (set) => !own.includes(set) && proxied.some(({ group }) => group === set.name),
  );
  const sets = [...own, ...borrowed];
  // The topics behind RocketMQ's proxies are in the samples of their broker sets.
  const externals = [...state.externalClusters.values()].filter(
    ({ key, brokerSet }) =>
      !brokerSet &&
      topics.some(
        (topic) =>
          topic.queues.some(({ group }) => group === key) &&
          (query.consumerGroup === undefined || catalog.declaredFor(topic).includes(query.consumerGroup)),
      ),
  );
  return {
    query,
    last,
    streams,
    proxied: { places: proxied, borrowedSets: borrowed.map(({ name }) => name) },
    external: externals.map(({ key: group, addresses }) => ({
      job: { kind: 'queues', group },
      nodes: nodesFor(addresses[0]?.idc ?? null),
    })),
    sets: placesOf(state, sets, nodesFor),
    declarations: declarationsFor(state, [
      ...sets,
      ...(externals.length > 0 ? topics : []),
      ...proxied,
      ...[...masters, ...withUndeclared].flatMap((key) => state.groups.get(key) ?? []),
    ]),
  };
}

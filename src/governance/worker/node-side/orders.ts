/** Finds in the replicated state which masters a request concerns, and builds the jobs for them. */

import type { Alert } from '../../../core/alerts/board.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { keyParts } from '../../../core/primitives/identifiers.ts';
import { compareText, sum } from '../../../core/primitives/lists.ts';
import { idcOfSet } from '../../../core/state/rocketmq/broker-set-queries.ts';
import type { Broker, NamedSet } from '../../../core/state/rocketmq/broker-set-state.ts';
import { setsToSample } from '../../../core/state/rocketmq/kind-queries.ts';
import type { MetadataState, Topic } from '../../../core/state/state.ts';
import { type Catalog, managedGroupsOf, queueCountOn } from '../../brokers/streams/catalog.ts';
import type { SetToCompare } from '../../readiness/compare-brokers.ts';
import type { BacklogQuery } from '../../topics/backlogs.ts';
import { groupsWithUndeclaredStreams } from '../../topics/backlogs.ts';
import type { Declaration } from '../../topics/consumer-groups.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { SampledHolder } from '../../topics/readings.ts';
import type { BacklogOrder, ControlledBroker, SetPlace } from '../ports.ts';
import { holderOfExternal, holderOfSet, type NodesFor, planned } from './sampling.ts';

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

const byName = (one: Topic, other: Topic): number => compareText(one.name, other.name);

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

export function backlogOrderOf(
  state: MetadataState,
  catalog: Catalog,
  query: BacklogQuery,
  nodesFor: NodesFor,
  alerts: readonly Alert[],
): BacklogOrder {
  const { topics, masters, last } = pageOfTopics(state, query);
  const names = new Set<string>(topics.map(({ name }) => name));
  const streamsJob = (group: GroupKey, job: readonly string[]): SampledHolder => ({
    ...planned(state, { kind: 'streams', ...keyParts(group) }, nodesFor),
    job: { kind: 'topics', group, topics: job },
  });
  // A query about one consumer group skips the external clusters that the group does not read, so that their failure
  // cannot affect the answer.
  const isRead = (topic: Topic): boolean =>
    query.consumerGroup === undefined || catalog.declaredFor(topic).includes(query.consumerGroup);
  // A query about one topic gets a sample of its own, because the shared sample of all topics may predate the topic's
  // declaration.
  const narrowed = (holder: SampledHolder): SampledHolder =>
    holder.job.kind === 'queues' && query.topic !== undefined
      ? { ...holder, job: { kind: 'topics', group: holder.job.group, topics: [query.topic] } }
      : holder;
  const sets = setsToSample(state, query.cluster, query.topic);
  const holders = [
    // The undeclared Streams come first, because a later sample of the same topic and master includes their queues.
    ...groupsWithUndeclaredStreams(state, alerts, query.cluster).map((group) => streamsJob(group, [])),
    ...[...masters].flatMap((group) =>
      jobsOf(group, catalog.topicsByGroup().get(group) ?? [])
        .filter((job) => job.some((name) => names.has(name)))
        .map((job) => streamsJob(group, job)),
    ),
    ...sets.map((set) => planned(state, holderOfSet(set), nodesFor)),
    ...[...catalog.topicsByExternal()].flatMap(([key, all]) => {
      const onPage = all.filter((topic) => topic.cluster === query.cluster && names.has(topic.name));
      return onPage.some(isRead) ? holderOfExternal(state, key, onPage, nodesFor).map(narrowed) : [];
    }),
  ];
  return { query, last, holders, declarations: declarationsFor(state, holders) };
}

export function controlledBrokersOf(
  state: MetadataState,
  isWanted: (broker: Broker) => boolean,
): ControlledBroker[] {
  return [...state.brokerSets.values()].flatMap(({ cluster, name, master, brokers }) =>
    [...brokers.values()].filter(isWanted).map((broker) => ({
      ...broker,
      cluster,
      name,
      actsAsMaster: broker.id === master || state.registrations.get(broker.address)?.brokerId === 0,
    })),
  );
}

export function setsToCompareOf({ brokerSets, registrations }: MetadataState): SetToCompare[] {
  return [...brokerSets.values()].flatMap((set) => {
    const brokers = [...set.brokers.values()].map(({ id, address, gaps }) => ({
      id,
      address,
      ...(gaps !== undefined && { gaps }),
      isMember: set.syncStateSet.includes(id),
      isRegistered: registrations.get(address)?.name === set.name,
    }));
    // The master of a set that has lost its other brokers may still have a recorded gap to clear.
    if (brokers.length < 2 && brokers.every(({ gaps }) => gaps === undefined)) return [];
    const registered = brokers.flatMap(({ id, isRegistered }) => (isRegistered ? id : []));
    const revision = `${set.masterEpoch} ${set.syncStateSetEpoch} ${registered.join()}`;
    return { cluster: set.cluster, name: set.name, master: set.master, revision, brokers };
  });
}

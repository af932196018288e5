/**
 * Resolves a topic's name, and finds the topic's owner. The owner is derived from the topic that was found, and never
 * from the names in a request, so every way to name a topic leads to the same owner. `grants.ts` then decides what a
 * caller may do with the topic.
 */

import { groupName, keyParts } from '../../primitives/identifiers.ts';
import { groupBy } from '../../primitives/lists.ts';
import { NAMING } from '../broker-names/occupants.ts';
import { isBehindProxies, isReservedTopicName, isSystemTopic } from '../rocketmq/topic-queries.ts';
import type { MetadataState } from '../state.ts';
import { findTopicView, type TopicView } from '../topic-view.ts';
import type { Application, TopicGrants } from './application.ts';
import { effectiveGrants } from './approved-grants.ts';
import type { Orphan } from './orphan.ts';

export type TopicOwner = { readonly application: Application; readonly grants?: TopicGrants | undefined };
type FormerOwner = { readonly cluster: string; readonly name: string };

/** An application's present or former ownership of a topic name in the application's own cluster. */
type Claim =
  | ({ readonly kind: 'owned' } & TopicOwner)
  /** The topic has lost its application. Its grants stay in force until an operator lets another application adopt it. */
  | {
      readonly kind: 'orphaned';
      readonly application: FormerOwner;
      readonly grants?: TopicGrants | undefined;
    }
  /** The topic was removed, or has moved to another kind of broker, but RocketMQ's brokers may still hold its messages. */
  | { readonly kind: 'leftover'; readonly application: FormerOwner };

export type TopicAccess =
  | Claim
  /**
   * The topic holds the retries or dead letters of a consumer group. `application` is null if the group has no owner,
   * or if the topic's name fits the groups of several owners.
   */
  | { readonly kind: 'ofConsumerGroup'; readonly application: Application | null }
  /** An internal topic of the brokers, which may hold the messages of all teams. */
  | { readonly kind: 'system' }
  /** An ordinary topic that never had an owner. */
  | { readonly kind: 'neverOwned' };

export type ResolvedTopic = TopicView & { readonly access: TopicAccess };

/**
 * Caches an index over one of the state's maps, and rebuilds it only when a value of that map has changed. The indexes
 * are needed for every report of a client's session.
 */
function cachedIndex<Value, Index>(build: (values: readonly Value[]) => Index) {
  const cache = new WeakMap<object, { values: readonly Value[]; appliedIndex: number; index: Index }>();
  return (map: ReadonlyMap<string, Value>, appliedIndex: number): Index => {
    const known = cache.get(map);
    if (known?.appliedIndex === appliedIndex) return known.index;
    const values = [...map.values()];
    const isSame =
      known?.values.length === values.length && values.every((one, at) => one === known.values[at]);
    const index = isSame ? known.index : build(values);
    cache.set(map, { values, appliedIndex, index });
    return index;
  };
}

const ownedByName = cachedIndex((applications: readonly Application[]) => {
  const byName = (list: 'topics' | 'consumerGroups') =>
    groupBy(
      applications.flatMap((application) =>
        application[list].map((owned) => ({
          kind: 'owned' as const,
          name: owned.name,
          application,
          grants: effectiveGrants(owned),
        })),
      ),
      ({ name }) => name,
    );
  return { topics: byName('topics'), consumerGroups: byName('consumerGroups') };
});

const orphansByName = cachedIndex((orphans: readonly Orphan[]) => groupBy(orphans, ({ name }) => name));

/**
 * Returns the claims to this topic name in all clusters. The claims of present owners come before those of former
 * owners.
 */
function claimsTo({ applications, orphanedTopics, appliedIndex }: MetadataState, name: string): Claim[] {
  const owned = ownedByName(applications, appliedIndex).topics.get(name) ?? [];
  const orphans = orphansByName(orphanedTopics, appliedIndex).get(name) ?? [];
  const former = orphans.map(({ cluster, formerOwner, grants, isRemoved }): Claim => {
    const application = { cluster, name: formerOwner };
    return isRemoved ? { kind: 'leftover', application } : { kind: 'orphaned', application, grants };
  });
  return [...owned, ...former];
}

export const ownerOfGroup = (
  { applications, appliedIndex }: MetadataState,
  cluster: string,
  name: string,
): Application | null =>
  ownedByName(applications, appliedIndex)
    .consumerGroups.get(name)
    ?.find(({ application }) => application.cluster === cluster)?.application ?? null;

/**
 * Returns the clusters whose applications use the brokers of a RocketMQ topic: the cluster of those brokers, and each
 * cluster that declares their proxies as an external cluster.
 */
function clustersUsing(state: MetadataState, { places }: TopicView): Set<string> {
  const clusterOf = (set = '') => state.namedSets.get(groupName(set))?.cluster;
  const ofBrokers = new Set<string>(places.flatMap(({ group }) => clusterOf(group) ?? []));
  const ofProxies = [...state.externalClusters.values()]
    .filter(({ brokerSet }) => ofBrokers.has(clusterOf(brokerSet) ?? ''))
    .map(({ key }) => keyParts(key).cluster);
  return new Set([...ofBrokers, ...ofProxies]);
}

/**
 * Returns the consumer groups that a retry or dead-letter topic may be named after. There can be several, because a POP
 * consumer retries through `%RETRY%GROUP_TOPIC` or `%RETRY%GROUP+TOPIC`, and GROUP and TOPIC may themselves contain an
 * underscore.
 */
function groupsInName(state: MetadataState, topic: string): string[] {
  return NAMING.rocketmq
    .sourcesOf(topic)
    .filter((source) => source.kind === 'consumerGroup' || state.topicQueues.has(source.topic))
    .map(({ group }) => group);
}

function accessOfGroupTopic(state: MetadataState, topic: TopicView): TopicAccess {
  const clusters = [...clustersUsing(state, topic)];
  const owners = new Set<Application | null>();
  for (const group of groupsInName(state, topic.name)) {
    const declaring = clusters.filter((cluster) => state.consumerGroups.has(`${cluster}/${group}`));
    for (const cluster of declaring) owners.add(ownerOfGroup(state, cluster, group));
    const existsOnBrokers = NAMING.rocketmq
      .ofConsumerGroup(group)
      .some((name) => name !== topic.name && state.topicQueues.has(name));
    if (declaring.length === 0 && existsOnBrokers) owners.add(null);
  }
  const [only = null] = owners.size === 1 ? owners : [];
  return { kind: 'ofConsumerGroup', application: only };
}

/**
 * Finds the owner of a RocketMQ topic. Such a topic has the same name in all clusters, so its owner may be in another
 * cluster than the one in which it was looked up.
 */
function accessOnRocketmq(state: MetadataState, cluster: string, topic: TopicView): TopicAccess {
  const { name, record } = topic;
  if (NAMING.rocketmq.sourcesOf(name).length > 0) return accessOfGroupTopic(state, topic);
  if (record === 'topic' ? isReservedTopicName(name) : isSystemTopic(state, name)) return { kind: 'system' };
  const claims = claimsTo(state, name);
  if (claims.length === 0) return { kind: 'neverOwned' };

  // If the claiming application's cluster has a topic of this name on Redis Streams or Kafka, the claim refers to that
  // topic, and not to the one on RocketMQ.
  const toThisTopic = claims.filter(({ kind, application }) => {
    const key = `${application.cluster}/${name}`;
    return kind !== 'leftover' && (!state.topics.has(key) || isBehindProxies(state, key));
  });
  const users = clustersUsing(state, topic);
  const ofUsers = toThisTopic.filter(({ application }) => users.has(application.cluster));
  const candidates = ofUsers.length > 0 ? ofUsers : toThisTopic;
  const claim = candidates.find(({ application }) => application.cluster === cluster) ?? candidates[0];
  if (claim !== undefined) return claim;

  // An operator who has declared the topic again without an application has thereby opened it to everybody.
  if (record === 'topic' || state.declaredTopics.has(name)) return { kind: 'neverOwned' };
  const former = claims.find(({ application }) => users.has(application.cluster));
  return former === undefined
    ? { kind: 'neverOwned' }
    : { kind: 'leftover', application: former.application };
}

const claimIn = (state: MetadataState, cluster: string, name: string): Claim | undefined =>
  claimsTo(state, name).find(
    ({ kind, application }) => kind !== 'leftover' && application.cluster === cluster,
  );

function accessOnKafka(state: MetadataState, cluster: string, name: string): TopicAccess {
  if (NAMING.kafka.isSystem(name)) return { kind: 'system' };
  // An application's claim counts even for a consumer group's topics of dead letters and resent messages. If the
  // group is another application's, that is a collision, which raises an alert but must not lock the topic's owner out.
  const claim = claimIn(state, cluster, name);
  if (claim !== undefined) return claim;
  const group = NAMING.kafka.sourcesOf(name)[0]?.group;
  return group !== undefined && state.consumerGroups.has(`${cluster}/${group}`)
    ? { kind: 'ofConsumerGroup', application: ownerOfGroup(state, cluster, group) }
    : { kind: 'neverOwned' };
}

/** Adds the topic's ownership to its view. `cluster` is the cluster in which the topic was looked up. */
export function withAccess(state: MetadataState, cluster: string, topic: TopicView): ResolvedTopic {
  const kinds = new Set([topic.kind, ...topic.places.map(({ kind }) => kind)]);
  if (kinds.has('rocketmq')) return { ...topic, access: accessOnRocketmq(state, cluster, topic) };
  if (kinds.has('kafka')) return { ...topic, access: accessOnKafka(state, cluster, topic.name) };
  return { ...topic, access: claimIn(state, cluster, topic.name) ?? { kind: 'neverOwned' } };
}

export function resolveTopic(state: MetadataState, cluster: string, name: string): ResolvedTopic | null {
  const topic = findTopicView(state, cluster, name);
  return topic && withAccess(state, cluster, topic);
}

/**
 * Finds the ownership of a topic that may not exist yet, because sessions, routes and declarations can name such a
 * topic. Returns null if no topic has the name and no application claims it.
 */
export const accessOfName = (state: MetadataState, cluster: string, name: string): TopicAccess | null =>
  resolveTopic(state, cluster, name)?.access ?? claimIn(state, cluster, name) ?? null;

/**
 * Answers the worker's questions for message searches, on the node's thread: which brokers hold a topic, and which
 * failovers and skips have happened there.
 */

import { clusterName, groupKey, groupName, topicName } from '../../../core/primitives/identifiers.ts';
import { byText } from '../../../core/primitives/lists.ts';
import { SEARCH_LIMITS } from '../../../core/primitives/message-life.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { repositionedGroup } from '../../../core/primitives/stored-details.ts';
import { answerOfRoute, routeOf } from '../../../core/routing/route.ts';
import { type PermittedPlace, seesContents } from '../../../core/state/applications/grants.ts';
import { withAccess } from '../../../core/state/applications/topic-access.ts';
import { findTopic, isManagedRedis } from '../../../core/state/queries.ts';
import { placeOf } from '../../../core/state/rocketmq/topic-places.ts';
import { isSystemTopic, TRACE_TOPIC } from '../../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import type { TopicPlace, TopicView } from '../../../core/state/topic-view.ts';
import { findTopicView, viewOfRocketmqTopic, viewOfTopic } from '../../../core/state/topic-view.ts';
import type { HostCalls, PlaceFacts, SetFacts } from '../../brokers/host.ts';
import { placeKey } from '../../brokers/host.ts';
import type { SearchedPlace, SearchQuery } from '../../topics/messages/views.ts';
import { brokersOf } from '../../topics/tasks.ts';
import type { NodeSide } from './ports.ts';

type Where = Pick<SearchQuery, 'cluster' | 'topic' | 'reader'>;

export type MessageCalls = Pick<
  HostCalls,
  | 'streamsState'
  | 'topicRoute'
  | 'externalTasks'
  | 'placeFacts'
  | 'setFacts'
  | 'externalFacts'
  | 'tailFile'
  | 'setOfBroker'
> & {
  /** Returns those places of a topic at which the nodes can log in, after a Raft read barrier. */
  reachablePlaces(topic: string, places: readonly PermittedPlace[]): Promise<Result<readonly TopicPlace[]>>;
  /**
   * Returns the places that a search covers, after a Raft read barrier. They are sorted, so that a cursor can say at
   * which one to continue.
   */
  searchedPlaces(where: Where): Promise<Result<readonly SearchedPlace[]>>;
};

/** The topics that a search covers. RocketMQ's system topics are searched only by name. */
function* topicsIn(state: MetadataState, { cluster, topic }: Where): Generator<TopicView | null> {
  if (cluster !== undefined && topic !== undefined) return yield findTopicView(state, cluster, topic);
  // A topic that is declared on a RocketMQ proxy is also registered by its brokers. Remember such topics, so that they
  // are not searched twice.
  const proxied = new Set<string>();
  for (const one of state.topics.values()) {
    if ((cluster ?? one.cluster) !== one.cluster || (topic ?? one.name) !== one.name) continue;
    const view = viewOfTopic(state, one);
    if (one.queues.some(({ group }) => state.externalClusters.get(group)?.brokerSet)) proxied.add(one.name);
    yield view;
  }
  for (const name of topic === undefined ? state.topicQueues.keys() : [topic])
    if (!proxied.has(name) && (name === topic || !isSystemTopic(state, name)))
      yield viewOfRocketmqTopic(state, name);
}

/** The nodes have no login at the servers of a broker group that they do not manage. */
const isReachable = (state: MetadataState, { kind, cluster, group }: TopicPlace): boolean =>
  kind !== 'streams' || isManagedRedis(state, groupKey(clusterName(cluster), groupName(group)));

const refuseUnreachable = (topic: string): Result<never> =>
  refused(
    'unknownTopic',
    `No broker that pollux can read has a topic ${topic}; \`pollux topic list\` shows all.`,
    { field: 'topic' },
  );

function* placesIn(state: MetadataState, where: Where): Generator<SearchedPlace> {
  // The name of a RocketMQ topic is global, so a search that names a topic looks for it in every cluster.
  const cluster = where.topic === undefined ? where.cluster : undefined;
  for (const view of topicsIn(state, where)) {
    if (view === null) continue;
    for (const place of view.places) {
      if (!isReachable(state, place) || (cluster ?? place.cluster) !== place.cluster) continue;
      const { access } = withAccess(state, place.cluster, view);
      const { completeSinceWallMs } = view;
      yield { ...place, showsContents: seesContents(access, where.reader), completeSinceWallMs };
    }
  }
}

function listPlaces(state: MetadataState, where: Where): Result<SearchedPlace[]> {
  const places: SearchedPlace[] = [];
  for (const place of placesIn(state, where))
    if (places.push(place) > SEARCH_LIMITS.places && where.topic === undefined)
      return refused('invalidRequest', 'The tier has too many topics to search them all. Name the topic.', {
        field: 'topic',
      });
  return places.length === 0 && where.topic !== undefined
    ? refuseUnreachable(where.topic)
    : accepted(places.sort(byText(placeKey)));
}

function factsOf({ history, changes }: MetadataState, { cluster, group }: TopicPlace): PlaceFacts {
  const tails = history.flatMap(({ id: recordId, group: key, epoch, tail, loss, steps }) =>
    tail === null || key !== `${cluster}/${group}`
      ? []
      : {
          recordId,
          epoch,
          node: tail.node,
          replica: tail.replica,
          wallMs: steps.at(-1)?.wallMs ?? 0,
          isLossless: loss.predictedBytes === 0n,
        },
  );
  const skippedWallMs = new Map<string, number>();
  for (const { change, detail, wallMs } of changes) {
    const consumerGroup = change === 'consumersSkipped' ? repositionedGroup(detail, cluster) : null;
    if (consumerGroup !== null) skippedWallMs.set(consumerGroup, wallMs);
  }
  return { tails, skippedWallMs };
}

function setFactsOf(state: MetadataState, place: TopicPlace): Result<SetFacts> {
  const brokers = brokersOf(state, groupName(place.group));
  if (!brokers.ok) return brokers;
  const { cluster, set } = brokers.value;
  const groups = [...state.consumerGroups.values()].filter(
    (one) => one.cluster === place.cluster && one.topics?.some((topic) => topic === place.topic),
  );
  const isNamedThroughProxies = state.topics.has(`${place.cluster}/${place.topic}`);
  const traceSets = (state.topicQueues.get(TRACE_TOPIC) ?? []).flatMap(
    ({ name }) => state.namedSets.get(name) ?? [],
  );
  return accepted({
    ...factsOf(state, place),
    ...brokers.value,
    masterEpoch: state.brokerSets.get(set)?.masterEpoch ?? null,
    writeQueues: placeOf(state.topicQueues.get(place.topic), set)?.writeQueues ?? 0,
    isStatic: state.staticTopics.has(place.topic),
    proxiedGroups: groups.flatMap(({ name, proxiedTopics }) =>
      isNamedThroughProxies || proxiedTopics?.includes(topicName(place.topic)) ? name : [],
    ),
    declaredGroups: groups.map(({ name }) => name),
    traceMasters: traceSets.flatMap((one) => (one.cluster === cluster && one.addresses.get(0)) || []),
    settled: [...state.settledLetters.values()].filter((letters) => letters.set === set),
  });
}

function streamsStateOf(
  state: MetadataState,
  places: readonly TopicPlace[],
  consumerGroup: string | null,
): ReturnType<HostCalls['streamsState']> {
  const { tierId, sites, members } = state;
  const topics = [
    ...new Set(
      places.flatMap(({ cluster, topic }) => findTopic(state, clusterName(cluster), topicName(topic)) ?? []),
    ),
  ];
  const groups = topics.flatMap(({ queues }) => queues.flatMap(({ group }) => state.groups.get(group) ?? []));
  const readers = [...state.consumerGroups].filter(([, one]) =>
    topics.some(
      ({ cluster, name }) =>
        one.cluster === cluster && (one.name === consumerGroup || one.topics?.includes(name)),
    ),
  );
  const slice = {
    groups: new Map(groups.map((group) => [group.key, group])),
    consumerGroups: new Map(readers),
  };
  return { state: { tierId, sites, members, ...slice }, topics };
}

export const messageCalls = ({ nodeApi, catalog, current }: NodeSide): MessageCalls => ({
  setOfBroker(address) {
    const { registrations, brokerSets } = nodeApi.state();
    const controlled = [...brokerSets.values()].find(({ brokers }) =>
      [...brokers.values()].some((one) => one.address === address),
    );
    return (registrations.get(address) ?? controlled)?.name ?? null;
  },
  async reachablePlaces(topic, places) {
    const passed = await current();
    if (!passed.ok) return passed;
    const reachable = places.filter((place) => isReachable(nodeApi.state(), place));
    return reachable.length === 0 ? refuseUnreachable(topic) : accepted(reachable.sort(byText(placeKey)));
  },
  async searchedPlaces(where) {
    const passed = await current();
    return passed.ok ? listPlaces(nodeApi.state(), where) : passed;
  },
  streamsState: (places, consumerGroup) => streamsStateOf(nodeApi.state(), places, consumerGroup),
  externalTasks: (wanted) =>
    [...nodeApi.state().externalClusters.values()]
      .filter(({ key }) => key === (wanted ?? key))
      .map((external) => ({ external, topics: catalog.topicsByExternal().get(external.key) ?? [] })),
  topicRoute({ cluster, topic }) {
    const state = nodeApi.state();
    const query = {
      cluster: clusterName(cluster),
      topic: topicName(topic),
      idc: state.members.get(nodeApi.status().node)?.site ?? null,
    };
    const route = routeOf(state, query, { index: nodeApi.routesRevision(), stale: false });
    return route.ok ? accepted(answerOfRoute(route.value)) : route;
  },
  placeFacts: (place) => factsOf(nodeApi.state(), place),
  setFacts: (place) => setFactsOf(nodeApi.state(), place),
  externalFacts(place) {
    const state = nodeApi.state();
    const topic = findTopic(state, clusterName(place.cluster), topicName(place.topic));
    const external = state.externalClusters.get(groupKey(clusterName(place.cluster), groupName(place.group)));
    return topic === null || external === undefined
      ? refused('stale', `Topic ${place.topic} is not on ${place.group} any more.`)
      : accepted({
          ...factsOf(state, place),
          external,
          declaredGroups: catalog.declaredFor(topic),
          batchBytes: topic.batchBytes,
          kafkaNote: topic.kafkaNotes?.find((note) => note.external === external.key),
          isLeaving:
            topic.change !== undefined &&
            topic.change.phase !== 'preparing' &&
            !topic.change.to.some(({ group }) => group === external.key),
        });
  },
  tailFile: (recordId) => nodeApi.state().history.find(({ id }) => id === recordId)?.tail?.file ?? null,
});

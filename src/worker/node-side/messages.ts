/** The node's side of searches: where a topic's messages are, and what failovers and operators have done there. */

import { managedGroupsOf } from '../../brokers/streams/catalog.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { repositionedGroup } from '../../core/primitives/stored-details.ts';
import type { SettledLetters } from '../../core/state/rocketmq/broker-set-state.ts';
import { DEAD_LETTER_PREFIX, isSystemTopic, RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import { externalsOf } from '../../core/state/tier/external-clusters.ts';
import type { KeptTailOf } from '../../core/topics/messages/fates.ts';
import { brokersOf } from '../../core/topics/tasks.ts';
import type { NodeSide } from './ports.ts';

export const TRACE_TOPIC = 'RMQ_SYS_TRACE_TOPIC';

/** One topic on one broker group or broker set. */
export type Place = {
  readonly kind: 'streams' | 'rocketmq';
  readonly cluster: string;
  readonly topic: string;
  readonly group: string;
};

export type PlaceFacts = {
  readonly tails: readonly KeptTailOf[];
  /** When each consumer group was last made to skip messages. */
  readonly skippedWallMs: ReadonlyMap<string, number>;
};

export type SetFacts = PlaceFacts & {
  readonly cluster: string;
  readonly masterAddress: string;
  readonly declaredGroups: readonly string[];
  readonly traceMasters: readonly string[];
  readonly settled: readonly SettledLetters[];
};

type Where = { readonly cluster?: string | undefined; readonly topic?: string | undefined };

export type MessageCalls = {
  /** Passes a read barrier. The places are sorted, so that a cursor can name one. */
  placesOf(where: Where): Promise<Result<readonly Place[]>>;
  placeFacts(place: Place): PlaceFacts;
  setFacts(place: Place): Result<SetFacts>;
  /** The path of the saved writes of a history record, within this node's data directory. */
  tailFile(recordId: string): string | null;
};

export const placeKey = ({ cluster, topic, group }: Place): string => `${cluster} ${topic} ${group}`;

function* placesIn(state: MetadataState, { cluster, topic }: Where): Generator<Place> {
  let isOfStreams = false;
  for (const one of state.topics.values()) {
    if ((cluster ?? one.cluster) !== one.cluster || (topic ?? one.name) !== one.name) continue;
    isOfStreams ||= externalsOf(state, one.queues).length === 0;
    for (const key of managedGroupsOf(state, one))
      yield {
        kind: 'streams',
        cluster: one.cluster,
        topic: one.name,
        group: key.slice(key.indexOf('/') + 1),
      };
  }
  // A RocketMQ topic has one name in all clusters, so a topic that is named is found in any.
  const isNamed = topic !== undefined && (cluster === undefined || !isOfStreams);
  for (const name of topic === undefined ? state.topicQueues.keys() : isNamed ? [topic] : []) {
    const isOfGroup = name.startsWith(RETRY_PREFIX) || name.startsWith(DEAD_LETTER_PREFIX);
    if (!isNamed && (isOfGroup || isSystemTopic(state, name))) continue;
    for (const { name: group } of state.topicQueues.get(name) ?? []) {
      const set = state.namedSets.get(group);
      if (set !== undefined && (isNamed || (cluster ?? set.cluster) === set.cluster))
        yield { kind: 'rocketmq', cluster: set.cluster, topic: name, group };
    }
  }
}

function listPlaces(state: MetadataState, where: Where): Result<Place[]> {
  const places: Place[] = [];
  for (const place of placesIn(state, where))
    if (places.push(place) > SEARCH_LIMITS.places && where.topic === undefined)
      return refused('invalidRequest', 'The tier has too many topics to search them all. Name the topic.', {
        field: 'topic',
      });
  return places.length === 0 && where.topic !== undefined
    ? refused(
        'unknownTopic',
        `No broker group or broker set has a topic ${where.topic}, and Kafka is not searched; \`pollux topic list\` shows all.`,
        { field: 'topic' },
      )
    : accepted(places.sort((one, other) => (placeKey(one) < placeKey(other) ? -1 : 1)));
}

function factsOf({ history, changes }: MetadataState, { cluster, group }: Place): PlaceFacts {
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

function setFactsOf(state: MetadataState, place: Place): Result<SetFacts> {
  const brokers = brokersOf(state, groupName(place.group));
  if (!brokers.ok) return brokers;
  const { cluster, masterAddress } = brokers.value;
  const groups = [...state.consumerGroups.values()].filter(
    (one) => one.cluster === cluster && one.topics?.some((topic) => topic === place.topic),
  );
  const traceSets = (state.topicQueues.get(TRACE_TOPIC) ?? []).flatMap(
    ({ name }) => state.namedSets.get(name) ?? [],
  );
  return accepted({
    ...{ ...factsOf(state, place), cluster, masterAddress },
    declaredGroups: groups.map(({ name }) => name),
    traceMasters: traceSets.flatMap((set) => (set.cluster === cluster && set.addresses.get(0)) || []),
    settled: [...state.settledLetters.values()].filter(({ set }) => set === place.group),
  });
}

export const messageCalls = ({ nodeApi, current }: NodeSide): MessageCalls => ({
  async placesOf(where) {
    const passed = await current(GOVERNANCE_LEVEL);
    return passed.ok ? listPlaces(nodeApi.state(), where) : passed;
  },
  placeFacts: (place) => factsOf(nodeApi.state(), place),
  setFacts: (place) => setFactsOf(nodeApi.state(), place),
  tailFile: (recordId) => nodeApi.state().history.find(({ id }) => id === recordId)?.tail?.file ?? null,
});

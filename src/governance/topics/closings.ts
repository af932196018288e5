/** Lists the sides of topics that the tier has closed to writes, and that have to stay closed. */
import { type GroupKey, keyParts } from '../../core/primitives/identifiers.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { isManagedRedis } from '../../core/state/queries.ts';
import { PERMISSION_BITS } from '../../core/state/rocketmq/broker-set-state.ts';
import type { ExternalCluster, MetadataState, Topic } from '../../core/state/state.ts';
import { changeOfTopic, viewOfRocketmqTopic } from '../../core/state/topic-view.ts';
import { type Side, sideOf } from './sides.ts';

/** A side is closed by a write `stop`, as the old side of a running `move`, or because the topic has `left` its cluster. */
export type Closing = { readonly side: Side } & (
  | { readonly reason: 'stop' | 'move' }
  | {
      readonly reason: 'left';
      readonly external: GroupKey;
      /** Whether the tier has last left the old topic closed. */
      readonly isClosed: boolean;
      /** Whether a RocketMQ master registers the old topic as read-only, which saves reading all its topics. */
      readonly isRegisteredClosed: boolean;
    }
);

/** What a check of a closing has found at the brokers. A side that was `open` has been closed again. */
export type ClosingCheck = {
  readonly found: 'closed' | 'open' | 'deleted';
  /** When another job last found the side open, and closed it again. */
  readonly reopenedWallMs?: number;
};

/** The result of closing or opening a side, as it was read back from the brokers. */
export type WritableOutcome = {
  /** Whether the side was open before it was closed. */
  readonly wasOpen?: boolean;
  /** Why the side refuses writes after it was opened, and what to do. The cause is a setting that is not the tier's. */
  readonly stillClosed?: string;
};

function leftClosings(state: MetadataState, topic: Topic): Closing[] {
  return (topic.leftClusters ?? []).flatMap(({ external, isClosed }) => {
    const cluster = state.externalClusters.get(external);
    if (cluster === undefined || groupsOf(topic.queues).includes(external)) return [];
    const queues = [{ group: external, readQueues: 0, writeQueues: 0 }];
    const side = { ...sideOf(state, topic, queues, []), change: undefined, closedAtIndex: 0 };
    const registered = state.topicQueues.get(topic.name)?.find(({ name }) => name === cluster.brokerSet);
    const isRegisteredClosed = registered?.permission === PERMISSION_BITS.read;
    return { reason: 'left', side, external, isClosed, isRegisteredClosed };
  });
}

function closingsOfTopic(state: MetadataState, topic: Topic): Closing[] {
  const { queues, change, writeStop } = topic;
  const closings = leftClosings(state, topic);
  const add = (reason: 'stop' | 'move', layout: Topic['queues']): void => {
    const managed = layout.filter(
      ({ group }) => state.externalClusters.has(group) || isManagedRedis(state, group),
    );
    if (managed.length > 0) closings.push({ reason, side: sideOf(state, topic, managed, []) });
  };
  if (change === undefined && writeStop !== undefined) add('stop', queues);
  // In its earlier phases, a move sets both sides in every round.
  if (change?.phase === 'draining' && changeOfTopic(state, topic)?.procedure === 'move') {
    if (change.abort !== 'requested') add('move', change.from);
    if (writeStop !== undefined) add('stop', change.to);
  }
  return closings;
}

function closingsOfRocketmqTopic(state: MetadataState, name: string): Closing[] {
  const view = viewOfRocketmqTopic(state, name);
  if (view?.writeStop === undefined || view.change !== null) return [];
  const places = view.places.filter(({ group }) => groupsOf(view.layout).includes(group));
  if (places[0] === undefined) return [];
  const { kind, cluster } = places[0];
  const side = {
    kind,
    cluster,
    topic: name,
    places,
    queues: [],
    isOrdered: view.traits.order,
    readers: [],
    change: undefined,
    closedAtIndex: 0,
  };
  return [{ reason: 'stop', side }];
}

/** The closings of the topics that have this name in this cluster. */
export function closingsOf(state: MetadataState, cluster: string, name: string): Closing[] {
  const topic = state.topics.get(`${cluster}/${name}`);
  return [
    ...(topic === undefined ? [] : closingsOfTopic(state, topic)),
    ...closingsOfRocketmqTopic(state, name),
  ];
}

export function* allClosings(state: MetadataState): Steps<Closing[]> {
  const closings: Closing[] = [];
  for (const topic of state.topics.values()) {
    if ((topic.writeStop ?? topic.change ?? topic.leftClusters) === undefined) continue;
    closings.push(...closingsOfTopic(state, topic));
    yield VALUE_WORK_BYTES;
  }
  for (const { name, writeStop } of state.declaredTopics.values()) {
    if (writeStop === undefined) continue;
    closings.push(...closingsOfRocketmqTopic(state, name));
    yield VALUE_WORK_BYTES;
  }
  return closings;
}

const haveSameBrokers = (one: ExternalCluster, other: ExternalCluster): boolean =>
  one.brokerSet === undefined
    ? one.addresses.some(({ address }) => other.addresses.some((known) => known.address === address))
    : one.brokerSet === other.brokerSet;

/** Whether a declaration uses the topic of this name on these brokers again, perhaps in another cluster of the tier. */
export function isDeclaredAgain(state: MetadataState, external: GroupKey, name: string): boolean {
  const left = state.externalClusters.get(external);
  if (left === undefined) return false;
  if (state.declaredTopics.get(name)?.queues.some(({ set }) => set === left.brokerSet)) return true;
  return [...state.externalClusters.values()]
    .filter((other) => haveSameBrokers(left, other))
    .some(({ key }) =>
      state.topics.get(`${keyParts(key).cluster}/${name}`)?.queues.some(({ group }) => group === key),
    );
}

/**
 * The route of a RocketMQ topic as seen by a client. Consumers divide the queues of their route among all members of their group,
 * so a route that hides a broker set can leave queues without a reader. Nearness therefore works by write permission: producers
 * skip the queues without it, and consumers read all. Only `strict` and a client's own zone mode hide sets.
 *
 * Invariants: a route lists at least one broker set, or it is a refusal. It withholds a write permission only while another set
 * of the route takes writes.
 */

import { unreachable } from '../primitives/assert.ts';
import type { ClusterName, GroupName, SiteName } from '../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { writeRefusalOf } from '../state/rocketmq/acknowledgements.ts';
import { allHandOver, isBeingMoved } from '../state/rocketmq/broker-set-queries.ts';
import {
  type NamedSet,
  PERMISSION_BITS,
  type SetQueues,
  type StaticQueues,
} from '../state/rocketmq/broker-set-state.ts';
import { placeOf } from '../state/rocketmq/topic-places.ts';
import { hasWriteQueues, isOrderedTopic, mayRedirect, ruleOfTopic } from '../state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../state/state.ts';

const { write: WRITE, readWrite: READ_AND_WRITE } = PERMISSION_BITS;

/**
 * Brokers read the members of their own set from this topic's route, so that route must never be filtered.
 */
const MEMBER_TOPIC_PREFIX = 'rmq_sys_SYNC_BROKER_MEMBER_';

export type RouteViewer = {
  /** The client's IDC, from its zone or address. If it is null, no broker set counts as near. */
  readonly site: SiteName | null;
  /** The zone that the client names, if any. It may match the brokers' zone without being one of pollux's sites. */
  readonly zone: string | null;
  /** The client's zone mode: it wants only the broker sets of its zone. */
  readonly zoneMode: boolean;
};

export type RouteSet = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  /** The brokers' addresses, by broker id. Id 0 is the master. */
  readonly addresses: ReadonlyMap<number, string>;
  readonly enableActingMaster: boolean;
  /**
   * The IDC of the set's master; its slaves may be elsewhere. Null if there is no master, or its IDC is
   * unknown.
   */
  readonly site: SiteName | null;
  readonly zone: string | null;
  readonly near: boolean;
  /** The route hides this set's write permission, so that producers go to other sets. */
  readonly isWithheld?: true;
};

export type TopicRoute = {
  readonly topic: string;
  /** The topic's broker sets: near ones first, then by name. */
  readonly sets: readonly RouteSet[];
  /** The queues of `sets`, in the same order, with the permissions that are in effect. */
  readonly queues: readonly SetQueues[];
  readonly staticQueues: readonly StaticQueues[];
  /** No near set takes writes, so producers write to the other IDC. */
  readonly fellBack: boolean;
};

type Place = { readonly set: RouteSet; readonly queues: SetQueues };

/**
 * Computes a topic's route for one client. It refuses with unknownTopic, or with noWritableGroup if a `near: strict`
 * topic has no broker set near the client.
 */
export function routeOfTopic(state: MetadataState, topic: string, viewer: RouteViewer): Result<TopicRoute> {
  const places = placesOf(state, topic, viewer);
  if (places.length === 0)
    return refused('unknownTopic', `No topic route info in name server for the topic: ${topic}`);
  const acknowledges = (place: Place): boolean =>
    isWritable(place) && !lacksSlaves(state, place) && !isMoving(state, place);
  const isNearServed = places.some((place) => place.set.near && acknowledges(place));
  const route = (
    listed: readonly Place[],
    isOpen: (place: Place) => boolean,
    fellBack = false,
  ): Result<TopicRoute> => {
    const redirects = mayRedirect(state, topic) && listed.some((place) => isWritable(place) && isOpen(place));
    const closed = listed.map((place) => (redirects && !isOpen(place) ? withoutWrites(place) : place));
    return accepted(routeOf(state, topic, closed, fellBack));
  };
  const wanted = wantedOf(state, topic, viewer);
  switch (wanted) {
    case 'all':
      return route(places, (place) => !isMoving(state, place));
    case 'writeNear':
      return route(
        places,
        (place) => acknowledges(place) && (place.set.near || !isNearServed),
        !isNearServed,
      );
    case 'ownZone': {
      const isServed = isNearServed || (!places.some(acknowledges) && places.some(({ set }) => set.near));
      const near = places.filter(({ set }) => set.near || !set.addresses.has(0));
      return route(isServed ? near : places, (place) => !isMoving(state, place), !isServed);
    }
    case 'onlyNear': {
      const near = places.filter(({ set }) => set.near);
      if (near.length > 0) return route(near, acknowledges);
      const why = `Topic ${topic} is near: strict, and no broker set that holds it is in ${viewer.site ?? viewer.zone}.`;
      return refused('noWritableGroup', why);
    }
    default:
      return unreachable(wanted);
  }
}

function lacksSlaves({ brokerSets }: MetadataState, { set }: Place): boolean {
  const controlled = brokerSets.get(set.name);
  return controlled !== undefined && (writeRefusalOf(controlled) !== null || controlled.isBlocked === true);
}

/** Whether a drill is moving the set's master, and the move would fail sends. */
function isMoving(state: MetadataState, { set }: Place): boolean {
  const controlled = state.brokerSets.get(set.name);
  return controlled !== undefined && isBeingMoved(state, controlled) && !allHandOver(controlled);
}

const withoutWrites = ({ set, queues }: Place): Place => ({
  set: isWritable({ set, queues }) ? { ...set, isWithheld: true } : set,
  queues: { ...queues, permission: queues.permission & ~WRITE },
});

/**
 * Adapts a route for `enableSlaveActingMaster`. RocketMQ's clients lock queues and query offsets only at
 * broker id 0. So in a set without a master, the slave with the smallest id is listed as id 0, and `inForce`
 * removes its write permission. Brokers read the true ids from their member topic.
 */
export const withActingMasters = (route: TopicRoute): TopicRoute =>
  route.topic.startsWith(MEMBER_TOPIC_PREFIX) ? route : { ...route, sets: route.sets.map(withActingMaster) };

function withActingMaster(set: RouteSet): RouteSet {
  if (!set.enableActingMaster || set.addresses.has(0)) return set;
  // A broker of DLedger has id -1 until it has a role.
  const actingId = Math.min(...[...set.addresses.keys()].filter((id) => id > 0));
  const addresses = new Map([...set.addresses].map(([id, address]) => [id === actingId ? 0 : id, address]));
  return { ...set, addresses };
}

function placesOf(state: MetadataState, topic: string, viewer: RouteViewer): readonly Place[] {
  const places: Place[] = [];
  for (const queues of state.topicQueues.get(topic) ?? []) {
    const set = state.namedSets.get(queues.name);
    if (set === undefined || set.addresses.size === 0) continue;
    places.push({ set: routeSetOf(state, set, viewer), queues: inForce(set, queues) });
  }
  return places.sort(nearestFirst);
}

/** Sorts near broker sets first. They are already in order of names, and the sort is stable. */
const nearestFirst = ({ set: one }: Place, { set: other }: Place): number =>
  Number(other.near) - Number(one.near);

function routeSetOf(state: MetadataState, set: NamedSet, viewer: RouteViewer): RouteSet {
  const { cluster, name, addresses, enableActingMaster } = set;
  const master = state.registrations.get(addresses.get(0) ?? '');
  const site = master?.site ?? null;
  const zone = master?.zone ?? null;
  const standsNear = (one: { site: SiteName | null; zone: string | null }): boolean =>
    (viewer.site !== null && one.site === viewer.site) ||
    (viewer.zone !== null && one.zone?.toLowerCase() === viewer.zone.toLowerCase());
  const near =
    master === undefined
      ? [...addresses.values()].some((address) => {
          const slave = state.registrations.get(address);
          return slave !== undefined && standsNear(slave);
        })
      : standsNear(master);
  return { cluster, name, addresses, enableActingMaster, site, zone, near };
}

/**
 * The effective permission. An operator's `wipeWritePerm` or `addWritePerm` overrides the registered one, and
 * a set whose slave acts as master takes no writes.
 */
function inForce(set: NamedSet, queues: SetQueues): SetQueues {
  const { permission } = queues;
  const marked =
    set.writePermission === 'added'
      ? READ_AND_WRITE
      : set.writePermission === 'wiped'
        ? permission & ~WRITE
        : permission;
  const now = set.enableActingMaster && !set.addresses.has(0) ? marked & ~WRITE : marked;
  return now === permission ? queues : { ...queues, permission: now };
}

export const isWritable = ({ set, queues }: Place): boolean => set.addresses.has(0) && hasWriteQueues(queues);

/**
 * Which broker sets a route offers. `writeNear` lists all, but directs writes to near ones. `ownZone` hides far sets as
 * a stock name server does, but only while a near one takes writes. `onlyNear` always hides them.
 */
type Wanted = 'all' | 'writeNear' | 'ownZone' | 'onlyNear';

function wantedOf(state: MetadataState, topic: string, viewer: RouteViewer): Wanted {
  if (topic.startsWith(MEMBER_TOPIC_PREFIX) || isOrderedTopic(state, topic)) return 'all';
  if (viewer.site === null && viewer.zone === null) return 'all';
  const near = ruleOfTopic(state, topic);
  switch (near) {
    case 'client':
      return viewer.zoneMode ? 'ownZone' : 'all';
    case 'prefer':
      return 'writeNear';
    case 'strict':
      return 'onlyNear';
    case 'everywhere':
      return 'all';
    default:
      return unreachable(near);
  }
}

function routeOf(
  state: MetadataState,
  topic: string,
  places: readonly Place[],
  fellBack: boolean,
): TopicRoute {
  const parts = state.staticTopics.get(topic) ?? [];
  return {
    topic,
    sets: places.map(({ set }) => set),
    queues: places.map(({ queues }) => queues),
    staticQueues: places.flatMap(({ set }) => placeOf(parts, set.name) ?? []),
    fellBack,
  };
}

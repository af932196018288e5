/**
 * Which broker sets hold which topics. A place is one topic on one set. A topic's places are an array sorted
 * by set name, for binary search. Arrays are replaced, never changed. Topics that a set holds with the same
 * settings share one object.
 */

import { must } from '../../primitives/assert.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { nameHash } from '../../primitives/name-hash.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import {
  type AlikeTopics,
  kindKey,
  type NamedSet,
  type SetQueues,
  type StaticQueues,
  type StaticTopic,
} from './broker-set-state.ts';

/** The index of the broker set's entry in a topic's sorted list, or the index at which to insert it. */
function positionOf(places: readonly { readonly name: GroupName }[], name: GroupName): number {
  let low = 0;
  let high = places.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (must(places[middle], 'the middle lies within').name < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function placeOf<Place extends { readonly name: GroupName }>(
  places: readonly Place[] | undefined,
  name: GroupName,
): Place | null {
  const found = places?.[positionOf(places, name)];
  return found?.name === name ? found : null;
}

/**
 * `placeOf` for a scan of many topics. Most topics lie on the same sets, so the position in the previous topic is tried before a
 * search.
 */
export function placeFinder(name: GroupName): (places: readonly SetQueues[]) => SetQueues | null {
  let position = 0;
  return (places) => {
    if (places[position]?.name !== name) position = positionOf(places, name);
    const found = places[position];
    return found?.name === name ? found : null;
  };
}

function withPlace<Place extends { readonly name: GroupName }>(
  places: readonly Place[],
  place: Place,
): readonly Place[] {
  const position = positionOf(places, place.name);
  if (places[position]?.name === place.name) return places.with(position, place);
  return places.toSpliced(position, 0, place);
}

function withoutPlace<Place extends { readonly name: GroupName }>(
  places: readonly Place[],
  name: GroupName,
): readonly Place[] {
  const position = positionOf(places, name);
  return places[position]?.name === name ? places.toSpliced(position, 1) : places;
}

export const isSameKind = (one: Omit<SetQueues, 'name'>, other: Omit<SetQueues, 'name'>): boolean =>
  one.readQueues === other.readQueues &&
  one.writeQueues === other.writeQueues &&
  one.permission === other.permission &&
  one.sysFlag === other.sysFlag;

/** Interns equal queue settings to save memory. No behaviour depends on the identity of these objects. */
const KINDS = new WeakMap<MutableMetadata['topicQueues'], Map<string, SetQueues>>();

function sharedKind(store: MutableMetadata, kind: SetQueues): SetQueues {
  const known = KINDS.get(store.topicQueues) ?? new Map<string, SetQueues>();
  KINDS.set(store.topicQueues, known);
  const key = kindKey(kind);
  const found = known.get(key);
  if (found !== undefined) return found;
  if (known.size >= LIMITS.queueKinds) known.clear();
  known.set(key, kind);
  return kind;
}

const countPlaces = (state: MetadataState): number => {
  let places = 0;
  for (const set of state.namedSets.values()) places += set.topics;
  return places;
};

/** Checks the limits on registered topics. A topic that is listed twice counts twice, which errs on the safe side. */
export function checkTopics(
  state: MetadataState,
  name: GroupName,
  topics: readonly AlikeTopics[],
  staticTopics: readonly StaticTopic[],
): Result<null> {
  let newTopics = 0;
  let newPlaces = 0;
  for (const alike of topics) {
    for (const topic of alike.topics) {
      const places = state.topicQueues.get(topic);
      if (places === undefined) newTopics += 1;
      if (placeOf(places, name) === null) newPlaces += 1;
    }
  }
  if (newTopics > 0 && state.topicQueues.size + newTopics > LIMITS.registeredTopics) {
    return refused('limitReached', `Brokers register at most ${LIMITS.registeredTopics} topics.`, {
      field: 'topics',
    });
  }
  if (newPlaces > 0 && countPlaces(state) + newPlaces > LIMITS.topicPlaces) {
    return refused('limitReached', `All broker sets together hold at most ${LIMITS.topicPlaces} topics.`, {
      field: 'topics',
    });
  }
  const newStatic = staticTopics.filter(({ topic }) => !state.staticTopics.has(topic)).length;
  return newStatic > 0 && state.staticTopics.size + newStatic > LIMITS.staticTopics
    ? refused('limitReached', `At most ${LIMITS.staticTopics} topics are static.`, { field: 'staticTopics' })
    : accepted(null);
}

/**
 * Records a change of a set's topics. It always replaces the set's object, so callers can detect changes by
 * comparing object identity.
 */
function noteChange(
  store: MutableMetadata,
  name: GroupName,
  added: number,
  rewritten: readonly string[],
): void {
  const set = must(store.namedSets.get(name), `${name} has topics and is not registered`);
  const { rewrites } = set;
  const hashes = rewritten.slice(-LIMITS.rewritesPerSet).map(nameHash);
  const noted = rewrites !== undefined && {
    rewrites: {
      sinceIndex: rewrites.sinceIndex,
      count: rewrites.count + rewritten.length,
      latest: [...rewrites.latest, ...hashes].slice(-LIMITS.rewritesPerSet),
    },
  };
  store.namedSets.set(name, { ...set, topics: set.topics + added, ...noted });
}

/**
 * The hashes of the topics that were changed or removed between two versions of a set, or null if that is
 * unknown.
 */
export function rewrittenBetween(before: NamedSet, after: NamedSet): readonly number[] | null {
  if (before === after) return [];
  if (before.rewrites === undefined || after.rewrites?.sinceIndex !== before.rewrites.sinceIndex) return null;
  const { count, latest } = after.rewrites;
  const from = latest.length - (count - before.rewrites.count);
  return from < 0 ? null : latest.slice(from);
}

/** Stores topics on a broker set. The set must be registered, and `checkTopics` must have passed. */
export function putTopics(store: MutableMetadata, name: GroupName, topics: readonly AlikeTopics[]): void {
  let added = 0;
  const rewritten: string[] = [];
  for (const { topics: names, readQueues, writeQueues, permission, sysFlag } of topics) {
    const kind = sharedKind(store, { name, readQueues, writeQueues, permission, sysFlag });
    for (const topic of names) {
      const places = store.topicQueues.get(topic) ?? [];
      const kept = placeOf(places, name);
      if (kept === null) added += 1;
      else if (isSameKind(kept, kind)) continue;
      else rewritten.push(topic);
      store.topicQueues.set(topic, withPlace(places, kind));
    }
  }
  if (added > 0 || rewritten.length > 0) noteChange(store, name, added, rewritten);
}

export function putStaticTopics(
  store: MutableMetadata,
  name: GroupName,
  staticTopics: readonly StaticTopic[],
): void {
  const topics = staticTopics.map(({ topic }) => topic);
  if (topics.length > 0) noteChange(store, name, 0, topics);
  for (const { topic, scope, totalQueues, epoch, queues } of staticTopics) {
    const place: StaticQueues = { name, scope, totalQueues, epoch, queues };
    store.staticTopics.set(topic, withPlace(store.staticTopics.get(topic) ?? [], place));
  }
}

function takeOut<Place extends { readonly name: GroupName }>(
  table: Map<string, readonly Place[]>,
  topic: string,
  places: readonly Place[],
  name: GroupName,
): boolean {
  const kept = withoutPlace(places, name);
  if (kept === places) return false;
  if (kept.length === 0) table.delete(topic);
  else table.set(topic, kept);
  return true;
}

/** Removes one topic's queues on this broker set. */
export function removePlace(store: MutableMetadata, topic: string, name: GroupName): void {
  const queues = store.topicQueues.get(topic);
  if (queues !== undefined && takeOut(store.topicQueues, topic, queues, name))
    noteChange(store, name, -1, [topic]);
  const parts = store.staticTopics.get(topic);
  if (parts !== undefined) takeOut(store.staticTopics, topic, parts, name);
}

/** Removes the broker set's queues from all topics. It scans every topic, which is fine as sets are rarely removed. */
export function removePlacesOf(store: MutableMetadata, name: GroupName): void {
  for (const [topic, places] of store.topicQueues) takeOut(store.topicQueues, topic, places, name);
  for (const [topic, parts] of store.staticTopics) takeOut(store.staticTopics, topic, parts, name);
}

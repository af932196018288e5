/**
 * Collects, for an alert, the topics that were rejected from the registrations of each broker set. A
 * registration may hold only some of a broker's topics. So a topic stays listed until a complete registration
 * no longer has the problem, or until no registration has contained it for a while.
 */

import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { byText } from '../../core/primitives/lists.ts';
import type { LeftOut, LeftOutTopic, NamedSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { placeOf } from '../../core/state/rocketmq/topic-places.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { canonicalJson } from '../../core/state/tagged-json.ts';

/** How long a rejected topic stays listed. Brokers register all their topics at least once a minute. */
const REMEMBERED_MS = 150_000;
/** Most topics that are tracked for one set. The alert says "at least". */
const MOST_TOPICS = 100;
const SHOWN_CHARACTERS = 100;

type Seen = { readonly why: LeftOutTopic['why']; readonly atMs: number };
type Collected = { readonly sinceMs: number; readonly topics: Map<string, Seen> };

type Registered = {
  readonly leftOut: readonly LeftOutTopic[];
  /** The body had every topic of the set. */
  readonly isWhole: boolean;
};

/** Shortens a topic name. The result is a copy, because a slice would keep the whole name in memory. */
const beginningOf = (topic: string, characters: number): string =>
  topic.length <= characters ? topic : `${Buffer.from(topic.slice(0, characters)).toString()}...`;

export class LeftOutTopics {
  readonly #ofSet = new BoundedMap<GroupName, Collected>(LIMITS.brokerSets);

  /**
   * The set's new record of rejected topics (`leftOut`) after this registration. Null clears the record, and undefined
   * leaves it unchanged.
   */
  noteAfter(
    state: MetadataState,
    set: NamedSet,
    { leftOut, isWhole }: Registered,
    nowMs: number,
  ): LeftOut | null | undefined {
    const { name } = set;
    const collected = this.#ofSet.get(name) ?? { sinceMs: nowMs, topics: new Map<string, Seen>() };
    const { topics } = collected;
    this.#ofSet.delete(name);
    for (const [topic, { why, atMs }] of topics) {
      const hasRoomNow = why === 'noRoom' && placeOf(state.topicQueues.get(topic), name) !== null;
      if (isWhole || hasRoomNow || nowMs - atMs >= REMEMBERED_MS) topics.delete(topic);
    }
    for (const { topic, why } of leftOut) {
      const key = beginningOf(topic, LIMITS.rocketmqTopicCharacters);
      if (topics.has(key) || topics.size < MOST_TOPICS) topics.set(key, { why, atMs: nowMs });
    }
    if (topics.size === 0 && set.leftOut === undefined) return undefined;
    this.#ofSet.set(name, collected);
    // A node that has just started has not seen all parts of a split registration yet.
    const knowsAll = isWhole || nowMs - collected.sinceMs >= REMEMBERED_MS;
    if (!knowsAll && topics.size <= (set.leftOut?.count ?? 0)) return undefined;
    const note = noteOf(topics);
    return canonicalJson(note) === canonicalJson(set.leftOut ?? null) ? undefined : note;
  }
}

function noteOf(topics: ReadonlyMap<string, Seen>): LeftOut | null {
  if (topics.size === 0) return null;
  const named = [...topics]
    .sort(byText(([key]) => key))
    .slice(0, LIMITS.leftOutTopicsNamed)
    .map(([topic, { why }]) => ({ topic: beginningOf(topic, SHOWN_CHARACTERS), why }));
  return { count: topics.size, named };
}

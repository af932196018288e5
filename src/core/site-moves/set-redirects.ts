/** Where the producers of a broker set can write while a drill moves its master. */
import type { GroupName } from '../primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { allHandOver } from '../state/rocketmq/broker-set-queries.ts';
import { placeOf } from '../state/rocketmq/topic-places.ts';
import { isSystemTopic, mayRedirect, ruleOfTopic, writableSetsOf } from '../state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../state/state.ts';

/** Whether the set has a topic whose producers can be routed to other sets, and whose other sets pass `test`. */
export function hasTopicElsewhere(
  state: MetadataState,
  name: GroupName,
  test: (others: readonly GroupName[]) => boolean = () => true,
): boolean {
  for (const [topic, places] of state.topicQueues) {
    if (places.length < 2 || placeOf(places, name) === null || !mayRedirect(state, topic)) continue;
    const others = writableSetsOf(state, places).filter((other) => other !== name);
    if (others.length > 0 && test(others)) return true;
  }
  return false;
}

const TOPICS_NAMED = 20;

/** The topics whose sends a move can interrupt: the names of the first `TOPICS_NAMED`, and the total count. */
export type InterruptedTopics = { readonly named: string[]; count: number };

/** By broker set: the topics whose sends can fail during its move, because their producers have no other set to go to. */
export function* interruptedTopics(state: MetadataState): Steps<ReadonlyMap<GroupName, InterruptedTopics>> {
  const bySet = new Map<GroupName, InterruptedTopics>();
  for (const [topic, places] of state.topicQueues) {
    yield places.length * VALUE_WORK_BYTES;
    if (isSystemTopic(state, topic)) continue;
    const sets = writableSetsOf(state, places);
    if (sets.length > 1 && mayRedirect(state, topic) && ruleOfTopic(state, topic) !== 'strict') continue;
    for (const name of sets) {
      const controlled = state.brokerSets.get(name);
      if (controlled !== undefined && allHandOver(controlled)) continue;
      const topics = bySet.get(name) ?? { named: [], count: 0 };
      bySet.set(name, topics);
      topics.count += 1;
      if (topics.named.length < TOPICS_NAMED) topics.named.push(topic);
    }
  }
  return bySet;
}

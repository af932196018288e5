/**
 * Decides when it is safe to ask members which queues they hold. If a Java consumer holds a queue without an
 * offset, it fetches the offset from the broker while building its report, and blocks the thread that would
 * deliver the broker's reply. With few such threads, as in a container with one processor, all its requests
 * then time out. The consumer has the offset once its first pull has ended, within about 25 s.
 */
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { SampledGroup, SetSample } from './samples.ts';

const stateOf = ({ members, topics, mayConsume }: SampledGroup): string =>
  JSON.stringify([
    mayConsume,
    members.map(({ clientId }) => clientId).sort(),
    topics.map(({ topic, withoutOffset }) => `${topic} ${withoutOffset}`).sort(),
  ]);

/**
 * Adds `stableMs` to each group, continuing the count of the previous sample, which began `ageMs` earlier.
 */
export function withStability(
  groups: readonly SampledGroup[],
  before: { readonly value: SetSample; readonly ageMs: number } | null,
): SampledGroup[] {
  const earlier = new Map(before?.value.groups.map((group) => [group.name, group]));
  return groups.map((group) => {
    const last = earlier.get(group.name);
    const isSame = before !== null && last !== undefined && stateOf(last) === stateOf(group);
    return { ...group, stableMs: isSame ? last.stableMs + before.ageMs : 0 };
  });
}

/**
 * Returns a test of whether a group's members can safely be asked for their queues. `samples` are those of this master
 * and of the others in its cluster.
 */
export function reportGuard(
  samples: readonly Pick<SetSample, 'topics' | 'groups'>[],
): (group: SampledGroup) => boolean {
  const masters = samples.map(({ topics, groups }) => ({
    topics: new Set(topics.map(({ topic }) => topic)),
    parts: new Map(groups.map((group) => [group.name, group])),
  }));
  return ({ name, subscribed, isBroadcasting, isPulling }) =>
    isBroadcasting ||
    masters.every(({ topics, parts }) => {
      const part = parts.get(name);
      const hasOffsets = (topic: string): boolean =>
        !topics.has(topic) || part?.topics.find((one) => one.topic === topic)?.withoutOffset === 0;
      if (subscribed.every(hasOffsets)) return true;
      // If a queue stays without an offset for this long, it has no reader, so asking is safe. That does not hold if
      // the group is paused or pulls by itself.
      return (
        part?.mayConsume === true && !isPulling && part.stableMs >= GOVERNANCE_LIMITS.firstOffsetsWithinMs
      );
    });
}

/**
 * What a topic keeps of the queues that a change has removed: where they were, so that the topic's owner may move it
 * back, and when they went, so that a search can say since when the topic is complete.
 */
import { groupsOf, type QueueCounts, retiresQueues } from '../../primitives/queue-counts.ts';
import { omittedFormerQueues } from '../earlier/rules.ts';
import type { MetadataState, QueueChange, Topic } from '../state.ts';

/** A topic remembers this many of the broker groups that it has left. */
const LEFT_GROUPS_KEPT = 32;

/** The field to set on a topic whose change of queues has ended at `wallMs`. */
export const completenessAfter = (
  state: MetadataState,
  { from, to }: Readonly<Record<'from' | 'to', readonly QueueCounts[]>>,
  wallMs: number,
): Pick<Topic, 'completeSinceWallMs'> =>
  !omittedFormerQueues(state) && retiresQueues(from, to) ? { completeSinceWallMs: wallMs } : {};

export function withFormerQueues(
  state: MetadataState,
  topic: Topic,
  change: QueueChange,
  wallMs: number,
): Topic {
  if (omittedFormerQueues(state)) return topic;
  const { leftGroups: earlier = [], ...rest } = topic;
  const held = groupsOf(change.to);
  const leftGroups = [...earlier, ...groupsOf(change.from)]
    .filter((key) => state.groups.has(key) && !held.includes(key))
    .slice(-LEFT_GROUPS_KEPT);
  return {
    ...rest,
    ...(leftGroups.length > 0 && { leftGroups: [...new Set(leftGroups)] }),
    ...completenessAfter(state, change, wallMs),
  };
}

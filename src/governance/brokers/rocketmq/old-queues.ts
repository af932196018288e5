/** Finds the unread messages that prevent the removal of a topic's old queues from one master. */
import { counted } from '../../../core/primitives/figure-text.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { popRetryTopics } from '../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { askForEach, readExtents } from './requests.ts';

/** Messages with a delay level wait in this topic; level n is in queue n - 1. */
export const SCHEDULE_TOPIC = 'SCHEDULE_TOPIC_XXXX';

export type TopicAtMaster = {
  readonly master: AdminConnection;
  readonly set: string;
  readonly topic: string;
  /** The committed consumer offsets, by `topic@group` and then by queue. */
  readonly offsets: ReadonlyMap<string, ReadonlyMap<string, number>>;
};

export type Extent = { readonly queue: number; readonly minOffset: number; readonly maxOffset: number };

/**
 * Reads the lowest and highest offset of each queue. The broker's topic statistics omit queues beyond the topic's
 * current queue count, so those are requested one by one.
 */
export async function extentsOf(
  { master, topic }: Pick<TopicAtMaster, 'master' | 'topic'>,
  queues: readonly number[],
): Promise<Result<Extent[]>> {
  const listed = queues.length === 0 ? accepted(null) : await readExtents(master, topic);
  if (!listed.ok) return listed;
  return askForEach(queues, async (queue) => {
    const extent = listed.value?.get(queue);
    if (extent !== undefined) return accepted({ queue, ...extent });
    const fields = { topic, queueId: queue };
    const min = await master.readNumber('offset', { code: ADMIN_REQUEST.getMinOffset, fields });
    if (!min.ok) return min;
    const max = await master.readNumber('offset', { code: ADMIN_REQUEST.getMaxOffset, fields });
    return max.ok
      ? accepted({ queue, minOffset: Math.max(0, min.value), maxOffset: Math.max(0, max.value) })
      : max;
  });
}

const unreadIn = (extents: readonly Extent[], offsets: ReadonlyMap<string, number> | undefined): number =>
  extents.reduce(
    (sum, { queue, minOffset, maxOffset }) =>
      sum + Math.max(0, maxOffset - Math.max(minOffset, offsets?.get(String(queue)) ?? 0)),
    0,
  );

/**
 * Counts the unread messages in a group's POP retry topics. They matter because a broker deletes those retry topics
 * together with the main topic.
 */
async function unreadRetries(at: TopicAtMaster, group: string): Promise<Result<number>> {
  const counts = await askForEach(popRetryTopics(group, at.topic), async (topic) => {
    const extents = await readExtents(at.master, topic);
    if (!extents.ok) return extents;
    const queues = [...extents.value].map(([queue, extent]) => ({ queue, ...extent }));
    return accepted(unreadIn(queues, at.offsets.get(`${topic}@${group}`)));
  });
  return counts.ok ? accepted(sum(counts.value)) : counts;
}

/** One sentence for each consumer group that has not read these queues to their end. */
export async function unreadObstacles(
  at: TopicAtMaster,
  { queues, isLeft }: { readonly queues: readonly number[]; readonly isLeft: boolean },
  groups: readonly string[],
): Promise<Result<string[]>> {
  const extents = await extentsOf(at, queues);
  if (!extents.ok) return extents;
  const stored = unreadIn(extents.value, undefined);
  if (groups.length === 0 && stored > 0)
    return accepted([
      `no consumer group commits offsets for the ${counted(stored, 'message')} in old queues on ${at.set}`,
    ]);
  const found = await askForEach(groups, async (group) => {
    const retries = isLeft ? await unreadRetries(at, group) : accepted(0);
    if (!retries.ok) return retries;
    const unread = retries.value + unreadIn(extents.value, at.offsets.get(`${at.topic}@${group}`));
    return accepted(
      unread === 0 ? [] : [`${group} has ${counted(unread, 'unread message')} in old queues on ${at.set}`],
    );
  });
  return found.ok ? accepted(found.value.flat()) : found;
}

/**
 * Notices that a topic was deleted at a master with unread messages in it. The broker deletes the offsets too, and a declared
 * topic is created again at once, so the only evidence is the previous sample.
 */

import { sum } from '../../../core/primitives/lists.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted } from '../../../core/primitives/refusal.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { FLOW_LIMITS } from '../../topics/flows/limits.ts';
import type { SampledQueue, SetSample, VanishedMessages } from '../../topics/samples.ts';
import type { SetTask } from '../../topics/tasks.ts';
import type { BrokerHost } from '../host.ts';
import { askForEach, readExtents } from './requests.ts';

/** The queues of one topic in which a consumer group had unread messages. */
type Unread = {
  readonly topic: string;
  readonly consumerGroup: string;
  readonly queues: readonly SampledQueue[];
};

const unreadIn = ({ groups }: SetSample): Unread[] =>
  groups
    .flatMap(({ name, topics }) =>
      topics.map(({ topic, queues }) => ({
        topic,
        consumerGroup: name,
        queues: queues.filter((one) => one.behind > 0 && one.offset !== undefined),
      })),
    )
    .filter(({ topic, queues }) => queues.length > 0 && !topic.startsWith(RETRY_PREFIX));

/**
 * Returns a test of whether the sample still shows the consumer group those queues, with at least their former ends.
 * A sample takes many requests, and the deletion can fall between any two of them. So only the group's own figures are
 * compared: if they are from before the deletion, the next sample finds the loss.
 */
function isShownIn({ groups }: SetSample): (unread: Unread) => boolean {
  const topicsByGroup = new Map(groups.map(({ name, topics }) => [name, topics]));
  return ({ topic, consumerGroup, queues }) => {
    const shown = topicsByGroup.get(consumerGroup)?.find((one) => one.topic === topic)?.queues ?? [];
    const ends = new Map(shown.map(({ queue, end }) => [queue, end]));
    return queues.every(({ queue, end }) => (ends.get(queue) ?? 0) >= end);
  };
}

/**
 * Returns the unread messages that have vanished since the sample `before`, together with earlier losses that are
 * recent enough to be reported still.
 */
export async function findVanished(
  { node, brokers }: BrokerHost,
  master: AdminConnection,
  { declaredTopics }: SetTask,
  before: SetSample,
  now: SetSample,
): Promise<Result<VanishedMessages[]>> {
  const { wallMs } = brokers.clock.now();
  // Ask the master itself, because a sample covers only the topics in the routes, and those follow the master late.
  const lostQueues = async ({ topic, queues }: Unread): Promise<Result<readonly SampledQueue[]>> => {
    const extents = await readExtents(master, topic);
    // The sample has reported a refusal as a problem of that topic.
    if (!extents.ok) return extents.refusal.code === 'brokerRefused' ? accepted([]) : extents;
    if (extents.value.size > 0)
      return accepted(queues.filter(({ queue, end }) => (extents.value.get(queue)?.maxOffset ?? end) < end));
    // This is no loss: a queue change deletes a topic from a broker set that the topic leaves, but only after all its
    // messages are read.
    const hasLeft =
      !declaredTopics.some(({ name }) => name === topic) && (await node.isDeclaredOnSets(topic));
    return accepted(hasLeft ? [] : queues);
  };
  // Compare only samples of the same master, because a new master may lack topics until they are restored.
  const unread = before.master === now.master ? unreadIn(before) : [];
  const isShown = isShownIn(now);
  const found = await askForEach(
    unread.filter((one) => !isShown(one)),
    async (suspect): Promise<Result<VanishedMessages[]>> => {
      const lost = await lostQueues(suspect);
      if (!lost.ok) return lost;
      const messages = sum(lost.value.map(({ behind }) => behind));
      const { topic, consumerGroup } = suspect;
      return accepted(messages === 0 ? [] : [{ topic, consumerGroup, messages, wallMs }]);
    },
  );
  if (!found.ok) return found;
  const shown = before.vanished?.filter((one) => wallMs - one.wallMs < FLOW_LIMITS.lossMs) ?? [];
  return accepted([...shown, ...found.value.flat()].slice(-FLOW_LIMITS.alerts.all));
}

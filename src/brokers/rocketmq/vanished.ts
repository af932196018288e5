/**
 * Notices that a topic was deleted at a master with unread messages in it. The broker deletes the offsets too, and a declared
 * topic is created again at once, so the only evidence is the previous sample.
 */

import { sum } from '../../core/primitives/lists.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import { FLOW_LIMITS } from '../../core/topics/flows/limits.ts';
import type { SetSample, Vanished } from '../../core/topics/samples.ts';
import type { SetTask } from '../../core/topics/tasks.ts';
import type { AdminConnection } from '../../rocketmq/client/admin-connection.ts';
import type { BrokerHost } from '../host.ts';
import { askForEach, readExtents } from './requests.ts';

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
): Promise<Result<Vanished[]>> {
  const { wallMs } = brokers.clock.now();
  const ends = new Map(now.traffic?.map(({ topic, queues }) => [topic, queues]));
  const failed = new Set(now.failed?.map(({ topic }) => topic));
  const isGone = async (topic: string): Promise<Result<boolean>> => {
    // This is no loss: a queue change deletes a topic from a broker set that the topic leaves, but only after all its
    // messages are read.
    if (!declaredTopics.some(({ name }) => name === topic) && (await node.isDeclaredOnSets(topic)))
      return accepted(false);
    // Ask the master itself, because the routes may lack a topic that the master still has.
    const extents = await readExtents(master, topic);
    return extents.ok ? accepted(extents.value.size === 0) : extents;
  };
  // Compare only samples of the same master, because a new master may lack topics until they are restored.
  const unread = (before.master === now.master ? before.groups : []).flatMap(({ name, topics }) =>
    topics
      .map(({ topic, queues }) => ({
        topic,
        consumerGroup: name,
        queues: queues.filter((one) => one.behind > 0 && one.offset !== undefined),
      }))
      .filter(
        ({ topic, queues }) => queues.length > 0 && !topic.startsWith(RETRY_PREFIX) && !failed.has(topic),
      ),
  );
  const found = await askForEach(unread, async ({ topic, consumerGroup, queues }) => {
    const held = ends.get(topic) ?? [];
    const gone = held.length > 0 ? accepted(false) : await isGone(topic);
    if (!gone.ok) return gone;
    const lost = queues.filter(
      ({ queue, end }) => gone.value || held.some((one) => one.queue === queue && one.written < end),
    );
    return accepted(
      lost.length === 0
        ? []
        : [{ topic, consumerGroup, messages: sum(lost.map(({ behind }) => behind)), wallMs }],
    );
  });
  if (!found.ok) return found;
  const shown = before.vanished?.filter((one) => wallMs - one.wallMs < FLOW_LIMITS.lossMs) ?? [];
  return accepted([...shown, ...found.value.flat()].slice(-FLOW_LIMITS.alerts.all));
}

/** Where a consumer group stands in each queue of a topic. An archiver compares that with what it has stored. */
import type { TopicPositions } from '../../../contract/flows.ts';
import type { WatchedMaster } from './join.ts';
import { leastOf } from './meter.ts';
import type { FlowName } from './views.ts';

/** Returns null unless every master of the topic has a current sample that shows the consumer group. */
export function positionsOf(
  watched: readonly WatchedMaster[],
  { cluster, topic, consumerGroup }: FlowName,
  nowMs: number,
): TopicPositions | null {
  const positions: TopicPositions['queues'] = [];
  const sampledAtMs: number[] = [];
  let hasRead = false;
  for (const { master, isMissing } of watched) {
    const track = master.cluster === cluster ? master.topics.get(topic) : undefined;
    if (track === undefined) continue;
    const consumer = track.consumers.get(consumerGroup);
    if (isMissing || consumer === undefined) return null;
    sampledAtMs.push(consumer.atMs);
    for (const { queue, done, backlog, end, wasRead = false } of consumer.positions.values()) {
      const written = end ?? track.queues.get(queue)?.written ?? 0;
      positions.push({ group: master.group, master: master.master, queue, end: written, done, backlog });
      hasRead ||= wasRead;
    }
  }
  const oldestAtMs = leastOf(sampledAtMs, (atMs) => atMs);
  if (oldestAtMs === null) return null;
  return { sampledMsAgo: Math.max(0, Math.round(nowMs - oldestAtMs)), hasRead, queues: positions };
}

/**
 * Reads what a RocketMQ master's offsets do not say about its topics: message sizes, senders, hot keys and overdue delayed
 * messages. Messages are read by position, because a pull by an own consumer group can keep slaves from copying
 * offsets. A request that fails leaves its figure unknown, and does not fail the sample.
 */

import { sum } from '../../../core/primitives/lists.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import {
  delayOffsetsSchema,
  type QueueEntry,
  queueEntriesSchema,
  timerMetricsSchema,
} from '../../../rocketmq/wire/messages/admin.ts';
import { decodeStored, type StoredMessage } from '../../../rocketmq/wire/messages/stored.ts';
import { hotKeyOf, hotQueues } from '../../topics/hot-queues.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { TopicTraffic } from '../../topics/samples.ts';
import { SCHEDULE_TOPIC } from './old-queues.ts';
import { readExtents } from './requests.ts';
import { isSentByNode } from './stored-messages.ts';

const { hotQueue: HOT, overdue: OVERDUE, senders: SENDERS, sizesPerSample, viewedBytes } = GOVERNANCE_LIMITS;

type Counts = Pick<TopicTraffic, 'topic' | 'queues'>;

async function entriesFrom(
  broker: AdminConnection,
  topic: string,
  queueId: number,
  index: number,
  count: number,
) {
  const fields = { topic, queueId, index, count };
  const read = await broker.read(queueEntriesSchema, { code: ADMIN_REQUEST.queryConsumeQueue, fields });
  return read.ok ? read.value.queueData.slice(0, count) : [];
}

function newestEntries(broker: AdminConnection, { topic, queues }: Counts, queue: number) {
  const written = queues.find((one) => one.queue === queue)?.written ?? 0;
  return entriesFrom(broker, topic, queue, Math.max(0, written - HOT.newest), HOT.newest);
}

async function view(
  broker: AdminConnection,
  topic: string,
  entry: QueueEntry,
): Promise<StoredMessage | undefined> {
  const request = { code: ADMIN_REQUEST.viewMessage, fields: { topic, offset: entry.physicOffset } };
  const stored = entry.physicSize > viewedBytes ? null : await broker.ask(request);
  return stored?.ok ? decodeStored(stored.value)[0] : undefined;
}

/** How late each topic's oldest overdue message is. `isComplete` is false if other topics may have some too. */
type Overdue = { readonly byTopic: Map<string, number>; readonly isComplete: boolean };

async function overdueLevels(broker: AdminConnection, wallMs: number): Promise<Overdue> {
  const byTopic = new Map<string, number>();
  const ends = await readExtents(broker, SCHEDULE_TOPIC);
  const delivered = await broker.read(delayOffsetsSchema, { code: ADMIN_REQUEST.getAllDelayOffsets });
  if (!ends.ok || !delivered.ok) return { byTopic, isComplete: false };
  let left: number = OVERDUE.oldest;
  for (const [queue, { minOffset, maxOffset }] of ends.value) {
    const next = Math.max(minOffset, delivered.value.offsetTable.get(String(queue + 1)) ?? 0);
    const entries =
      next < maxOffset && left > 0 ? await entriesFrom(broker, SCHEDULE_TOPIC, queue, next, left) : [];
    // In this topic, an entry's `tagsCode` is the time at which its message is due.
    for (const entry of entries.filter(
      ({ tagsCode }) => tagsCode > 0 && wallMs - tagsCode >= OVERDUE.graceMs,
    )) {
      left -= 1;
      const topic = (await view(broker, SCHEDULE_TOPIC, entry))?.properties.get('REAL_TOPIC') ?? '';
      byTopic.set(topic, Math.max(byTopic.get(topic) ?? 0, Math.round(wallMs - entry.tagsCode)));
    }
  }
  return { byTopic, isComplete: left > 0 };
}

/** The topics that have a message in the timer wheel. */
export async function topicsWithTimers(broker: AdminConnection): Promise<string[]> {
  const metrics = await broker.read(timerMetricsSchema, { code: ADMIN_REQUEST.getTimerMetrics });
  const counts = metrics.ok ? [...metrics.value.timingCount] : [];
  return counts.flatMap(([topic, { count }]) => (count > 0 ? topic : []));
}

/** The timer wheel has one lag for all topics. It is attributed to every topic that has a message in the wheel. */
async function overdueTimers(broker: AdminConnection, lagMs: number): Promise<ReadonlyMap<string, number>> {
  const topics = lagMs > OVERDUE.graceMs ? await topicsWithTimers(broker) : [];
  return new Map(topics.map((topic) => [topic, lagMs]));
}

/**
 * Finds the mean message size and the senders of the topics that have new messages. The topics that were measured
 * longest ago come first.
 */
async function measureNewest(
  broker: AdminConnection,
  topics: readonly Counts[],
  before: ReadonlyMap<string, TopicTraffic>,
  countsOnly: boolean,
) {
  const due = topics.flatMap((counts) => {
    const last = before.get(counts.topic);
    const earlier = new Map(
      last?.measuredWallMs ? last.queues.map(({ queue, written }) => [queue, written]) : [],
    );
    const grown = counts.queues.find(({ queue, written }) => written > (earlier.get(queue) ?? 0));
    return grown === undefined ? [] : { counts, queue: grown.queue, sinceMs: last?.measuredWallMs ?? 0 };
  });
  const measured = new Map<string, Pick<TopicTraffic, 'meanBytes' | 'senders'>>();
  for (const { counts, queue } of due
    .sort((one, other) => one.sinceMs - other.sinceMs)
    .slice(0, sizesPerSample)) {
    const { topic } = counts;
    const entries = await newestEntries(broker, counts, queue);
    const senders = [...(before.get(topic)?.senders ?? [])];
    for (const entry of countsOnly ? [] : entries.slice(-SENDERS.viewed)) {
      const message = await view(broker, topic, entry);
      if (message !== undefined && !isSentByNode(message))
        senders.unshift(`${message.bornHost}:${message.bornPort}`);
    }
    const bytes = entries.map(({ physicSize }) => physicSize);
    measured.set(topic, {
      meanBytes: bytes.length === 0 ? null : Math.round(sum(bytes) / bytes.length),
      senders: [...new Set(senders)].slice(0, SENDERS.kept),
    });
  }
  return measured;
}

type TrafficOrder = {
  readonly wallMs: number;
  readonly timerLagMs: number;
  /** If true, no message is fetched, so senders, hot keys and late delay levels are not known. */
  readonly countsOnly: boolean;
};

export async function readTraffic(
  broker: AdminConnection,
  topics: readonly Counts[],
  before: readonly TopicTraffic[],
  { wallMs, timerLagMs, countsOnly }: TrafficOrder,
): Promise<TopicTraffic[]> {
  if (topics.length === 0) return [];
  const earlier = new Map(before.map((one) => [one.topic, one]));
  const [levels, timers, measured] = await Promise.all([
    countsOnly ? { byTopic: new Map<string, number>(), isComplete: false } : overdueLevels(broker, wallMs),
    overdueTimers(broker, timerLagMs),
    measureNewest(broker, topics, earlier, countsOnly),
  ]);
  const hot = hotQueues(countsOnly ? [] : topics, before);
  const traffic: TopicTraffic[] = [];
  for (const counts of topics) {
    const { topic } = counts;
    const queue = hot.get(topic);
    const keys: string[] = [];
    for (const entry of queue === undefined ? [] : await newestEntries(broker, counts, queue)) {
      const properties = (await view(broker, topic, entry))?.properties;
      keys.push(properties?.get('__SHARDINGKEY') ?? properties?.get('KEYS') ?? '');
    }
    const lateMs = Math.max(levels.byTopic.get(topic) ?? 0, timers.get(topic) ?? 0);
    traffic.push({
      ...counts,
      hotKey: queue === undefined ? null : hotKeyOf(queue, keys),
      overdueMs: lateMs > 0 || levels.isComplete ? lateMs : null,
      senders: (measured.get(topic) ?? earlier.get(topic))?.senders ?? [],
      meanBytes: measured.get(topic)?.meanBytes ?? earlier.get(topic)?.meanBytes ?? null,
      measuredWallMs: measured.has(topic) ? wallMs : (earlier.get(topic)?.measuredWallMs ?? 0),
    });
  }
  return traffic;
}

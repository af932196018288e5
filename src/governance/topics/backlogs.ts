/** Builds the rows of `GET /v1/backlogs` from readings. */

import type { BacklogAnswer } from '../../contract/streams.ts';
import { type Alert, isNamed } from '../../core/alerts/board.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { byText, sum } from '../../core/primitives/lists.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { Declaration } from './consumer-groups.ts';
import { mostOf } from './flows/meter.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { ConsumerReading, QueuePosition, Reading, TopicReading } from './readings.ts';
import { failureText } from './readings.ts';
import { ABSENT_GROUP } from './samples.ts';

/** The backlog of one topic on one broker group, broker set or Kafka cluster. */
export type Backlog = BacklogAnswer & { readonly sampledMsAgo: number };

/**
 * One page of backlogs. `problems` says why broker groups or sets are missing from the page. To get the next page, pass
 * `next` as the query's `after`.
 */
export type BacklogPage = {
  readonly backlogs: Backlog[];
  readonly next: string | null;
  readonly problems: Refusal[];
};

export type BacklogQuery = {
  readonly cluster: string;
  readonly topic?: string | undefined;
  readonly consumerGroup?: string | undefined;
  readonly after?: string | undefined;
};

/** Whether the topic `name` belongs on the requested page. `last` is the last topic that the page may include. */
export const isOnPage = ({ topic, after = '' }: BacklogQuery, last: string | null, name: string): boolean =>
  (topic ?? name) === name && name > after && name <= (last ?? name);

/**
 * Returns the broker groups that have an `undeclaredStreams` alert. Every node has a copy of the leader's alerts, so
 * only the masters of these groups need to be asked for undeclared Streams.
 */
export function groupsWithUndeclaredStreams(
  { groups }: MetadataState,
  alerts: readonly Alert[],
  cluster: string,
): GroupKey[] {
  const keys = alerts.flatMap((alert) =>
    isNamed(alert, 'undeclaredStreams') ? (alert.subject.group ?? []) : [],
  );
  return [...new Set(keys)]
    .filter((key) => groups.get(key)?.cluster === cluster)
    .slice(0, GOVERNANCE_LIMITS.backlogPage.masters);
}

/** The field `kind` of a backlog row. Rows of Kafka omit it, because released clients accept only the other two values. */
const RELEASED_KINDS = { streams: { kind: 'streams' }, rocketmq: { kind: 'rocketmq' }, kafka: {} } as const;

function consumerRow(
  consumer: ConsumerReading,
  owner: string | null,
  keepMs = Number.POSITIVE_INFINITY,
): Backlog['consumerGroups'][number] {
  const { consumerGroup, queues, leases, deadLetters, allDeadLetters = deadLetters } = consumer;
  const unreadOf = ({ backlog, pending = 0 }: QueuePosition): number => backlog - pending;
  const oldestAgeMs = mostOf(queues, (one) => one.oldestAgeMs);
  const ofQueue = (one: QueuePosition) => ({
    queue: one.queue,
    unread: unreadOf(one),
    oldestAgeMs: one.oldestAgeMs,
    readers: one.readers?.map(({ member }) => member) ?? null,
  });
  return {
    consumerGroup,
    owner,
    unread: sum(queues.map(unreadOf)),
    isEstimate: queues.some(({ isEstimate }) => isEstimate),
    pending: sum(queues.map(({ pending = 0 }) => pending)),
    oldestAgeMs,
    deadLetters: allDeadLetters,
    holdsRetention: oldestAgeMs !== null && oldestAgeMs >= keepMs,
    readers: [...(leases ?? [])],
    // One sample cannot tell whether the consumer that holds a queue's lease is still alive. So where queues have
    // leases, the row lists those leases, and does not name a reader for each queue.
    ...(leases === undefined && { queues: queues.map(ofQueue) }),
  };
}

/** Counts the messages that retention has removed before the slowest consumer group of each queue had acknowledged them. */
function droppedOf(consumers: readonly ConsumerReading[]): number {
  const byQueue = new Map<number, number>();
  for (const { queue, fault } of consumers.flatMap(({ queues }) => queues))
    if (fault?.kind === 'beforeOldest')
      byQueue.set(queue, Math.max(byQueue.get(queue) ?? 0, fault.bound - fault.offset));
  return sum([...byQueue.values()]);
}

/**
 * Builds one row for each topic of each reading. If two readings have the same topic and holder, the later reading is
 * used. A consumer group that exists on only some of a topic's Redis masters is listed for all of them, as having read
 * nothing on the others. A retry topic is listed only while it has a backlog, if the query names it, or if its consumer
 * group has dead letters on a broker set and no other row there.
 */
export function backlogRows(
  readings: readonly Reading[],
  declarations: readonly Declaration[],
  query: BacklogQuery,
  nowMs: number,
): Backlog[] {
  // A sample may predate a declaration, so the owners come from the current state.
  const owners = new Map(declarations.map(({ cluster, name, owner }) => [`${cluster}/${name}`, owner]));
  const parts = new Map<string, readonly [Reading, TopicReading]>();
  const namesOfTopic = new Map<string, string[]>();
  const listed = new Set<string>();
  for (const reading of readings)
    for (const one of reading.topics) {
      parts.set(`${reading.kind} ${reading.group} ${one.topic}`, [reading, one]);
      for (const { consumerGroup } of one.consumers) {
        pushTo(namesOfTopic, `${reading.kind} ${one.topic}`, consumerGroup);
        if (!one.topic.startsWith(RETRY_PREFIX)) listed.add(`${reading.group} ${consumerGroup}`);
      }
    }
  return [...parts.values()].flatMap(
    ([{ kind, cluster, group, atMs }, { topic, consumers, heldQueues, storage }]) => {
      const {
        keepMs,
        undeclaredQueues,
        queueLengths,
        dropped = droppedOf(consumers),
        ...sizes
      } = storage ?? { messages: 0, bytes: 0 };
      const sampled = new Map(consumers.map((one) => [one.consumerGroup, one]));
      const consumerGroups = [...new Set(namesOfTopic.get(`${kind} ${topic}`))]
        .sort()
        .flatMap((consumerGroup) => {
          const consumer = sampled.get(consumerGroup) ?? sampled.get(ABSENT_GROUP);
          if (
            consumer === undefined ||
            consumerGroup === ABSENT_GROUP ||
            (query.consumerGroup ?? consumerGroup) !== consumerGroup
          )
            return [];
          return consumerRow(
            { ...consumer, consumerGroup },
            owners.get(`${cluster}/${consumerGroup}`) ?? null,
            keepMs,
          );
        });
      const isQuietRetry =
        topic !== query.topic &&
        topic.startsWith(RETRY_PREFIX) &&
        consumerGroups.every(
          ({ consumerGroup, unread, pending, deadLetters }) =>
            unread + pending === 0 && (deadLetters === 0 || listed.has(`${group} ${consumerGroup}`)),
        );
      if (isQuietRetry || (query.consumerGroup !== undefined && consumerGroups.length === 0)) return [];
      return {
        ...RELEASED_KINDS[kind],
        topic,
        group,
        ...sizes,
        dropped,
        sampledMsAgo: Math.round(nowMs - atMs),
        consumerGroups,
        ...(heldQueues !== undefined && { heldQueues }),
        ...(queueLengths && topic === query.topic && { queueLengths: [...queueLengths] }),
        ...(undeclaredQueues && { undeclaredQueues: [...undeclaredQueues] }),
      };
    },
  );
}

/**
 * Returns a problem for each topic that could not be sampled. A query about one consumer group must not fail because of
 * a topic that the group does not read, so such topics are left out.
 */
export function topicProblems(
  readings: readonly Reading[],
  declarations: readonly Declaration[],
  { cluster, consumerGroup }: BacklogQuery,
): Refusal[] {
  const reader = declarations.find((one) => one.cluster === cluster && one.name === consumerGroup);
  return readings
    .flatMap(({ failed = [] }) => failed)
    .filter(({ topic }) => reader?.topics?.some((one) => one === topic) ?? true)
    .map((failure) => ({ code: 'brokerUnreachable', message: failureText(failure) }));
}

/**
 * Sorts the rows, and returns the first page of them. The page ends once it has reached the limit on the number of
 * queues, but the rows of one topic are never split between pages.
 */
export function pageOf(
  rows: readonly Backlog[],
  last: string | null,
): { backlogs: Backlog[]; next: string | null } {
  const keyOf = ({ topic, group }: Backlog): string => `${topic}\n${group}`;
  const backlogs: Backlog[] = [];
  let queues = 0;
  for (const row of rows.toSorted(byText(keyOf))) {
    const before = backlogs.at(-1)?.topic;
    if (queues >= GOVERNANCE_LIMITS.backlogPage.queues && before !== undefined && before !== row.topic)
      return { backlogs, next: before };
    backlogs.push(row);
    queues += 1 + sum(row.consumerGroups.map((group) => group.queues?.length ?? 0));
  }
  return { backlogs, next: last };
}

/** Builds the rows of `GET /v1/backlogs` from the samples that the governance worker has taken at the masters. */
import { type Alert, isNamed } from '../alerts/board.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Refusal } from '../primitives/refusal.ts';
import { pushTo } from '../routing/allocate.ts';
import { popRetryTopics, RETRY_PREFIX } from '../state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../state/state.ts';
import type { TopicPlace } from '../state/topic-view.ts';
import { type Declaration, type GroupPart, type JoinedGroup, joinGroups } from './consumer-groups.ts';
import { mostOf } from './flows/meter.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { ConsumerBacklog, StreamsBacklog } from './samples.ts';
import { ABSENT_GROUP, type Aged, type FindingOf, type SampledQueue, type SetSample } from './samples.ts';

/** The backlog of one RocketMQ queue. `readers` is null if a member has not reported its queues. */
export type QueueBacklog = {
  readonly queue: number;
  readonly unread: number;
  readonly oldestAgeMs: number | null;
  readonly readers: string[] | null;
};

/** The backlog of one topic on one broker group or broker set. */
export type Backlog = Omit<StreamsBacklog, 'consumerGroups'> & {
  /** Absent on Kafka, because released clients refuse a third kind. */
  readonly kind?: 'streams' | 'rocketmq';
  readonly sampledMsAgo: number;
  readonly consumerGroups: (ConsumerBacklog & { readonly queues?: QueueBacklog[] })[];
};

/**
 * One page of backlogs. `problems`: why broker groups or sets are missing from it. `next`: the `after` of the next
 * page.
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

/**
 * The topics of the requested cluster that are behind RocketMQ's proxies. Their brokers may name another cluster. Such a
 * set is borrowed: it is sampled for these topics only.
 */
export type ProxiedTopics = {
  readonly places: readonly TopicPlace[];
  readonly borrowedSets: readonly string[];
};

const total = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);

const byName = (
  one: { readonly consumerGroup: string },
  other: { readonly consumerGroup: string },
): number => (one.consumerGroup < other.consumerGroup ? -1 : 1);

/** Whether the topic `name` belongs on the requested page. `last` is the last topic that the page may include. */
const isOnPage = ({ topic, after = '' }: BacklogQuery, last: string | null, name: string): boolean =>
  (topic ?? name) === name && name > after && name <= (last ?? name);

/**
 * The groups with an `undeclaredStreams` alert. Every node has the leader's alerts, so only these masters
 * need to be asked.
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

/**
 * The backlog rows of Redis Streams. A consumer group that exists on only some of a topic's masters is listed for all
 * of them: on the others it has read nothing.
 */
export function streamsRows(
  samples: readonly Aged<FindingOf<'streams'>>[],
  declarations: readonly Declaration[],
  query: BacklogQuery,
  last: string | null,
): Backlog[] {
  const sampledRows = samples.flatMap(({ value, ageMs }) =>
    value.backlogs.flatMap((row) =>
      isOnPage(query, last, row.topic) ? { ...row, sampledMsAgo: ageMs } : [],
    ),
  );
  // The samples of undeclared Streams come first. A later row of the same topic and master includes their queues.
  const rows = [...new Map(sampledRows.map((row) => [`${row.group}/${row.topic}`, row])).values()];
  // A sample may predate a declaration. Use the current state, so that a request right after a declaration
  // reflects it.
  const { cluster } = query;
  const declared = new Map<string, string>(
    declarations.flatMap((one) => (one.cluster === cluster ? [[one.name, one.owner]] : [])),
  );
  const ownersByTopic = new Map<string, Map<string, string | null>>();
  for (const { topic, consumerGroups } of rows) {
    const owners = ownersByTopic.get(topic) ?? new Map<string, string | null>();
    ownersByTopic.set(topic, owners);
    for (const { consumerGroup: name } of consumerGroups)
      if (name !== ABSENT_GROUP && (query.consumerGroup ?? name) === name)
        owners.set(name, declared.get(name) ?? null);
  }
  return rows.flatMap((row): Backlog[] => {
    const sampled = new Map(row.consumerGroups.map((group) => [group.consumerGroup, group]));
    const consumerGroups = [...(ownersByTopic.get(row.topic) ?? [])].flatMap(([consumerGroup, owner]) => {
      const group = sampled.get(consumerGroup) ?? sampled.get(ABSENT_GROUP);
      return group === undefined ? [] : { ...group, consumerGroup, owner, readers: [...group.readers] };
    });
    if (query.consumerGroup !== undefined && consumerGroups.length === 0) return [];
    const undeclaredQueues = [...(row.undeclaredQueues ?? [])];
    return [{ ...row, kind: 'streams', undeclaredQueues, consumerGroups: consumerGroups.sort(byName) }];
  });
}

function groupRow(group: JoinedGroup, part: GroupPart, topic: string, queues: readonly SampledQueue[]) {
  const unreadOf = ({ behind, inFlight }: SampledQueue): number => behind - (inFlight ?? 0);
  const ages = queues.flatMap(({ oldestAgeMs }) => oldestAgeMs ?? []);
  return {
    consumerGroup: group.name,
    owner: group.declaration?.owner ?? null,
    unread: total(queues.map(unreadOf)),
    isEstimate: false,
    pending: total(queues.map(({ inFlight }) => inFlight ?? 0)),
    oldestAgeMs: ages.length === 0 ? null : Math.max(...ages),
    deadLetters: part.deadLetters,
    // RocketMQ deletes by age and disk space, regardless of unread messages.
    holdsRetention: false,
    readers: [],
    queues: queues.map((queue) => {
      const readers = group.holdersOf(topic, part.set, queue.queue).map(({ clientId }) => clientId);
      const areKnown = group.areHoldersKnown || readers.length > 0;
      return {
        queue: queue.queue,
        unread: unreadOf(queue),
        oldestAgeMs: queue.oldestAgeMs,
        readers: areKnown ? readers : null,
      };
    }),
  };
}

/** Members behind proxies are unknown to the brokers. What has come back from them counts with the first queue. */
function proxiedRow(group: JoinedGroup, part: GroupPart, topic: string, queues: readonly SampledQueue[]) {
  const retryTopics = popRetryTopics(group.name, topic);
  const retries = part.topics.flatMap((one) => (retryTopics.includes(one.topic) ? one.queues : []));
  const joined = queues.map((queue, at) => {
    const parts = at === 0 ? [queue, ...retries] : [queue];
    const ages = parts.flatMap(({ oldestAgeMs }) => oldestAgeMs ?? []);
    const behind = total(parts.map((one) => one.behind));
    return { ...queue, behind, oldestAgeMs: ages.length === 0 ? null : Math.max(...ages) };
  });
  return groupRow(
    { ...group, areHoldersKnown: group.members.length > 0 && group.areHoldersKnown },
    part,
    topic,
    joined,
  );
}

/**
 * The backlog rows of RocketMQ topics. Retry topics are listed only while they have a backlog, or if they are asked for
 * by name.
 */
export function rocketmqRows(
  samples: readonly Aged<SetSample>[],
  declarations: readonly Declaration[],
  query: BacklogQuery,
  last: string | null,
  { places, borrowedSets }: ProxiedTopics,
): Backlog[] {
  const proxied = new Set(places.map(({ group, topic }) => `${group}/${topic}`));
  const declared = new Map<string, Declaration>(
    declarations.flatMap((one) => (one.cluster === query.cluster ? [[one.name, one]] : [])),
  );
  const groupsAt = new Map<string, Backlog['consumerGroups']>();
  for (const group of joinGroups(samples, declarations, query.consumerGroup))
    for (const part of group.parts)
      for (const { topic, queues } of part.topics) {
        if (!isOnPage(query, last, topic)) continue;
        const key = `${part.set}/${topic}`;
        const row = proxied.has(key)
          ? proxiedRow(
              { ...group, declaration: declared.get(group.name) ?? group.declaration },
              part,
              topic,
              queues,
            )
          : groupRow(group, part, topic, queues);
        pushTo(groupsAt, key, row);
      }
  return samples.flatMap(({ value: { set, topics }, ageMs }) =>
    topics.flatMap(({ topic, messages }): Backlog[] => {
      const consumerGroups = groupsAt.get(`${set}/${topic}`)?.sort(byName) ?? [];
      const isQuietRetry =
        topic !== query.topic &&
        topic.startsWith(RETRY_PREFIX) &&
        consumerGroups.every(({ unread, pending }) => unread + pending === 0);
      const isLeftOut =
        (query.consumerGroup !== undefined && consumerGroups.length === 0) ||
        (borrowedSets.includes(set) && !proxied.has(`${set}/${topic}`));
      if (!isOnPage(query, last, topic) || isQuietRetry || isLeftOut) return [];
      return [
        {
          kind: 'rocketmq',
          topic,
          group: set,
          messages,
          bytes: 0,
          dropped: 0,
          sampledMsAgo: ageMs,
          consumerGroups,
        },
      ];
    }),
  );
}

/** The backlog rows of Kafka topics, from the sample that the flows are made of. Kafka does not say what is pending. */
export function externalRows(
  samples: readonly Aged<FindingOf<'queues'>>[],
  declarations: readonly Declaration[],
  query: BacklogQuery,
  last: string | null,
): { readonly rows: Backlog[]; readonly problems: Refusal[] } {
  const owners = new Map<string, string>(
    declarations.flatMap((one) => (one.cluster === query.cluster ? [[one.name, one.owner]] : [])),
  );
  const rows = samples.flatMap(({ value: { master, topics }, ageMs: sampledMsAgo }) =>
    topics.flatMap(({ topic, queues, consumerGroups: all }): Backlog[] => {
      const asked = all.filter(({ name }) => (query.consumerGroup ?? name) === name);
      if (!isOnPage(query, last, topic) || (query.consumerGroup !== undefined && asked.length === 0))
        return [];
      const consumerGroups = asked.map(({ name, deadLetters }) => {
        const own = queues.flatMap(({ queue, positions }) =>
          positions.flatMap(({ consumerGroup, backlog: unread, oldestAgeMs, readers }) =>
            consumerGroup === name ? { queue, unread, oldestAgeMs, readers: readers && [...readers] } : [],
          ),
        );
        return {
          ...{ consumerGroup: name, owner: owners.get(name) ?? null, deadLetters, queues: own },
          ...{
            unread: total(own.map(({ unread }) => unread)),
            oldestAgeMs: mostOf(own, (one) => one.oldestAgeMs),
          },
          ...{ isEstimate: false, pending: 0, holdsRetention: false, readers: [] },
        };
      });
      const messages = total(queues.map(({ oldest = 0, written }) => written - oldest));
      const dropped = total(
        queues.map(({ oldest = 0, positions }) =>
          Math.max(0, ...positions.map(({ offset }) => oldest - (offset ?? oldest))),
        ),
      );
      return [
        {
          topic,
          group: master.slice(master.indexOf('/') + 1),
          messages,
          bytes: 0,
          dropped,
          sampledMsAgo,
          consumerGroups,
        },
      ];
    }),
  );
  // A question about one consumer group must not fail for a topic that the group does not read.
  const reader = declarations.find(
    (one) => one.cluster === query.cluster && one.name === query.consumerGroup,
  );
  const problems = samples
    .flatMap(({ value }) => value.failed ?? [])
    .filter(
      ({ topic }) => isOnPage(query, last, topic) && (reader?.topics?.some((one) => one === topic) ?? true),
    )
    .map(
      ({ topic, problem }) =>
        ({ code: 'brokerUnreachable', message: `Topic ${topic} cannot be sampled. ${problem}` }) as const,
    );
  return { rows, problems };
}

/** Sorts the rows into one page. The page ends after the topic with which the RocketMQ queues on it reach the limit. */
export function pageOf(
  rows: readonly Backlog[],
  last: string | null,
): { backlogs: Backlog[]; next: string | null } {
  const keyOf = ({ topic, group }: Backlog): string => `${topic}\n${group}`;
  const backlogs: Backlog[] = [];
  let queues = 0;
  for (const row of rows.toSorted((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1))) {
    const before = backlogs.at(-1)?.topic;
    if (queues >= GOVERNANCE_LIMITS.backlogPage.queues && before !== undefined && before !== row.topic)
      return { backlogs, next: before };
    backlogs.push(row);
    if (row.kind === 'rocketmq')
      queues += 1 + total(row.consumerGroups.map((group) => group.queues?.length ?? 0));
  }
  return { backlogs, next: last };
}

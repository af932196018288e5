/** Reads the queues of one Redis master: what has been written, and how far each consumer group is behind. */
import { z } from 'zod';
import type { ClockPort } from '../../../../core/node/ports.ts';
import { sum } from '../../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { standsIn } from '../../../../core/routing/route.ts';
import type { Topic } from '../../../../core/state/state.ts';
import { delayedKey, OVERDUE_SCRIPT } from '../../../../core/streams/delayed.ts';
import { isLater } from '../../../../core/streams/entry-ids.ts';
import {
  deadLettersKey,
  droppedKey,
  queueOfKey,
  streamKey,
  vanishedNote,
} from '../../../../core/streams/keys.ts';
import { ageOf, type MasterTime } from '../../../../core/streams/master-clock.ts';
import { hotKeyOf, hotQueues } from '../../../topics/hot-queues.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import type {
  QueuesSample,
  SampledLease,
  SampledStream,
  SampledTopic,
  Storage,
  StreamPosition,
} from '../../../topics/samples.ts';
import { ABSENT_GROUP } from '../../../topics/samples.ts';
import type { StreamsTask } from '../../host.ts';
import { sampledName } from '../../sampled-names.ts';
import { countReply, measure, queueCountOn } from '../catalog.ts';
import { STREAM_LIMITS } from '../limits.ts';
import { allOf, integerReply, type MasterSession, script, textReply } from '../master-session.ts';
import { readNote } from '../notes.ts';
import { limitsOf, readSightings } from '../retention.ts';
import {
  type GroupRow,
  LENGTHS_SCRIPT,
  NEWEST_KEYS_SCRIPT,
  STREAMS_SCRIPT,
  type StreamRow,
  streamsReply,
} from './scripts.ts';
import { type Unread, UnreadCounter } from './unread-counter.ts';

type Ports = {
  readonly session: MasterSession;
  readonly time: MasterTime;
  readonly clock: ClockPort;
  /** The previous sample of the group, whichever node took it. */
  readonly before: QueuesSample | null;
  /** If true, no key of a message is read. */
  readonly countsOnly: boolean;
  /**
   * True if a caller is waiting for this sample. Such a sample also reads sizes and leases, and gets more time for
   * counting backlogs.
   */
  readonly isRequest: boolean;
};

export type WantedTopic = StreamsTask['topics'][number] & { readonly furtherQueues?: readonly number[] };
type Sampling = Ports & {
  readonly counter: UnreadCounter;
  readonly isSameMaster: boolean;
  readonly deadLetters: ReadonlyMap<string, number>;
  readonly overdueOf: (topic: string) => number | null;
};

const NO_STREAM: StreamRow = { written: 0, length: 0, first: null, last: null, lastBytes: null, groups: [] };
const lengthsReply = z.array(integerReply);
const overdueReply = z.array(z.tuple([textReply, integerReply]));

/** The scripts run one after another, so that the master serves its other clients in between. */
export async function readRows(
  session: MasterSession,
  keys: readonly string[],
): Promise<Result<Map<string, StreamRow | true>>> {
  const rows = new Map<string, StreamRow | true>();
  for (let from = 0; session.hasKeys && from < keys.length; ) {
    const batch = keys.slice(from, from + GOVERNANCE_LIMITS.streams.perScript.queues);
    const read = await session.ask(script(STREAMS_SCRIPT, batch, []), streamsReply);
    if (!read.ok) return read;
    for (const [at, key] of batch.entries()) {
      const row = read.value[at];
      if (row) rows.set(key, row);
    }
    from += read.value.length;
  }
  return accepted(rows);
}

/** A consumer group that does not exist on a Stream has read nothing of it. */
const absentGroup = (name: string, { first, length }: StreamRow): GroupRow => ({
  name,
  pending: 0,
  firstPending: null,
  firstUnread: first,
  unread: length,
  claimant: null,
  renewals: 0,
  plainReaders: null,
  hasIdleReaders: false,
  session: null,
});

function readersOf(group: GroupRow, backlog: number, before: StreamPosition | undefined): string[] | null {
  // The owner of a claim counts as a reader only if it has renewed the claim since the last sample, because the claim
  // of a crashed member stays.
  const claimants = group.claimant !== null && group.renewals !== before?.renewals ? [group.claimant] : [];
  const readers = [...claimants, ...(group.plainReaders ?? [])];
  // Redis 7.0 counts a client as idle while it waits for messages, so only a backlog shows that it has gone.
  return readers.length === 0 && group.hasIdleReaders && backlog === 0 ? null : readers;
}

async function positionsOf(
  { session, time, counter, isSameMaster }: Sampling,
  { key, row }: { readonly key: string; readonly row: StreamRow },
  names: readonly string[],
  earlier: SampledStream | undefined,
): Promise<Result<StreamPosition[]>> {
  const { first, last } = row;
  const sightings = await readSightings(session, time, key, last ?? '0-0');
  if (!sightings.ok) return sightings;
  const positions: StreamPosition[] = [];
  for (const name of names) {
    const group = row.groups.find((one) => one.name === name) ?? absentGroup(name, row);
    const before = earlier?.positions.find(({ consumerGroup }) => consumerGroup === name);
    const { firstUnread, firstPending, renewals } = group;
    // Reuse the previous sample's count (its `mark`) only on the same master, because a new master may lack the old
    // one's last entries.
    const counted: Result<Unread> =
      group.unread === null && first && last && firstUnread
        ? await counter.count(
            key,
            { ...row, first, last },
            firstUnread,
            isSameMaster ? before?.mark : undefined,
          )
        : accepted({ unread: group.unread ?? 0 });
    if (!counted.ok) return counted;
    const { unread, ...counting } = counted.value;
    const backlog = unread + group.pending;
    const oldest =
      firstPending && !(firstUnread && isLater(firstPending, firstUnread)) ? firstPending : firstUnread;
    const oldestAgeMs = oldest === null ? null : ageOf(time, sightings.value, oldest);
    const readers = readersOf(group, backlog, before);
    positions.push({
      consumerGroup: name,
      backlog,
      pending: group.pending,
      oldestAgeMs,
      readers,
      renewals,
      wasRead: renewals > 0 || group.plainReaders !== null,
      ...counting,
    });
  }
  return accepted(positions);
}

/** One topic's Streams at the master, and the consumer groups that are declared with it or exist on them. */
type FoundTopic = {
  readonly topic: Topic;
  readonly streams: readonly { readonly queue: number; readonly key: string; readonly row: StreamRow }[];
  readonly names: readonly string[];
};

/**
 * Counts the dead letters under each Redis key, with one script for many keys. One command for each key would cost more
 * than the rest of the sample.
 */
async function readDeadLetters(
  session: MasterSession,
  topics: readonly FoundTopic[],
): Promise<Result<ReadonlyMap<string, number>>> {
  const { lengths } = GOVERNANCE_LIMITS.streams.perScript;
  const keys = topics.flatMap(({ topic, names }) =>
    names.map((name) => deadLettersKey(topic.cluster, topic.name, name)),
  );
  const counts = new Map<string, number>();
  for (let from = 0; session.hasKeys && from < keys.length; from += lengths) {
    const batch = keys.slice(from, from + lengths);
    const read = await session.ask(script(LENGTHS_SCRIPT, batch, []), lengthsReply);
    if (!read.ok) return read;
    for (const [at, key] of batch.entries()) counts.set(key, read.value[at] ?? 0);
  }
  return accepted(counts);
}

async function storageOf(session: MasterSession, { topic, streams }: FoundTopic): Promise<Result<Storage>> {
  const present = streams.filter(({ row }) => row !== NO_STREAM);
  const keys = present.map(({ key }) => key);
  const [sizes, vanished, dropped] = await Promise.all([
    measure(session, keys, STREAM_LIMITS.sizeSamples.estimate),
    readNote(session, vanishedNote(topic.cluster, topic.name), countReply, 0),
    allOf(keys.map((key) => session.ask(['HGET', droppedKey(key), 'messages'], countReply))),
  ]);
  if (!sizes.ok) return sizes;
  if (!vanished.ok) return vanished;
  if (!dropped.ok) return dropped;
  return accepted({
    messages: sum(present.map(({ row }) => row.length)),
    queueLengths: streams.slice(0, queueCountOn(topic, session.group.key)).map(({ row }) => row.length),
    bytes: sum(sizes.value),
    dropped: sum(dropped.value),
    vanished: vanished.value,
    keepMs: limitsOf(topic).keepMs,
    undeclaredQueues: present.flatMap(({ queue }) =>
      queue < queueCountOn(topic, session.group.key) ? [] : queue,
    ),
  });
}

function leasesOf({ streams }: FoundTopic, consumerGroup: string): SampledLease[] {
  const leases = new Map<string, SampledLease>();
  for (const { name, session, claimant, renewals } of streams.flatMap(({ row }) => row.groups)) {
    if (name !== consumerGroup || !session) continue;
    leases.set(session, {
      session,
      member: claimant ?? '',
      renewal: String(Number(leases.get(session)?.renewal ?? 0) + renewals),
    });
  }
  return [...leases.values()];
}

async function sampleTopic(
  sampling: Sampling,
  found: FoundTopic,
  before: SampledTopic | undefined,
): Promise<Result<SampledTopic>> {
  const { session, deadLetters, overdueOf, isRequest } = sampling;
  const { topic, streams, names } = found;
  const queues: SampledStream[] = [];
  for (const stream of streams) {
    const { queue } = stream;
    const positions = await positionsOf(sampling, stream, names, before?.queues[queue]);
    if (!positions.ok) return positions;
    queues.push({ queue, written: stream.row.written, positions: positions.value });
  }
  const storage = isRequest ? await storageOf(session, found) : null;
  if (storage?.ok === false) return storage;
  const sizes = streams.flatMap(({ row }) => row.lastBytes ?? []);
  return accepted({
    topic: topic.name,
    hotKey: null,
    overdueMs: overdueOf(topic.name),
    meanBytes: sizes.length === 0 ? (before?.meanBytes ?? null) : Math.round(sum(sizes) / sizes.length),
    ...(storage && { storage: storage.value }),
    queues,
    consumerGroups: names.map((name) => ({
      name,
      deadLetters: deadLetters.get(deadLettersKey(topic.cluster, topic.name, name)) ?? 0,
      ...(isRequest && { leases: leasesOf(found, name) }),
    })),
  });
}

/** Returns a function that says how overdue a topic's delayed messages are. */
async function readOverdue(session: MasterSession): Promise<Result<(topic: string) => number | null>> {
  const { graceMs, oldest } = GOVERNANCE_LIMITS.overdue;
  const command = script(OVERDUE_SCRIPT, [delayedKey(session.group.cluster)], [String(oldest)]);
  const read = session.hasKeys ? await session.ask(command, overdueReply) : accepted([]);
  if (!read.ok) return read;
  const late = read.value.filter(([, lateMs]) => lateMs >= graceMs).sort((one, other) => one[1] - other[1]);
  const byTopic = new Map(late.map(([key, lateMs]) => [queueOfKey(key)?.topic, lateMs]));
  // If all messages that were read are overdue, those of other topics may wait behind them.
  return accepted((topic) => byTopic.get(topic) ?? (late.length < oldest ? 0 : null));
}

/** Any client of the server may create a consumer group or a consumer, with a name of any length. */
const withSampledNames = (group: GroupRow): GroupRow => ({
  ...group,
  name: sampledName(group.name),
  claimant: group.claimant && sampledName(group.claimant),
  session: group.session && sampledName(group.session),
  plainReaders: group.plainReaders?.map(sampledName) ?? null,
});

/** Reads the Streams of these topics. A topic fails if one of its keys holds something else than a Stream. */
async function findTopics({ session, isRequest }: Ports, topics: readonly WantedTopic[]) {
  const wanted = topics.map(({ topic, declaredGroups, furtherQueues = [] }) => {
    const numbers = new Set([
      ...Array(queueCountOn(topic, session.group.key)).keys(),
      ...furtherQueues.toSorted((one, other) => one - other),
    ]);
    return {
      topic,
      declaredGroups,
      queues: [...numbers].map((queue) => ({ queue, key: streamKey(topic.cluster, topic.name, queue) })),
    };
  });
  const rows = await readRows(
    session,
    wanted.flatMap(({ queues }) => queues.map(({ key }) => key)),
  );
  if (!rows.ok) return rows;
  const failed: { topic: string; problem: string }[] = [];
  const found = wanted.flatMap(({ topic, declaredGroups, queues }): FoundTopic[] => {
    const names = new Set(declaredGroups);
    if (isRequest && topic.queues.length !== 1) names.add(ABSENT_GROUP);
    const streams = [];
    for (const { queue, key } of queues) {
      const row = rows.value.get(key) ?? NO_STREAM;
      if (row === true) {
        failed.push({
          topic: topic.name,
          problem: `The key ${key} on ${session.group.name} is not a Stream. Rename or delete it.`,
        });
        return [];
      }
      const groups = row.groups.map(withSampledNames);
      // `storageOf` recognises a missing Stream by the identity of its row.
      streams.push({ queue, key, row: row === NO_STREAM ? row : { ...row, groups } });
      for (const { name } of groups) names.add(name);
    }
    return [{ topic, streams, names: [...names].sort() }];
  });
  return accepted({ found, failed });
}

export async function sampleQueues(
  ports: Ports,
  topics: readonly WantedTopic[],
): Promise<Result<QueuesSample>> {
  const { session, clock, before, isRequest } = ports;
  const { group } = session;
  const master = `${group.master} ${group.epoch}`;
  const [read, overdue] = await Promise.all([findTopics(ports, topics), readOverdue(session)]);
  if (!read.ok) return read;
  if (!overdue.ok) return overdue;
  const { found, failed } = read.value;
  const deadLetters = await readDeadLetters(session, found);
  if (!deadLetters.ok) return deadLetters;
  const sampling = {
    ...ports,
    counter: new UnreadCounter(
      session,
      clock,
      (isRequest ? STREAM_LIMITS : GOVERNANCE_LIMITS.streams).countingMs,
    ),
    isSameMaster: before?.master === master,
    deadLetters: deadLetters.value,
    overdueOf: overdue.value,
  };
  const earlier = new Map(before?.topics.map((one) => [one.topic, one]));
  const each = await allOf(
    found.map(async (one): Promise<Result<SampledTopic[]>> => {
      const topic = await sampleTopic(sampling, one, earlier.get(one.topic.name));
      if (topic.ok) return accepted([topic.value]);
      if (topic.refusal.code !== 'brokerRefused') return topic;
      failed.push({ topic: one.topic.name, problem: topic.refusal.message });
      return accepted([]);
    }),
  );
  if (!each.ok) return each;
  const sampled = each.value.flat();
  const hotKeys = new Map<string, SampledTopic['hotKey']>();
  for (const [topic, queue] of ports.countsOnly || isRequest
    ? []
    : hotQueues(sampled, before?.topics ?? [])) {
    const command = script(NEWEST_KEYS_SCRIPT, [streamKey(group.cluster, topic, queue)], []);
    const newest = await session.ask(command, z.array(textReply));
    if (newest.ok) hotKeys.set(topic, hotKeyOf(queue, newest.value));
  }
  return accepted({
    kind: 'queues',
    master,
    idc: standsIn(group),
    failed: failed.map((one) => ({ ...one, overdueMs: overdue.value(one.topic) })),
    topics: sampled.map((one) => {
      const hotKey = hotKeys.get(one.topic);
      return hotKey ? { ...one, hotKey } : one;
    }),
  });
}

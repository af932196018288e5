/** Reads all queues of one Redis master: what has been written, and how far each consumer group is behind. */
import { z } from 'zod';
import type { ClockPort } from '../../../core/node/ports.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { standsIn } from '../../../core/routing/route.ts';
import { delayedKey, OVERDUE_SCRIPT } from '../../../core/streams/delayed.ts';
import { isLater } from '../../../core/streams/entry-ids.ts';
import { deadLettersKey, queueOfKey, streamKey } from '../../../core/streams/keys.ts';
import { ageOf, type MasterTime } from '../../../core/streams/master-clock.ts';
import { hotKeyOf, hotQueues } from '../../../core/topics/hot-queues.ts';
import { GOVERNANCE_LIMITS } from '../../../core/topics/limits.ts';
import type { QueuesSample, SampledStream, StreamPosition } from '../../../core/topics/samples.ts';
import type { StreamsTask } from '../../host.ts';
import { queueCountOn } from '../catalog.ts';
import { allOf, integerReply, type MasterSession, script, textReply } from '../master-session.ts';
import { readSightings } from '../retention.ts';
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
  readonly countsOnly?: boolean;
};
type Sampling = Ports & {
  readonly counter: UnreadCounter;
  readonly isSameMaster: boolean;
  readonly deadLetters: ReadonlyMap<string, number>;
  readonly overdueOf: (topic: string) => number | null;
};
type SampledTopic = QueuesSample['topics'][number];

const NO_STREAM: StreamRow = { written: 0, length: 0, first: null, last: null, lastBytes: null, groups: [] };
const lengthsReply = z.array(integerReply);
const overdueReply = z.array(z.tuple([textReply, integerReply]));

/** The scripts run one after another, so that the master serves its other clients in between. */
async function readRows(
  session: MasterSession,
  keys: readonly string[],
): Promise<Result<Map<string, StreamRow>>> {
  const rows = new Map<string, StreamRow>();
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
});

function readersOf(group: GroupRow, backlog: number, before: StreamPosition | undefined): string[] | null {
  // A claim outlives a member that has crashed, but nobody renews it.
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
    // A new master may lack the last entries of the former one, so marks do not survive a failover.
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
    const { unread, mark } = counted.value;
    const backlog = unread + group.pending;
    const oldest =
      firstPending && !(firstUnread && isLater(firstPending, firstUnread)) ? firstPending : firstUnread;
    const oldestAgeMs = oldest === null ? null : ageOf(time, sightings.value, oldest);
    const readers = readersOf(group, backlog, before);
    const position = { consumerGroup: name, backlog, oldestAgeMs, readers, renewals };
    positions.push(mark === undefined ? position : { ...position, mark });
  }
  return accepted(positions);
}

/** One topic's Streams at the master, and the consumer groups that are declared with it or exist on them. */
type FoundTopic = {
  readonly topic: string;
  readonly streams: readonly { readonly key: string; readonly row: StreamRow }[];
  readonly names: readonly string[];
};

/** The number of dead letters by their key. One command for each would cost more than the rest of the sample. */
async function readDeadLetters(
  session: MasterSession,
  topics: readonly FoundTopic[],
): Promise<Result<ReadonlyMap<string, number>>> {
  const { lengths } = GOVERNANCE_LIMITS.streams.perScript;
  const keys = topics.flatMap(({ topic, names }) =>
    names.map((name) => deadLettersKey(session.group.cluster, topic, name)),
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

async function sampleTopic(
  sampling: Sampling,
  { topic, streams, names }: FoundTopic,
  before: SampledTopic | undefined,
): Promise<Result<SampledTopic>> {
  const { session, deadLetters, overdueOf } = sampling;
  const queues: SampledStream[] = [];
  for (const [queue, stream] of streams.entries()) {
    const positions = await positionsOf(sampling, stream, names, before?.queues[queue]);
    if (!positions.ok) return positions;
    queues.push({ queue, written: stream.row.written, positions: positions.value });
  }
  const sizes = streams.flatMap(({ row }) => row.lastBytes ?? []);
  return accepted({
    topic,
    hotKey: null,
    overdueMs: overdueOf(topic),
    meanBytes: sizes.length === 0 ? (before?.meanBytes ?? null) : Math.round(sum(sizes) / sizes.length),
    queues,
    consumerGroups: names.map((name) => ({
      name,
      deadLetters: deadLetters.get(deadLettersKey(session.group.cluster, topic, name)) ?? 0,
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

export async function sampleQueues(
  ports: Ports,
  topics: StreamsTask['topics'],
): Promise<Result<QueuesSample>> {
  const { session, clock, before } = ports;
  const { group } = session;
  const master = `${group.master} ${group.epoch}`;
  const keys = topics.map(({ topic }) =>
    Array.from({ length: queueCountOn(topic, group.key) }, (_, queue) =>
      streamKey(group.cluster, topic.name, queue),
    ),
  );
  const [rows, overdue] = await Promise.all([readRows(session, keys.flat()), readOverdue(session)]);
  if (!rows.ok) return rows;
  if (!overdue.ok) return overdue;
  const found = topics.map(({ topic, declaredGroups }, at): FoundTopic => {
    const streams = (keys[at] ?? []).map((key) => ({ key, row: rows.value.get(key) ?? NO_STREAM }));
    const names = new Set<string>(declaredGroups);
    for (const { row } of streams) for (const { name } of row.groups) names.add(name);
    return { topic: topic.name, streams, names: [...names].sort() };
  });
  const deadLetters = await readDeadLetters(session, found);
  if (!deadLetters.ok) return deadLetters;
  const sampling = {
    ...ports,
    counter: new UnreadCounter(session, clock),
    isSameMaster: before?.master === master,
    deadLetters: deadLetters.value,
    overdueOf: overdue.value,
  };
  const earlier = new Map(before?.topics.map((one) => [one.topic, one]));
  const sampled = await allOf(found.map((one) => sampleTopic(sampling, one, earlier.get(one.topic))));
  if (!sampled.ok) return sampled;
  const hotKeys = new Map<string, SampledTopic['hotKey']>();
  for (const [topic, queue] of ports.countsOnly ? [] : hotQueues(sampled.value, before?.topics ?? [])) {
    const command = script(NEWEST_KEYS_SCRIPT, [streamKey(group.cluster, topic, queue)], []);
    const newest = await session.ask(command, z.array(textReply));
    if (newest.ok) hotKeys.set(topic, hotKeyOf(queue, newest.value));
  }
  return accepted({
    kind: 'queues',
    master,
    idc: standsIn(group),
    topics: sampled.value.map((one) => {
      const hotKey = hotKeys.get(one.topic);
      return hotKey ? { ...one, hotKey } : one;
    }),
  });
}

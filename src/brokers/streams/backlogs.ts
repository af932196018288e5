/**
 * Measures the backlog of consumer groups. Entries are counted, because Redis before 7.4 does not replicate
 * the counters behind its own `lag` field, which is therefore wrong after a failover.
 */
import { z } from 'zod';
import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import type { Topic } from '../../core/state/state.ts';
import { deadLettersKey, droppedKey, ownerKey, vanishedNote } from '../../core/streams/keys.ts';
import { ageOf, type MasterTime } from '../../core/streams/master-clock.ts';
import { COUNT_SCRIPT, POSITIONS_SCRIPT } from '../../core/streams/trimming.ts';
import type { ConsumerBacklog, StreamsBacklog } from '../../core/topics/samples.ts';
import { countReply, type FoundStream, measure, queueCountOn } from './catalog.ts';
import { STREAM_LIMITS } from './limits.ts';
import {
  allOf,
  entryIdReply,
  integerReply,
  type MasterSession,
  script,
  textReply,
  wallMsOf,
} from './master-session.ts';
import { readNote } from './notes.ts';
import { limitsOf, readSightings } from './retention.ts';

type BacklogTask = {
  readonly session: MasterSession;
  readonly time: MasterTime;
  readonly topic: Topic;
  readonly streams: readonly FoundStream[];
  readonly consumerGroups: readonly Pick<ConsumerBacklog, 'consumerGroup' | 'owner'>[];
  /**
   * Runs `count` when its turn comes, or returns null if the deadline has passed. Only a few counts run at once, so
   * that the master serves other clients in between.
   */
  inTurn<Value>(count: () => Promise<Value>): Promise<Value | null>;
};

type Extent = {
  readonly key: string;
  readonly length: number;
  readonly first: string;
  readonly last: string;
};
type Unread = Pick<ConsumerBacklog, 'unread' | 'isEstimate'>;
type Position = Unread & { readonly name: string; readonly pending: number; readonly ageMs: number | null };

const groupRow = z.tuple([textReply, integerReply, entryIdReply.nullable(), entryIdReply.nullable()]);
export const positionsReply = z
  .tuple([integerReply, entryIdReply, entryIdReply, z.array(groupRow)])
  .nullable();
const ownerReply = z.tuple([textReply.nullable(), textReply.nullable(), countReply]);
const countedReply = z.tuple([integerReply, entryIdReply.nullable(), integerReply]);

const spanMs = (from: string, to: string): number => wallMsOf(to) - wallMsOf(from) + 1;

/**
 * Returns the number of unread entries. It counts the entries on whichever side of `firstUnread` spans less time.
 * At the deadline, the rest is estimated by assuming that entries are spread evenly over time.
 */
async function countUnread(
  task: BacklogTask,
  stream: Extent,
  firstUnread: string | null,
): Promise<Result<Unread>> {
  const { key, first, last } = stream;
  if (firstUnread === null || firstUnread === first)
    return accepted({ unread: firstUnread === null ? 0 : stream.length, isEstimate: false });
  const countsRead = spanMs(first, firstUnread) < spanMs(firstUnread, last);
  const [start, end] = countsRead ? [first, firstUnread] : [firstUnread, last];
  let from: string | null = start;
  let { length } = stream;
  let counted = 0;
  while (from !== null) {
    const command = script(COUNT_SCRIPT, [key], [from, countsRead ? `(${end}` : end]);
    const page = await task.inTurn(() => task.session.ask(command, countedReply));
    if (page === null) {
      const uncountedMs = spanMs(first, last) - spanMs(start, from) + 1;
      counted += Math.round(((length - counted) * spanMs(from, end)) / uncountedMs);
      break;
    }
    if (!page.ok) return page;
    // The Stream may have been trimmed since its extent was read.
    if (from === start) length = page.value[2];
    counted += page.value[0];
    from = page.value[1];
  }
  return accepted({
    unread: Math.max(0, countsRead ? length - counted : counted),
    isEstimate: from !== null,
  });
}

async function positionsOn(task: BacklogTask, key: string): Promise<Result<Position[]>> {
  const names = task.consumerGroups.map(({ consumerGroup }) => consumerGroup);
  if (names.length === 0) return accepted([]);
  const answer = await task.session.ask(script(POSITIONS_SCRIPT, [key], names), positionsReply);
  if (!answer.ok) return answer;
  if (answer.value === null) return accepted([]);
  const [length, first, last, rows] = answer.value;
  const sightings = await readSightings(task.session, task.time, key, last);
  if (!sightings.ok) return sightings;
  return allOf(
    rows
      .filter(([name]) => names.includes(name))
      .map(async ([name, pending, firstUnread, oldest]) => {
        const unread = await countUnread(task, { key, length, first, last }, firstUnread);
        const ageMs = oldest === null ? null : ageOf(task.time, sightings.value, oldest);
        return unread.ok ? accepted({ name, pending, ageMs, ...unread.value }) : unread;
      }),
  );
}

export const countDeadLetters = async (
  session: MasterSession,
  { cluster, name }: Topic,
  consumerGroup: string,
): Promise<Result<number>> =>
  session.hasKeys
    ? session.ask(['XLEN', deadLettersKey(cluster, name, consumerGroup)], integerReply)
    : accepted(0);

async function readersOf(
  { session, streams }: BacklogTask,
  consumerGroup: string,
): Promise<Result<ConsumerBacklog['readers']>> {
  const owners = await allOf(
    streams.map(({ key }) =>
      session.ask(['HMGET', ownerKey(key, consumerGroup), 'session', 'member', 'renewals'], ownerReply),
    ),
  );
  if (!owners.ok) return owners;
  const readers = new Map<string, ConsumerBacklog['readers'][number]>();
  for (const [id, member, renewals] of owners.value) {
    if (!id) continue;
    const renewal = String(Number(readers.get(id)?.renewal ?? 0) + renewals);
    readers.set(id, { session: id, member: member ?? '', renewal });
  }
  return accepted([...readers.values()]);
}

export async function readBacklog(task: BacklogTask): Promise<Result<StreamsBacklog>> {
  const { session, topic, streams } = task;
  const keys = streams.map(({ key }) => key);
  const [sizes, vanished, dropped, deadLetters, readers, positions] = await Promise.all([
    measure(session, keys, STREAM_LIMITS.sizeSamples.estimate),
    readNote(session, vanishedNote(topic.cluster, topic.name), countReply, 0),
    allOf(keys.map((key) => session.ask(['HGET', droppedKey(key), 'messages'], countReply))),
    allOf(task.consumerGroups.map(({ consumerGroup }) => countDeadLetters(session, topic, consumerGroup))),
    allOf(task.consumerGroups.map(({ consumerGroup }) => readersOf(task, consumerGroup))),
    allOf(keys.map((key) => positionsOn(task, key))),
  ]);
  if (!sizes.ok) return sizes;
  if (!vanished.ok) return vanished;
  if (!dropped.ok) return dropped;
  if (!deadLetters.ok) return deadLetters;
  if (!readers.ok) return readers;
  if (!positions.ok) return positions;
  const all = positions.value.flat();
  const consumerGroups = task.consumerGroups.map((group, at): ConsumerBacklog => {
    const own = all.filter(({ name }) => name === group.consumerGroup);
    const ages = own.flatMap(({ ageMs }) => ageMs ?? []);
    return {
      ...group,
      unread: sum(own.map(({ unread }) => unread)),
      isEstimate: own.some(({ isEstimate }) => isEstimate),
      pending: sum(own.map(({ pending }) => pending)),
      oldestAgeMs: ages.length === 0 ? null : Math.max(...ages),
      deadLetters: deadLetters.value[at] ?? 0,
      readers: readers.value[at] ?? [],
      holdsRetention: ages.some((ageMs) => ageMs >= limitsOf(topic).keepMs),
    };
  });
  return accepted({
    topic: topic.name,
    group: session.group.name,
    messages: sum(streams.map(({ length }) => length)),
    bytes: sum(sizes.value),
    dropped: sum(dropped.value),
    vanished: vanished.value,
    undeclaredQueues: streams.flatMap(({ queue }) =>
      queue < queueCountOn(topic, session.group.key) ? [] : queue,
    ),
    consumerGroups,
  });
}

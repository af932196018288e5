/**
 * Finds one topic's records in queues that all topics of a broker share, such as the queue of half messages. A broker
 * has no count by topic for those queues, so the records are read one by one, a few in each round.
 *
 * Other topics keep writing to these queues. So a sweep reads a snapshot: in each queue, the records between the
 * broker's progress and the queue's end. The caller reads every progress before any end. A broker stores a message in
 * its next queue before it advances in the previous one, so a snapshot has each message that is still under way.
 */
import { sum } from '../../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import { askForEach } from '../requests.ts';
import { readEntries, viewMessage } from '../stored-messages.ts';

const LIMITS = GOVERNANCE_LIMITS.sweep;

export type SweptQueue<Found> = {
  /** Identifies what has been read already. It has to change if `from` may fall. */
  readonly name: string;
  readonly topic: string;
  readonly queue: number;
  /** The offset of the oldest record that the broker still has. */
  readonly oldest: number;
  /** The broker's progress: the records before this offset need nothing more. */
  readonly from: number;
  readonly until: number;
  /** If given, only the records whose tag has such a hash are read. */
  readsTag?(tagsCode: number): boolean;
  /** Returns null for a record of another topic. */
  identify(message: StoredMessage): Found | null;
  /** Whether the record at this offset needs nothing more, although the broker's progress has not passed it. */
  isSettled?(offset: number): boolean;
  isPending?(found: Found): boolean;
};

type Range = { readonly from: number; readonly until: number };

type QueueProgress<Found> = {
  readonly source: SweptQueue<Found>;
  /** In ascending order. */
  readonly unread: Range[];
  /** By offset. */
  readonly found: Map<number, Found>;
};

export type Swept<Found> = {
  readonly found: readonly Found[];
  /** The records of the snapshot that have not been read yet. */
  readonly unread: number;
};

const unreadIn = <Found>(queues: readonly QueueProgress<Found>[]): number =>
  sum(queues.flatMap(({ unread }) => unread.map(({ from, until }) => until - from)));

const isPending = <Found>(source: SweptQueue<Found>, offset: number, found: Found): boolean =>
  offset >= Math.max(source.from, source.oldest) &&
  source.isSettled?.(offset) !== true &&
  source.isPending?.(found) !== false;

/** Applies what is known of a queue to a newer snapshot of it. */
function carriedOver<Found>(
  source: SweptQueue<Found>,
  earlier: QueueProgress<Found> | undefined,
): QueueProgress<Found> {
  // A queue that has become shorter was truncated or made anew.
  const known = earlier !== undefined && earlier.source.until <= source.until ? earlier : undefined;
  const unread: Range[] = [];
  for (const range of [...(known?.unread ?? []), { from: known?.source.until ?? 0, until: source.until }]) {
    const from = Math.max(range.from, source.from, source.oldest);
    if (from >= range.until) continue;
    const isJoined = unread.at(-1)?.until === from || unread.length === LIMITS.ranges;
    const joined = isJoined ? unread.pop() : undefined;
    unread.push({ from: joined?.from ?? from, until: range.until });
  }
  const found = [...(known?.found ?? [])].filter(([offset, one]) => isPending(source, offset, one));
  return { source, unread, found: new Map(found) };
}

type Budget = { records: number; bytes: number };

/** Reads the newest unread records of a queue. Those are the most likely to be pending. */
async function readNewest<Found>(
  master: AdminConnection,
  { source, unread, found }: QueueProgress<Found>,
  range: Range,
  budget: Budget,
): Promise<Result<null>> {
  const first = Math.max(range.from, range.until - LIMITS.entriesPerRequest);
  const entries = await readEntries(master, source.topic, source.queue, first, range.until);
  if (!entries.ok) return entries;
  const wanted: { readonly offset: number; readonly physicOffset: number }[] = [];
  let until = range.until;
  for (const { physicOffset, physicSize, tagsCode } of entries.value.toReversed()) {
    if (wanted.length >= budget.records || budget.bytes <= 0) break;
    until -= 1;
    if (source.readsTag?.(tagsCode) === false || source.isSettled?.(until)) continue;
    wanted.push({ offset: until, physicOffset });
    budget.bytes -= physicSize;
  }
  budget.records -= Math.max(wanted.length, Math.ceil(entries.value.length / LIMITS.entriesPerRecord));
  const viewed = await askForEach(wanted, async ({ offset, physicOffset }) => {
    const message = await viewMessage(master, source.topic, physicOffset);
    if (!message.ok) return message;
    const one = source.identify(message.value);
    if (one !== null && isPending(source, offset, one)) found.set(offset, one);
    return accepted(null);
  });
  if (!viewed.ok) return viewed;
  unread.pop();
  if (until > range.from) unread.push({ from: range.from, until });
  return accepted(null);
}

export class Sweep<Found> {
  #key: string | null = null;
  #queues: readonly QueueProgress<Found>[] = [];

  /**
   * Reads the next records. `key` has to change whenever the topic may have put a new message into these queues, because
   * an older snapshot then proves nothing.
   */
  async advance(
    master: AdminConnection,
    key: string,
    snapshot: readonly SweptQueue<Found>[],
  ): Promise<Result<Swept<Found>>> {
    this.#adopt([key, ...snapshot.map(({ name }) => name)].join(), snapshot);
    const budget: Budget = { records: LIMITS.recordsPerRound, bytes: LIMITS.bytesPerRound };
    for (const queue of this.#queues)
      while (budget.records > 0 && budget.bytes > 0 && queue.found.size < LIMITS.foundPerQueue) {
        const range = queue.unread.at(-1);
        if (range === undefined) break;
        const read = await readNewest(master, queue, range, budget);
        if (!read.ok) return read;
      }
    return accepted({
      found: this.#queues.flatMap(({ found }) => [...found.values()]),
      unread: unreadIn(this.#queues),
    });
  }

  /** Keeps the older snapshot only while it is valid and has less left to read, so that a sweep ends on a busy broker. */
  #adopt(key: string, snapshot: readonly SweptQueue<Found>[]): void {
    const earlier = new Map(this.#queues.map((queue) => [queue.source.name, queue]));
    const newer = snapshot.map((source) => carriedOver(source, earlier.get(source.name)));
    // A record that was found may have moved on since. Records that have expired can no longer be read.
    const isOutdated =
      key !== this.#key ||
      this.#queues.some(({ found }) => found.size > 0) ||
      snapshot.some(({ name, oldest }) => (earlier.get(name)?.unread[0]?.from ?? oldest) < oldest);
    if (!isOutdated && unreadIn(newer) > Math.max(unreadIn(this.#queues), LIMITS.recordsPerRound)) return;
    this.#key = key;
    this.#queues = newer;
  }
}

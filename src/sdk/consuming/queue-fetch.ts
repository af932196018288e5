/**
 * Sizes and runs one fetch from a queue. A fetch of single messages is one take. A large batch needs several takes,
 * because the master serves no other client while a script runs.
 */
import type { Instant } from '../../core/primitives/instant.ts';
import { inWholeBatches } from './batches.ts';
import type { Room } from './handler-pool.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import type { PostponedAttempts } from './postponed.ts';
import type { FetchedEntry, TakenEntries } from './queue-store.ts';
import type { MemberContext } from './queue-work.ts';
import type { TakeSize } from './take-size.ts';

type QueueLoad = {
  readonly batchSize: number;
  /** How many more calls of the handler the queue could run now. */
  readonly freeCalls: number;
  /** The messages that the queue has handled in the last `paceMs`. */
  readonly pace: number;
  /** The messages that are fetched, and wait for a handler. */
  readonly ready: number;
  readonly lastFetch: { readonly count: number; readonly hasMore: boolean };
};

/** How many entries a queue should fetch next. The result is not positive if the queue has enough. */
export function wantedEntries({ batchSize, freeCalls, pace, ready, lastFetch }: QueueLoad): number {
  const { fewest, growth, most } = CONSUMER_LIMITS.entriesPerTake;
  const largest = Math.max(most, batchSize);
  // Only a backlog justifies reserving the memory of a large batch.
  const smallest = Math.max(
    fewest,
    lastFetch.hasMore ? batchSize : Math.min(batchSize, CONSUMER_LIMITS.idsPerCall),
  );
  const ahead = batchSize > 1 ? inWholeBatches(Math.max(batchSize, pace), batchSize) : pace;
  const space = Math.min(freeCalls * batchSize + ahead, 2 * largest) - ready;
  const wanted = Math.min(space, largest, Math.max(smallest, growth * lastFetch.count));
  return inWholeBatches(wanted, batchSize);
}

type Taker = {
  readonly context: MemberContext;
  readonly takeSize: TakeSize;
  take(again: readonly PostponedAttempts[], room: Room): Promise<TakenEntries>;
  mayGoOn(now: Instant): boolean;
};

/** Fetches the entries `again`, or else new ones, until the room is full, the queue has no more, or `takeMs` is over. */
export async function fetchEntries(
  again: readonly PostponedAttempts[],
  room: Room,
  taker: Taker,
): Promise<TakenEntries> {
  const { time, times } = taker.context;
  const endMs = time.now().monotonicMs + times.takeMs;
  const entries: FetchedEntry[] = [];
  let left = again;
  let freeBytes = room.bytes;
  for (;;) {
    const count = Math.min(room.count - entries.length, CONSUMER_LIMITS.idsPerCall);
    const sentMs = time.now().monotonicMs;
    const taken = await taker.take(left.slice(0, count), {
      count,
      bytes: Math.min(freeBytes, taker.takeSize.bytes),
    });
    const now = time.now();
    const bytes = taken.entries.reduce((total, entry) => total + entry.bytes, 0);
    taker.takeSize.note(bytes, now.monotonicMs - sentMs);
    entries.push(...taken.entries);
    freeBytes -= bytes;
    left = left.slice(count);
    // The entries in `rest` are older than those of another take, so the fetch has to end with them.
    const hasMore = taken.rest.length === 0 && (again.length > 0 ? left.length > 0 : taken.state === 'more');
    const hasRoom = entries.length < room.count && freeBytes > 0;
    if (!hasMore || !hasRoom || now.monotonicMs >= endMs || !taker.mayGoOn(now))
      return { ...taken, entries, rest: taken.rest.concat(left.map(({ entryId }) => entryId)) };
  }
}

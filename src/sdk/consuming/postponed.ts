/** The pending entries of a queue that wait at the broker for an attempt. Only their ids are kept here. */
import { pauseMs } from '../../core/primitives/instant.ts';
import type { RetryPolicy } from '../../core/streams/session-messages.ts';
import type { MemberSettings } from './delivery.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import type { Attempts, Pending } from './queue-store.ts';

export type PostponedAttempts = Attempts & { readonly dueMs: number };

export const retryDelayMs = ({ firstRetryMs, longestRetryMs }: RetryPolicy, attempts: number): number =>
  firstRetryMs === 0 ? 0 : pauseMs({ first: firstRetryMs, longest: longestRetryMs }, attempts);

type Circumstances = {
  readonly isOrdered: boolean;
  /** The previous owner's lease expired, so one of the entries may have crashed it. */
  readonly wasAbandoned: boolean;
  readonly retry: RetryPolicy;
  readonly nowMs: number;
};

/**
 * Holds a queue's waiting entries in two lists, `suspects` and the others, each sorted by due time. In an ordered queue
 * they are sorted by id, and the suspects come first.
 */
export class Postponed {
  /** Entries that may have crashed a process. Their attempts are recorded at the broker before the handler runs. */
  suspects: PostponedAttempts[] = [];
  #others: PostponedAttempts[] = [];
  readonly #mostSuspects: number;
  readonly #hasTrials: boolean;

  constructor({ maxBatchSize, retriesForEver }: MemberSettings) {
    this.#mostSuspects = CONSUMER_LIMITS.suspectsPerQueue * maxBatchSize;
    this.#hasTrials = !retriesForEver;
  }

  get size(): number {
    return this.suspects.length + this.#others.length;
  }

  get isRetryNext(): boolean {
    return (this.#others[0]?.attempts ?? 0) > 0;
  }

  /** Rebuilds both lists from Redis' pending entries. A failed entry's idle time is the time since its failure. */
  load(pending: readonly Pending[], { isOrdered, wasAbandoned, retry, nowMs }: Circumstances): void {
    const suspected = new Set(this.suspects.map(({ entryId }) => entryId));
    this.suspects = [];
    this.#others = [];
    let unattempted = 0;
    for (const { entryId, attempts, isOpen, idleMs } of pending) {
      if (attempts === 0) unattempted += 1;
      const mayHaveRun = wasAbandoned && (attempts > 0 || unattempted <= this.#mostSuspects);
      const isSuspect =
        this.#hasTrials &&
        (isOpen || mayHaveRun || suspected.has(entryId)) &&
        !(isOrdered && this.#others.length > 0);
      const dueMs = attempts === 0 || isOpen ? nowMs : nowMs + retryDelayMs(retry, attempts) - idleMs;
      (isSuspect ? this.suspects : this.#others).push({ entryId, attempts, isOpen, dueMs });
    }
    if (isOrdered) return;
    for (const list of [this.suspects, this.#others]) list.sort((left, right) => left.dueMs - right.dueMs);
  }

  /** Inserts an entry by its due time. Only for unordered queues. */
  add(one: PostponedAttempts): void {
    let low = 0;
    let high = this.#others.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#others[middle]?.dueMs ?? 0) <= one.dueMs) low = middle + 1;
      else high = middle;
    }
    // Copy the id: it is a slice of its batch's text, and would keep the whole batch in memory.
    this.#others.splice(low, 0, { ...one, entryId: Buffer.from(one.entryId).toString() });
  }

  /** Puts entries that are due back at the front. */
  putBack(waiting: readonly PostponedAttempts[]): void {
    this.#others.unshift(...waiting);
  }

  countDue(nowMs: number, most: number): number {
    let count = 0;
    while (count < most && (this.#others[count]?.dueMs ?? Number.POSITIVE_INFINITY) <= nowMs) count += 1;
    return count;
  }

  remove(count: number): readonly PostponedAttempts[] {
    return this.#others.splice(0, count);
  }

  /** The due times of the first suspect and of the first other entry. */
  dueTimesMs(): readonly number[] {
    return [this.suspects[0], this.#others[0]].flatMap((first) => (first === undefined ? [] : [first.dueMs]));
  }
}

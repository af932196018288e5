/**
 * Linearizable reads (read index, thesis §6.4). A read waits until a majority has answered a round that began after the
 * request. Only that proves that no other leader had committed more at the time of the request. Waiting reads have
 * distinct ids.
 */
import { assert } from '../primitives/assert.ts';

type Read = { readonly readId: number; readonly index: number; readonly askedInRound: number };

export class ReadQueue {
  readonly #limit: number;
  readonly #waitingIds = new Set<number>();
  #reads: Read[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  get isEmpty(): boolean {
    return this.#reads.length === 0;
  }

  /** Queues a read, or returns false if the queue is full. `index` is the current commit index. */
  add(readId: number, index: number, askedInRound: number): boolean {
    assert(!this.#waitingIds.has(readId), `read ${readId} is waiting already`);
    if (this.#reads.length >= this.#limit) return false;
    this.#waitingIds.add(readId);
    this.#reads.push({ readId, index, askedInRound });
    return true;
  }

  /** Removes and returns the reads that were requested before round `answered`, which a majority has answered. */
  confirmedBy(answered: number): Read[] {
    let count = 0;
    while (count < this.#reads.length && (this.#reads[count]?.askedInRound ?? answered) < answered)
      count += 1;
    return this.#take(count);
  }

  takeAll(): Read[] {
    return this.#take(this.#reads.length);
  }

  #take(count: number): Read[] {
    if (count === 0) return [];
    const taken = this.#reads.splice(0, count);
    for (const { readId } of taken) this.#waitingIds.delete(readId);
    return taken;
  }
}

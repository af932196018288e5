/**
 * A leader's rounds: each batch of messages carries the number of its round, and every answer repeats it. An answer
 * to round r proves that its sender followed this leader at some time after r began; leases and reads rest on that.
 * The time of a round is taken before its messages leave, which errs on the safe side.
 *
 * A number is never used twice, neither in another term nor by another process of this node. A follower that has learned
 * of a later term refuses an append of the former one, and its refusal names the later term and the old round. If that
 * number meant a round of the later term too, somebody who promised nothing would renew a lease.
 */

/** Of an append that only tells of a commit. It gets no answer, and a leader ignores the answer of an older release. */
export const NO_ROUND = 0;

export class Rounds {
  readonly #begunMs: Float64Array;
  readonly #before: number;
  #current: number;

  /** Remembers the begin of the newest `remembered` rounds; their numbers follow `before`. */
  constructor(remembered: number, before = 0) {
    this.#begunMs = new Float64Array(remembered);
    this.#before = before;
    this.#current = before;
  }

  get current(): number {
    return this.#current;
  }

  begin(nowMs: number): number {
    this.#current += 1;
    this.#begunMs[this.#current % this.#begunMs.length] = nowMs;
    return this.#current;
  }

  /** Null for a round that never was, or is too old to be remembered. */
  begunMs(round: number): number | null {
    const oldest = Math.max(this.#before, this.#current - this.#begunMs.length);
    if (round <= oldest || round > this.#current) return null;
    return this.#begunMs[round % this.#begunMs.length] ?? null;
  }
}

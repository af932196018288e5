/**
 * Numbers a leader's rounds of messages. Every reply repeats its round's number. A reply to round r proves that its
 * sender followed this leader at some time after r began, which leases and reads rely on (thesis §6.4). A round's time
 * is taken before its messages are sent, which errs on the safe side.
 *
 * A number is never reused, neither in another term nor by another process of this node. A follower that knows a higher
 * term rejects an append of an older one, and its rejection carries the higher term with the old round number. If that
 * number also named a round of the higher term, the rejection would renew a lease, although the follower has promised
 * nothing.
 */

export class Rounds {
  readonly #begunMs: Float64Array;
  readonly #before: number;
  #current: number;

  /** Remembers the start times of the last `remembered` rounds. The first round has the number `before` + 1. */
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

  /** When a round began; null for one that has not begun, or is too old to be remembered. */
  begunMs(round: number): number | null {
    const oldest = Math.max(this.#before, this.#current - this.#begunMs.length);
    if (round <= oldest || round > this.#current) return null;
    return this.#begunMs[round % this.#begunMs.length] ?? null;
  }
}

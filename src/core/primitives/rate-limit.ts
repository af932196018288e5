import type { Instant } from './instant.ts';

/** A fixed-window rate limit. */
export class RateLimit {
  readonly #limit: number;
  readonly #windowMs: number;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #count = 0;

  constructor(limit: number, windowMs = 1_000) {
    this.#limit = limit;
    this.#windowMs = windowMs;
  }

  hasRoom({ monotonicMs }: Pick<Instant, 'monotonicMs'>): boolean {
    if (monotonicMs - this.#sinceMs >= this.#windowMs) [this.#sinceMs, this.#count] = [monotonicMs, 0];
    return this.#count < this.#limit;
  }

  count(uses = 1): void {
    this.#count += uses;
  }

  /** Whether there is room. If so, one use is counted. */
  take(now: Pick<Instant, 'monotonicMs'>): boolean {
    const hasRoom = this.hasRoom(now);
    if (hasRoom) this.count();
    return hasRoom;
  }
}

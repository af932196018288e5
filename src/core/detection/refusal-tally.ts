/** Counts a server's refused and accepted requests from a first refusal on, and the pauses between the refusals. */
import { REFUSAL_TIMES } from '../primitives/paging-times.ts';

export type RequestCounts = { refused: number; accepted: number };

/** The requests from the first refusal to the last. */
export type RefusalFigures = Readonly<RequestCounts> & { readonly forMs: number };

export class RefusalTally {
  readonly firstMs: number;
  lastRefusalMs: number;
  acceptedSinceRefusal = 0;
  /** How often the refusals have come back after a pause that ends a streak. */
  pauses = 0;
  readonly #counts: RequestCounts;
  #longestPauseMs = 0;

  /** The requests that the same sample shows as accepted are left out, because they may be from before the refusals. */
  constructor(refused: number, atMs: number) {
    this.firstMs = atMs;
    this.lastRefusalMs = atMs;
    this.#counts = { refused, accepted: 0 };
  }

  add({ refused, accepted }: RequestCounts, atMs: number): void {
    this.acceptedSinceRefusal += accepted;
    if (refused === 0) return;
    const pauseMs = atMs - this.lastRefusalMs;
    if (pauseMs >= REFUSAL_TIMES.streakEndsMs) this.pauses += 1;
    this.#longestPauseMs = Math.max(this.#longestPauseMs, pauseMs);
    this.#counts.refused += refused;
    this.#counts.accepted += this.acceptedSinceRefusal;
    this.acceptedSinceRefusal = 0;
    this.lastRefusalMs = atMs;
  }

  /** Whether rare refusals have stopped. Once an alert reports them, their pauses so far say when the next one is due. */
  hasEnded(isAlerted: boolean, atMs: number): boolean {
    const overdueMs = isAlerted ? Math.max(REFUSAL_TIMES.rareClientMs, 2 * this.#longestPauseMs) : Infinity;
    return atMs - this.lastRefusalMs > Math.min(overdueMs, REFUSAL_TIMES.unrelatedMs);
  }

  figures(): RefusalFigures {
    return { ...this.#counts, forMs: this.lastRefusalMs - this.firstMs };
  }
}

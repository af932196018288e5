/**
 * How many bytes one take may ask of a master. Acknowledgements and releases wait behind a take on its connection, and renewals
 * share its line. So a take gets what the line has lately carried in `takeMs`.
 */
import { CONSUMER_LIMITS } from './limits.ts';

const { fewest, growth, most } = CONSUMER_LIMITS.bytesPerTake;

export class TakeSize {
  readonly #takeMs: number;
  #bytes: number = fewest;

  constructor(takeMs: number) {
    this.#takeMs = takeMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Buffers make a small take look fast, so the size grows in steps. */
  note(bytes: number, durationMs: number): void {
    const carried = Math.floor((bytes * this.#takeMs) / Math.max(1, durationMs));
    const next =
      durationMs > this.#takeMs
        ? Math.min(this.#bytes, carried)
        : Math.max(this.#bytes, Math.min(carried, growth * bytes));
    this.#bytes = Math.min(most, Math.max(fewest, next));
  }

  reset(): void {
    this.#bytes = fewest;
  }
}

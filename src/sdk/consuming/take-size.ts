/**
 * Limits the bytes of one take (one fetch from a queue). Acknowledgements and releases wait behind a take on its
 * connection, and renewals share the network with it. So a take gets only what the network recently carried in
 * `takeMs`.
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

  /** Adapts the byte limit after a fetch. The limit grows in steps, as socket buffers make a small fetch look fast. */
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

/**
 * The warm-up curve of Alibaba Sentinel, which comes from Guava's `SmoothWarmingUp`. A cold system has a store of tokens,
 * and each message takes one. The fuller the store, the longer the distance between two messages. The integer
 * arithmetic is Sentinel's, and `test/interop/governance` compares the results with its library.
 */

/** The curve begins at its target divided by this. */
export const COLD_FACTOR = 3;

export class WarmUp {
  readonly target: number;
  /** Below this many tokens the system is warm. */
  readonly #warmTokens: number;
  readonly #mostTokens: number;
  #tokens: number;

  constructor(target: number, seconds: number) {
    this.target = target;
    this.#warmTokens = Math.trunc(Math.trunc(seconds * target) / (COLD_FACTOR - 1));
    this.#mostTokens = this.#warmTokens + Math.trunc((2 * seconds * target) / (1 + COLD_FACTOR));
    this.#tokens = this.#mostTokens;
  }

  /** The rate that is allowed in the current second. */
  get perSecond(): number {
    const above = this.#tokens - this.#warmTokens;
    if (above <= 0) return this.target;
    return this.target / (1 + ((COLD_FACTOR - 1) * above) / (this.#mostTokens - this.#warmTokens));
  }

  /** Begins the next second, after `passed` messages in the last one. Too little traffic lets the system cool down. */
  advance(passed: number): void {
    const isLow =
      this.#tokens > this.#warmTokens && passed < Math.trunc(Math.trunc(this.target) / COLD_FACTOR);
    const refill = isLow || this.#tokens < this.#warmTokens ? this.target : 0;
    this.#tokens = Math.max(0, Math.min(Math.trunc(this.#tokens + refill), this.#mostTokens) - passed);
  }
}

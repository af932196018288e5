/**
 * A moment as the core sees it. Durations and leases use `monotonicMs` only; `wallMs` is for people and for
 * stored times. Within a node it is the time that all nodes agree on (`core/node/tier-clock.ts`).
 */
export type Instant = {
  /** Milliseconds of a clock that never jumps; its origin has no meaning. */
  readonly monotonicMs: number;
  /** Milliseconds since 1970-01-01 UTC. */
  readonly wallMs: number;
};

/** Exponential backoff: the pause after `times` failed attempts in a row. */
export const pauseMs = ({ first, longest }: { first: number; longest: number }, times: number): number =>
  Math.min(longest, first * 2 ** Math.max(0, times - 1));

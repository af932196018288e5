/** The usual rate of writes to a topic, against which a surge is measured. */
import { FLOW_LIMITS } from './limits.ts';

const { ratio, baselineAfterMs, meanMs, adoptMs } = FLOW_LIMITS.surge;

export type RateBaseline = {
  readonly perSecond: number;
  readonly observedMs: number;
  /** How long the rate has been far above the baseline. */
  readonly surgingMs: number;
};

export const NO_BASELINE: RateBaseline = { perSecond: 0, observedMs: 0, surgingMs: 0 };

/** Null until the topic has been watched long enough. */
export const usualRate = ({ perSecond, observedMs }: RateBaseline): number | null =>
  observedMs < baselineAfterMs ? null : perSecond;

/** `bound` is the owner's bound for a surge. A surge stays out of the mean, or it would soon hide itself. */
export function nextBaseline(
  before: RateBaseline,
  perSecond: number,
  bound: number | null,
  elapsedMs: number,
): RateBaseline {
  const usual = usualRate(before);
  const isSurging = usual !== null && bound !== null && perSecond > bound && perSecond >= ratio * usual;
  const surgingMs = isSurging ? before.surgingMs + elapsedMs : 0;
  if (elapsedMs === 0 || (isSurging && surgingMs < adoptMs)) return { ...before, surgingMs };
  const observedMs = before.observedMs + elapsedMs;
  const weight = Math.min(1, elapsedMs / Math.min(observedMs, meanMs));
  return { perSecond: before.perSecond + weight * (perSecond - before.perSecond), observedMs, surgingMs };
}

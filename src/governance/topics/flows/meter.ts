/** The rate of a counter over its last few samples, and sums of figures that may be unknown. */
import { FLOW_LIMITS } from './limits.ts';

/** Pairs of an interval's length and the counter's growth in it, newest first. Flat, because each queue has two. */
export type RateMeter = readonly number[];

export const NO_METER: RateMeter = [];

export function metered(meter: RateMeter, intervalMs: number, growth: number): RateMeter {
  let end = 0;
  let spanMs = intervalMs;
  for (; end < meter.length && spanMs < FLOW_LIMITS.rateWindowMs; end += 2) spanMs += meter[end] ?? 0;
  return [intervalMs, growth].concat(meter.slice(0, end));
}

/** The growth per second over the newest `intervals`. Null if no interval is known. */
export function rateOf(meter: RateMeter, intervals = meter.length): number | null {
  let spanMs = 0;
  let growth = 0;
  for (let at = 0; at < meter.length && at < 2 * intervals; at += 2) {
    spanMs += meter[at] ?? 0;
    growth += meter[at + 1] ?? 0;
  }
  return spanMs === 0 ? null : (1_000 * growth) / spanMs;
}

/** Combines the known figures. The result is null if none is known. */
const combining =
  (combine: (one: number, other: number) => number) =>
  <Item>(items: Iterable<Item>, figureOf: (item: Item) => number | null): number | null => {
    let result: number | null = null;
    for (const item of items) {
      const figure = figureOf(item);
      if (figure !== null) result = result === null ? figure : combine(result, figure);
    }
    return result;
  };

export const sumOf = combining((one, other) => one + other);
export const mostOf = combining(Math.max);
export const leastOf = combining(Math.min);

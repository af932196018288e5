/** Computes a client's rate in messages per second, from the running totals in its session reports. */
import { SESSION_LIMITS } from './limits.ts';

/** The total number of messages that the client had sent or handled successfully at the time of one report. */
export type RateMark = { readonly atMs: number; readonly succeeded: number };

/**
 * Adds a mark, and keeps only as many earlier marks as are needed to span the rate's window, the oldest first. A rate
 * over a single report would show a short burst as the client's usual speed.
 */
export function withMark(marks: readonly RateMark[], mark: RateMark): readonly RateMark[] {
  const { shortestMs, windowMs } = SESSION_LIMITS.clientRate;
  const last = marks.at(-1);
  if (last !== undefined && mark.atMs - last.atMs < shortestMs) return marks;
  const oldest = marks.findLastIndex(({ atMs }) => mark.atMs - atMs >= windowMs);
  return [...marks.slice(Math.max(0, oldest)), mark];
}

/** Returns the messages per second between the first and the last mark, or null if there are fewer than two marks. */
export function perSecondOf(marks: readonly RateMark[]): number | null {
  const first = marks[0];
  const last = marks.at(-1);
  if (first === undefined || last === undefined || first === last) return null;
  return (Math.max(0, last.succeeded - first.succeeded) * 1_000) / (last.atMs - first.atMs);
}

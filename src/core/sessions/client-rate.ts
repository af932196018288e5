/** The messages a second of one client, from the totals in its reports. */
import { SESSION_LIMITS } from './limits.ts';

/** The client's total at one of its reports. */
export type RateMark = { readonly atMs: number; readonly succeeded: number };

/** Keeps the fewest marks that span the window, oldest first. Over a single report, a burst would pass for the client's speed. */
export function withMark(marks: readonly RateMark[], mark: RateMark): readonly RateMark[] {
  const { shortestMs, windowMs } = SESSION_LIMITS.clientRate;
  const last = marks.at(-1);
  if (last !== undefined && mark.atMs - last.atMs < shortestMs) return marks;
  const oldest = marks.findLastIndex(({ atMs }) => mark.atMs - atMs >= windowMs);
  return [...marks.slice(Math.max(0, oldest)), mark];
}

/** Null until there are two marks. */
export function perSecondOf(marks: readonly RateMark[]): number | null {
  const first = marks[0];
  const last = marks.at(-1);
  if (first === undefined || last === undefined || first === last) return null;
  return (Math.max(0, last.succeeded - first.succeeded) * 1_000) / (last.atMs - first.atMs);
}

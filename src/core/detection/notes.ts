/**
 * Limits how often the history records a doubt: a suspicion that led to no failover. The longer the doubt lasts, the
 * rarer its lines become, so that a flapping network does not flood the replicated log. Each line counts the rounds
 * that were skipped before it. The node's own log has every round.
 */
import { type Instant, pauseMs } from '../primitives/instant.ts';

/** The wait before the second line, for the same outcome and for a different one. It doubles with each further line. */
const NEXT_LINE_MS = { same: 10_000, other: 1_000 } as const;
/**
 * The longest wait between two history lines about one suspicion. If the last line is older, the suspicion counts as
 * over.
 */
export const LONGEST_WAIT_MS = 600_000;

/** What the history has recorded so far about a suspicion that led to no failover. */
export type Doubt<Outcome extends string> = {
  readonly outcome: Outcome;
  /** The outcomes that already have a line. The first line for an outcome is never delayed. */
  readonly named: ReadonlySet<Outcome>;
  readonly atMs: number;
  readonly lines: number;
  /** The number of confirmation rounds that have ended since the last line, without a line of their own. */
  readonly unwritten: number;
};

export function isTurn<Outcome extends string>(
  doubt: Doubt<Outcome>,
  outcome: Outcome,
  now: Instant,
): boolean {
  if (!doubt.named.has(outcome)) return true;
  const firstMs = doubt.outcome === outcome ? NEXT_LINE_MS.same : NEXT_LINE_MS.other;
  const waitMs = pauseMs({ first: firstMs, longest: LONGEST_WAIT_MS }, doubt.lines);
  return now.monotonicMs - doubt.atMs >= waitMs;
}

/** The updated record after a history line for this outcome was written. Pass null for the first line. */
export const withLine = <Outcome extends string>(
  doubt: Doubt<Outcome> | null,
  outcome: Outcome,
  now: Instant,
): Doubt<Outcome> => ({
  outcome,
  named: new Set([...(doubt?.named ?? []), outcome]),
  atMs: now.monotonicMs,
  lines: (doubt?.lines ?? 0) + 1,
  unwritten: 0,
});

export const lineText = (doubt: Doubt<string> | null, detail: string): string =>
  doubt === null || doubt.unwritten === 0
    ? detail
    : `${detail} (${doubt.unwritten} more rounds since the line before)`;

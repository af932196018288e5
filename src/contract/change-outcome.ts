/**
 * Determines the outcome of one change of an apply. This file imports no zod schema, so that the console can
 * use it.
 */
import { mayHaveTakenEffect } from '../core/primitives/refusal.ts';
import type { ApplicationChange } from './applications.ts';
import { CHANGE_OUTCOMES } from './choices.ts';

/** Whether a node of a later release has reported an outcome that this release lacks. Such a change counts as not done. */
export const hasUnknownOutcome = ({ outcome }: ApplicationChange): boolean =>
  outcome !== undefined && !CHANGE_OUTCOMES.includes(outcome);

/**
 * Derives the outcomes `stored` and `unknown` from a change's other fields. The HTTP interface reports both
 * as `failed`, because clients before 0.5.0 reject a new value of `outcome`.
 */
export function outcomeOfChange({
  outcome,
  isStored,
  refusal,
}: ApplicationChange): ApplicationChange['outcome'] | 'stored' | 'unknown' {
  if (isStored) return 'stored';
  return refusal !== undefined && mayHaveTakenEffect(refusal) ? 'unknown' : outcome;
}

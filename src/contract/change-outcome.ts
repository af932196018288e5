/**
 * Determines the outcome of one change of an apply. This file imports no zod schema, so that the console can
 * use it.
 */
import { mayHaveTakenEffect } from '../core/primitives/refusal.ts';
import type { ApplicationChange } from './applications.ts';

/**
 * Derives the outcomes `stored` and `unknown` from a change's other fields. The HTTP interface reports both
 * as `failed`, because released clients reject a new value of `outcome`.
 */
export function outcomeOfChange({
  outcome,
  isStored,
  refusal,
}: ApplicationChange): ApplicationChange['outcome'] | 'stored' | 'unknown' {
  if (isStored) return 'stored';
  return refusal !== undefined && mayHaveTakenEffect(refusal) ? 'unknown' : outcome;
}

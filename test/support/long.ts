/** Marks tests that take too long for continuous integration. They run by hand, and in `deploy/test.sh --long PART`. */
import assert from 'node:assert/strict';
import { RUN_VARIABLE } from './run-length.ts';

/** `deploy/test.sh --help` says what each part holds. */
export const LONG_PARTS = [
  'planted-bugs',
  'simulations',
  'faults',
  'operations',
  'limits',
  'both-servers',
  'rocketmq',
  'nearness',
  'governance',
  'topics',
  'soak',
  'kubernetes',
  'tools',
] as const;
export type LongPart = (typeof LONG_PARTS)[number];

/**
 * Whether a run includes the long tests of `part`. The run `both-servers` includes every part, because it repeats whole
 * files on Valkey.
 */
export const includesPart = (run: string | undefined, part: LongPart): boolean =>
  run === undefined || run === part || run === 'both-servers';

export const longReason = (part: LongPart): string => `runs in deploy/test.sh --long ${part}`;

/**
 * The options of a long test or suite: `test('…', long('operations'), …)`.
 * The runner finds the files of a part by this call, so write it in the test file, with the part as a literal.
 */
export function long(part: LongPart): { readonly skip?: string } {
  return includesPart(process.env[RUN_VARIABLE], part) ? {} : { skip: longReason(part) };
}

/**
 * Marks all tests of a file as long. Call it as a statement below the file's imports. In other runs, the runner reports
 * the file as skipped without loading it.
 */
export function longFile(part: LongPart): void {
  assert.ok(includesPart(process.env[RUN_VARIABLE], part), `this file only ${longReason(part)}`);
}

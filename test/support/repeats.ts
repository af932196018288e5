/**
 * A test may repeat a step only on a named, expected condition, and prints one line with this prefix for each repeat.
 * The runner counts those lines, and prints the totals at the end of the run.
 */
export const REPEATED = 'repeated, because ';

/**
 * Reports one repeat to the runner. Use the same words for the same condition, so that its repeats are added up:
 * `countRepeat('the tier had no leader after its leader was killed')`.
 */
export function countRepeat(condition: string): void {
  process.stderr.write(`${REPEATED}${condition}\n`);
}

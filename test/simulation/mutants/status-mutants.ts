/** Mistakes in how a node reports the other nodes' health. */
import type { Mutant } from './mutant.ts';

export const STATUS_MUTANTS: readonly Mutant[] = [
  {
    name: 'believe-old-word-that-a-node-is-up',
    profile: 'consensus',
    file: 'src/core/node/node-health.ts',
    find: 'atMs - ageIn(report, node)',
    replace: 'Math.max(atMs, now.monotonicMs) - ageIn(report, node)',
    scenario: 'witness-cut-off-for-seconds',
  },
];

/** Mistakes that make a planned move cost more than it has to. */
import type { Mutant } from './mutant.ts';

export const MOVE_MUTANTS: readonly Mutant[] = [
  {
    profile: 'failover',
    name: 'hold-writes-for-a-slave-of-unknown-speed',
    file: 'src/core/failover/redis/move-readiness.ts',
    find: 'return Number.POSITIVE_INFINITY;',
    replace: 'return 0;',
    scenario: 'switchover-to-a-slave-that-lags',
  },
  {
    profile: 'failover',
    name: 'wait-for-a-target-that-has-ended',
    file: 'src/core/failover/redis/fencing.ts',
    find: "phase.reason !== 'switchover' && ",
    replace: '',
    scenario: 'target-killed-at-the-fence',
  },
  {
    profile: 'failover',
    name: 'wait-for-a-verdict-on-the-target',
    file: 'src/core/failover/redis/promoting.ts',
    find: "?.reason === 'switchover'",
    replace: "?.reason === 'observed'",
    scenario: 'target-frozen-at-its-promotion',
  },
];

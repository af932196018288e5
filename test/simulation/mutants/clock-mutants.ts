/** Mistakes about the clocks of servers. */
import type { Mutant } from './mutant.ts';

export const CLOCK_MUTANTS: readonly Mutant[] = [
  {
    name: 'promote-a-clock-that-is-ahead',
    file: 'src/core/promotion/eligibility.ts',
    find: 'const bar = barOn(first.candidate);',
    replace: 'const bar = null;',
    scenario: 'furthest-slave-with-a-fast-clock',
  },
  {
    name: 'move-to-a-clock-that-is-ahead',
    file: 'src/core/failover/redis/planned-move.ts',
    find: 'isFit(replica) && barOn(replica) === null',
    replace: 'isFit(replica)',
    also: [
      {
        file: 'src/core/promotion/eligibility.ts',
        find: "phase.reason !== 'operatorFailover'",
        replace: "phase.reason !== 'switchover'",
      },
      {
        file: 'src/core/promotion/eligibility.ts',
        find: 'named.bar?.losesData === true && !phase.unsafe',
        replace: 'false',
      },
    ],
    scenario: 'switchover-to-a-fast-clock',
  },
  {
    name: 'bar-a-clock-that-was-set-right',
    file: 'src/core/promotion/eligibility.ts',
    find: '(setBackMs < CLOCK_NAMED_MS ? 0 : setBackMs)',
    replace: '0',
    scenario: 'clock-set-right-without-a-master',
  },
].map((mutant) => ({ ...mutant, profile: 'server-clocks' as const }));

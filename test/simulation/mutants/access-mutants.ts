/** Mistakes of nodes that cannot open a new connection to a server. */
import type { Mutant } from './mutant.ts';

export const ACCESS_MUTANTS: readonly Mutant[] = [
  {
    profile: 'failover',
    name: 'steer-over-a-new-connection',
    file: 'src/redis/redis-driver.ts',
    find: 'openStanding: access.openForSession',
    replace: 'openStanding: access.openNew',
    scenario: 'readers-rush-to-the-slaves',
  },
  {
    profile: 'failover',
    name: 'take-a-bad-certificate-for-silence',
    file: 'src/core/detection/probe-result.ts',
    find: 'if (wasNotAsked(outcome))',
    replace: 'if (wasNotAsked(outcome) && outcome.waitedMs < 0)',
    scenario: 'master-with-a-bad-certificate',
  },
];

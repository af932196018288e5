/** Every bug that is planted; the simulation has to find each. */

import { CLOCK_MUTANTS } from './clock-mutants.ts';
import { COMMAND_MUTANTS } from './command-mutants.ts';
import { CONSENSUS_MUTANTS } from './consensus-mutants.ts';
import { FAILOVER_MUTANTS } from './failover-mutants.ts';
import { IDENTITY_MUTANTS } from './identity-mutants.ts';
import { LINK_MUTANTS } from './link-mutants.ts';
import type { Mutant } from './mutant.ts';
import { RESTART_MUTANTS } from './restart-mutants.ts';

export const MUTANTS: readonly Mutant[] = [
  ...CONSENSUS_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...CLOCK_MUTANTS,
  ...COMMAND_MUTANTS,
  ...IDENTITY_MUTANTS,
  ...RESTART_MUTANTS,
  ...LINK_MUTANTS,
];

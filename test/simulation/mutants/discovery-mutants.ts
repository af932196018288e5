/** Mistakes in which master a node names to clients. */
import type { Mutant } from './mutant.ts';

const PROOF = { profile: 'failover', file: 'src/core/promotion/epoch-proof.ts' } as const;

export const DISCOVERY_MUTANTS: readonly Mutant[] = [
  {
    ...PROOF,
    name: 'name-a-master-on-its-own-word',
    find: '!promisesNothing(set) && !covers(set, missing)',
    replace: '!promisesNothing(set)',
    scenario: 'node-cut-off-with-its-master',
  },
  {
    ...PROOF,
    name: 'prove-a-reign-by-a-replaced-sync-set',
    file: 'src/core/node/discovery.ts',
    find: 'return proof.versions.includes(grant.version);',
    replace: 'return true;',
    scenario: 'node-that-missed-a-sync-set',
  },
  {
    ...PROOF,
    name: 'name-a-master-before-its-slaves-attach',
    find: '(goodSlaves ?? connectedSlaves) >= needed',
    replace: '(goodSlaves ?? connectedSlaves) >= 0',
    scenario: 'slaves-that-attach-late',
  },
];

/** Mistakes about whose server answers at an address. */
import type { Mutant } from './mutant.ts';

export const IDENTITY_MUTANTS: readonly Mutant[] = [
  {
    name: 'any-server-at-the-address-is-taken',
    file: 'src/core/promotion/identity.ts',
    find: "if (keys === 0) return 'it is empty';",
    replace: "if (keys >= 0) return 'it is empty';",
    profile: 'failover',
    scenario: 'stranger-at-the-masters-address',
  },
  {
    name: 'an-aof-is-taken-for-stray-writes',
    file: 'src/redis/actions/identify.ts',
    find: "fields.get('aof_enabled') === '0'",
    replace: 'true',
    profile: 'failover',
    scenario: 'stranger-at-the-masters-address',
  },
  {
    name: 'mark-in-the-data-proves-nothing',
    file: 'src/core/promotion/identity.ts',
    find: 'dataOf === group.key ?',
    replace: "dataOf === '' ?",
    profile: 'failover',
    scenario: 'file-put-back-beside-an-aof',
  },
  {
    name: 'nobody-asks-who-locks-the-probes-out',
    file: 'src/core/failover/redis/identity/identity-watch.ts',
    find: 'isLockedOut(outcome) || ',
    replace: '',
    profile: 'failover',
    scenario: 'file-put-back-beside-an-aof',
  },
];

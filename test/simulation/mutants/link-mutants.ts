/** Mistakes in the repair of links. */
import type { Mutant } from './mutant.ts';

const REPAIR = { profile: 'failover', file: 'src/core/failover/redis/maintenance/link-repair.ts' } as const;

export const LINK_MUTANTS: readonly Mutant[] = [
  {
    ...REPAIR,
    name: 'leave-a-slave-on-a-dead-connection',
    find: "kind === 'done' ? 'reconnect' : null",
    replace: "kind === 'done' ? null : null",
    scenario: 'firewall-that-forgets',
  },
  {
    ...REPAIR,
    name: 'reconnect-beside-the-dead-connection',
    find: "? 'dropLink' : 'readSlave'",
    replace: "? 'reconnect' : 'readSlave'",
    scenario: 'slave-that-counts-twice',
  },
  {
    ...REPAIR,
    name: 'wait-for-a-snapshot-that-stalls',
    find: 'if (snapshotStalls || nowMs',
    replace: 'if (nowMs',
    scenario: 'snapshot-that-stalls',
  },
];

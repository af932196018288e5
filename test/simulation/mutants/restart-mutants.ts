/** Mistakes after a restart of all servers, and with the servers that lost an unsafe choice. */
import type { Mutant } from './mutant.ts';

const MISTAKES: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'resume-with-any-disk',
    file: 'src/core/promotion/restart.ts',
    find: 'if (doubt !== null)',
    replace: "if (doubt === '')",
    scenario: 'power-cut-with-older-disks',
  },
  {
    name: 'commit-no-checkpoint',
    file: 'src/core/failover/redis/checkpoints.ts',
    find: 'essenceOf(group.checkpoint) === essenceOf(checkpoint)',
    replace: 'group.checkpoint.syncSetVersion === checkpoint.syncSetVersion',
    scenario: 'power-cut-with-older-disks',
  },
  {
    name: 'resume-before-the-slaves-are-back',
    file: 'src/core/promotion/restart.ts',
    find: 'if (awaited.length > 0)',
    replace: 'if (awaited.length < 0)',
    scenario: 'power-cut-leaves-a-slave-ahead',
  },
  {
    name: 'resume-behind-a-slave',
    file: 'src/core/promotion/restart.ts',
    find: 'if (ahead !== undefined)',
    replace: 'if (ahead === master)',
    scenario: 'power-cut-leaves-a-slave-ahead',
  },
  {
    name: 'record-a-restart-as-proven',
    file: 'src/core/failover/redis/fencing.ts',
    find: "case 'restarted':\n      return null;",
    replace: "case 'restarted':\n      return 0n;",
    scenario: 'power-cut-takes-the-last-writes',
  },
  {
    name: 'attach-a-retained-server',
    file: 'src/core/promotion/sync-set-change.ts',
    find: 'group.retained?.replicas.includes(replica.id) === true',
    replace: 'group.retained?.replicas.length === 0',
    also: [{ file: 'src/core/failover/redis/retained.ts', find: 'of retainedOf(group))', replace: 'of [])' }],
    scenario: 'only-copy-returns-late',
  },
  {
    name: 'release-whoever-returns',
    file: 'src/core/failover/redis/retained.ts',
    find: 'lineage === group.retained?.cutLineage &&',
    replace: 'group.retained !== undefined &&',
    scenario: 'only-copy-returns-late',
  },
];

export const RESTART_MUTANTS: readonly Mutant[] = MISTAKES.map((mutant) => ({
  ...mutant,
  profile: 'failover',
}));

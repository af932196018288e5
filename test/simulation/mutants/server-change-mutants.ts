/** Mistakes in adding, draining and removing servers. */
import type { Mutant } from './mutant.ts';

export const SERVER_CHANGE_MUTANTS: readonly Mutant[] = [
  {
    name: 'dead-slave-is-waited-for',
    file: 'src/core/promotion/change-view.ts',
    find: '.isDead === true) return true;',
    replace: '.isDead === true) return false;',
    scenario: 'dead-slave-is-replaced',
  },
  {
    name: 'time-fence-rises-before-the-joiner-attaches',
    file: 'src/redis/actions/attach.ts',
    find: 'action.awaitsJoiner === true ?',
    replace: 'false ?',
    scenario: 'living-slave-is-replaced',
  },
  {
    name: 'time-fence-counts-on-who-was-cut-off',
    file: 'src/core/promotion/write-rule.ts',
    find: 'set.leaving?.k ?? ',
    replace: '',
    scenario: 'living-slave-is-replaced',
  },
  {
    name: 'server-is-removed-before-its-rules-settle',
    file: 'src/core/state/groups/server-changes.ts',
    find: ' && !isNamedByRules(group, id)',
    replace: '',
    scenario: 'living-slave-is-replaced',
  },
  {
    name: 'needed-slave-may-be-stopped',
    file: 'src/core/promotion/draining.ts',
    find: "group.onShortage === 'block' &&",
    replace: 'false &&',
    scenario: 'drain-of-a-slave-that-is-needed',
  },
].map((mutant) => ({ ...mutant, profile: 'server-changes' as const }));

/** Mistakes in judging a master's progress, and in going on without a slave that keeps it waiting. */
import type { Mutant } from './mutant.ts';

const SYNC_SET_CHANGE = 'src/core/promotion/sync-set-change.ts';

export const PROGRESS_MUTANTS: readonly Mutant[] = [
  {
    name: 'take-a-connected-slave-for-one-that-acknowledges',
    profile: 'outages',
    file: 'src/core/detection/acknowledgements.ts',
    find: "offset < due.offset ? 'late' : 'inTime'",
    replace: "'inTime'",
  },
  {
    name: 'overlook-rejected-connections',
    profile: 'outages',
    file: 'src/redis/probe.ts',
    find: "command.push('stats')",
    replace: 'command.push()',
  },
  {
    name: 'take-a-few-refusals-for-an-outage',
    profile: 'outages',
    file: 'src/core/detection/refusal-streak.ts',
    find: 'refused / (refused + accepted) >= FAILING_SHARE',
    replace: 'true',
  },
  {
    name: 'let-a-lagging-slave-rejoin-at-once',
    profile: 'outages',
    file: SYNC_SET_CHANGE,
    find: 'stateOf(view.input, id).mayLag === true',
    replace: 'false',
  },
  {
    name: 'remove-a-lagging-slave-that-can-still-acknowledge',
    profile: 'outages',
    file: SYNC_SET_CHANGE,
    find: '    grantStep(view) ??',
    replace:
      '(view.leaving.some(({ replica }) => stateOf(input, replica).isLagging) ? removeStep(view) : null) ?? grantStep(view) ??',
  },
  {
    name: 'let-a-removed-slave-catch-up-at-the-master',
    profile: 'outages',
    file: SYNC_SET_CHANGE,
    find: 'if (!nobodyWaits(view)) return [];',
    replace:
      'if (!nobodyWaits(view)) return outsiders(view).map(({ id }) => id).filter((id) => stateOf(view.input, id).mayLag);',
    also: [
      {
        file: SYNC_SET_CHANGE,
        find: 'if (nobodyWaits(view)) {',
        replace: 'if (nobodyWaits(view) || stateOf(view.input, id).mayLag) {',
      },
    ],
  },
];

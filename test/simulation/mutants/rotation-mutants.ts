/** Mistakes in rotations, their guards and their schedules. */
import type { Mutant } from './mutant.ts';

const DRIVER = 'src/core/rotations/rotation-driver.ts';
const REPORTS = 'src/core/state/rotations/reports.ts';

const ROTATIONS: readonly Omit<Mutant, 'profile'>[] = [
  {
    name: 'move-masters-during-a-pause',
    file: 'src/core/state/rotations/report-queries.ts',
    find: 'if (lastingPause(rotation) !== null) return',
    replace: 'if (lastingPause(rotation) === undefined) return',
    scenario: 'rotation-paused-by-an-operator',
  },
  {
    name: 'return-the-masters-of-the-other-idc',
    file: 'src/core/state/rotations/rotations.ts',
    find: 'row.began.site === idc && isAway(row)',
    replace: 'row.began.site !== idc && isAway(row)',
    scenario: 'rotation-whose-leader-is-killed',
  },
  {
    name: 'leave-the-idc-closed-after-an-abort',
    file: REPORTS,
    find: 'if (hasLeft) openIdc(store, step.idc);',
    replace: '',
    scenario: 'rotation-that-outlasts-its-window',
  },
  {
    name: 'end-a-pause-of-an-operator-when-all-is-well',
    file: DRIVER,
    find: "cause === 'operator' || guards.resumeAfterMs",
    replace: 'guards.resumeAfterMs',
    also: [
      {
        file: 'src/core/state/rotations/rotations.ts',
        find: "isAutomatic && lastingPause(rotation)?.cause === 'operator'",
        replace: "isAutomatic && lastingPause(rotation)?.cause === 'lag'",
      },
    ],
    scenario: 'rotation-paused-by-an-operator',
  },
  {
    name: 'take-a-dead-slave-for-well',
    file: 'src/core/rotations/guards.ts',
    find: 'if (!isMember || !isLinked) {',
    replace: 'if (!isMember && isLinked) {',
    scenario: 'rotation-beside-a-dead-slave',
  },
  {
    name: 'forget-that-a-window-was-used',
    file: 'src/core/state/rotations/schedules.ts',
    find: "const progress = { last: { day, rotationId, detail: '' }, lastRunDay: day };",
    replace: 'const progress = { last: null, lastRunDay: null };',
    scenario: 'rotation-whose-leader-is-killed',
  },
];

export const ROTATION_MUTANTS: readonly Mutant[] = ROTATIONS.map((mutant) => ({
  ...mutant,
  profile: 'rotations',
}));

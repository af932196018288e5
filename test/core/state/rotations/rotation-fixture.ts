/** Commands of rotations and their schedules with everything filled in. */
import { WEEKDAYS } from '../../../../src/core/primitives/calendar.ts';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import type { RotationTerms, ScheduleRule } from '../../../../src/core/state/rotations/report-state.ts';
import { IDC_A, IDC_B } from '../broker-set-fixture.ts';
import { type CommandOf, ORDERS } from '../ledger.ts';

export const ROTATION = 'rotation-1';
export const NIGHTLY = groupName('nightly');

type TermsChange = Partial<Omit<RotationTerms, 'guards'>> & {
  readonly guards?: Partial<RotationTerms['guards']>;
};

export const terms = ({ guards, ...change }: TermsChange = {}): RotationTerms => ({
  idcs: [IDC_A, IDC_B],
  holdMs: 1_000,
  parallel: 1,
  resyncs: 1,
  healthyMs: 500,
  ...change,
  guards: { stallMs: 5_000, lagBytes: 1_000_000, resumeAfterMs: 2_000, giveUpAfterMs: null, ...guards },
});

/** Every day from 02:00 to 04:00. */
export const scheduleRule = (change: Partial<ScheduleRule> = {}): ScheduleRule => ({
  name: NIGHTLY,
  timeZone: 'UTC',
  fromMinute: 120,
  untilMinute: 240,
  weekdays: WEEKDAYS,
  everyDays: 1,
  quietWeekdays: [],
  quietDays: [],
  terms: terms(),
  ...change,
});

const named = { rotationId: ROTATION, wallMs: 1 };
const window = { name: NIGHTLY, setWallMs: 1, day: 10, wallMs: 1 };

export const everyRotationCommand = {
  'rotation.begin': { type: 'rotation.begin', ...named, terms: terms(), by: 'eve' },
  'rotation.step': { type: 'rotation.step', ...named, step: 0 },
  'rotation.pause': { type: 'rotation.pause', ...named, cause: 'operator', detail: 'lunch', by: 'eve' },
  'rotation.resume': { type: 'rotation.resume', ...named, by: 'eve', isAutomatic: false },
  'rotation.abort': {
    type: 'rotation.abort',
    ...named,
    by: 'eve',
    reason: '',
    stay: false,
    isAutomatic: false,
  },
  'rotation.end': { type: 'rotation.end', ...named },
  'report.noteGaps': {
    type: 'report.noteGaps',
    reportId: ROTATION,
    gaps: [{ group: ORDERS, idc: IDC_A, longestMs: 40 }],
  },
  'schedule.set': { type: 'schedule.set', rule: scheduleRule(), by: 'eve', wallMs: 1 },
  'schedule.remove': { type: 'schedule.remove', name: NIGHTLY, by: 'eve', wallMs: 1 },
  'schedule.run': { type: 'schedule.run', ...window, rotationId: ROTATION, closesWallMs: 100_000 },
  'schedule.miss': { type: 'schedule.miss', ...window, detail: 'busy', by: 'pollux' },
  'restore.evacuatedSet': { type: 'restore.evacuatedSet', key: ORDERS, idc: IDC_A },
} as const;

type Type = keyof typeof everyRotationCommand;

export const command = <Name extends Type>(
  type: Name,
  change: Partial<CommandOf<Name>> = {},
): CommandOf<Name> => ({ ...everyRotationCommand[type], ...change }) as CommandOf<Name>;

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import { dateText, parseDate } from '../../../../src/core/primitives/calendar.ts';
import { siteName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import type { Schedule, ScheduleRule } from '../../../../src/core/state/rotations/report-state.ts';
import { dueWindow, nextWindows } from '../../../../src/core/state/rotations/windows.ts';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import { applyId, elect, IDC_A, IDC_B, registration } from '../broker-set-fixture.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { currentMaster, drillBegin, drillNote, type Ledger, ORDERS } from '../ledger.ts';
import { command, NIGHTLY, ROTATION, scheduleRule, terms } from './rotation-fixture.ts';

const evacuating = (): Ledger => currentMaster().accept(command('rotation.begin'), command('rotation.step'));
const reportOf = ({ store }: Ledger) => must(store.reports.at(-1), 'a report');
const firstMove = drillNote({ drillId: `${ROTATION}-1` });

test('a snapshot holds a rotation in its middle, and a schedule', () => {
  const { store } = evacuating().accept(
    firstMove,
    command('report.noteGaps'),
    command('schedule.set'),
    command('rotation.pause'),
  );
  assert.deepEqual(restoreSnapshot(encodeSnapshot(store)), store);
});

test('a rotation needs open IDCs of the tier, and runs alone', () => {
  const tier = currentMaster();
  tier.refuse(
    command('rotation.begin', { terms: terms({ idcs: [IDC_A, siteName('mars')] }) }),
    'unknownSite',
    'idcs.1',
  );
  tier.refuse(
    command('rotation.begin', { terms: terms({ idcs: [IDC_A, IDC_A] }) }),
    'invalidRequest',
    'idcs.1',
  );
  currentMaster()
    .accept(drillBegin({ idc: IDC_B }))
    .refuse(command('rotation.begin'), 'noActiveIdc');
  tier.accept(command('rotation.begin'));
  tier.refuse(command('rotation.begin', { rotationId: 'other' }), 'busy');
  tier.refuse(drillBegin(), 'busy');
});

test('a step begins once, in its turn, and nothing begins during a pause', () => {
  const tier = evacuating();
  for (const step of [0, 1, 2]) tier.refuse(command('rotation.step', { step }), 'staleEpoch');
  tier.refuse(command('rotation.end'), 'busy');
  tier.accept(
    command('rotation.pause', { cause: 'lag', wallMs: 10 }),
    command('rotation.pause', { wallMs: 20 }),
  );
  tier.refuse(firstMove, 'busy');
  tier.refuse(command('rotation.resume', { isAutomatic: true }), 'staleEpoch');
  tier.refuse(command('rotation.abort', { isAutomatic: true }), 'staleEpoch');
  tier.accept(command('rotation.resume', { wallMs: 50 }), firstMove);
  assert.equal(reportOf(tier).steps[0]?.pausedMs, 40);
});

test('an abort of a step’s drill ends the rotation where it is, with the IDC open', () => {
  const tier = evacuating().accept(
    { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 2 },
    command('rotation.end'),
  );
  assert.deepEqual(
    [reportOf(tier).outcome, reportOf(tier).abort?.stay, tier.store.idcStates.size],
    ['aborted', true, 0],
  );
});

test('a window is taken once, under the schedule that the leader read, and no move begins after it', () => {
  const tier = currentMaster().accept(command('schedule.set'));
  tier.refuse(command('schedule.run', { setWallMs: 0 }), 'staleEpoch');
  tier.accept(command('schedule.run'), command('rotation.step'), command('schedule.set'));
  tier.refuse({ ...firstMove, wallMs: 100_000 }, 'busy');
  tier.refuse(command('schedule.run', { rotationId: 'again' }), 'staleEpoch');
  tier.refuse(command('schedule.miss'), 'staleEpoch');
  tier.accept(command('schedule.miss', { day: 11 }));
  assert.equal(tier.store.schedules.get(NIGHTLY)?.progress.lastRunDay, 10);
});

test('a report keeps the longest gap, and its rows when a newer one begins; drills push out no rotation', () => {
  const gap = (longestMs: number) =>
    command('report.noteGaps', { gaps: [{ group: ORDERS, idc: IDC_A, longestMs }] });
  const tier = evacuating().accept(
    gap(70),
    gap(30),
    command('rotation.abort', { stay: true }),
    command('rotation.end'),
  );
  for (let count = 0; count < LIMITS.drillReportsKept + 5; count += 1)
    tier.accept(drillBegin({ drillId: `drill-${count}`, kind: 'return' }));
  const [oldest] = tier.store.reports;
  assert.deepEqual(
    [oldest?.id, oldest?.archive?.totals.longestGapMs, oldest?.archive?.rows.length],
    [ROTATION, 70, 1],
  );
  assert.equal(tier.store.reports.length, LIMITS.drillReportsKept + 1);
});

test('a planned election is called lossless only where the old master is of a release that steps down safely', () => {
  for (const [version, lostBytes] of [
    [479, 0n],
    [513, null],
  ] as const) {
    const tier = currentMaster().accept(
      applyId(1, { site: IDC_A }),
      applyId(2, { site: IDC_B }),
      elect(1, 0),
      registration(1, { version }),
    );
    const set = must([...tier.store.brokerSets.values()][0], 'a set');
    tier.store.brokerSets.set(set.name, { ...set, syncStateSet: [1, 2] });
    tier.accept(drillBegin(), elect(2, 1, { reason: 'drill' }));
    assert.equal(
      [...tier.store.reportRows.values()].find(({ isBrokerSet }) => isBrokerSet)?.lostBytes,
      lostBytes,
    );
  }
});

const scheduleOf = (change: Partial<ScheduleRule>): Schedule => ({
  rule: scheduleRule({ timeZone: 'Europe/Berlin', ...change }),
  by: 'eve',
  setWallMs: 0,
  progress: { last: null, lastRunDay: null },
});
const utc = (wallMs: number): string => new Date(wallMs).toISOString().slice(5, 16);
const windowsOf = (change: Partial<ScheduleRule>, from: string): string[] =>
  nextWindows(scheduleOf(change), Date.parse(from), 2).map(
    (one) => `${utc(one.opensWallMs)} ${utc(one.closesWallMs)}`,
  );

test('windows follow the clocks of their zone, and keep out of quiet days', () => {
  assert.deepEqual(windowsOf({}, '2024-03-30T00:00Z'), [
    '03-30T01:00 03-30T03:00',
    '03-31T01:00 03-31T02:00',
  ]);
  assert.equal(windowsOf({ untilMinute: 180 }, '2024-03-30T00:00Z')[1], '04-01T00:00 04-01T01:00');
  const overnight = { fromMinute: 23 * 60, untilMinute: 60, quietWeekdays: ['sat', 'sun'] } as const;
  assert.deepEqual(windowsOf(overnight, '2024-01-05T12:00Z'), [
    '01-05T22:00 01-05T23:00',
    '01-08T22:00 01-09T00:00',
  ]);
  const first = must(parseDate('2024-01-02'), 'a date');
  const sparse = { everyDays: 2, quietDays: [{ first, last: first + 2 }] };
  assert.deepEqual(windowsOf(sparse, '2024-01-01T00:00Z'), [
    '01-01T01:00 01-01T03:00',
    '01-05T01:00 01-05T03:00',
  ]);
});

test('a window stays due after it has closed, unless that was before the schedule was set', () => {
  const noon = Date.parse('2024-01-05T12:00Z');
  assert.equal(dateText(dueWindow(scheduleOf({}), noon)?.day ?? 0), '2024-01-05');
  assert.equal(dueWindow({ ...scheduleOf({}), setWallMs: noon - 1 }, noon), null);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { RotationTerms, StoredDrillReport } from '../../../src/core/state/rotations/report-state.ts';
import { adoptedGroup, type GroupTier, KEY } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';
import { IDC_A, IDC_B } from '../state/broker-set-fixture.ts';
import { command, NIGHTLY, scheduleRule, terms } from '../state/rotations/rotation-fixture.ts';

const DAY_MS = 86_400_000;

function propose(tier: GroupTier, said: Command): void {
  const { wallMs } = tier.tier.now;
  const reply = tier.ask({ type: 'propose', command: 'wallMs' in said ? { ...said, wallMs } : said });
  assert.ok(reply.ok, JSON.stringify(reply));
}

function steadyGroup(): GroupTier {
  const tier = adoptedGroup();
  tier.tier.run(3_000);
  return tier;
}

function rotating(given: RotationTerms = terms()): GroupTier {
  const tier = steadyGroup();
  propose(tier, command('rotation.begin', { terms: given }));
  return tier;
}

const reportOf = (tier: GroupTier): StoredDrillReport =>
  must(tier.state.reports.at(-1), 'a rotation was begun');
const rowOf = (tier: GroupTier) => must(tier.state.reportRows.get(KEY), 'the group takes part');
const stepsOf = (tier: GroupTier): string =>
  reportOf(tier)
    .steps.map(({ state }) => state)
    .join(' ');
const pauseOf = (tier: GroupTier) => reportOf(tier).pauses.find(({ endedWallMs }) => endedWallMs === null);

function holding(given: RotationTerms): GroupTier {
  const tier = rotating(given);
  tier.until(() => reportOf(tier).steps[1]?.state === 'running', 'the first hold');
  return tier;
}

function ends(tier: GroupTier, outcome: StoredDrillReport['outcome'], master = M): void {
  tier.until(() => tier.tier.leader() !== null && reportOf(tier).outcome !== 'running', 'the end', 120_000);
  assert.equal(reportOf(tier).outcome, outcome, JSON.stringify(reportOf(tier)));
  assert.deepEqual([tier.group.master, tier.state.idcStates.size], [master, 0]);
  assert.ok(tier.group.replicas.every(({ drainedBy }) => drainedBy === undefined));
}

test('a rotation takes the master out, holds, and brings back the very server that it was', () => {
  const tier = steadyGroup();
  // A return by the ordinary rule would choose a2, which comes first by name.
  propose(tier, command('rotation.begin'));
  ends(tier, 'completed');
  const { steps, pauses } = reportOf(tier);
  assert.deepEqual(
    steps.map(({ moved }) => moved),
    [1, 0, 1, 0, 0, 0],
  );
  assert.deepEqual(pauses, []);
  const hold = must(steps[1], 'a hold');
  assert.ok(Math.abs(Number(hold.endedWallMs) - Number(hold.startedWallMs) - 1_000) < 100);
  const { moves, lostBytes, incident } = rowOf(tier);
  assert.deepEqual([moves.map(({ to }) => to), lostBytes, incident], [[B1, M], 0n, null]);
  assert.deepEqual(
    moves.map(({ recordId }) => recordId),
    tier.history.slice(-2).map(({ id }) => id),
  );
  assert.equal(tier.state.evacuatedFrom.size, 0);
});

test('a report has the time for which a move held writes, and none where another leader began it', () => {
  const tier = steadyGroup();
  tier.lagAtHold(B1);
  propose(tier, command('rotation.begin'));
  tier.until(
    () =>
      tier.state.drillMoves.get(KEY)?.attempts === 1 && tier.state.drillMoves.get(KEY)?.state === 'waiting',
    'a try failed',
  );
  const heldMs = rowOf(tier).moves[0]?.heldMs ?? 0;
  assert.ok(heldMs >= 1_200 && heldMs < 1_400, `${heldMs} ms`);
  tier.until(() => tier.state.drillMoves.get(KEY)?.state === 'moving', 'the second try');
  const { leader } = tier;
  tier.tier.run(100);
  tier.tier.crash(leader);
  tier.servers.of(B1).lags = false;
  ends(tier, 'completed');
  assert.equal(rowOf(tier).moves[0]?.heldMs, null);
});

test('a slave that dies pauses it with the reason, and it goes on by itself once that one is back', () => {
  const tier = steadyGroup();
  tier.servers.kill(A2);
  tier.tier.run(1_500);
  propose(tier, command('rotation.begin'));
  tier.until(() => pauseOf(tier) !== undefined, 'a pause');
  assert.deepEqual(
    [pauseOf(tier)?.cause, pauseOf(tier)?.detail],
    ['failure', 'a2 of main/orders does not follow its master'],
  );
  tier.tier.run(20_000);
  assert.equal(reportOf(tier).steps[0]?.state, 'waiting');
  tier.servers.restart(A2);
  ends(tier, 'completed');
  assert.equal(reportOf(tier).pauses[0]?.endedBy, 'pollux');
});

test('a slave that stays behind pauses it, and without resumeAfterMs only an operator ends that', () => {
  const tier = holding(
    terms({ idcs: [IDC_B], holdMs: 10_000, guards: { lagBytes: 100, resumeAfterMs: null } }),
  );
  tier.servers.of(A2).lags = true;
  tier.servers.write(2_048n);
  tier.until(() => pauseOf(tier) !== undefined, 'a pause');
  assert.deepEqual(
    [pauseOf(tier)?.cause, pauseOf(tier)?.detail],
    ['lag', 'a2 of main/orders is 2 KiB behind its master'],
  );
  tier.servers.of(A2).lags = false;
  tier.servers.write();
  tier.tier.run(30_000);
  assert.equal(pauseOf(tier)?.cause, 'lag');
  propose(tier, command('rotation.resume'));
  ends(tier, 'completed');
  assert.ok((reportOf(tier).steps[1]?.pausedMs ?? 0) >= 30_000);
});

test('a move that holds writes for longer than allowed pauses it', () => {
  const tier = steadyGroup();
  tier.lagAtHold(B1);
  propose(tier, command('rotation.begin', { terms: terms({ guards: { stallMs: 500 } }) }));
  tier.until(() => pauseOf(tier) !== undefined, 'a pause');
  assert.equal(pauseOf(tier)?.cause, 'stall');
  assert.match(pauseOf(tier)?.detail ?? '', /^main\/orders acknowledged nothing for (\d{3} ms|1\.\d s)$/);
});

test('a pause of a minute raises an alert whose way out works, and a long hold raises none', () => {
  const tier = holding(terms({ holdMs: 600_000 }));
  const stalled = (): string[] =>
    tier.tier
      .loop(tier.leader)
      .alerts()
      .flatMap(({ name, message }) => (name === 'procedureStalled' ? message : []));
  tier.tier.run(65_000);
  propose(tier, command('rotation.pause'));
  tier.tier.run(55_000);
  assert.deepEqual(stalled(), []);
  tier.tier.run(7_000);
  assert.match(
    stalled().join(),
    /paused by eve, and waits for `pollux drill resume`: lunch\. End the rotation with `pollux drill abort`/,
  );
  propose(tier, command('rotation.abort'));
  ends(tier, 'aborted');
  tier.tier.run(1_000);
  assert.deepEqual(stalled(), []);
});

test('a failover pauses it, is named in the report, and lets the drained slaves join again', () => {
  const tier = holding(terms({ idcs: [IDC_B], holdMs: 60_000 }));
  tier.tier.run(3_000);
  tier.servers.kill(M);
  tier.until(() => tier.group.master === A2 && pauseOf(tier) !== undefined, 'a failover and a pause');
  assert.match(pauseOf(tier)?.detail ?? '', /^main\/orders failed over \(pollux history show /);
  assert.ok(tier.group.replicas.every(({ drainedBy }) => drainedBy === undefined));
});

test('the servers of the evacuated IDC may be switched off during its hold', () => {
  const tier = holding(terms({ holdMs: 20_000 }));
  tier.tier.run(3_000);
  for (const id of [M, A2]) tier.servers.kill(id);
  tier.tier.run(25_000);
  assert.deepEqual([stepsOf(tier).split(' ')[2], reportOf(tier).pauses], ['running', []]);
  for (const id of [M, A2]) tier.servers.restart(id);
  ends(tier, 'completed');
});

test('a pause that lasts too long turns it back', () => {
  const tier = holding(terms({ holdMs: 60_000, guards: { resumeAfterMs: null, giveUpAfterMs: 5_000 } }));
  const stop = {
    scope: { kind: 'all' },
    by: 'ann',
    reason: 'cables',
    sinceWallMs: 1,
    untilWallMs: null,
  } as const;
  propose(tier, { type: 'automatic.stop', stop });
  tier.until(() => reportOf(tier).abort !== null, 'it turns back');
  assert.equal(
    reportOf(tier).abort?.reason,
    'it was paused for 5.0 s: automatic action is stopped by ann (cables)',
  );
  propose(tier, { type: 'automatic.resume', scope: { kind: 'all' }, by: 'ann', wallMs: 1 });
  ends(tier, 'aborted');
});

test('an abort brings the master back, unless it is to stay; the IDC is open either way', () => {
  const back = holding(terms({ holdMs: 60_000 }));
  propose(back, command('rotation.abort'));
  ends(back, 'aborted');
  assert.equal(stepsOf(back), 'completed aborted completed skipped skipped skipped');
  const staying = holding(terms({ holdMs: 60_000 }));
  propose(staying, command('rotation.abort', { stay: true }));
  ends(staying, 'aborted', B1);
  assert.equal(staying.state.evacuatedFrom.get(KEY), IDC_A);
});

test('a rule of return brings no master back while a rotation runs', () => {
  const tier = holding(terms({ idcs: [IDC_B], holdMs: 15_000 }));
  const rule = { preferredIdc: IDC_B, returnAfterMs: 1_000 };
  propose(tier, { type: 'return.setRule', scope: { kind: 'all' }, rule, by: 'eve', wallMs: 1 });
  tier.until(() => reportOf(tier).steps[2]?.state === 'completed', 'the return');
  assert.equal(tier.group.master, M);
});

/** A window that opens with the next full minute. */
function scheduled(minutes: number, given: RotationTerms = terms()): GroupTier {
  const tier = steadyGroup();
  const fromMinute = Math.floor((tier.tier.now.wallMs % DAY_MS) / 60_000) + 1;
  const rule = scheduleRule({ fromMinute, untilMinute: fromMinute + minutes, terms: given });
  propose(tier, command('schedule.set', { rule }));
  return tier;
}

const progressOf = (tier: GroupTier) => must(tier.state.schedules.get(NIGHTLY), 'it was set').progress;

test('a schedule runs once in its window, whoever leads', () => {
  const tier = scheduled(2);
  const former = tier.leader;
  tier.tier.crash(former);
  tier.tier.run(3_000);
  tier.tier.start(former);
  tier.until(() => tier.state.reports.length > 0, 'it begins', 70_000);
  assert.ok(reportOf(tier).startedWallMs % 60_000 < 3_000, 'soon after the window opened');
  ends(tier, 'completed');
  tier.tier.input(tier.leader, { kind: 'handOver' });
  tier.tier.run(30_000);
  assert.deepEqual([tier.state.reports.length, progressOf(tier).last?.rotationId], [1, reportOf(tier).id]);
});

test('a schedule does not begin while a node is missing', () => {
  const tier = scheduled(1);
  const missing = tier.tier.follower();
  tier.tier.crash(missing);
  tier.until(() => progressOf(tier).last !== null, 'it is missed', 130_000);
  assert.deepEqual(
    [tier.state.reports.length, progressOf(tier).last?.detail],
    [0, `node ${missing} is missing`],
  );
});

test('a window in which the tier is never well is called missed, with the reason', () => {
  const tier = scheduled(1);
  tier.servers.kill(A2);
  tier.until(() => progressOf(tier).last !== null, 'it is missed', 130_000);
  assert.equal(progressOf(tier).last?.detail, 'a2 of main/orders does not follow its master');
  assert.deepEqual([tier.state.reports.length, progressOf(tier).lastRunDay], [0, null]);
});

test('a guard’s pause turns back before the window closes; under an operator’s pause only the IDC is opened', () => {
  for (const [cause, master] of [
    ['lag', M],
    ['operator', B1],
  ] as const) {
    const tier = scheduled(1, terms({ holdMs: 5_000, guards: { resumeAfterMs: null } }));
    tier.until(() => tier.state.reports.at(-1)?.steps[1]?.state === 'running', 'the hold', 70_000);
    propose(tier, command('rotation.pause', { rotationId: reportOf(tier).id, cause }));
    ends(tier, 'aborted', master);
    assert.match(
      reportOf(tier).abort?.reason ?? '',
      cause === 'lag' ? /^its window closes in 1\d\.\d s$/ : /has closed$/,
    );
  }
});

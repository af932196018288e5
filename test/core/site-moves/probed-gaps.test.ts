/**
 * Tests how the leader uses the nodes' probe writes during a drill: for the start and the end of a move, for pausing a
 * rotation, and for the write gaps in the drill's report.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Measurement } from '../../../src/core/leader/move-probes.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { reportView } from '../../../src/http/endpoints/report-views.ts';
import { reportContent } from '../../../src/reports/content.ts';
import { adoptedGroup, type GroupTier, KEY, NODES } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';
import { IDC_A, IDC_B, registration } from '../state/broker-set-fixture.ts';
import { drillBegin } from '../state/ledger.ts';
import { command, terms } from '../state/rotations/rotation-fixture.ts';

const REFUSED = { lastEpoch: 1, error: 'NOREPLICAS', openMs: 6_000, longestMs: 6_000 };

function propose(tier: GroupTier, said: Command): void {
  const { wallMs } = tier.tier.now;
  const reply = tier.ask({ type: 'propose', command: 'wallMs' in said ? { ...said, wallMs } : said });
  assert.ok(reply.ok, JSON.stringify(reply));
}

const moveOf = (tier: GroupTier) => must(tier.state.drillMoves.get(KEY), 'the group takes part');
const reportOf = ({ state }: GroupTier) => reportView(state, must(state.reports.at(-1), 'a drill was begun'));

function moving(begin: Command = drillBegin()): GroupTier {
  const tier = adoptedGroup();
  // A broker set is registered, because a tier without topics and broker sets expects no probes.
  propose(tier, registration(1));
  tier.tier.probesMoves = true;
  for (const node of NODES) {
    tier.tier.crash(node);
    tier.tier.start(node);
  }
  tier.tier.run(8_000);
  propose(tier, begin);
  tier.until(() => tier.state.drillMoves.get(KEY)?.state === 'moving', 'the move');
  return tier;
}

/** A text is the error of probes that were never acknowledged. */
type Probed = Partial<Measurement> | string | null;

/** The nodes of both IDCs report these measurements twice a second. */
function report(tier: GroupTier, forMs: number, inA: Probed, inB: Probed = inA): void {
  const drillId = must(tier.state.drills.at(-1), 'a drill was begun').id;
  const acknowledged = { firstEpoch: 1, lastEpoch: 2, longestMs: 50, openMs: 0, error: null };
  for (let passedMs = 0; passedMs < forMs; passedMs += 500) {
    for (const [node, probed] of Object.entries({ 'pollux-a': inA, 'pollux-b': inB })) {
      const results = [
        typeof probed === 'string'
          ? { row: KEY, measurement: null, error: probed }
          : { row: KEY, measurement: probed && { ...acknowledged, ...probed } },
      ];
      tier.tier.ask(nodeName(node), { type: 'moveProbes', node: nodeName(node), drillId, results });
    }
    tier.tier.run(500);
  }
}

test('a move begins after the first probes, and ends once the new master acknowledges both IDCs', () => {
  const tier = moving();
  tier.tier.run(2_000);
  assert.equal(tier.group.master, M);
  report(tier, 500, { lastEpoch: 1 });
  assert.equal(tier.group.master, B1);
  report(tier, 12_000, REFUSED, { longestMs: 80 });
  assert.equal(moveOf(tier).state, 'moving');
  assert.match(moveOf(tier).detail, /no probe write from idc-a for 6\.0 s: NOREPLICAS$/);
  report(tier, 3_000, { longestMs: 12_100 }, { longestMs: 80 });
  assert.equal(reportOf(tier).state, 'completed');
  assert.deepEqual(reportOf(tier).groups[0]?.gaps, [
    { idc: IDC_A, longestMs: 12_100, source: 'tier', isProbed: true },
    { idc: IDC_B, longestMs: 80, source: 'tier', isProbed: true },
  ]);
});

test('without probes from before the move, the gap is the time for which writes were held', () => {
  const silent = moving();
  silent.tier.run(10_000);
  const late = moving();
  report(late, 6_000, null, { firstEpoch: 2, longestMs: 9_999 });
  for (const tier of [silent, late]) {
    const { state, groups } = reportOf(tier);
    const longestMs = groups[0]?.moves[0]?.heldMs;
    assert.equal(state, 'completed');
    assert.deepEqual(
      groups[0]?.gaps,
      [IDC_A, IDC_B].map((idc) => ({ idc, longestMs, source: 'tier' })),
    );
  }
});

test('a move whose probes all fail has no gap, and its report says why', () => {
  const tier = moving();
  report(tier, 8_000, 'NOPERM');
  const content = reportContent(reportOf(tier));
  assert.equal(content.figures[1]?.value.text, 'not measured');
  assert.match(
    JSON.stringify(content),
    /in step 1 was not measured, because the probe writes from idc-a failed \(NOPERM\)/,
  );
});

test('without probes, a move fails if the servers show that the new master takes no writes', () => {
  const tier = moving();
  tier.until(() => tier.group.master === B1 && tier.group.phase.kind === 'active', 'the new master');
  for (const id of [M, A2, B1]) tier.servers.kill(id);
  report(tier, 65_000, null);
  assert.equal(moveOf(tier).state, 'failed');
  assert.equal(reportOf(tier).totals.longestGapMs, null);
});

test('the gap of a measured move does not stand in for that of an unmeasured one', () => {
  const tier = moving();
  report(tier, 8_000, { longestMs: 1_300 });
  const measured = reportOf(tier);
  const { figures } = reportContent({ ...measured, totals: { ...measured.totals, longestGapMs: null } });
  assert.equal(figures[1]?.value.text, 'not measured');
});

test('a new leader waits for the reports, and records the whole gap', () => {
  const tier = moving();
  report(tier, 4_000, REFUSED);
  const former = tier.leader;
  tier.tier.input(former, { kind: 'handOver' });
  tier.until(() => (tier.tier.leader() ?? former) !== former, 'another leader');
  tier.tier.run(2_800);
  report(tier, 4_000, { longestMs: 8_000 });
  assert.equal(reportOf(tier).totals.longestGapMs, 8_000);
});

test('a master that never takes writes fails its row, with a lower bound as its gap, and can be returned', () => {
  const tier = moving();
  report(tier, 33_000, REFUSED);
  assert.equal(moveOf(tier).state, 'failed');
  assert.match(
    reportOf(tier).headline,
    /^Incomplete: the evacuation of idc-a left a group that took no writes/,
  );
  assert.equal(reportContent(reportOf(tier)).figures[1]?.value.text, 'at least 6.0 s');
  assert.equal(tier.state.evacuatedFrom.get(KEY), IDC_A);
});

test('an abort ends the wait for a master that takes no writes', () => {
  const tier = moving();
  report(tier, 12_000, REFUSED);
  propose(tier, { type: 'drill.abort', idc: IDC_A, by: 'eve', wallMs: 0 });
  report(tier, 1_000, REFUSED);
  assert.equal(reportOf(tier).state, 'aborted');
});

test('a rotation is paused for as long as probe writes are refused', () => {
  const tier = moving(command('rotation.begin', { terms: terms({ holdMs: 60_000 }) }));
  report(tier, 3_000, { ...REFUSED, openMs: 4_900 });
  assert.equal(reportOf(tier).pause, null);
  report(tier, 10_000, REFUSED);
  assert.equal(reportOf(tier).pause?.cause, 'stall');
  assert.match(reportOf(tier).headline, /^Paused: main\/orders has acknowledged no probe write from idc-a/);
  report(tier, 10_000, { longestMs: 13_000 });
  assert.equal(reportOf(tier).state, 'running');
  assert.equal(reportOf(tier).pauses.length, 1);
});

/** The history of suspicions that moved nothing: one record a doubt, lines that become rarer, no flood. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { addStep } from '../../../../../src/core/failover/redis/detection/records.ts';
import { LIMITS } from '../../../../../src/core/primitives/limits.ts';
import type { HistoryRecord } from '../../../../../src/core/state/state.ts';
import { adoptedGroup, type GroupTier, KEY, NODES } from '../adopted-group.ts';
import { A2, B1, M } from '../fake-servers.ts';
import { leadingContext } from '../leading-context.ts';

describe('suspicion notes', () => {
  const steps = (tier: GroupTier): string[] => (tier.notes.at(-1)?.steps ?? []).map(({ step }) => step);

  /** The leader alone does not see the master for as long as `forMs`. */
  function hideMaster(tier: GroupTier, forMs: number): void {
    tier.servers.of(M).unreachableFrom.add(tier.leader);
    for (let waited = 0; waited < forMs; waited += 100) {
      tier.servers.write(14n);
      tier.tier.run(100);
    }
    tier.servers.of(M).unreachableFrom.clear();
    tier.tier.run(1_000);
  }

  test('a master that only the leader cannot see is refuted, and the record names who saw it when', () => {
    const tier = adoptedGroup();
    tier.servers.idle = true;
    tier.servers.of(M).unreachableFrom.add(tier.leader);
    tier.until(() => tier.notes.length > 0, 'a note', 6_000);
    const [note] = tier.notes;
    assert.ok(note !== undefined);
    assert.deepEqual([note.outcome, note.from, note.to, note.by], ['refuted', M, null, 'pollux']);
    const alive = note.evidence.filter(({ verdict }) => verdict === 'alive');
    assert.ok(alive.length > 0);
    assert.match(alive[0]?.detail ?? '', /answers as master/);
    assert.match(note.evidence[0]?.detail ?? '', /suspected: nothing heard/);
    assert.ok(alive.every(({ wallMs }) => wallMs >= (note.evidence[0]?.wallMs ?? 0)));
  });

  test('a doubt that lasts fills lines that become rarer, not records', () => {
    const tier = adoptedGroup();
    tier.servers.idle = true;
    tier.servers.of(M).unreachableFrom.add(tier.leader);
    tier.tier.run(120_000);
    assert.equal(tier.notes.length, 1);
    assert.deepEqual(new Set(steps(tier)), new Set(['refuted']));
    assert.ok(steps(tier).length >= 3 && steps(tier).length <= 5, `${steps(tier).length} lines`);
    assert.match(tier.notes.at(-1)?.steps.at(-1)?.detail ?? '', /\d+ more rounds since the line before/);
  });

  test('a network that flaps writes no more than that', () => {
    const tier = adoptedGroup();
    for (let flaps = 0; flaps < 40; flaps += 1) hideMaster(tier, 2_000);
    assert.ok(tier.notes.length <= 1, `${tier.notes.length} records`);
    assert.ok(steps(tier).length <= 5, `${steps(tier).length} lines`);
    assert.equal(tier.phase(), 'active 1');
  });

  test('a death that cannot be proven is a record with what was missing, what it may cost, and its end', () => {
    const tier = adoptedGroup();
    tier.servers.write(50n);
    tier.tier.run(500);
    tier.servers.kill(A2);
    tier.servers.of(M).state = 'hung';
    tier.until(() => tier.notes.at(-1)?.outcome === 'unprovable', 'a note', 6_000);
    const note = tier.notes.at(-1);
    assert.ok(note !== undefined);
    assert.equal(note.loss.predictedBytes, 0n);
    assert.match(note.steps.at(-1)?.detail ?? '', /a2: does not answer/);
    assert.deepEqual(
      note.candidates.map(({ replica, offset }) => [replica, offset]),
      [
        [B1, 150n],
        [M, null],
        [A2, null],
      ],
    );
    tier.servers.of(M).state = 'up';
    tier.tier.run(1_000);
    assert.deepEqual(steps(tier), ['unprovable', 'answersAgain']);
    assert.equal(tier.notes.length, 1);
  });

  test('the next leader goes on in the record of the last one', () => {
    const tier = adoptedGroup();
    tier.servers.kill(A2);
    tier.servers.of(M).state = 'hung';
    tier.until(() => tier.notes.at(-1)?.outcome === 'unprovable', 'a note', 6_000);
    const before = tier.leader;
    tier.tier.crash(before);
    tier.until(() => tier.tier.leader() !== null && tier.leader !== before, 'a leader', 10_000);
    tier.tier.run(60_000);
    assert.equal(tier.notes.length, 1);
  });

  test('a master on an idle stream that only its slaves hear is never failed over, wherever its pings fall', () => {
    for (let offsetMs = 0; offsetMs < 1_000; offsetMs += 100) {
      const tier = adoptedGroup();
      let nextPingMs = tier.tier.now.monotonicMs + offsetMs;
      // The slaves hear the master from time to time only: their last byte is as old as the last ping.
      tier.servers.idle = true;
      for (const node of NODES) tier.servers.of(M).unreachableFrom.add(node);
      for (let waited = 0; waited < 6_000; waited += 10) {
        if (tier.tier.now.monotonicMs >= nextPingMs) {
          tier.servers.write(14n);
          nextPingMs += 1_000;
        }
        tier.tier.run(10);
      }
      assert.equal(tier.phase(), 'active 1', `pings ${offsetMs} ms after the cut`);
    }
  });
});

describe('failover record', () => {
  const { lastRecord, state } = adoptedGroup();
  const context = leadingContext(() => state);
  const now = { monotonicMs: 1_000, wallMs: 0 };

  function added(record: HistoryRecord, detail: string, once: 'step' | 'line'): boolean {
    addStep(context, record, { step: 'putRight', detail, measuredLossBytes: null }, now, once);
    return context.takeEffects().length === 1;
  }

  const withSteps = (count: number): HistoryRecord => ({
    ...lastRecord,
    steps: Array.from({ length: count }, (_, at) => ({ step: 'putRight', wallMs: 0, detail: `${at}` })),
  });

  test('a step is added once, or once for each thing that it says', () => {
    assert.deepEqual([added(withSteps(0), '0', 'step'), added(withSteps(1), '1', 'step')], [true, false]);
    assert.deepEqual([added(withSteps(1), '1', 'line'), added(withSteps(1), '0', 'line')], [true, false]);
  });

  test('nothing is proposed for a record that has no room: it would be refused, at every look again', () => {
    assert.equal(added(withSteps(LIMITS.stepsPerRecord - 1), 'new', 'line'), true);
    assert.equal(added(withSteps(LIMITS.stepsPerRecord), 'new', 'line'), false);
  });
});

/** What operators are told where no promotion can be proven: everywhere the same, with a command to copy. */
describe('unprovable', () => {
  const SAYS =
    /sync set 1 of epoch 1 takes 1 of 2.*a2: does not answer.*Missing: m, a2\. Worst-case loss: 30 bytes .*pollux group failover orders --unsafe --reason ".*" --cluster main$/;

  /** m dies with 30 bytes that b1, which lags, does not have; a2, which has them, is gone too. */
  function stranded(): GroupTier {
    const tier = adoptedGroup();
    tier.servers.of(B1).lags = true;
    tier.servers.write(30n);
    tier.tier.run(500);
    tier.servers.kill(A2);
    tier.servers.of(M).state = 'hung';
    tier.until(() => tier.alerts.includes('unprovable'), 'alert', 6_000);
    return tier;
  }

  const force = (tier: GroupTier, unsafe: boolean, note?: string) =>
    tier.ask({ type: 'failover', group: KEY, to: null, unsafe, by: 'eve', note });

  test('alert and refusal name who is missing, the worst case and the command; the history cuts no command', () => {
    const tier = stranded();
    assert.match(tier.alert('unprovable'), SAYS);
    const refused = force(tier, false);
    assert.ok(!refused.ok);
    assert.equal(refused.refusal.code, 'unprovable');
    assert.match(refused.refusal.message, SAYS);
    const note = tier.notes.at(-1);
    assert.equal(note?.outcome, 'unprovable');
    assert.equal(note?.loss.predictedBytes, 30n);
    assert.match(note?.steps.at(-1)?.detail ?? '', /Missing: m, a2\. Worst-case loss: 30 bytes .*\.$/);
  });

  test('whoever forces it stands in the record with the reason, beside what was predicted and what was measured', () => {
    const tier = stranded();
    assert.equal(force(tier, true, 'the rack is gone').ok, true);
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 5_000);
    const forced = tier.lastRecord;
    assert.deepEqual([forced.by, forced.to, forced.outcome], ['eve', B1, 'completed']);
    assert.equal(forced.steps[0]?.detail, 'operatorFailover, unsafe by operator, the rack is gone');
    assert.deepEqual(forced.loss, { predictedBytes: 30n, measuredBytes: null });
    assert.equal(tier.notes.at(-1)?.outcome, 'carriedOut');
    assert.match(tier.notes.at(-1)?.steps.at(-1)?.detail ?? '', new RegExp(forced.id));
    tier.servers.of(M).state = 'up';
    tier.until(() => tier.lastRecord.loss.measuredBytes !== null, 'the old master is measured', 5_000);
    assert.deepEqual(tier.lastRecord.loss, { predictedBytes: 30n, measuredBytes: 30n });
    const fenced = tier.lastRecord.steps.find(({ step }) => step === 'oldMasterFenced');
    assert.match(
      fenced?.detail ?? '',
      /30 bytes that its successor lacks.*acknowledged writes may be among them/,
    );
  });

  test('an empty server has to be named while the servers that may hold the data are down', () => {
    const tier = adoptedGroup();
    tier.servers.kill(A2);
    tier.until(() => tier.members.join() === 'b1' && tier.group.syncSets.length === 1, 'a2 is out', 10_000);
    for (const id of [M, B1]) tier.servers.kill(id);
    tier.servers.restart(A2);
    const holds =
      /a2 is empty, and m or b1 may hold the data: a2 \(not in the last sync set\) holds 0 keys.*pollux group failover orders --unsafe --to SERVER --reason/;
    tier.until(() => tier.alerts.includes('unprovable'), 'alert', 6_000);
    tier.until(() => holds.test(tier.alert('unprovable')), 'the choice is explained', 6_000);
    const refused = force(tier, true);
    assert.ok(!refused.ok);
    assert.deepEqual(
      [refused.refusal.code, refused.refusal.field, refused.refusal.expected],
      ['unprovable', 'to', 'a2'],
    );
    assert.match(refused.refusal.message, holds);
    assert.equal(tier.phase(), 'active 1');
    assert.equal(tier.ask({ type: 'failover', group: KEY, to: A2, unsafe: true, by: 'eve' }).ok, true);
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 5_000);
    assert.deepEqual([tier.group.master, tier.group.retained?.replicas], [A2, [M, B1]]);
  });

  test('a group that was fenced and cannot be proven says so in its record, and to whoever asks for a move', () => {
    const tier = adoptedGroup();
    tier.servers.kill(A2);
    tier.servers.kill(M);
    tier.until(() => tier.alerts.includes('unprovable') && tier.phase() === 'fencing 2', 'fenced', 6_000);
    tier.tier.run(500);
    const step = tier.lastRecord.steps.filter(({ step: name }) => name === 'unprovable');
    assert.equal(step.length, 1);
    assert.match(
      step[0]?.detail ?? '',
      /m: does not answer; a2: does not answer.*pollux group failover orders --unsafe/,
    );
    const refused = force(tier, false);
    assert.ok(!refused.ok);
    assert.equal(refused.refusal.code, 'unprovable');
    assert.match(refused.refusal.message, /Missing: a2, m\. Worst-case loss: 0 bytes/);
  });

  test('after a proven failover the tail of the old master is none that was acknowledged', () => {
    const tier = adoptedGroup();
    for (const id of [A2, B1]) tier.servers.of(id).lags = true;
    tier.servers.write(30n);
    tier.servers.of(M).state = 'hung';
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 5_000);
    assert.equal(tier.lastRecord.loss.predictedBytes, 0n);
    tier.servers.of(M).state = 'up';
    tier.until(() => tier.lastRecord.loss.measuredBytes !== null, 'the old master is measured', 5_000);
    assert.equal(tier.lastRecord.loss.measuredBytes, 30n);
    const fenced = tier.lastRecord.steps.find(({ step }) => step === 'oldMasterFenced');
    assert.match(fenced?.detail ?? '', /none of it acknowledged under the policy/);
  });

  test('an old master under another replication id cannot be measured, and nothing is claimed of it', () => {
    const tier = adoptedGroup();
    tier.servers.kill(M);
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 5_000);
    tier.servers.restart(M);
    const line = () => tier.lastRecord.steps.find(({ step }) => step === 'oldMasterFenced');
    tier.until(() => line() !== undefined, 'the old master is fenced', 5_000);
    assert.match(line()?.detail ?? '', /another replication id.*cannot be measured/);
    assert.equal(tier.lastRecord.loss.measuredBytes, null);
  });
});

/** Tests planned moves of RocketMQ masters that still acknowledge their in-flight sends while they step down. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { AUTHOR, registration } from '../../state/broker-set-fixture.ts';
import { drillBegin } from '../../state/ledger.ts';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import type { FakeBroker } from './fake-brokers.ts';

const busy = (closing: FakeBroker['closing'] = { kind: 'acknowledged' }): BrokerTier =>
  new BrokerTier([IDC_A, IDC_B]).with({ isBusy: true, closing }).begin();

/** Waits for the end of the drill, and returns its outcome and the loss that it reports. */
function ending(world: BrokerTier) {
  world.until(
    () => world.tier.leader() !== null && world.state.drills.at(-1)?.outcome !== 'running',
    'the end',
    240_000,
  );
  return [world.state.drills.at(-1)?.outcome, [...world.state.reportRows.values()][0]?.lostBytes];
}

/** Makes the master ignore its role change for `forMs` after it was closed to producers. */
function delayStepDown(world: BrokerTier, forMs: number): void {
  const master = world.broker(1);
  const answer = master.answer.bind(master);
  master.pollMs = 3_600_000;
  master.answer = (ask) => (ask.kind === 'changeRole' ? { kind: 'silent', waitedMs: 1 } : answer(ask));
  world.commit(drillBegin());
  world.until(() => master.closedForMs > 0, 'the closure');
  world.run(forMs);
  master.answer = answer;
}

test('a drill closes the master until it has stepped down, and reports no loss', () => {
  const world = busy();
  delayStepDown(world, 1_000);
  assert.deepEqual([...ending(world), world.broker(1).closedForMs], ['completed', 0n, 0]);
  world.judge();
});

test("an operator's election closes the master too", () => {
  const world = busy();
  assert.ok(world.elect(2).ok);
  world.until(() => world.isWhole() && world.broker(1).closedForMs === 0, 'reopened', 5_000);
  world.judge();
});

test('a master that cannot be closed moves, and the loss is unknown', () => {
  const world = busy({ kind: 'refused', error: 'no permission' });
  world.commit(drillBegin());
  assert.deepEqual(ending(world), ['completed', null]);
  assert.match(world.state.brokerSetHistory.at(-1)?.steps[0]?.detail ?? '', /not be closed.*no permission/);
  assert.throws(() => world.judge(), /in flight was acknowledged and is lost/);
});

test('a master that somebody reopens before it steps down leaves the loss unknown', () => {
  const world = busy();
  delayStepDown(world, 1_000);
  world.broker(1).closedForMs = 0;
  assert.deepEqual(ending(world), ['completed', null]);
});

test('a closure that expires before the master steps down leaves the loss unknown', () => {
  const world = busy();
  delayStepDown(world, LIMITS.masterClosedMs + 1_000);
  assert.deepEqual(ending(world), ['completed', null]);
});

test('a slave that does not catch up is not elected, and the master is reopened at once', () => {
  const world = busy({ kind: 'answeredError', code: 0, remark: 'it lags' });
  const reply = world.elect(2);
  assert.equal(reply.ok || reply.refusal.code, 'notCaughtUp');
  world.until(() => world.broker(1).closedForMs === 0, 'reopened', 500);
  assert.equal(world.set.master, 1);
});

test('an abort during the closure elects no broker', () => {
  const world = busy(null);
  world.commit(drillBegin());
  world.until(() => world.broker(1).closedForMs > 0, 'the closure');
  world.commit({ type: 'drill.abort', idc: IDC_A, ...AUTHOR });
  assert.deepEqual([...ending(world), world.set.master], ['aborted', 0n, 1]);
});

test('a master that dies during its closure is replaced without waiting for it', () => {
  const world = busy(null);
  world.commit(drillBegin());
  world.until(() => world.broker(1).closedForMs > 0, 'the closure');
  world.kill(1);
  world.until(() => world.set.master === 2, 'the failover', 5_000);
  world.judge();
});

test('the settings of a master up to 5.3.3 are not touched', () => {
  const world = busy().with({ isBusy: false });
  const { cluster, name } = world.set;
  world.commit(registration(1, { cluster, name, brokerId: 0, site: IDC_A, version: 479 }));
  assert.ok(world.elect(2).ok);
  assert.ok(!world.asked.some((one) => one.endsWith('closeMaster')));
});

/** The time at which an election's record ends, against the first message that the new master acknowledges. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TAKES_WRITES } from '../../../../src/core/primitives/stored-details.ts';
import type { BrokerTier } from './broker-tier.ts';
import { loseIdcA, notePlugIn, recordedWorld, setOnShortage } from './recorded-brokers.ts';

const endsOf = ({ state }: BrokerTier): number[] =>
  state.brokerSetHistory.at(-1)?.steps.flatMap(({ step, wallMs }) => (step === TAKES_WRITES ? wallMs : [])) ??
  [];

function electSurvivor(world: BrokerTier): BrokerTier {
  loseIdcA(world);
  world.until(() => world.set.master === 3, 'the election');
  return world;
}

function endsWithNextWrite(world: BrokerTier, toleranceMs: number): void {
  const { size } = world.acknowledged;
  world.until(() => world.acknowledged.size > size, 'a write', 30_000);
  const { wallMs } = world.tier.now;
  world.run(5_000);
  const [endWallMs = Infinity, ...others] = endsOf(world);
  assert.ok(Math.abs(endWallMs - wallMs) <= toleranceMs, `recorded ${endWallMs - wallMs} ms after the write`);
  assert.deepEqual(others, []);
}

test('a lone master that may write alone ends the failover with its role', () => {
  endsWithNextWrite(electSurvivor(recordedWorld([2, 2, 1])), 300);
});

test('a master that needs a slave ends the failover when one has joined, also under a later leader', () => {
  const world = electSurvivor(recordedWorld([1, 1, 2]));
  world.run(40_000);
  world.heal();
  world.run(3_000);
  const before = world.leader;
  world.tier.input(before, { kind: 'handOver' });
  world.run(3_000);
  assert.notEqual(world.leader, before);
  assert.deepEqual(endsOf(world), []);
  world.broker(2).restart();
  endsWithNextWrite(world, 300);
});

test("the master's heartbeats show writes that its recorded settings do not allow", () => {
  const world = electSurvivor(recordedWorld([2, 2, 2]));
  world.run(10_000);
  world.broker(3).minInSyncReplicas = 1;
  endsWithNextWrite(world, 1_500);
});

test('under block, the failover lasts until the policy lets the plug-in take writes', () => {
  const world = recordedWorld([1, 1, 1]);
  notePlugIn(world, 3);
  setOnShortage(world, 'block');
  world.broker(3).minInSyncReplicas = 2;
  electSurvivor(world).run(10_000);
  assert.deepEqual(endsOf(world), []);
  setOnShortage(world, 'degrade');
  world.broker(3).minInSyncReplicas = 1;
  endsWithNextWrite(world, 1_200);
});

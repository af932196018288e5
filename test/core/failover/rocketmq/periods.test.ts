/** Brokers whose `broker.conf` names other periods than the defaults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  detectionTimeMs,
  periodOf,
  type Rhythm,
  withBeat,
} from '../../../../src/core/failover/rocketmq/periods.ts';
import { A, B, BrokerTier, IDC_A, IDC_B, NODES, W } from './broker-tier.ts';
import { OBSTACLES } from './fake-brokers.ts';

const SITES = [IDC_A, IDC_A, IDC_B] as const;
const measured = (...beatsMs: number[]): number | null =>
  periodOf(beatsMs.reduce<Rhythm | null>(withBeat, null));

test('a period is not misled by jitter, by the heartbeat out of turn at a start, or by a pause and its burst', () => {
  assert.equal(measured(0, 1_003, 1_998, 3_010), 1_000);
  assert.equal(measured(0, 700), null);
  assert.equal(measured(0, 700, 5_700), 5_000);
  assert.equal(measured(0, 1_000, 2_000, 3_000, 9_500, 9_501, 9_502, 9_503, 9_504, 9_505, 10_000), 1_000);
  assert.equal(measured(0, 5_000, 10_000, 31_000, 31_001, 31_002, 31_003, 35_000), 5_000);
});

test('detection takes what is set, or the shorter time-out of the broker, and three heartbeats at least', () => {
  const detection = (heartbeatMs: number | null, timeoutMs = 10_000): number =>
    detectionTimeMs(3_000, { heartbeatMs, timeoutMs, rolePollMs: null });
  assert.deepEqual([detection(1_000), detection(200), detection(200, 1_500)], [3_000, 3_000, 1_500]);
  assert.deepEqual([detection(5_000), detection(1_000, 1_500), detection(null)], [15_000, 3_000, 10_000]);
});

test('a master with a heartbeat every five seconds outlasts short pauses, and is replaced after three are missing', () => {
  const world = new BrokerTier(SITES).with({ heartbeatMs: 5_000 }).begin();
  world.run(10_000);
  world.logged.length = 0;
  for (let pause = 0; pause < 12; pause += 1) {
    world.broker(1).state = 'silent';
    world.run(600);
    world.broker(1).state = 'up';
    world.run(1_700);
    assert.ok(
      world.isShownUp(world.broker(2).address),
      'the status shows a slave as up between its heartbeats',
    );
  }
  assert.equal(world.set.masterEpoch, 1);
  assert.ok(!world.logged.some((line) => line.endsWith('brokerSet.suspected')));
  world.run(10_000);
  world.broker(1).state = 'silent';
  const tookMs = world.until(() => world.set.masterEpoch === 2, 'elected', 17_000);
  assert.ok(tookMs >= 10_000, `${tookMs} ms`);
  world.judge();
});

test('rare heartbeats do not slow down the failover of a master that was killed', () => {
  const world = new BrokerTier(SITES).with({ heartbeatMs: 5_000 }).begin();
  world.kill(1);
  world.until(() => world.set.masterEpoch === 2, 'elected', 1_000);
});

test('a master with rare heartbeats that no node reaches outlasts a restart of the nodes, and fails over', () => {
  const world = new BrokerTier(SITES).with({ heartbeatMs: 5_000, obstacle: OBSTACLES.firewall }).begin();
  for (const node of NODES) world.tier.crash(node);
  for (const node of NODES) world.tier.start(node);
  world.run(20_000);
  assert.equal(world.set.masterEpoch, 1);
  world.kill(1);
  world.until(() => world.set.masterEpoch === 2, 'elected', 22_000);
  assert.notEqual(world.set.master, null);
});

test('an old master that asks for its role rarely is still left to its own question, and acknowledges nothing alone', () => {
  const world = new BrokerTier(SITES).with({ pollMs: 20_000 });
  const old = world.broker(1);
  // Brokers keep to one controller, and this model asks any.
  old.unreachableFrom.add(W).add(world.leader === A ? B : A);
  world.begin().run(65_000);
  old.unreachableFrom.clear();
  world.run(3_000);
  old.state = 'silent';
  world.until(() => world.set.masterEpoch === 2, 'elected');
  // It is back a little after one of its turns to ask.
  world.run(2_000);
  world.until(() => world.msToPoll(old) > 15_000, 'its turn is over', 20_000);
  old.state = 'up';
  world.until(() => world.isWhole(), 'whole', 60_000);
  world.judge();
});

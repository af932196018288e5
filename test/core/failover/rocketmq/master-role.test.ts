/** Tests a master that restarts before the nodes have replaced it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BrokerTier, NODES } from './broker-tier.ts';
import { OBSTACLES } from './fake-brokers.ts';
import { PLUG_IN, runningSet, STOCK } from './set-ups.ts';

/** Restarts the master and all nodes. The master loses its last `unflushed` messages. */
function cutPower(world: BrokerTier, unflushed = 0): void {
  const master = world.currentMaster;
  for (const node of NODES) world.tier.crash(node);
  world.kill(master.id);
  master.log.length -= unflushed;
  for (const node of NODES) world.tier.start(node);
  master.restart();
  // The new leader sends out the roles before any broker has contacted it.
  world.tier.run(2_500);
}

const EVERYTHING = { kind: 'all' } as const;

function pauseAutomation(world: BrokerTier): void {
  const stop = { scope: EVERYTHING, by: 'eve', reason: 'works', sinceWallMs: 1, untilWallMs: null };
  world.commit({ type: 'automatic.stop', stop });
}

test('a restarted master keeps its role in a new epoch, also under a pause or if it cannot be probed', () => {
  const paused = runningSet(STOCK);
  pauseAutomation(paused);
  for (const world of [runningSet(STOCK), paused, runningSet({ ...STOCK, obstacle: OBSTACLES.acl })]) {
    cutPower(world);
    world.untilWhole();
    assert.deepEqual([world.set.master, world.set.masterEpoch], [1, 2]);
    assert.deepEqual(world.broker(1).epochs[0], { epoch: 1, start: 0 });
    world.judge();
  }
});

test('a master that has lost unflushed messages gives way to a member that holds them', () => {
  const world = runningSet(PLUG_IN);
  const former = world.currentMaster.id;
  cutPower(world, 5);
  world.untilWhole();
  assert.notEqual(world.currentMaster.id, former);
  world.judge();
});

test('under a pause, such a set has no master until the pause ends', () => {
  const world = runningSet(PLUG_IN);
  pauseAutomation(world);
  cutPower(world, 5);
  world.run(10_000);
  assert.equal(world.set.master, null);
  assert.match(world.alertOf('automaticStopped') ?? '', /stopped by eve/);
  world.commit({ type: 'automatic.resume', scope: EVERYTHING, by: 'eve', wallMs: 2 });
  world.untilWhole();
  world.judge();
});

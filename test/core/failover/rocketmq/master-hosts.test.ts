/** A master whose host is lost is replaced within a second, and no shorter or one-sided fault causes an election. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { NodeName } from '../../../../src/core/primitives/identifiers.ts';
import { NAME } from './broker-signs.ts';
import { A, type BrokerTier, IDC_A, NODES } from './broker-tier.ts';
import { OBSTACLES } from './fake-brokers.ts';
import { HANDS_OVER, PLUG_IN, runningSet } from './set-ups.ts';

function cutMasterFrom(world: BrokerTier, nodes: readonly NodeName[]): void {
  for (const node of nodes) world.currentMaster.unreachableFrom.add(node);
}

function loseHost(world: BrokerTier): number {
  const { masterEpoch } = world.set;
  cutMasterFrom(world, NODES);
  return world.until(() => world.set.masterEpoch > masterEpoch, 'an election', 30_000);
}

function assertNoElection(world: BrokerTier): void {
  world.heal();
  world.broker(1).state = 'up';
  world.run(2_000);
  assert.equal(world.set.masterEpoch, 1);
}

describe('a lost host', () => {
  test('is replaced within a second', () => {
    const world = runningSet(HANDS_OVER);
    const tookMs = loseHost(world);
    assert.ok(tookMs <= 1_000, `${tookMs} ms`);
    world.heal();
    world.untilWhole();
    world.judge();
  });

  test('of the only member leaves the set without a master once, and not again and again', () => {
    const world = runningSet(HANDS_OVER);
    for (const id of [2, 3]) world.kill(id);
    world.until(() => world.set.syncStateSet.length === 1, 'the master is alone', 20_000);
    const { masterEpoch } = world.set;
    loseHost(world);
    world.run(5_000);
    assert.deepEqual([world.set.master, world.set.masterEpoch], [null, masterEpoch + 1]);
  });

  test('that takes the leader with it is replaced as soon as a new one leads', () => {
    const seeds = Array.from({ length: 6 }, (_, index) => index + 1);
    const worlds = seeds
      .map((seed) => runningSet(HANDS_OVER, undefined, seed))
      .filter(({ leader }) => leader === A);
    assert.ok(worlds.length > 0);
    for (const world of worlds) {
      world.cutSite(IDC_A);
      const tookMs = world.until(() => world.set.master === 3, 'an election');
      assert.ok(tookMs <= 1_500, `${tookMs} ms`);
    }
  });

  test("keeps the detection time without the current plug-in, behind a firewall, and with an operator's own time", () => {
    const ownTime = runningSet(HANDS_OVER);
    ownTime.commit({
      type: 'brokerSet.setPolicy',
      name: NAME,
      policy: null,
      onShortage: null,
      detectionMs: 4_000,
      by: 'eve',
      wallMs: 1,
    });
    for (const world of [
      runningSet(PLUG_IN),
      runningSet({ ...HANDS_OVER, obstacle: OBSTACLES.firewall }),
      ownTime,
    ]) {
      const tookMs = loseHost(world);
      assert.ok(tookMs >= 2_000, `${tookMs} ms`);
    }
  });

  test('has to be silent for 5 s after a failover, then for 10 s, and never for more than 20 s', () => {
    const world = runningSet(HANDS_OVER);
    const seconds = Array.from({ length: 5 }, () => {
      const tookMs = loseHost(world);
      world.heal();
      world.untilWhole();
      world.run(1_000);
      return tookMs / 1_000;
    });
    for (const [nth, expected] of [0.7, 5, 10, 20, 20].entries())
      assert.ok(Math.abs((seconds[nth] ?? 0) - expected) <= 1, seconds.join());
  });
});

describe('no election follows', () => {
  test('a loss of 400 ms in the network', () => {
    const world = runningSet(HANDS_OVER);
    for (let round = 0; round < 10; round += 1) {
      cutMasterFrom(world, NODES);
      world.run(400);
      world.heal();
      world.run(1_900);
    }
    assertNoElection(world);
  });

  test('a pause of the process for 2 s', () => {
    const world = runningSet(HANDS_OVER);
    world.run(1_000 - ((world.tier.now.monotonicMs + 100) % 1_000));
    world.broker(1).state = 'silent';
    world.run(2_000);
    assertNoElection(world);
  });

  test('a stall of all nodes during their checks', () => {
    const world = runningSet(HANDS_OVER);
    cutMasterFrom(world, NODES);
    world.run(200);
    for (let round = 0; round < 4; round += 1) {
      world.tier.pause(200);
      world.run(100);
    }
    assertNoElection(world);
  });

  test('a cut that leaves the master one node', () => {
    for (const kept of NODES) {
      const world = runningSet(HANDS_OVER);
      cutMasterFrom(
        world,
        NODES.filter((node) => node !== kept),
      );
      world.run(2_500);
      assertNoElection(world);
    }
  });
});

/** A running master passes its role on: when it is stopped, when it cannot go on, and when it is moved. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { BrokerTier } from './broker-tier.ts';
import { blockOnShortage, HANDS_OVER, PLUG_IN, runningSet } from './set-ups.ts';

const DISK_FULL = { kind: 'diskFull', detail: '' };
const LOG_DAMAGED = { kind: 'logDamaged', detail: '' };

const busySet = (): BrokerTier => runningSet({ ...HANDS_OVER, isBusy: true });
const brokenSends = (world: BrokerTier): number[] => world.brokers.map((broker) => broker.brokenSends);
const untilReplaced = (world: BrokerTier, id: number, limitMs: number): number =>
  world.until(() => world.broker(id).role === 'slave', `${id} is replaced`, limitMs);

describe('a stop', () => {
  test('of the master moves its role at once, with no send in flight and no alert', () => {
    const world = busySet();
    world.terminate(1);
    untilReplaced(world, 1, 300);
    world.run(3_000);
    assert.deepEqual([world.lastElection.reason, world.lastElection.to], ['handover', 2]);
    assert.equal(world.lastElection.predictedLossBytes, 0n);
    assert.deepEqual(brokenSends(world), [0, 0, 0]);
    assert.deepEqual(
      world.tier
        .loop(world.leader)
        .alerts()
        .filter(({ severity }) => severity === 'critical'),
      [],
    );
    world.judge();
  });

  test('of the master holds its sends only for the election, and not for the probes', () => {
    const world = busySet();
    world.terminate(1);
    untilReplaced(world, 1, 300);
    const asks = world.asked
      .filter((line) => line.startsWith(world.leader))
      .map((line) => line.split(' ').at(-1));
    assert.equal(asks[asks.lastIndexOf('holdSends') + 1], 'changeRole');
  });

  test('of the master passes over a slave that is being stopped too', () => {
    const world = busySet();
    // No heartbeat has announced this stop yet, so only the slave's answer to the probe does.
    world.broker(2).stoppingMs = 0;
    world.terminate(1);
    untilReplaced(world, 1, 1_000);
    assert.deepEqual([world.set.master, world.set.masterEpoch], [3, 2]);
  });

  test('of the master elects nobody outside the sync state set', () => {
    const world = busySet();
    for (const id of [2, 3]) world.broker(id).copiesEveryMs = 60_000;
    world.until(() => world.set.syncStateSet.length === 1, 'the master is alone', 20_000);
    world.terminate(1);
    world.run(4_000);
    assert.deepEqual([world.set.master, world.broker(1).holdsForMs], [1, 0]);
    assert.ok(!world.asked.some((line) => line.endsWith('holdSends')), 'the sends were held in vain');
  });

  test('of the master is taken up by a new leader', () => {
    const world = busySet();
    world.tier.crash(world.leader);
    world.terminate(1);
    untilReplaced(world, 1, 4_000);
    assert.equal(world.lastElection.reason, 'handover');
    assert.deepEqual(brokenSends(world), [0, 0, 0]);
  });

  test('of the master moves nothing while automation is paused', () => {
    const world = busySet();
    const stop = {
      scope: { kind: 'all' },
      by: 'eve',
      reason: '',
      sinceWallMs: 1,
      untilWallMs: null,
    } as const;
    world.commit({ type: 'automatic.stop', stop });
    world.terminate(1);
    world.run(4_000);
    assert.equal(world.set.masterEpoch, 1);
  });

  test('of one master after the other meets no cool-down, also under block', () => {
    const world = busySet();
    blockOnShortage(world);
    for (let round = 0; round < 4; round += 1) {
      const master = world.currentMaster;
      world.terminate(master.id);
      untilReplaced(world, master.id, 300);
      world.until(() => master.state === 'down', 'it exits');
      master.restart();
      world.untilWhole();
      world.run(2_000);
    }
    assert.deepEqual(brokenSends(world), [0, 0, 0]);
    world.judge();
  });
});

describe('a fault', () => {
  test('of the disk replaces the master, unless its plug-in is too old', () => {
    for (const [traits, master] of [
      [HANDS_OVER, 2],
      [PLUG_IN, 1],
    ] as const) {
      const world = runningSet(traits);
      world.broker(1).fault = DISK_FULL;
      world.run(2_000);
      assert.equal(world.set.master, master);
      world.judge();
    }
  });

  test('that every copy shows does not pass the role around for ever', () => {
    const world = busySet();
    for (let step = 0; step < 600; step += 1) {
      for (const broker of world.brokers)
        broker.fault = broker.role === 'master' && world.isWhole() ? LOG_DAMAGED : null;
      world.run(100);
    }
    assert.equal(world.set.masterEpoch, 3);
  });
});

describe('a move', () => {
  test("holds the master's sends, and changes none of its settings", () => {
    const world = busySet();
    world.moveTo(3);
    assert.deepEqual(brokenSends(world), [0, 0, 0]);
    assert.deepEqual(
      world.asked.filter((line) => /closeMaster|reopenMaster/.test(line)),
      [],
    );
    world.judge();
  });

  test('whose successor dies as the hold begins elects nobody, and ends the hold at once', () => {
    const world = busySet();
    world.broker(1).drains = () => {
      world.kill(3);
      return false;
    };
    assert.equal(world.elect(3).ok, false);
    world.run(200);
    assert.deepEqual([world.set.master, world.broker(1).holdsForMs], [1, 0]);
  });
});

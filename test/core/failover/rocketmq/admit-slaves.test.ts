/** Tests how slaves rejoin after an election, above all after an epoch without messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import { haAddressOf, OBSTACLES } from './fake-brokers.ts';
import { BEFORE_5_4, PLUG_IN, runningSet, STOCK } from './set-ups.ts';

const SITES = [IDC_A, IDC_B, IDC_B] as const;
/** Broker 1 waits for consent, so every loss here comes from the epoch files. */
const UNGUARDED = { ...BEFORE_5_4, release: '5.3.4' } as const;

/** Moves the idle master there and back, and cuts it off. Then both sides store messages, and the new master more. */
function forkAfterEmptyEpoch(world: BrokerTier): void {
  world.isIdle = true;
  world.run(1_000);
  world.moveTo(2);
  world.moveTo(1);
  world.run(6_000);
  world.cutSite(IDC_A);
  world.isIdle = false;
  world.run(500);
  world.broker(1).state = 'silent';
  world.run(15_000);
  world.broker(1).state = 'up';
  world.heal();
}

for (const [name, obstacle] of [
  ['probes', null],
  ['heartbeats', OBSTACLES.firewall],
] as const) {
  test(`by ${name}, a broker with a hidden tail is kept out until it starts with an empty log`, () => {
    const world = runningSet({ ...UNGUARDED, obstacle }, SITES);
    // The leader closes no master once it knows that it cannot reach it.
    world.run(10_000);
    forkAfterEmptyEpoch(world);
    world.run(35_000);
    assert.match(world.alertOf('brokerDiverged') ?? '', /broker 1 .*brokerIdentity/);
    assert.deepEqual([world.set.syncStateSet, world.broker(1).masterHaAddress], [[2, 3], null]);
    assert.ok(!world.elect(1).ok);
    world.restartEmpty(1);
    world.untilWhole();
    assert.equal(world.alertOf('brokerDiverged'), undefined);
    world.moveTo(1);
    world.judge();
  });

  test(`by ${name}, idle and busy sets are whole soon after each move`, () => {
    const world = runningSet({ ...STOCK, obstacle }, SITES);
    world.run(10_000);
    for (const isIdle of [true, false])
      for (const id of [2, 3, 1]) {
        world.isIdle = isIdle;
        world.run(6_000);
        const tookMs = world.moveTo(id);
        assert.ok(tookMs <= (obstacle === null ? 1_500 : 9_000), `${tookMs} ms`);
      }
  });
}

test('a hidden tail is remembered through later elections and leaders', () => {
  const world = runningSet(UNGUARDED, SITES);
  forkAfterEmptyEpoch(world);
  world.kill(1);
  world.run(2_000);
  assert.ok(world.elect(world.set.master === 2 ? 3 : 2).ok);
  world.tier.input(world.leader, { kind: 'handOver' });
  world.broker(1).restart();
  world.run(10_000);
  assert.match(world.alertOf('brokerDiverged') ?? '', /broker 1 /);
  world.judge();
});

test("a diverged broker that learns the master's address elsewhere does not become a member", () => {
  const world = runningSet(UNGUARDED, SITES);
  forkAfterEmptyEpoch(world);
  world.run(10_000);
  world.broker(1).learnAddress(haAddressOf(world.currentMaster.id));
  world.run(10_000);
  assert.deepEqual(world.set.syncStateSet, [2, 3]);
});

test('with the plug-in, the old master truncates its tail and rejoins by itself', () => {
  const world = runningSet(PLUG_IN, SITES);
  forkAfterEmptyEpoch(world);
  world.untilWhole();
  world.moveTo(1);
  world.judge();
});

test('a slave whose registration hangs gets the address from the leader', () => {
  const world = runningSet(STOCK, SITES);
  for (const broker of world.brokers) broker.registrationsHang = true;
  assert.ok(world.moveTo(2) <= 1_500);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import { BEFORE_5_4, blockOnShortage, PLUG_IN, runningSet, STOCK } from './set-ups.ts';

const worldOf = (seed = 1): BrokerTier =>
  new BrokerTier([IDC_A, IDC_A, IDC_B], seed).with({ noticesSilence: false }).begin();

function acknowledgesWithin(world: BrokerTier, withinMs: number): void {
  world.run(200);
  const before = world.acknowledged.size;
  world.until(() => world.acknowledged.size > before, 'messages are acknowledged again', withinMs);
}

test('with the link between the IDCs cut, a master goes on with its near slave, whoever leads', () => {
  const leaders = new Set<string>();
  for (let seed = 1; seed <= 8; seed += 1) {
    const world = worldOf(seed);
    leaders.add(world.leader);
    world.cutLink();
    acknowledgesWithin(world, 12_000);
    assert.deepEqual([world.set.master, world.set.syncStateSet, world.set.degraded], [1, [1, 2], true]);
    assert.ok(world.logged.some((line) => line.endsWith('membersStuck')));
    world.heal();
    world.until(() => world.isWhole(), 'whole', 20_000);
    world.judge();
  }
  assert.equal(leaders.size, 3);
});

test('a slave whose machine falls silent is dropped, and the other one takes over without loss', () => {
  const world = worldOf();
  world.broker(2).state = 'silent';
  acknowledgesWithin(world, 7_000);
  assert.deepEqual([world.set.syncStateSet, world.set.degraded], [[1, 3], false]);
  world.kill(1);
  world.until(() => world.set.master === 3, 'elected');
  world.judge();
});

test('a pause shorter than the detection time costs no member', () => {
  const world = worldOf();
  const { syncStateSetEpoch } = world.set;
  for (let round = 0; round < 5; round += 1) {
    world.broker(2).state = 'silent';
    world.run(2_500);
    world.broker(2).state = 'up';
    world.run(1_700);
  }
  assert.equal(world.set.syncStateSetEpoch, syncStateSetEpoch);
});

test('a master that no slave follows keeps them all as its successors', () => {
  const world = worldOf();
  for (const id of [2, 3]) world.broker(id).follows = null;
  const { syncStateSetEpoch } = world.set;
  world.run(15_000);
  assert.deepEqual([world.set.syncStateSet, world.set.syncStateSetEpoch], [[1, 2, 3], syncStateSetEpoch]);
  world.kill(1);
  world.until(() => world.set.master !== 1 && world.set.master !== null, 'elected');
  world.judge();
});

test('a set that blocks on shortage keeps its remote member, and an alert says why messages wait', () => {
  const world = worldOf();
  blockOnShortage(world);
  world.broker(3).state = 'silent';
  world.run(15_000);
  assert.deepEqual(world.set.syncStateSet, [1, 2, 3]);
  const alerts = world.tier.loop(world.leader).alerts();
  assert.ok(alerts.some(({ code }) => code === 'shortage'));
  assert.ok(!world.logged.some((line) => line.endsWith('membersStuck')));
});

test('a master that waits for all its slaves is an alert until one of them is back', () => {
  const world = worldOf();
  const isRaised = (): boolean =>
    world.tier
      .loop(world.leader)
      .alerts()
      .some(({ code }) => code === 'shortage');
  for (const id of [2, 3]) world.broker(id).state = 'silent';
  world.until(isRaised, 'raised');
  for (let second = 0; second < 30; second += 1) {
    world.run(1_000);
    assert.ok(isRaised());
  }
  world.broker(2).state = 'up';
  world.until(() => !isRaised(), 'cleared');
});

test('a new leader keeps that alert while the master waits, and clears it soon after the slaves are back', () => {
  const world = worldOf();
  const isRaised = (): boolean =>
    world.tier
      .loop(world.leader)
      .alerts()
      .some(({ code }) => code === 'shortage');
  for (const id of [2, 3]) world.broker(id).state = 'silent';
  world.until(isRaised, 'raised');
  world.run(1_500);
  const former = world.leader;
  world.tier.input(former, { kind: 'handOver' });
  world.until(() => (world.tier.leader() ?? former) !== former, 'another node leads');
  world.run(1_000);
  assert.ok(isRaised());
  for (const id of [2, 3]) world.broker(id).state = 'up';
  world.until(() => !isRaised(), 'cleared', 8_000);
});

test('the last slave is dropped only if the master waits for consent, and then takes writes', () => {
  const cases = [
    { traits: PLUG_IN, blocks: false, members: [1] },
    { traits: BEFORE_5_4, blocks: false, members: [1] },
    { traits: PLUG_IN, blocks: true, members: [1, 2] },
    { traits: BEFORE_5_4, blocks: true, members: [1, 2] },
    { traits: { ...PLUG_IN, minInSyncReplicas: 2 }, blocks: false, members: [1, 2] },
    { traits: { ...BEFORE_5_4, countedCopies: 2 }, blocks: false, members: [1, 2] },
    { traits: { ...STOCK, minInSyncReplicas: 1 }, blocks: false, members: [1, 2] },
  ];
  for (const { traits, blocks, members } of cases) {
    const world = runningSet({ ...traits, noticesSilence: false }, [IDC_A, IDC_B]);
    if (blocks) blockOnShortage(world);
    world.broker(2).state = 'silent';
    world.run(7_000);
    assert.deepEqual(world.set.syncStateSet, members, JSON.stringify({ traits, blocks }));
    if (members.length === 1) acknowledgesWithin(world, 200);
    else assert.notEqual(world.alertOf('shortage'), undefined);
  }
});

test('a master that could not record its epoch is freed from a silent slave too', () => {
  const world = runningSet(STOCK);
  world.isIdle = true;
  world.moveTo(3);
  world.run(6_000);
  world.moveTo(1);
  assert.equal(world.currentMaster.epochs.at(-1)?.epoch, world.set.masterEpoch - 1);
  world.isIdle = false;
  world.broker(2).state = 'silent';
  acknowledgesWithin(world, 7_000);
});

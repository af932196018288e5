/** A slave that is not ready to be the master: its alert, its place in an election and in `what-if`, and the page after its election. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RecordedGaps } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import { askLoop } from '../../what-if/asking.ts';
import { NAME } from './broker-signs.ts';
import { type BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';
import { BEFORE_5_4, PLUG_IN, runningSet } from './set-ups.ts';

const LACKS_SHOP: RecordedGaps = { lockouts: [{ user: 'shop', cause: 'missing' }] };

function record(world: BrokerTier, brokerId: number, gaps: RecordedGaps | null): void {
  world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId, gaps });
  world.run(1_000);
}

const forecastOf = ({ tier, leader }: BrokerTier, target: string) =>
  askLoop(tier.loop(leader), tier.now, { failure: 'lost', target }).rows[0] ?? assert.fail('no row');

function electedAfterKill(world: BrokerTier): number | null {
  world.kill(1);
  world.until(() => ![null, 1].includes(world.set.master), 'elected');
  return world.set.master;
}

test('each gap is a warning with its remedy, which clears with the record', () => {
  const world = runningSet(PLUG_IN);
  const ends = `-f ${world.broker(1).address} -t ${world.broker(2).address}`;
  for (const [gaps, text] of [
    [
      LACKS_SHOP,
      `lacks 1 ACL user. Copy the users with 'mqadmin copyUser ${ends}', and their rights with 'mqadmin copyAcl ${ends}'`,
    ],
    [{ hasAclAlone: true }, 'has ACL, unlike the master'],
    [{ topics: { count: 3, named: ['orders'] } }, 'has not copied the topics orders and 2 more'],
    [{ groups: { count: 1, named: ['billing'] } }, 'has not copied the consumer group billing'],
    [{ diskPercent: 88 }, 'has used 88% of its disk'],
    [{ unread: 'It needs List.' }, 'could not be compared with the master. It needs List.'],
  ] as const) {
    record(world, 2, gaps);
    assert.ok(world.alertOf('successorUnready')?.includes(text), world.alertOf('successorUnready'));
  }
  record(world, 2, null);
  assert.equal(world.alertOf('successorUnready'), undefined);
});

test('of two members with the same log, the unready one is elected last, and the history says why', () => {
  for (const traits of [PLUG_IN, BEFORE_5_4]) {
    const world = runningSet(traits);
    world.isIdle = true;
    record(world, 2, LACKS_SHOP);
    assert.equal(electedAfterKill(world), 3);
    assert.equal(world.lastElection.candidates.find(({ id }) => id === 2)?.detail, 'it lacks 1 ACL user');
    world.judge();
  }
});

test('a member without the plug-in, or with that of 0.5.0, comes after a ready one, and before one that lacks users', () => {
  const weaken = [
    (world: BrokerTier) =>
      world.commit({ type: 'brokerSet.noteBroker', name: NAME, brokerId: 2, hasPlugIn: null }),
    (world: BrokerTier) => Object.assign(world.broker(2), { report: { isOutdated: true } }),
  ];
  for (const change of weaken)
    for (const [gapsOfThird, elected] of [
      [null, 3],
      [LACKS_SHOP, 2],
    ] as const) {
      const world = runningSet(PLUG_IN);
      world.isIdle = true;
      change(world);
      record(world, 3, gapsOfThird);
      world.run(1_000);
      assert.equal(electedAfterKill(world), elected);
    }
});

test('a member with a nearly full disk comes before one that lacks users, also from the other IDC', () => {
  const world = runningSet(PLUG_IN);
  world.isIdle = true;
  record(world, 2, LACKS_SHOP);
  record(world, 3, { diskPercent: 86 });
  assert.match(forecastOf(world, IDC_B).detail, /#2 lacks 1 ACL user/);
  assert.equal(electedAfterKill(world), 3);
});

test('a ready member wins against unacknowledged messages only with the plug-in, and only if it has not restarted', () => {
  for (const [traits, restarts, elected] of [
    [PLUG_IN, false, 3],
    [PLUG_IN, true, 2],
    [BEFORE_5_4, false, 2],
  ] as const) {
    const world = runningSet(traits);
    world.isIdle = true;
    record(world, 2, LACKS_SHOP);
    world.broker(1).state = 'silent';
    for (const id of [1, 2]) world.broker(id).log.push('never acknowledged');
    if (restarts) {
      world.run(1_000);
      world.kill(3);
      world.broker(3).restart();
    }
    world.until(() => ![null, 1].includes(world.set.master), 'elected');
    assert.equal(world.set.master, elected);
    assert.deepEqual(world.lost(), []);
  }
});

test('what-if names the gap, and calls the election of a broker that lacks users an outage', () => {
  const world = runningSet(PLUG_IN);
  record(world, 3, LACKS_SHOP);
  const ofMaster = forecastOf(world, `${NAME}#1`);
  assert.equal(ofMaster.outcome, 'failsOver');
  assert.match(ofMaster.detail, /#3 lacks 1 ACL user/);
  const ofIdc = forecastOf(world, IDC_A);
  assert.deepEqual([ofIdc.outcome, ofIdc.cause], ['blocked', 'clientsLockedOut']);
  assert.match(ofIdc.detail, /lacks 1 ACL user.*mqadmin copyUser/);
});

test('a master that lacks users pages, but not before the worker has had time to read it again', () => {
  const world = runningSet(PLUG_IN);
  record(world, 3, LACKS_SHOP);
  world.kill(2);
  assert.equal(electedAfterKill(world), 3);
  assert.ok(world.until(() => world.alertOf('clientsLockedOut') !== undefined, 'paged', 12_000) > 8_000);
  assert.match(world.alertOf('clientsLockedOut') ?? '', /Master 3 .* lacks 1 ACL user.*mqadmin createUser/);
  record(world, 3, null);
  assert.equal(world.alertOf('clientsLockedOut'), undefined);
});

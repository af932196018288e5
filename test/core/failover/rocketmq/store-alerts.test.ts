import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lossStepOf } from '../../../../src/core/primitives/stored-details.ts';
import { type BrokerTier, NODES } from './broker-tier.ts';
import { damageLog } from './disk-faults.ts';
import { blockOnShortage, PLUG_IN, runningSet } from './set-ups.ts';

const raised = ({ tier, leader }: BrokerTier): string[] =>
  tier
    .loop(leader)
    .alerts()
    .filter(({ subject }) => subject.kind === 'brokerSet')
    .map(({ name, severity }) => `${name} ${severity}`);

test('a slave that differs is a warning with its own detail, until it has repaired itself', () => {
  const world = runningSet(PLUG_IN);
  damageLog(world.broker(2), 5_000);
  world.run(3_000);
  assert.deepEqual(raised(world), ['brokerDiverged warning']);
  assert.match(world.alertOf('brokerDiverged') ?? '', /^Broker 2 .*after offset 7.* repairs itself/);
  world.untilWhole();
  world.run(1_000);
  assert.deepEqual(raised(world), []);
  world.judge();
});

test('a slave that disputes the copy of its master makes the warning name that master', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).fault = { kind: 'masterDisputed', detail: 'a rebuild has not helped' };
  world.run(3_000);
  assert.deepEqual(raised(world), ['brokerDiverged warning']);
  assert.match(
    world.alertOf('brokerDiverged') ?? '',
    /copy of master 1 may be the wrong one.*broker-set elect/,
  );
  assert.doesNotMatch(world.alertOf('brokerDiverged') ?? '', /repairs itself/);
});

test('a full disk and a fault of a later plug-in are warnings, also if only a follower hears the broker', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).unreachableFrom.add(world.leader);
  for (const [kind, nextStep] of [
    ['diskFull', /diskFull.*Free space/],
    ['indexBroken', /indexBroken.*broker\.log/],
  ] as const) {
    world.broker(2).fault = { kind, detail: '' };
    world.run(3_000);
    assert.match(world.alertOf('brokerUnfit') ?? '', nextStep);
  }
});

test("a master's damaged log pages, until that broker is a slave and can repair itself", () => {
  const world = runningSet(PLUG_IN);
  world.broker(1).fault = { kind: 'logDamaged', detail: 'its log fails its checksum at offset 7' };
  world.run(2_000);
  assert.deepEqual(raised(world), ['messagesUnreadable critical']);
  assert.match(world.alertOf('messagesUnreadable') ?? '', /at offset 7.*broker-set elect/);
  assert.ok(world.elect(3).ok);
  world.run(3_000);
  assert.deepEqual(raised(world), ['brokerDiverged warning']);
});

test("messages that are unreadable for 10 s page, and the record of the master's election says so once", () => {
  const world = runningSet(PLUG_IN);
  world.moveTo(2);
  world.broker(2).report = { unreadableMs: 9_000 };
  world.run(2_000);
  assert.deepEqual([raised(world), lossStepOf(world.lastElection.steps)], [[], undefined]);
  world.broker(2).report = { unreadableMs: 10_000 };
  world.run(2_000);
  assert.deepEqual(raised(world), ['messagesUnreadable critical']);
  world.run(3_000);
  assert.equal(world.lastElection.steps.filter(({ step }) => step === 'messagesUnreadable').length, 1);
  world.moveTo(3);
  world.run(1_000);
  assert.deepEqual(raised(world), []);
});

test('unreadable messages do not hide that the set takes no writes', () => {
  const world = runningSet(PLUG_IN);
  world.broker(1).report = { unreadableMs: 10_000 };
  // The master waits for a broker that is no member, so no node can end the wait.
  world.broker(1).syncStateSet = [0, 1, 2, 3];
  world.broker(1).wantedSyncStateSet = () => null;
  world.until(() => world.alertOf('takesNoWrites') !== undefined, 'paged', 20_000);
});

test('stale consumer offsets are one steady warning, even if a copy succeeds now and then', () => {
  const world = runningSet(PLUG_IN);
  const seen: boolean[] = [];
  for (let second = 0; second < 100; second += 1) {
    world.broker(3).report = { offsetsAgeMs: (second % 40) * 1_000 };
    world.run(1_000);
    const isRaised = world.alertOf('offsetsNotCopied') !== undefined;
    if (seen.at(-1) !== isRaised) seen.push(isRaised);
  }
  assert.deepEqual(seen, [false, true]);
  assert.match(world.alertOf('offsetsNotCopied') ?? '', /broker 3 copied no consumer offsets from master 1/);
  world.broker(3).report = { offsetsAgeMs: 300 };
  world.until(() => raised(world).length === 0, 'cleared', 62_000);
});

test('a running slave that cannot join for a minute is a warning', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).follows = null;
  world.until(() => !world.set.syncStateSet.includes(2), 'dropped');
  // Its consumer offsets are fresh, so nothing but its absence from the sync state set shows the fault.
  world.run(58_000);
  assert.deepEqual(raised(world), []);
  world.run(3_000);
  assert.deepEqual(raised(world), ['brokerUnfit warning']);
  assert.match(world.alertOf('brokerUnfit') ?? '', /broker 2 did not catch up with master 1.*client port/);
});

test('an accepted release is a notice', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).report = { untestedRelease: '5.6.0' };
  world.run(2_000);
  assert.match(world.alertOf('releaseUntested') ?? '', /RocketMQ 5\.6\.0 on broker 2.*polluxAcceptRelease/);
});

test('stale consumer offsets raise nothing while an outage explains them', () => {
  const world = runningSet(PLUG_IN);
  blockOnShortage(world);
  world.kill(3);
  world.until(() => world.alertOf('shortage') !== undefined, 'blocked');
  world.broker(2).report = { offsetsAgeMs: 60_000 };
  world.run(20_000);
  world.broker(3).restart();
  world.until(() => world.alertOf('shortage') === undefined, 'writes', 30_000);
  world.run(2_000);
  assert.equal(world.alertOf('offsetsNotCopied'), undefined);
});

test("the plug-in of 0.5.0 is a warning until the last broker's jar is replaced", () => {
  const world = runningSet({ ...PLUG_IN, report: { isOutdated: true } });
  assert.deepEqual(raised(world), ['plugInOutdated warning']);
  for (const id of [1, 2]) world.broker(id).report = {};
  for (const node of NODES) world.broker(3).unreachableFrom.add(node);
  world.run(8_000);
  assert.match(
    world.alertOf('plugInOutdated') ?? '',
    /0\.5\.0 on broker 3\. .*second retry.*Replace the jar.*0\.6\.0 first/,
  );
  world.heal();
  world.broker(3).report = {};
  world.until(() => raised(world).length === 0, 'cleared');
});

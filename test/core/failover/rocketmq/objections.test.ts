/** Brokers that report a fault, or whose logs end below the floor, and what the history says about them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { objectionTo } from '../../../../src/core/failover/rocketmq/eligibility.ts';
import { lossStepOf } from '../../../../src/core/primitives/stored-details.ts';
import { drillBegin } from '../../state/ledger.ts';
import { CLUSTER, NAME } from './broker-signs.ts';
import type { BrokerTier } from './broker-tier.ts';
import {
  COMMITTED_MS,
  copyOfDisk,
  damageLog,
  emptyDisk,
  LOG_DIFFERS,
  restartAllNodes,
} from './disk-faults.ts';
import { OBSTACLES } from './fake-brokers.ts';
import { BEFORE_5_4, blockOnShortage, PLUG_IN, runningSet } from './set-ups.ts';

const detailOf = (world: BrokerTier, id: number): string =>
  world.lastElection.candidates.find((candidate) => candidate.id === id)?.detail ?? '';

function killAll(world: BrokerTier): void {
  for (const { id } of world.brokers) world.kill(id);
  world.until(() => world.tier.leader() !== null && world.set.master === null, 'without a master', 15_000);
}

function staysWithoutMaster(world: BrokerTier): void {
  world.run(15_000);
  assert.equal(world.set.master, null, world.describe());
}

/** Cuts the slaves off their master until it is the only member. They keep what they have copied. */
function leaveMasterAlone(world: BrokerTier): void {
  for (const id of [2, 3]) world.broker(id).follows = null;
  world.until(() => world.set.syncStateSet.length === 1, 'alone');
}

test('a member whose log was still growing at its last heartbeat is not said to lack messages', () => {
  const { set } = runningSet(PLUG_IN);
  const floor = { masterEpoch: 1, offset: 234n, logEpoch: 1 };
  const member = { id: 2, site: null, priority: 0, epoch: 1, maxOffset: 227n };
  const objection = (grows: boolean): string | null => {
    const byHeartbeat = { why: 'it did not answer', ageMs: 2_600, grows };
    return objectionTo(
      set,
      { floor },
      { ...member, actsAsMaster: false, serves: true, fault: null, byHeartbeat },
    );
  };
  assert.match(objection(true) ?? '', /^it may lack acknowledged messages/);
  assert.match(objection(false) ?? '', /^it lacks at least 7 bytes/);
});

test('a member that reports a fault to the probe is passed over, before any heartbeat has named the fault', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).heartbeatMs = 100_000;
  damageLog(world.broker(2), 3_000);
  world.kill(1);
  world.until(() => world.set.master === 3, 'elected');
  assert.match(detailOf(world, 2), /^it reports the fault logDiffers \(its log differs .* 7\)/);
  assert.equal(world.lastElection.loss, 'none');
  assert.equal(world.set.uncleanEpoch, undefined);
});

test('the fault in a heartbeat does not count if the answer to the probe denies it', () => {
  const world = runningSet(PLUG_IN);
  const slave = world.broker(2);
  const answer = slave.answer.bind(slave);
  slave.answer = (ask) => {
    const given = answer(ask);
    return given?.kind === 'answered' ? { ...given, fault: null } : given;
  };
  world.broker(1).wantedSyncStateSet = () => null;
  slave.fault = LOG_DIFFERS;
  world.run(1_500);
  world.kill(1);
  world.until(() => world.set.master === 2, 'elected');
});

test('a set whose last member has a fault pages with that fault, and only --unsafe elects that member', () => {
  const world = runningSet(PLUG_IN);
  world.broker(3).fault = { kind: 'diskFull', detail: '' };
  for (const id of [1, 2]) world.kill(id);
  staysWithoutMaster(world);
  assert.match(
    world.alertOf('masterless') ?? '',
    /broker 1 or broker 2 is back.* Broker 3 cannot be elected: .*diskFull/,
  );
  const refusal = world.elect(3);
  assert.match(
    refusal.ok ? '' : `${refusal.refusal.code} ${refusal.refusal.message}`,
    /^notCaughtUp .*diskFull.*--unsafe/,
  );
  assert.ok(world.elect(3, true).ok);
  assert.deepEqual([world.lastElection.loss, world.lastElection.predictedLossBytes], ['unknown', null]);
});

test('a master that has failed to write to its log pages, and is replaced without loss once it is stopped', () => {
  const world = runningSet(PLUG_IN);
  world.broker(1).fault = { kind: 'diskFull', detail: '' };
  world.until(() => world.alertOf('takesNoWrites') !== undefined, 'paged', 15_000);
  assert.match(world.alertOf('takesNoWrites') ?? '', /master 1 .* its disk is full.* Stop it/);
  assert.equal(world.alertOf('brokerUnfit'), undefined);
  world.kill(1);
  world.until(() => world.set.master !== null && world.set.master !== 1, 'elected', 15_000);
  assert.equal(lossStepOf(world.lastElection.steps), undefined);
});

test('a broker with a fault cannot join, whatever its master proposes', () => {
  const world = runningSet(PLUG_IN);
  damageLog(world.broker(2));
  world.run(4_000);
  const { masterEpoch, syncStateSetEpoch, syncStateSet } = world.set;
  assert.deepEqual(syncStateSet, [1, 3]);
  const proposal = { masterBrokerId: 1, masterEpoch, syncStateSetEpoch, syncStateSet: [1, 2, 3] };
  const request = { kind: 'alterSyncStateSet', cluster: CLUSTER, name: NAME, ...proposal } as const;
  const reply = world.tier.ask(world.leader, { type: 'brokerSet', request });
  assert.match(reply.ok ? '' : reply.refusal.message, /^Broker 2 .* cannot join: .*logDiffers/);
});

test('a drill does not move the master to a member with a fault', () => {
  const world = runningSet(PLUG_IN);
  blockOnShortage(world);
  damageLog(world.broker(3));
  world.run(1_500);
  world.commit(drillBegin({ wallMs: world.tier.now.wallMs }));
  world.run(10_000);
  assert.deepEqual([world.set.master, world.set.syncStateSet.includes(3)], [1, true]);
  assert.match(
    JSON.stringify([...world.state.drillMoves.values()].map(({ detail }) => detail)),
    /logDiffers/,
  );
});

test('a master with a damaged log keeps its role while it runs, and loses it when it restarts', () => {
  const world = runningSet(PLUG_IN);
  world.broker(1).fault = { kind: 'logDamaged', detail: 'its log fails its checksum at offset 7' };
  world.run(10_000);
  assert.equal(world.set.masterEpoch, 1);
  world.broker(1).restart();
  world.until(() => world.set.master === 2, 'a slave is elected');
});

test('among members with the same log, one with stale consumer offsets is elected last', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).report = { offsetsAgeMs: 8_000 };
  world.broker(3).report = { offsetsAgeMs: 400 };
  world.run(1_500);
  world.kill(1);
  world.until(() => world.set.master === 3, 'elected');
  assert.equal(detailOf(world, 2), 'its consumer offsets are stale');
});

for (const [name, traits] of [
  ['with the plug-in', PLUG_IN],
  ['without the plug-in', BEFORE_5_4],
  ['that the nodes cannot ask', { ...PLUG_IN, obstacle: OBSTACLES.firewall }],
] as const)
  test(`a member ${name} waits for the others if its disk is older, and the first complete one is elected`, () => {
    const world = runningSet(traits);
    const disk = copyOfDisk(world.broker(3));
    world.run(3_000);
    killAll(world);
    Object.assign(world.broker(3), disk).restart();
    staysWithoutMaster(world);
    assert.match(
      world.alertOf('masterless') ?? '',
      /broker 1 or broker 2 .* Broker 3 cannot be elected: it lacks at least/,
    );
    assert.ok(!world.elect(3).ok);
    world.broker(2).restart();
    world.until(() => world.set.master === 2, 'elected');
    assert.deepEqual([world.lastElection.unsafe, world.set.uncleanEpoch], [false, undefined]);
    world.broker(1).restart();
    world.untilWhole();
    world.judge();
  });

test('a new leader knows the floor that was never committed', () => {
  const world = runningSet(PLUG_IN);
  const committed = world.set.floor;
  world.until(() => world.set.floor?.offset !== committed?.offset, 'a commit', COMMITTED_MS);
  const disk = copyOfDisk(world.broker(1));
  world.run(3_000);
  for (const id of [1, 2, 3]) world.kill(id);
  world.tier.crash(world.leader);
  Object.assign(world.broker(1), disk).restart();
  staysWithoutMaster(world);
});

test('the floor outlives a restart of all nodes, at the price of one command in ten seconds', () => {
  const world = runningSet(PLUG_IN);
  const disk = copyOfDisk(world.broker(1));
  const floors = new Set<bigint | undefined>();
  const { brokersRevision } = world.state;
  for (let second = 0; second < 20; second += 1) {
    world.run(1_000);
    floors.add(world.set.floor?.offset);
  }
  assert.equal(floors.size, 3);
  assert.ok(world.state.brokersRevision - brokersRevision < 5, 'a floor invalidates no route');
  for (const id of [1, 2, 3]) world.kill(id);
  restartAllNodes(world);
  Object.assign(world.broker(1), disk).restart();
  staysWithoutMaster(world);
});

test('a long log of an earlier epoch does not reach the floor', () => {
  const world = runningSet(PLUG_IN);
  const disk = copyOfDisk(world.broker(1));
  disk.log.push(...Array.from({ length: 1_000 }, () => 'never acknowledged'));
  world.moveTo(2);
  world.run(3_000);
  killAll(world);
  Object.assign(world.broker(1), disk).restart();
  staysWithoutMaster(world);
  assert.match(world.alertOf('masterless') ?? '', /lacks the acknowledged messages of epoch 2/);
});

test('a member that refills an emptied disk under block is not elected', () => {
  const world = runningSet(PLUG_IN);
  blockOnShortage(world);
  world.run(10_000);
  world.broker(3).copiesEveryMs = 500;
  world.restartEmpty(3);
  world.run(15_000);
  assert.ok(world.set.syncStateSet.includes(3) && world.broker(3).log.length > 0);
  for (const id of [1, 2]) world.kill(id);
  staysWithoutMaster(world);
  assert.match(detailOf(world, 3), /^it lacks at least/);
});

test('after an ordinary restart the first member is elected, and the history gives no figure that it cannot prove', () => {
  const world = runningSet(PLUG_IN);
  killAll(world);
  world.broker(3).restart();
  world.until(() => world.set.master === 3, 'elected', 6_000);
  const { unsafe, loss, predictedLossBytes, steps } = world.lastElection;
  assert.deepEqual(
    [unsafe, loss, predictedLossBytes, lossStepOf(steps)],
    [false, undefined, null, undefined],
  );
});

test('if every broker has lost messages, the fullest is elected once all are back, and the loss pages', () => {
  const world = runningSet(PLUG_IN);
  const older = copyOfDisk(world.broker(1));
  world.run(2_000);
  const newer = copyOfDisk(world.broker(3));
  world.run(3_000);
  killAll(world);
  Object.assign(world.broker(1), older).restart();
  Object.assign(world.broker(3), newer).restart();
  staysWithoutMaster(world);
  Object.assign(world.broker(2), emptyDisk()).restart();
  world.until(() => world.set.master === 3, 'elected', 15_000);
  const { unsafe, loss, predictedLossBytes, steps } = world.lastElection;
  assert.deepEqual([unsafe, loss, predictedLossBytes], [true, 'unknown', null]);
  assert.match(lossStepOf(steps)?.detail ?? '', /^broker 3 was elected although it lacks at least \d+ bytes/);
  assert.notEqual(world.set.uncleanEpoch, undefined);
  world.isIdle = true;
  world.untilWhole();
  world.run(1_000);
  assert.match(world.alertOf('electionLostMessages') ?? '', /has lost messages: broker 3/);
  world.kill(3);
  world.until(() => world.set.master === 1 || world.set.master === 2, 'the floor was lowered');
  assert.deepEqual([world.lastElection.loss, world.set.uncleanEpoch], ['none', undefined]);
});

test('the fullest log is not given up because its broker has a fault', () => {
  const world = runningSet(PLUG_IN);
  const older = copyOfDisk(world.broker(1));
  world.run(3_000);
  leaveMasterAlone(world);
  world.run(2_000);
  killAll(world);
  world.broker(2).log.splice(10);
  world.broker(3).fault = { kind: 'diskFull', detail: '' };
  Object.assign(world.broker(1), older);
  for (const broker of world.brokers) broker.restart();
  staysWithoutMaster(world);
});

test('the only member restarts with an empty log beside its epoch file, and a slave outside the set is elected', () => {
  const world = runningSet(PLUG_IN);
  leaveMasterAlone(world);
  world.run(2_000);
  const held = Math.max(world.broker(2).log.length, world.broker(3).log.length);
  Object.assign(world.broker(1), { log: [] }).restart();
  world.until(() => world.set.master === 2, 'elected', 15_000);
  assert.ok(held > 0 && world.broker(2).log.length >= held);
  assert.notEqual(lossStepOf(world.lastElection.steps), undefined);
});

test("the only member loses what it wrote after its last heartbeat, and a slave's longer log shows that", () => {
  const world = runningSet(PLUG_IN);
  const master = world.broker(1);
  master.wantedSyncStateSet = () => (master.syncStateSet.length > 1 ? [1] : null);
  world.until(() => world.set.syncStateSet.length === 1, 'alone');
  world.run(2_000);
  master.heartbeatMs = 100_000;
  const disk = copyOfDisk(master);
  world.run(900);
  killAll(world);
  for (const id of [2, 3]) world.broker(id).restart();
  world.run(2_000);
  Object.assign(master, disk, { heartbeatMs: 1_000 }).restart();
  world.until(() => world.set.master !== null, 'elected', 15_000);
  assert.deepEqual(world.lost(), []);
});

test('an elected broker that comes back empty before it has taken its role does not get that role', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).takesRoles = false;
  world.kill(1);
  world.until(() => world.set.master === 2, 'elected');
  Object.assign(world.broker(2), emptyDisk()).restart();
  world.run(1_200);
  world.broker(2).takesRoles = true;
  world.broker(1).restart();
  world.until(() => world.set.master === 1 || world.set.master === 3, 'another is elected', 20_000);
  assert.deepEqual(world.lost(), []);
});

test('an unsafe election makes its epoch unclean, and later ones until the broker that was left behind has rejoined', () => {
  const world = runningSet(PLUG_IN);
  leaveMasterAlone(world);
  world.run(2_000);
  world.kill(1);
  world.until(() => world.set.master === null, 'without a master');
  assert.ok(world.elect(2, true).ok);
  assert.notEqual(lossStepOf(world.lastElection.steps), undefined);
  world.until(() => world.set.syncStateSet.includes(3), 'a slave joins');
  assert.equal(world.alertOf('electionLostMessages'), undefined, 'the operator knows');
  assert.ok(world.elect(3).ok);
  assert.deepEqual(world.set.uncleanEpoch, { leftBehind: [1] });
  world.broker(1).restart();
  world.untilWhole();
  assert.deepEqual(world.set.uncleanEpoch, { leftBehind: [] });
  world.moveTo(1);
  assert.equal(world.set.uncleanEpoch, undefined);
});

test('the history proves nothing after a power cut that the nodes did not see', () => {
  const world = runningSet(PLUG_IN);
  const disks = [2, 3].map((id) => copyOfDisk(world.broker(id)));
  world.run(500);
  for (const id of [1, 2, 3]) world.kill(id);
  restartAllNodes(world);
  for (const id of [2, 3]) Object.assign(world.broker(id), disks[id - 2]).restart();
  world.run(10_000);
  assert.ok(world.elect(2).ok);
  world.run(1_000);
  assert.notDeepEqual(world.lost(), []);
  assert.deepEqual([world.lastElection.loss, world.lastElection.predictedLossBytes], [undefined, null]);
});

test('under the plug-in of 0.5.0, a slave with a fault keeps no other slave out, and is not elected', () => {
  const world = runningSet(PLUG_IN);
  world.broker(1).report = { isOutdated: true };
  damageLog(world.broker(2));
  world.run(4_000);
  const { masterEpoch, syncStateSetEpoch } = world.set;
  const proposal = { masterBrokerId: 1, masterEpoch, syncStateSetEpoch, syncStateSet: [1, 2, 3] };
  const request = { kind: 'alterSyncStateSet', cluster: CLUSTER, name: NAME, ...proposal } as const;
  assert.ok(world.tier.ask(world.leader, { type: 'brokerSet', request }).ok);
  assert.match(world.alertOf('brokerDiverged') ?? '', /cannot repair itself, because master 1 lacks/);
  world.kill(1);
  world.until(() => world.set.master === 3, 'elected');
});

test('an unclean election prefers a fuller outsider to a member that has only its epoch file left', () => {
  const world = runningSet(PLUG_IN);
  const settings = { policy: null, onShortage: null, detectionMs: null, uncleanElection: true };
  world.commit({ type: 'brokerSet.setPolicy', name: NAME, ...settings, by: 'eve', wallMs: 1 });
  world.kill(3);
  world.run(5_000);
  assert.ok(world.elect(2).ok);
  world.run(5_000);
  killAll(world);
  world.broker(1).log = [];
  for (const id of [1, 3]) world.broker(id).restart();
  world.until(() => world.set.master !== null, 'elected', 20_000);
  assert.equal(world.set.master, 3);
});

test('the history calls no election of a broker with the plug-in of 0.5.0 proven', () => {
  const world = runningSet(PLUG_IN);
  world.broker(2).report = { isOutdated: true };
  world.run(2_000);
  assert.ok(world.elect(2).ok);
  assert.equal(world.lastElection.loss, undefined);
});

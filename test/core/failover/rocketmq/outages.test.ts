/**
 * Tests that every outage of a broker set raises a critical alert, and that no such alert is raised without an outage.
 * `AlertJudge` checks both after every step of the simulation.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { foundedTier } from '../../node/loop-harness.ts';
import { registration } from '../../state/broker-set-fixture.ts';
import { AlertJudge } from './alert-judge.ts';
import { NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B, NODES } from './broker-tier.ts';
import { OBSTACLES } from './fake-brokers.ts';
import { blockOnShortage, runningSet, STOCK } from './set-ups.ts';

const LIVES = Number(process.env['SET_LIVES'] ?? 8);
const FAULTS_PER_LIFE = 5;

function judgedWorld(seed = 1, noticesSilence = false): BrokerTier {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B], seed).with({ noticesSilence }).begin();
  world.alertJudge = new AlertJudge();
  return world;
}

function repair(world: BrokerTier): void {
  world.heal();
  for (const broker of world.brokers) {
    if (broker.state === 'down') broker.restart();
    broker.state = 'up';
    broker.takesRoles = true;
    broker.copiesEveryMs = null;
  }
}

test('an elected broker that does not take its role is an alert, and the command in it ends the outage', () => {
  const world = judgedWorld();
  for (const broker of world.brokers) broker.takesRoles = false;
  world.kill(1);
  world.run(22_000);
  assert.match(world.alertOf('takesNoWrites') ?? '', /has not taken the role.*broker-set elect .*--unsafe/);
  const other = world.broker(world.set.master === 2 ? 3 : 2);
  other.takesRoles = true;
  assert.ok(world.elect(other.id, true).ok);
  world.until(() => world.alertOf('takesNoWrites') === undefined, 'cleared', 5_000);
});

test('a master whose death cannot be confirmed is an alert, and the command in it ends the outage', () => {
  const world = judgedWorld();
  world.currentMaster.state = 'silent';
  // The nodes are restarted, because a node that has never heard from a broker does not declare that broker dead.
  for (const node of NODES) world.tier.crash(node);
  for (const node of NODES) world.tier.start(node);
  world.run(22_000);
  assert.match(world.alertOf('takesNoWrites') ?? '', /no node hears master 1.*broker-set elect/);
  assert.ok(world.elect(2).ok);
  world.until(() => world.alertOf('takesNoWrites') === undefined, 'cleared', 5_000);
});

test('a master that waits for a broker outside the committed sync state set is an alert', () => {
  const world = judgedWorld();
  world.currentMaster.doubted = [9];
  world.run(22_000);
  assert.match(world.alertOf('takesNoWrites') ?? '', /stores messages that its slaves do not confirm/);
});

test('that alert is also raised for a master that could not record its epoch', () => {
  const world = runningSet(STOCK);
  world.isIdle = true;
  world.moveTo(3);
  world.moveTo(1);
  world.moveTo(3);
  world.run(2_000);
  assert.notEqual(world.currentMaster.epochs.at(-1)?.epoch, world.set.masterEpoch);
  world.isIdle = false;
  world.currentMaster.doubted = [9];
  world.run(22_000);
  assert.match(world.alertOf('takesNoWrites') ?? '', /stores messages that its slaves do not confirm/);
});

test('an outage that another alert explains gets no second one, and that alert clears when the slave is back', () => {
  const world = judgedWorld();
  blockOnShortage(world);
  world.broker(3).state = 'silent';
  world.run(30_000);
  assert.deepEqual([...(world.alertJudge?.explaining ?? [])], ['shortage']);
  repair(world);
  world.until(() => world.alertOf('shortage') === undefined, 'cleared', 6_000);
});

test('a master that waits for a fixed number of copies is an alert only while its slave is missing', () => {
  const world = new BrokerTier([IDC_A, IDC_B], 1).with({ noticesSilence: false }).begin();
  for (const broker of world.brokers) broker.countedCopies = 2;
  world.commit({ type: 'brokerSet.noteWrites', name: NAME, fixedCopies: 2 });
  world.alertJudge = new AlertJudge();
  world.run(30_000);
  world.broker(2).state = 'silent';
  world.run(22_000);
  assert.match(world.alertOf('shortage') ?? '', /No slave .* confirms/);
  repair(world);
  world.until(() => world.alertOf('shortage') === undefined, 'cleared', 6_000);
});

test('a master goes on without a slave that copies too slowly, but a burst costs no member', () => {
  const world = judgedWorld();
  const { syncStateSetEpoch } = world.set;
  world.broker(3).copiesEveryMs = 300;
  world.run(5_000);
  repair(world);
  world.run(5_000);
  assert.equal(world.set.syncStateSetEpoch, syncStateSetEpoch);
  world.broker(3).copiesEveryMs = 300;
  world.run(30_000);
  assert.deepEqual([world.set.syncStateSet, world.set.syncStateSetEpoch], [[1, 2], syncStateSetEpoch + 1]);
  assert.doesNotMatch(world.tier.alertEvents.join(), /shortage|takesNoWrites/);
  repair(world);
  world.until(() => world.isWhole(), 'whole');
  world.judge();
});

test('a slow slave that may not be dropped is one lasting alert', () => {
  const world = judgedWorld();
  blockOnShortage(world);
  world.broker(3).copiesEveryMs = 300;
  world.run(40_000);
  const events = world.tier.alertEvents.filter(
    (event) => event.includes(world.leader) && /shortage|takesNoWrites/.test(event),
  );
  assert.equal(events.length, 1, events.join());
  repair(world);
  world.until(() => world.alertOf('shortage') === undefined, 'cleared', 8_000);
});

test('a master that stops accepting connections is an alert, also under the next leader', () => {
  const world = runningSet(STOCK);
  world.run(5_000);
  world.currentMaster.obstacle = OBSTACLES.firewall;
  world.until(() => /accepts no new connection/.test(world.alertOf('takesNoWrites') ?? ''), 'raised', 20_000);
  world.tier.input(world.leader, { kind: 'handOver' });
  world.run(30_000);
  assert.notEqual(world.alertOf('takesNoWrites'), undefined);
  world.currentMaster.obstacle = null;
  world.until(() => world.alertOf('takesNoWrites') === undefined, 'cleared', 15_000);
});

test('a master that the nodes have never reached, or that refuses only their account, is no outage', () => {
  const behindNat = runningSet({ ...STOCK, obstacle: OBSTACLES.firewall });
  const withAcl = runningSet(STOCK);
  withAcl.run(5_000);
  withAcl.currentMaster.obstacle = OBSTACLES.acl;
  for (const world of [behindNat, withAcl]) {
    world.run(25_000);
    assert.equal(world.alertOf('takesNoWrites'), undefined);
  }
});

test('a set with fixed roles is an alert while only its slave is registered', () => {
  const { tier, leader } = foundedTier();
  const messages = () =>
    tier
      .loop(leader)
      .alerts()
      .flatMap(({ name, message }) => (name === 'takesNoWrites' ? message : []));
  assert.ok(tier.ask(leader, { type: 'propose', command: registration(1, { brokerId: 0 }) }).ok);
  assert.ok(tier.ask(leader, { type: 'propose', command: registration(1, { brokerId: 1 }) }).ok);
  tier.run(11_000);
  assert.match(messages().join(), /no master is registered/);
  assert.ok(tier.ask(leader, { type: 'propose', command: registration(2, { brokerId: 0 }) }).ok);
  tier.run(4_000);
  assert.deepEqual(messages(), []);
});

test('a master has three minutes to register after its slave, also under the next leader', () => {
  const { tier, leader } = foundedTier();
  assert.ok(
    tier.ask(leader, { type: 'propose', command: registration(2, { brokerId: 1, timeoutMs: 600_000 }) }).ok,
  );
  tier.run(30_000);
  tier.input(leader, { kind: 'handOver' });
  tier.run(145_000);
  assert.doesNotMatch(tier.alertEvents.join(), /takesNoWrites/);
  tier.run(10_000);
  assert.match(tier.alertEvents.join(), /alertRaised takesNoWrites/);
});

test('a recovered tier does not wait for the master of a set, which it learns of anew', () => {
  const { tier, leader } = foundedTier();
  Object.assign(tier.loop(leader).state(), { predecessors: ['lost'] });
  const command = registration(2, { brokerId: 1, timeoutMs: 600_000 });
  assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
  tier.run(15_000);
  assert.match(tier.alertEvents.join(), /alertRaised takesNoWrites/);
});

/**
 * Runs one simulation with random faults. Unlike the faults in `broker-sets-lives.test.ts`, these last long enough for
 * an alert to be due.
 */
function live(seed: number): ReadonlySet<string> {
  const random = seededRandom(seed);
  const pick = <Value>(from: readonly Value[]): Value =>
    from[random.integer(0, from.length)] ?? assert.fail();
  const world = judgedWorld(seed, pick([true, false]));
  if (pick([true, false])) blockOnShortage(world);
  if (pick([true, false])) {
    for (const broker of world.brokers) broker.minInSyncReplicas = 2;
    world.commit({ type: 'brokerSet.noteWrites', name: NAME, minInSyncReplicas: 2 });
  }
  const someBroker = () => pick([...world.brokers, world.broker(world.set.master ?? 1)]);
  const faults: readonly (() => unknown)[] = [
    () => world.kill(someBroker().id),
    () => Object.assign(someBroker(), { state: 'silent' }),
    () => Object.assign(someBroker(), { takesRoles: false }),
    () => Object.assign(someBroker(), { copiesEveryMs: 300 }),
    () => someBroker().unreachableFrom.add(pick(NODES)),
    () => world.cutSite(pick([IDC_A, IDC_B])),
    () => world.cutLink(),
    () => world.tier.input(world.tier.leader() ?? pick(NODES), { kind: 'handOver' }),
    () => repair(world),
  ];
  for (let count = 0; count < FAULTS_PER_LIFE; count += 1) {
    pick(faults)();
    world.run(pick([500, 4_000, 24_000]));
  }
  repair(world);
  world.until(() => world.tier.leader() !== null && world.isWhole(), 'at rest', 90_000);
  world.run(12_000);
  return world.alertJudge?.explaining ?? new Set();
}

test('under lasting faults, the alerts say what the producers get', async (t) => {
  const explaining = new Set<string>();
  for (let seed = 1; seed <= LIVES; seed += 1)
    await t.test(`seed ${seed}`, () => {
      for (const name of live(seed)) explaining.add(name);
    });
  assert.ok(explaining.size >= 2, `long outages had only the alerts ${[...explaining].join()}`);
});

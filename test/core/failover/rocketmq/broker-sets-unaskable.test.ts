/** Brokers that reach the nodes and cannot be asked by them: ACL, TLS on one side, a firewall, address ranges. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { registration, version } from '../../state/broker-set-fixture.ts';
import { CLUSTER, NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B, NODES } from './broker-tier.ts';
import { type FakeBroker, OBSTACLES } from './fake-brokers.ts';

const SITES = [IDC_A, IDC_A, IDC_B] as const;
const behind = (obstacle: FakeBroker['obstacle']): BrokerTier =>
  new BrokerTier(SITES).with({ obstacle }).begin();
const lastRecord = (world: BrokerTier) => world.state.brokerSetHistory.at(-1) ?? assert.fail();

for (const [name, obstacle] of Object.entries(OBSTACLES))
  test(`${name}: an alert comes first, then the set fails over by heartbeats and loses nothing`, () => {
    const world = behind(obstacle);
    const cause = 'dead' in obstacle ? 'brokerUnreachable' : 'brokerRefuses';
    world.until(() => /brokers 1 .*, 2 .*, 3 /.test(world.alertOf(cause) ?? ''), 'told');
    assert.match(world.alertOf(cause) ?? '', /still fails over, by heartbeats/);
    world.kill(1);
    const tookMs = world.until(() => world.set.masterEpoch === 2, 'elected');
    assert.ok(tookMs <= ('dead' in obstacle ? 4_500 : 1_500), `${tookMs} ms`);
    assert.notEqual(world.set.master, null);
    for (const { detail } of lastRecord(world).candidates)
      assert.match(detail, /^by its heartbeat .* because it/);
    world.broker(1).restart();
    world.until(() => world.isWhole(), 'whole', 20_000);
    world.run(2_000);
    assert.ok(
      lastRecord(world).steps.some(({ detail }) => /could not be told, and has fetched/.test(detail)),
    );
    world.judge();
    world.with({ obstacle: null }).until(() => world.alertOf(cause) === undefined, 'lowered', 15_000);
  });

test('a broker that is dead, is stalled, or answers one node raises no alert about access', () => {
  const world = new BrokerTier(SITES);
  world.broker(1).unreachableFrom.add(world.leader);
  world.begin();
  world.kill(2);
  world.run(55_000);
  world.broker(3).state = 'silent';
  world.run(15_000);
  assert.deepEqual(
    world.tier
      .loop(world.leader)
      .alerts()
      .filter(({ name }) => name === 'brokerRefuses' || name === 'brokerUnreachable'),
    [],
  );
});

test('a member that died with its master is not elected by its last heartbeat', () => {
  const world = behind(OBSTACLES.acl);
  // By its last heartbeat it holds more than the member that lives.
  world.broker(2).log.push(...Array.from({ length: 500 }, () => 'never acknowledged'));
  world.broker(2).follows = null;
  world.run(1_000);
  world.broker(2).state = 'silent';
  world.kill(1);
  world.until(() => world.set.masterEpoch === 2, 'elected');
  assert.equal(world.set.master, 3);
});

test('of members that cannot be asked, the one that holds most is elected, though it is heard last', () => {
  for (const [more, less] of [
    [2, 3],
    [3, 2],
  ] as const) {
    const world = behind(OBSTACLES.acl);
    world.broker(more).heartbeatMs = 1_000;
    world.broker(less).heartbeatMs = 200;
    world.broker(less).follows = null;
    world.run(300);
    world.kill(1);
    world.until(() => world.set.masterEpoch === 2, 'elected');
    assert.equal(world.set.master, more);
  }
});

test('a leader that does not hear the best member elects it by the heartbeats that other nodes pass on', () => {
  const world = behind(OBSTACLES.firewall);
  world.broker(3).unreachableFrom.add(world.leader);
  world.run(2_000);
  world.broker(2).follows = null;
  world.run(300);
  const { leader } = world;
  world.kill(1);
  world.until(() => world.set.masterEpoch === 2, 'elected');
  assert.deepEqual([world.leader, world.set.master], [leader, 3]);
});

test('a lone broker that no node reaches is the master again after a restart', () => {
  const world = new BrokerTier([IDC_A]).with({ obstacle: OBSTACLES.firewall }).begin();
  world.kill(1);
  world.until(() => world.set.master === null, 'without a master');
  world.broker(1).restart();
  world.until(() => world.isWhole(), 'the master again', 6_000);
  world.judge();
});

test('heartbeats make no outsider the master; --unsafe does, and its record names no figure', () => {
  const world = behind(OBSTACLES.acl);
  for (const id of [2, 3]) world.broker(id).state = 'silent';
  world.until(() => world.set.syncStateSet.length === 1, 'alone');
  world.kill(1);
  for (const id of [2, 3]) world.broker(id).restart();
  world.run(15_000);
  assert.equal(world.set.master, null);
  assert.ok(!world.elect(2).ok);
  assert.ok(world.elect(2, true).ok);
  const { to, unsafe, predictedLossBytes } = lastRecord(world);
  assert.deepEqual([to, unsafe, predictedLossBytes], [2, true, null]);
});

test('an operator moves a master that cannot be told, and the record promises nothing', () => {
  const world = behind(OBSTACLES.acl);
  assert.ok(world.elect(3).ok);
  assert.equal(lastRecord(world).predictedLossBytes, null);
  world.until(() => world.isWhole(), 'whole', 20_000);
  world.broker(2).state = 'silent';
  assert.ok(!world.elect(2).ok, 'one that has just stopped is not elected');
  assert.equal(world.set.master, 3);
});

test('a running set is adopted once its master is known, which heartbeats alone do not show', () => {
  const world = new BrokerTier(SITES).with({ obstacle: OBSTACLES.acl });
  for (const broker of world.brokers) {
    const { id: brokerId, address, site } = broker;
    Object.assign(broker, {
      role: brokerId === 2 ? 'master' : 'slave',
      follows: 2,
      masterEpoch: 5,
      epochs: [5],
    });
    world.commit({ type: 'brokerSet.registerBroker', cluster: CLUSTER, name: NAME, brokerId, address, site });
  }
  world.run(20_000);
  assert.equal(world.set.master, null);
  world.commit(
    registration(2, {
      cluster: CLUSTER,
      name: NAME,
      address: world.broker(2).address,
      brokerId: 0,
      dataVersion: version(1, 5),
    }),
  );
  world.until(() => world.set.master !== null, 'adopted', 15_000);
  assert.equal(world.set.master, 2);
});

test('a broker that refuses its role is told ever more rarely, and no more once it has registered in that role', () => {
  const world = behind(OBSTACLES.acl);
  const slave = world.broker(3);
  // Its heartbeats keep the old epoch, as those of a set to which nothing is written.
  slave.learnAddress = () => undefined;
  world.kill(1);
  const toldWithin = (ms: number): number => {
    world.asked.length = 0;
    world.run(ms);
    return world.asked.filter((line) => line.includes(slave.address)).length;
  };
  toldWithin(30_000);
  assert.ok(toldWithin(30_000) <= 21, 'three paths, for its role and for the alert, every ten seconds');
  const { address } = slave;
  world.commit(
    registration(3, { cluster: CLUSTER, name: NAME, address, brokerId: 3, dataVersion: version(1, 2) }),
  );
  world.run(1_000);
  assert.ok(lastRecord(world).steps.some(({ detail }) => detail.startsWith('broker 3 could not be told')));
});

test('a returning master that only one follower hears is elected once', () => {
  const world = behind(OBSTACLES.ranges);
  for (const { id } of world.brokers) world.kill(id);
  world.run(15_000);
  const { masterEpoch } = world.set;
  const follower = world.tier.follower();
  for (const node of NODES) if (node !== follower) world.broker(1).unreachableFrom.add(node);
  world.broker(1).restart();
  // Endless elections take no simulated time, so they have to be caught while they happen.
  world.tier.onSend = () => assert.ok(world.set.masterEpoch <= masterEpoch + 1, 'elected again');
  world.run(10_000);
  assert.equal(world.set.master, 1);
});

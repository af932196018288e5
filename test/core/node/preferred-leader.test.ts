import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeFindings } from '../../../src/core/node/node-health.ts';
import { adoptedGroup } from '../failover/redis/adopted-group.ts';
import { B1, M } from '../failover/redis/fake-servers.ts';
import { BrokerTier, IDC_A, IDC_B } from '../failover/rocketmq/broker-tier.ts';
import { foundedTier, type LoopHarness, PLACES } from './loop-harness.ts';

const [{ node: A }, { node: B }, { node: WITNESS }] = PLACES;

test('the witness leads while the link between the IDCs is cut, and hands over afterwards', () => {
  const { tier } = foundedTier();
  assert.notEqual(tier.leader(), WITNESS);
  tier.cut.add(`${A}>${B}`).add(`${B}>${A}`);
  for (const node of [A, B]) tier.cut.add(`${node}>${WITNESS}`);
  tier.run(3_000);
  for (const node of [A, B]) tier.cut.delete(`${node}>${WITNESS}`);
  tier.run(3_000);
  // Any node can win this election. The witness is the only one to which the others can hand over.
  const winner = tier.leader() ?? assert.fail('no node leads');
  if (winner !== WITNESS) tier.input(winner, { kind: 'handOver' });
  assert.ok(tier.runUntil(() => tier.leader() === WITNESS));
  const { term } = tier.loop(WITNESS).status(tier.now);
  tier.run(15_000);
  assert.deepEqual([tier.leader(), tier.loop(WITNESS).status(tier.now).term], [WITNESS, term]);
  tier.cut.clear();
  assert.ok(tier.runUntil(() => tier.leader() === A || tier.leader() === B));
});

function commitSlowly(tier: LoopHarness, node: typeof A, turn: number): void {
  tier.stalledDisks.add(node);
  const command = { type: 'keyValue.set', key: 'turn', value: String(turn) } as const;
  tier.request(node, { type: 'propose', command });
  tier.run(300);
  tier.releaseDisk(node);
}

test('a leader with a slow disk hands over to the other IDC, and is named in an alert', () => {
  const { tier, leader } = foundedTier();
  const other = leader === A ? B : A;
  tier.run(2_000);
  for (let turn = 0; turn < 5; turn += 1) commitSlowly(tier, leader, turn);
  assert.ok(tier.runUntil(() => tier.leader() === other));
  tier.run(2_000);
  const findings = nodeFindings(tier.loop(other).nodeHealth(tier.now), () => null);
  assert.deepEqual(
    findings.map(({ node, name }) => [node, name]),
    [[leader, 'nodeDiskSlow']],
  );
});

test('nodes that are slow in turn hand over ever more rarely', () => {
  const { tier } = foundedTier();
  const handoversMs: number[] = [];
  tier.onEffect = (_node, effect) => {
    if (effect.kind === 'log' && effect.event === 'leadership.givenAway' && effect.level === 'warn')
      handoversMs.push(tier.now.monotonicMs);
  };
  // Only the leader's writes are slow, so a follower soon looks fit again.
  for (let turn = 0; handoversMs.length < 3 && turn < 1_000; turn += 1) {
    const leader = tier.leader();
    if (leader !== null) commitSlowly(tier, leader, turn);
    tier.run(1_000);
  }
  const [first = 0, second = 0, third = 0] = handoversMs;
  const minutes = [second - first, third - second].map((ms) => Math.floor(ms / 60_000));
  assert.deepEqual(minutes, [2, 4]);
});

test('a leader with a slow disk keeps leading during a failover, until that failover is stalled', () => {
  const world = adoptedGroup();
  const { tier, leader } = world;
  tier.run(5_000);
  tier.holdControlAction = () => true;
  world.servers.kill(M);
  world.until(() => world.phase() === 'fencing 2', 'fenced');
  for (let turn = 0; turn < 5; turn += 1) commitSlowly(tier, leader, turn);
  tier.run(5_000);
  assert.deepEqual([tier.leader(), world.phase()], [leader, 'fencing 2']);
  world.until(() => (tier.leader() ?? leader) !== leader, 'another node leads', 10_000);
});

test('a leader with a slow disk hands over after the new master takes writes', () => {
  const world = adoptedGroup();
  const { tier, leader } = world;
  tier.run(5_000);
  tier.holdControlAction = ({ action }) => action.kind === 'promote';
  world.servers.kill(M);
  world.until(() => world.phase() === 'promoting 2', 'a candidate is chosen');
  for (let turn = 0; turn < 3; turn += 1) commitSlowly(tier, leader, turn);
  tier.run(600);
  assert.equal(tier.leader(), leader);
  tier.holdControlAction = () => false;
  tier.releaseControlActions();
  world.until(() => (tier.leader() ?? leader) !== leader, 'another node leads', 2_000);
  assert.equal(world.phase(), 'active 2');
});

test('the witness keeps leading while it searches for the master of a broker set', () => {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  for (const node of [A, B]) world.tier.crash(node);
  world.run(1_000);
  world.tier.start(A);
  world.tier.start(B);
  world.until(() => world.tier.leader() === WITNESS, 'the witness leads');
  world.run(4_700);
  // The search waits for this candidate's answer, past the moment at which the witness would hand over.
  Object.assign(world.broker(3), { answer: () => null });
  world.kill(1);
  world.until(() => world.set.masterEpoch === 2, 'a master is elected');
  assert.ok(!world.logged.includes(`${WITNESS} leadership.givenAway`));
  world.until(() => (world.tier.leader() ?? WITNESS) !== WITNESS, 'a node of an IDC leads');
});

test('the witness keeps leading while a slave joins the sync set', () => {
  const world = adoptedGroup({ policy: 'cross-idc' });
  const { tier, servers } = world;
  servers.of(B1).noWayTo.add('m').add('a2');
  tier.cut.add(`${A}>${B}`).add(`${B}>${A}`);
  world.until(() => tier.leader() === WITNESS, 'the witness leads');
  tier.run(11_000);
  assert.ok(!world.members.includes(B1));
  servers.of(B1).noWayTo.clear();
  world.until(() => world.members.includes(B1), 'the slave is admitted');
  tier.cut.clear();
  tier.run(4_000);
  assert.equal(tier.leader(), WITNESS);
  world.until(() => (tier.leader() ?? WITNESS) !== WITNESS, 'a node of an IDC leads');
});

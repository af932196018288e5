import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { adoptedGroup, GroupTier, NODES } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

function configure({ tier }: GroupTier, setting: string, of: (node: NodeName) => string): void {
  for (const node of NODES) tier.sharedSettingsOf(node)[setting] = of(node);
  tier.run(6_000);
}

const findingsAt = ({ tier }: GroupTier, node: NodeName) => tier.loop(node).nodeFindings(tier.now);

test('every node names the one that differs, until it is alike again', () => {
  const tier = new GroupTier();
  const { leader } = tier;
  configure(tier, 'consensus.electionTimeoutMs', (node) => (node === leader ? '900' : '500'));
  for (const asked of NODES) {
    const [finding, ...more] = findingsAt(tier, asked);
    assert.deepEqual([finding?.node, finding?.name, more], [leader, 'configurationDiffers', []]);
    assert.match(
      finding?.message ?? '',
      /electionTimeoutMs of \S+ \(900\) differs from that of \S+ \(500\) and/,
    );
  }
  assert.equal(tier.leader, leader);
  configure(tier, 'consensus.electionTimeoutMs', () => '500');
  assert.deepEqual(findingsAt(tier, leader), []);
});

test('without a majority all are named, no digest is shown, and the leader stays', () => {
  const tier = new GroupTier();
  const { leader } = tier;
  configure(tier, 'redis.steeringSecret', (node) => `#${node}`);
  assert.deepEqual(
    findingsAt(tier, leader).map(({ node }) => node),
    NODES,
  );
  assert.doesNotMatch(JSON.stringify(findingsAt(tier, leader)), /#/);
  assert.equal(tier.leader, leader);
});

test('a leader with a steering secret of its own gives way before the first group is added', () => {
  const tier = new GroupTier();
  const { leader } = tier;
  configure(tier, 'redis.steeringSecret', (node) => (node === leader ? '#odd' : '#usual'));
  assert.notEqual(tier.leader, leader);
});

test('it stays where the servers let in nobody else', () => {
  const tier = adoptedGroup();
  const { leader } = tier;
  const term = () => tier.tier.loop(leader).status(tier.tier.now).term;
  const before = term();
  for (const id of [M, A2, B1]) for (const node of tier.others) tier.servers.of(id).unreachableFrom.add(node);
  tier.tier.run(3_000);
  configure(tier, 'redis.steeringSecret', (node) => (node === leader ? '#right' : '#wrong'));
  assert.equal(term(), before);
});

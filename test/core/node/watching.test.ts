import assert from 'node:assert/strict';
import { test } from 'node:test';
import { adoptedGroup, NODES } from '../failover/redis/adopted-group.ts';
import { A2, B1, M } from '../failover/redis/fake-servers.ts';

test('a leader that reaches no broker gives its place to a node that does', () => {
  const tier = adoptedGroup();
  const isolated = tier.leader;
  for (const id of [M, A2, B1]) tier.servers.of(id).unreachableFrom.add(isolated);
  tier.until(() => tier.tier.leader() !== null && tier.leader !== isolated, 'another leader', 6_000);
  tier.servers.kill(M);
  tier.until(() => tier.phase() === 'active 2', 'a new epoch', 3_000);
});

test('a leader that nobody could follow any better stays', () => {
  const tier = adoptedGroup();
  const { leader } = tier;
  const { term } = tier.tier.loop(leader).status(tier.tier.now);
  for (const id of [M, A2, B1]) for (const node of NODES) tier.servers.of(id).unreachableFrom.add(node);
  tier.tier.run(15_000);
  assert.equal(tier.tier.loop(tier.leader).status(tier.tier.now).term, term);
});

function cutBetweenIdcs(tier: ReturnType<typeof adoptedGroup>): void {
  const [a = assert.fail(), b = assert.fail()] = NODES;
  tier.tier.cut.add(`${a}>${b}`).add(`${b}>${a}`);
  for (const id of [M, A2]) tier.servers.of(id).unreachableFrom.add(b);
  tier.servers.of(B1).unreachableFrom.add(a);
}

test('a leader that is cut off from an IDC gives its place to the witness, unless that reaches no server', () => {
  for (const hasRoute of [true, false]) {
    const tier = adoptedGroup();
    const { leader } = tier;
    const witness = NODES[2] ?? assert.fail();
    assert.notEqual(leader, witness);
    if (!hasRoute) for (const id of [M, A2, B1]) tier.servers.of(id).unreachableFrom.add(witness);
    tier.tier.run(5_000);
    const { term } = tier.tier.loop(leader).status(tier.tier.now);
    cutBetweenIdcs(tier);
    tier.tier.run(30_000);
    const status = tier.tier.loop(tier.leader).status(tier.tier.now);
    assert.deepEqual([tier.leader, status.term - term], hasRoute ? [witness, 1] : [leader, 0]);
    assert.equal(tier.phase(), 'active 1');
  }
});

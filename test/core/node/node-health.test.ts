/** In virtual time, so that the limit of three seconds can be asserted. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SHOWN_WITHOUT_LEADER_MS } from '../../../src/core/node/alert-sharing.ts';
import { nodeFindings } from '../../../src/core/node/node-health.ts';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { addRequest, adoptedGroup, GroupTier, NODES } from '../failover/redis/adopted-group.ts';
import { B1 } from '../failover/redis/fake-servers.ts';

const WITHIN_MS = 2_500;

const viewAt = ({ tier }: GroupTier, at: NodeName) => tier.loop(at).nodeHealth(tier.now);
const found = (tier: GroupTier, at: NodeName): string =>
  nodeFindings(viewAt(tier, at), () => null)
    .map(({ node, name }) => `${name} ${node}`)
    .join();
const areAllUp = (tier: GroupTier): boolean =>
  NODES.every((at) => viewAt(tier, at).nodes.every(({ state }) => state === 'up') && found(tier, at) === '');

for (const victim of NODES) {
  const others = NODES.filter((node) => node !== victim);

  test(`${victim} is named when it is killed, and as restarted when it is back`, () => {
    const tier = adoptedGroup();
    const said = new Set<string>();
    tier.tier.crash(victim);
    for (let passedMs = 0; passedMs < WITHIN_MS; passedMs += 50) {
      tier.tier.run(50);
      for (const at of others) said.add(found(tier, at));
    }
    assert.deepEqual([...said], ['', `nodeSilent ${victim}`], 'nothing else is said on the way');
    tier.tier.start(victim);
    tier.until(() => areAllUp(tier), 'all are up', WITHIN_MS);
    for (const at of NODES) {
      const restarted = viewAt(tier, at).nodes.filter(({ restartedMsAgo }) => restartedMsAgo !== null);
      assert.deepEqual(
        restarted.map(({ node }) => node),
        [victim],
      );
    }
  });

  test(`${victim} is cut off: both sides say so`, () => {
    const tier = adoptedGroup();
    tier.isolate(victim);
    tier.tier.run(WITHIN_MS);
    for (const at of others) assert.equal(found(tier, at), `nodeSilent ${victim}`);
    assert.equal(found(tier, victim), `noMajority ${victim},${others.map((node) => `nodeSilent ${node}`)}`);
    const [noMajority] = nodeFindings(viewAt(tier, victim), () => null);
    assert.match(noMajority?.message ?? '', /A master that lacks a slave .* refuses all writes/);
    tier.tier.cut.clear();
    tier.until(() => areAllUp(tier), 'all are up', WITHIN_MS);
  });
}

test('a link that is cut one way is no silent node', () => {
  const tier = adoptedGroup();
  tier.tier.run(1_000);
  const [from, to] = tier.others;
  tier.tier.cut.add(`${from}>${to}`);
  tier.tier.run(3_000);
  for (const at of NODES) assert.equal(found(tier, at), `nodeLinkCut ${to}`);
  tier.tier.cut.clear();
  tier.until(() => areAllUp(tier), 'all are up', WITHIN_MS);
});

test('nodes that hear each other only in a circle say that they have no leader', () => {
  const tier = adoptedGroup();
  for (const [at, node] of NODES.entries()) tier.tier.cut.add(`${node}>${NODES.at(at - 1)}`);
  tier.until(() => NODES.every((at) => found(tier, at).startsWith(`noLeader ${at}`)), 'all say so');
  tier.tier.cut.clear();
  tier.until(() => areAllUp(tier), 'all are up', WITHIN_MS);
});

test('a node whose disk hangs accuses itself and nobody else', () => {
  const tier = new GroupTier();
  const node = tier.tier.follower();
  tier.tier.stalledDisks.add(node);
  tier.ask(addRequest());
  tier.tier.run(4_000);
  assert.deepEqual(
    [found(tier, node), found(tier, tier.leader)],
    [`nodeStalled ${node}`, `nodeSilent ${node}`],
  );
  tier.tier.releaseDisk(node);
  tier.until(() => areAllUp(tier), 'all are up', WITHIN_MS);
});

test('a node that stays without a leader does not repeat what the last one said', () => {
  const tier = adoptedGroup();
  const node = tier.tier.follower();
  tier.servers.kill(B1);
  tier.until(() => tier.tier.loop(node).alerts().length > 0, 'the follower has the alert');
  tier.isolate(node);
  tier.until(
    () => tier.tier.loop(node).alerts().length === 0,
    'it is dropped',
    SHOWN_WITHOUT_LEADER_MS + WITHIN_MS,
  );
});

test('a silent node stays silent in the view of a node that has stalled meanwhile', () => {
  const tier = new GroupTier();
  const observer = tier.tier.follower();
  const victim = NODES.find((node) => node !== observer && node !== tier.leader) ?? assert.fail();
  tier.isolate(victim);
  tier.tier.run(WITHIN_MS);
  tier.tier.stalledDisks.add(observer);
  tier.ask(addRequest());
  tier.tier.run(4_000);
  tier.tier.releaseDisk(observer);
  tier.tier.run(100);
  assert.equal(viewAt(tier, observer).nodes.find(({ node }) => node === victim)?.state, 'silent');
});

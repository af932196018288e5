/** In virtual time, so that the limit of three seconds can be asserted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type NodeName, nodeName, type ReplicaId } from '../../../src/core/primitives/identifiers.ts';
import { adoptedGroup, type GroupTier, NODES } from '../failover/redis/adopted-group.ts';
import { B1, M } from '../failover/redis/fake-servers.ts';
import { recordedWorld, registerAsNewest } from '../failover/rocketmq/recorded-brokers.ts';

const WITHIN_MS = 2_500;
const WITNESS = nodeName('pollux-w');

const rowAt = ({ tier }: GroupTier, at: NodeName, server: ReplicaId) =>
  tier
    .loop(at)
    .serverHealth(tier.now)
    .find(({ id }) => id === server) ?? assert.fail('it is listed');

const allSay = (tier: GroupTier, server: ReplicaId, state: string, withinMs = WITHIN_MS): void =>
  tier.until(() => NODES.every((at) => rowAt(tier, at, server).state === state), state, withinMs);

for (const server of [M, B1]) {
  test(`${server} is named when killed and restarted, also by a witness that reaches no server`, () => {
    const tier = adoptedGroup({}, 1, (servers) => servers.of(B1).unreachableFrom.add(WITNESS));
    assert.equal(rowAt(tier, WITNESS, server).restartedMsAgo, null);
    tier.servers.kill(server);
    allSay(tier, server, 'down');
    tier.servers.restart(server);
    allSay(tier, server, 'up');
    for (const at of NODES) assert.notEqual(rowAt(tier, at, server).restartedMsAgo, null);
  });

  test(`${server} is named when frozen, without a majority and whatever the detection time`, () => {
    const tier = adoptedGroup({ detectionMs: 30_000 });
    for (const node of NODES) tier.isolate(node);
    tier.servers.of(server).state = 'hung';
    allSay(tier, server, 'silent');
    tier.servers.of(server).state = 'up';
    allSay(tier, server, 'up');
  });
}

test('a slave that answers is not called silent for its lag or its link', () => {
  const tier = adoptedGroup();
  tier.servers.of(B1).lags = true;
  tier.servers.write(70n);
  tier.tier.run(200);
  assert.equal(rowAt(tier, tier.leader, B1).lagBytes, 70n);
  tier.servers.of(B1).deaf = true;
  allSay(tier, B1, 'unlinked', 3_000);
});

test('a lone witness does not judge a server that it has never reached', () => {
  const tier = adoptedGroup({}, 1, (servers) => servers.of(B1).unreachableFrom.add(WITNESS));
  assert.match(rowAt(tier, WITNESS, B1).detail, /reaches it, pollux-w does not/);
  tier.isolate(WITNESS);
  tier.tier.run(WITHIN_MS);
  assert.equal(rowAt(tier, WITNESS, B1).state, 'unknown');
});

test("a RocketMQ broker's version is its release", () => {
  const world = recordedWorld([1, 1, 1]);
  registerAsNewest(world);
  const servers = world.tier.loop(world.leader).serverHealth(world.tier.now);
  assert.deepEqual([...new Set(servers.map(({ version }) => version))], ['5.5.0']);
});

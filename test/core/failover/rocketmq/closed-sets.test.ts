/** A set whose write permission is wiped can be stopped and started without a page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NAME } from './broker-signs.ts';
import type { BrokerTier } from './broker-tier.ts';
import { PLUG_IN, runningSet } from './set-ups.ts';

const criticalOf = ({ tier, leader }: BrokerTier): string[] =>
  tier
    .loop(leader)
    .alerts()
    .flatMap(({ name, severity }) => (severity === 'critical' ? name : []));

function runsWithoutPage(world: BrokerTier, forMs: number): void {
  for (let ranMs = 0; ranMs < forMs; ranMs += 500) {
    world.run(500);
    if (world.tier.leader() !== null) assert.deepEqual(criticalOf(world), []);
  }
}

function setPermission(world: BrokerTier, permission: 'wiped' | 'added'): void {
  world.commit({
    type: 'naming.setWritePermission',
    name: NAME,
    permission,
  });
  world.run(1_000);
}

function stopAll(world: BrokerTier): void {
  for (const { id } of world.brokers) world.kill(id);
}

test('the warning outlasts the last registration and the leader, and says what the set waits for', () => {
  const world = runningSet(PLUG_IN);
  setPermission(world, 'wiped');
  stopAll(world);
  runsWithoutPage(world, 30_000);
  assert.equal(world.state.namedSets.has(NAME), false);
  const { leader } = world;
  world.tier.crash(leader);
  world.until(() => world.tier.leader() !== null, 'a new leader');
  world.tier.start(leader);
  runsWithoutPage(world, 40_000);
  assert.match(
    world.alertOf('writePermissionWiped') ?? '',
    /pages nobody.* as soon as broker 1 or broker 2 or broker 3 is back/,
  );

  for (const broker of world.brokers) broker.restart();
  runsWithoutPage(world, 20_000);
  assert.equal(world.alertOf('writePermissionWiped'), undefined);
  world.judge();
});

test('once the permission is back, the loss of the set pages again', () => {
  const world = runningSet(PLUG_IN);
  setPermission(world, 'wiped');
  setPermission(world, 'added');
  stopAll(world);
  world.until(() => criticalOf(world).includes('masterless'), 'paged');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NAME } from './broker-signs.ts';
import { BrokerTier, IDC_A, IDC_B } from './broker-tier.ts';

const setTo = (uncleanElection: boolean) =>
  ({
    type: 'brokerSet.setPolicy',
    name: NAME,
    policy: null,
    onShortage: null,
    detectionMs: null,
    uncleanElection,
    by: 'eve',
    wallMs: 1,
  }) as const;

/** These brokers have left the sync state set, one after the other, and run without following anybody. */
function withOutsiders(...ids: number[]): BrokerTier {
  const world = new BrokerTier([IDC_A, IDC_A, IDC_B]).begin();
  for (const id of ids) {
    world.broker(id).follows = null;
    world.until(() => !world.set.syncStateSet.includes(id), `${id} is dropped`);
  }
  return world;
}

test('by default a set waits for a member; switched on, it elects the outsider that holds most, and says so', () => {
  const world = withOutsiders(2, 3);
  world.kill(1);
  world.run(15_000);
  assert.equal(world.set.master, null);
  world.commit(setTo(true));
  world.until(() => world.set.master !== null, 'elected', 2_000);
  const { to, unsafe, predictedLossBytes, steps } = world.state.brokerSetHistory.at(-1) ?? assert.fail();
  assert.deepEqual([to, unsafe, predictedLossBytes], [3, true, null]);
  assert.match(steps[0]?.detail ?? '', /unclean election is on/);
  world.broker(1).restart();
  world.until(() => world.isWhole(), 'whole', 20_000);
});

test('a member goes before any outsider, also where a stop of its IDC keeps it waiting', () => {
  const world = withOutsiders(2);
  world.commit(setTo(true));
  for (const id of [1, 2, 3]) world.kill(id);
  world.until(() => world.set.master === null, 'without a master');
  const scope = { kind: 'idc', site: IDC_B } as const;
  world.commit({
    type: 'automatic.stop',
    stop: { scope, by: 'eve', reason: '', sinceWallMs: 1, untilWallMs: null },
  });
  world.broker(3).restart();
  world.run(2_000);
  world.broker(2).restart();
  world.run(10_000);
  assert.equal(world.set.master, null);
  world.commit({ type: 'automatic.resume', scope, by: 'eve', wallMs: 2 });
  world.until(() => world.set.master === 3, 'elected', 12_000);
  assert.equal(world.state.brokerSetHistory.at(-1)?.unsafe, false);
  world.judge();
});

test('the setting leaves no trace in the set once it is off', () => {
  const world = new BrokerTier([IDC_A]).begin();
  const before = world.set;
  world.commit(setTo(true));
  world.commit(setTo(false));
  world.run(500);
  assert.deepEqual(world.set, before);
});

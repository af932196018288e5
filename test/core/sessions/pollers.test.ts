/** `World.run` fails whenever a consumer without a session shares a queue with another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { keyOf } from '../../http/fake-node.ts';
import { AUTHOR, BILLING, DECLARE_BILLING, pollOf, World } from './fixture.ts';

test('a lone consumer reads at once, and shares with whoever comes later', () => {
  const world = new World();
  world.poll('old');
  world.run(10);
  assert.deepEqual(world.counts(), [8]);
  world.poll('other');
  world.join('new');
  world.join('newer');
  world.run(14_000);
  assert.deepEqual(world.counts(), [2, 2, 2, 2]);
});

test('a queue stays with a session until its handler has ended', () => {
  const world = new World();
  const slow = world.join('new');
  world.run(100);
  slow.isBusy = true;
  world.poll('old');
  world.run(20_000);
  assert.deepEqual(world.counts(), [8, 0]);
  slow.isBusy = false;
  world.run(4_000);
  assert.deepEqual(world.counts(), [4, 4]);
});

test('a preview, also a second one, is answered as ever and moves nothing', () => {
  const world = new World();
  world.join('new');
  world.run(100);
  for (const _ of [1, 2]) {
    assert.deepEqual(world.ask(pollOf([{ member: 'm1', idc: 'idc-a' }])), {
      ok: true,
      value: { kind: 'polledShares', shares: null },
    });
    assert.deepEqual([world.counts(), world.list().clients.length], [[8], 1]);
  }
});

/** Each queue gets a message a second. Those that somebody reads keep up, unless their handlers hang. */
function runWithTraffic(world: World, seconds: number, hangs = false): void {
  for (let second = 0; second < seconds; second += 1) {
    world.run(1_000);
    const read = [...world.clients].flatMap(({ reads }) => reads);
    const lastId = `${world.now.wallMs}-0`;
    const reader = { name: 'billing', lastDeliveredId: hangs ? '1-0' : lastId, pending: Number(hangs) };
    for (const group of ['orders-a', 'orders-b']) {
      const seen = [0, 1, 2, 3].map((queue) => ({
        topic: 'orders',
        queue,
        lastId,
        consumerGroups: read.includes(`orders ${group} ${queue}`) ? [reader] : [],
      }));
      world.registry.queuesSeen(keyOf(group), seen, world.now);
    }
  }
}

test('the queues of a listed member that does not run go to the others, and come back once it runs', () => {
  const world = new World();
  world.poll('m1', ['m1', 'm2']);
  world.join('new');
  runWithTraffic(world, 20);
  assert.deepEqual(world.counts(), [4, 4]);
  world.poll('m2', ['m2', 'm1']);
  runWithTraffic(world, 60);
  assert.deepEqual(world.counts().sort(), [2, 3, 3]);
});

test('a listed member with handlers of a minute keeps its queues', () => {
  const world = new World();
  world.poll('m1', ['m1', 'm2']);
  runWithTraffic(world, 30, true);
  assert.deepEqual(world.counts(), [8]);
});

test('a Stream that was trimmed empty makes nobody absent', () => {
  const world = new World();
  for (const member of ['m1', 'm2']) world.poll(member, ['m1', 'm2']);
  const consumerGroups = [{ name: 'billing', lastDeliveredId: '7-0', pending: 0 }];
  for (let second = 0; second < 20; second += 1) {
    world.run(1_000);
    world.registry.queuesSeen(
      keyOf('orders-a'),
      [{ topic: 'orders', queue: 0, lastId: '0-0', consumerGroups }],
      world.now,
    );
  }
  assert.deepEqual(world.counts(), [4, 4]);
});

test('a listed member that was upgraded counts once', () => {
  const world = new World();
  world.poll('m1', ['m1', 'm2']);
  world.join('m2');
  world.run(12_000);
  assert.deepEqual(world.counts(), [4, 4]);
});

test('a pause takes the queues away', () => {
  const world = new World();
  world.apply(DECLARE_BILLING);
  world.poll('old');
  world.run(3_000);
  world.apply({ type: 'consumerGroup.pause', ...BILLING, ...AUTHOR, scope: { kind: 'group' }, reason: '' });
  assert.equal(world.list().clients[0]?.consumer?.isDrained, false);
  world.run(6_000);
  assert.deepEqual([world.counts(), world.list().clients[0]?.consumer?.isDrained], [[0], true]);
});

test('a lone list reads on through an election', () => {
  const world = new World();
  for (const member of ['m1', 'm2']) world.poll(member, ['m1', 'm2']);
  world.run(3_000);
  world.registry.clear();
  for (let look = 0; look < 24; look += 1) {
    world.run(500);
    assert.deepEqual(world.counts(), [4, 4]);
  }
});

function churn(world: World, seed: number, electionsIn100: number): void {
  const random = seededRandom(seed);
  for (let step = 0; step < 8; step += 1) {
    const idc = random.integer(0, 1) === 0 ? 'idc-a' : 'idc-b';
    const name = `m${random.integer(0, 9)}${step}`;
    const leaver = [...world.clients][random.integer(0, 11)];
    if (leaver !== undefined) world.clients.delete(leaver);
    if (random.integer(0, 1) === 0) world.poll(name, [name], idc);
    else world.join(name, { idc });
    world.run(random.integer(0, 4_000));
    if (random.integer(0, 99) < electionsIn100) world.registry.clear();
  }
  world.run(24_000);
  assert.equal(new Set([...world.clients].flatMap(({ reads }) => reads)).size, 8, `seed ${seed}`);
}

test('members of both kinds come and go; then a new leader gives no queue to another member', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const world = new World();
    churn(world, seed, 0);
    const reads = () => [...world.clients].map((client) => client.reads.toSorted());
    const before = reads();
    world.registry.clear();
    for (let look = 0; look < 24; look += 1) {
      world.run(500);
      assert.ok(
        reads().every((queues, at) => queues.every((queue) => before[at]?.includes(queue))),
        `seed ${seed}`,
      );
    }
    assert.deepEqual(reads(), before, `seed ${seed}`);
  }
});

test('no queue is read twice when the leader changes during a handover', () => {
  for (let seed = 1; seed <= 40; seed += 1) churn(new World(), seed, 30);
});

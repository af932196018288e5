/** `consumer-group rewind` and `skip`, from the command line to scripted RocketMQ brokers. */
import assert from 'node:assert/strict';
import { afterEach, type TestContext, test } from 'node:test';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import type { AdminBroker } from './admin-broker.ts';
import { commandsAt, twoSets } from './two-sets.ts';

afterEach(closeListeners);

const AT_OFFSET_30 = '1970-01-01T00:00:30Z';

/** On broker-a, `billing` is at 50 in queue 0 and at 10 in queue 1. On broker-b it is at 45, and messages below 40 are gone. */
async function billing(t: TestContext) {
  const world = await twoSets(t);
  const { master, slave, other } = world;
  master.extents
    .set('orders', { minOffset: 0, maxOffset: 60 })
    .set('orders/1', { minOffset: 0, maxOffset: 60 });
  other.extents.set('orders', { minOffset: 40, maxOffset: 60 });
  for (const { offsets } of [master, slave]) offsets.set('orders@billing', 50).set('orders@billing/1', 10);
  other.offsets.set('orders@billing', 45);
  for (const broker of [master, other]) {
    broker.showsAllQueues = true;
    broker.groups.set('billing', {});
    broker.topics.set('orders', { readQueueNums: 2, writeQueueNums: 2, perm: 6 });
  }
  const offsets = (): number[][] => [master, slave, other].map((broker) => [...broker.offsets.values()]);
  return { ...world, offsets, pollux: await commandsAt(world) };
}

const resetsAt = ({ server }: AdminBroker): string[] =>
  server.requests
    .filter(({ code }) => code === ADMIN_REQUEST.resetOffset)
    .map(({ fields }) => `${fields.get('timestamp')} ${fields.get('isForce')}`);

for (const isServerSide of [true, false])
  test(`a rewind moves no queue forward and a skip none back, at slaves too; reset by the server: ${isServerSide}`, async (t) => {
    const { master, other, node, pollux, offsets } = await billing(t);
    for (const broker of [master, other]) broker.useServerSideResetOffset = isServerSide;
    const plan = await pollux(`consumer-group rewind billing --to ${AT_OFFSET_30} --plan`);
    assert.match(
      plan,
      /broker-a 0 20 -\n.*broker-a 1 0 -\n.*broker-b 0 5 messages before 1970-01-01 00:00:40/,
    );
    assert.match(plan, /25 messages would be delivered again; nothing was changed/);
    assert.deepEqual(offsets(), [[50, 10], [50, 10], [45]]);
    await pollux(`consumer-group rewind billing --to ${AT_OFFSET_30}`);
    assert.deepEqual(offsets(), [[30, 10], [30, 10], [40]]);
    assert.match(
      await pollux('consumer-group skip billing --to 1970-01-01T00:00:20Z'),
      /10 messages skipped/,
    );
    assert.deepEqual(offsets(), [[30, 20], [30, 20], [40]]);
    assert.equal(resetsAt(master).length, isServerSide ? 2 : 0);
    assert.deepEqual(
      node.store.changes.slice(-2).map(({ change, detail }) => `${change} ${detail}`),
      [
        'consumersRewound DefaultCluster/billing: to 1970-01-01T00:00:30.000Z, 25 messages of orders',
        'consumersSkipped DefaultCluster/billing: to 1970-01-01T00:00:20.000Z, 10 messages of orders',
      ],
    );
  });

test('a broker of release 4 tells running members, unless that would move a queue the wrong way', async (t) => {
  const { master, pollux, offsets } = await billing(t);
  master.useServerSideResetOffset = false;
  master.consumers.set('billing', [{ clientId: 'one', holds: [] }]);
  const before = offsets();
  assert.match(await pollux(`consumer-group skip billing --to ${AT_OFFSET_30}`, 1), /would move back/);
  master.memberTraits = { consumeType: 'CONSUME_ACTIVELY' };
  assert.match(await pollux('consumer-group skip billing --to now', 1), /pull by themselves/);
  master.memberTraits = { messageModel: 'BROADCASTING' };
  assert.match(await pollux('consumer-group skip billing --to now --topic orders', 1), /broadcasts/);
  assert.deepEqual(offsets(), before);
  master.memberTraits = {};
  assert.match(await pollux(`consumer-group rewind billing --to ${AT_OFFSET_30}`), /pause for 10 s/);
  await pollux('consumer-group skip billing --to now');
  assert.deepEqual(resetsAt(master), ['30000 false', '-1 true']);
  assert.equal(master.count(ADMIN_REQUEST.updateConsumerOffset), 0);
});

test('a wrong name or time, or a master that is down, changes nothing; a slave that is down is named', async (t) => {
  const { slave, other, pollux, offsets } = await billing(t);
  const before = offsets();
  assert.match(await pollux('consumer-group skip biling --to now', 1), /unknownConsumerGroup/);
  assert.match(
    await pollux('consumer-group skip biling --to now --topic orders', 1),
    /no position in topic orders/,
  );
  assert.match(await pollux('consumer-group skip billing --to now --topic order', 1), /unknownTopic/);
  assert.match(await pollux('consumer-group skip billing --to 2999-01-01', 1), /lies in the future/);
  other.refusedCodes.add(ADMIN_REQUEST.getConsumeStats);
  assert.match(await pollux('consumer-group skip billing --to now', 1), /not known which topics/);
  assert.match(await pollux('consumer-group skip billing --to now --topic orders', 1), /not today/);
  assert.deepEqual(offsets(), before);
  other.refusedCodes.clear();
  await slave.server.kill();
  assert.match(await pollux('consumer-group skip billing --to now', 4), /a failover may undo it/);
});

import assert from 'node:assert/strict';
import { afterEach, type TestContext, test } from 'node:test';
import { groupKey, groupName, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { writeStopCommand } from '../../../../src/core/state/topic-view.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { AUTHOR, BROKER_A, BROKER_B, CLUSTER, IDC_B } from '../../../core/state/broker-set-fixture.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { commandsAt, twoSets } from './two-sets.ts';

afterEach(closeListeners);

const MIXED = { 'message.type': 'MIXED' };

/** Sets up the ordered topic `paid` on broker-a, declared through an external cluster with a RocketMQ proxy. */
async function hosting(t: TestContext) {
  const world = await twoSets(t);
  const pollux = await commandsAt(world);
  await pollux(
    `external-cluster set rocket rocketmq --broker-set ${BROKER_A} --address ${world.other.server.address}@idc-a`,
  );
  await pollux('topic add paid --queues rocket=1 --order');
  const reconcile = async (...sets: readonly string[]): Promise<void> =>
    assert.deepEqual(await world.port.reconcile(sets), accepted(null));
  return { ...world, pollux, reconcile };
}

test("a reconciliation makes the SDK's topic and first offsets, and gives every set the group's settings", async (t) => {
  const { master, other, pollux, reconcile } = await hosting(t);
  master.extents.set('paid', { minOffset: 3, maxOffset: 9 });
  await pollux('consumer-group add billing --topic paid');
  await reconcile(BROKER_A, BROKER_B);
  assert.deepEqual(master.topics.get('paid'), {
    readQueueNums: 1,
    writeQueueNums: 1,
    perm: 6,
    attributes: MIXED,
  });
  assert.equal(master.offsets.get('paid@billing'), 3);
  assert.equal(other.topics.has('paid'), false);
  for (const { groups } of [master, other])
    assert.deepEqual(groups.get('billing'), {
      consumeEnable: true,
      consumeMessageOrderly: true,
      retryMaxTimes: 10_000,
    });
});

test("a pause and the SDK's settings do not undo each other", async (t) => {
  const { master, pollux, reconcile } = await hosting(t);
  await pollux('consumer-group add billing --topic paid');
  await pollux('consumer-group pause billing');
  master.groups.set('billing', { consumeEnable: true, retryMaxTimes: 10_000 });
  await reconcile(BROKER_A);
  assert.deepEqual(master.groups.get('billing'), {
    consumeEnable: false,
    consumeMessageOrderly: true,
    retryMaxTimes: 10_000,
  });
});

test('a group that stock clients have used keeps its retries and offsets, and other sets ask about it once', async (t) => {
  const { master, other, pollux, reconcile } = await hosting(t);
  for (const { groups } of [master, other]) groups.set('billing', { consumeEnable: true, retryMaxTimes: 16 });
  master.offsets.set('paid@billing', 5);
  await pollux('consumer-group add billing --topic paid');
  await reconcile(BROKER_A, BROKER_B);
  const asked = master.server.requests.length;
  await reconcile(BROKER_B);
  assert.equal(master.server.requests.length, asked);
  assert.equal(master.offsets.get('paid@billing'), 5);
  for (const { groups } of [master, other])
    assert.deepEqual(groups.get('billing'), {
      consumeEnable: true,
      consumeMessageOrderly: true,
      retryMaxTimes: 16,
    });
});

test('a group whose settings were refused gets no offset, by which it would count as adopted', async (t) => {
  const { master, other, pollux, reconcile } = await hosting(t);
  for (const { groups } of [master, other]) groups.set('billing', { consumeEnable: true });
  master.refusedCodes.add(ADMIN_REQUEST.updateGroup);
  await pollux('consumer-group add billing --topic paid');
  await reconcile(BROKER_A);
  assert.equal(master.offsets.size, 0);
  master.refusedCodes.clear();
  await reconcile(BROKER_A);
  assert.equal(master.groups.get('billing')?.['retryMaxTimes'], 10_000);
});

test('topics that are as declared cost the same requests, however many they are', async (t) => {
  const { master, pollux, reconcile } = await hosting(t);
  const requestsOfOneRound = async (): Promise<number> => {
    await reconcile(BROKER_A);
    const before = master.server.requests.length;
    await reconcile(BROKER_A);
    return master.server.requests.length - before;
  };
  await pollux('consumer-group add billing --topic paid');
  const withOne = await requestsOfOneRound();
  for (const name of ['packed', 'shipped']) {
    await pollux(`topic add ${name} --queues rocket=1`);
    await pollux(`consumer-group add ${name} --topic ${name}`);
  }
  assert.equal(await requestsOfOneRound(), withOne);
});

test('a stop of writes reaches master and slave, and is restored if somebody opens the topic', async (t) => {
  const { master, slave, port, commit, reconcile } = await hosting(t);
  const stopUntil = async (untilWallMs: number | null): Promise<void> => {
    commit(
      writeStopCommand({ record: 'topic', name: 'paid' }, CLUSTER, {
        untilWallMs,
        isExpiry: false,
        ...AUTHOR,
      }),
    );
    const applied = await port.view('applyWriteStop', { key: `${CLUSTER}/paid` });
    assert.ok(applied.ok && applied.value.ok, JSON.stringify(applied));
  };
  await reconcile(BROKER_A);
  const open = master.topics.get('paid') ?? assert.fail('the master lacks the topic');
  slave.topics.set('paid', open);
  const permissions = () => [master, slave].map(({ topics }) => topics.get('paid')?.perm);
  await stopUntil(AUTHOR.wallMs + 600_000);
  assert.deepEqual(permissions(), [4, 4]);
  master.topics.set('paid', open);
  await reconcile(BROKER_A);
  assert.deepEqual(permissions(), [4, 4]);
  await stopUntil(null);
  assert.deepEqual(permissions(), [6, 6]);
});

test('a reconciliation does not reopen the side that a move has closed', async (t) => {
  const { master, other, commit, reconcile } = await hosting(t);
  const key = groupKey(CLUSTER, groupName('events'));
  const addresses = [{ idc: IDC_B, address: other.server.address }];
  const to = [{ group: key, readQueues: 1, writeQueues: 1 }];
  commit(
    { type: 'externalCluster.set', external: { key, kind: 'kafka', addresses }, ...AUTHOR },
    { type: 'queueChange.begin', cluster: CLUSTER, name: topicName('paid'), to, isUnsafe: false, ...AUTHOR },
  );
  master.topics.set('paid', { readQueueNums: 1, writeQueueNums: 1, perm: 4, attributes: MIXED });
  await reconcile(BROKER_A);
  assert.equal(master.topics.get('paid')?.perm, 4);
});

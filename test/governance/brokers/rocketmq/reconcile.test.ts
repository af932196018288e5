import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { consumerGroupName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { AUTHOR, BROKER_A, CLUSTER, declaredTopic, elect } from '../../../core/state/broker-set-fixture.ts';
import { eventually } from '../../../support/eventually.ts';
import { PLAIN } from './admin-broker.ts';
import { twoSets } from './two-sets.ts';

const GROUP = { cluster: CLUSTER, name: consumerGroupName('billing') };
const add = (...topic: Parameters<typeof declaredTopic>) =>
  ({ type: 'rocketmqTopic.add', topic: declaredTopic(...topic), near: null, ...AUTHOR }) as const;

async function reconciling(t: TestContext) {
  const world = await twoSets(t);
  const reconcile = async (): Promise<void> =>
    assert.deepEqual(await world.port.reconcile([BROKER_A]), accepted(null));
  const failOver = (): void => world.commit(elect(2, 1, { wallMs: world.clock.now().wallMs }));
  return { ...world, reconcile, failOver };
}

test('a master gets a declared topic once, and never fewer read queues than it has', async (t) => {
  const { master, commit, reconcile } = await reconciling(t);
  master.topics.set('orders', { ...PLAIN, readQueueNums: 16 });
  commit(add('orders', { permission: 'read' }), add('fifo', { attributes: { 'message.type': 'FIFO' } }));
  await reconcile();
  await reconcile();
  assert.deepEqual(Object.fromEntries(master.topics), {
    orders: { readQueueNums: 16, writeQueueNums: 8, perm: 4 },
    fifo: { readQueueNums: 8, writeQueueNums: 8, perm: 6, attributes: { 'message.type': 'FIFO' } },
  });
  assert.equal(master.count(ADMIN_REQUEST.updateTopic), 2);
});

test("a pause reaches master and slave, keeps the group's settings, and leaves a pause of mqadmin alone", async (t) => {
  const { master, slave, commit, reconcile } = await reconciling(t);
  master.groups.set('billing', { consumeEnable: false, retryMaxTimes: 3 });
  commit({ type: 'consumerGroup.add', ...GROUP, owner: '', labels: {} });
  await reconcile();
  assert.equal(master.count(ADMIN_REQUEST.updateGroup), 0);
  const pause = {
    type: 'consumerGroup.pause',
    ...GROUP,
    ...AUTHOR,
    scope: { kind: 'group' },
    reason: '',
  } as const;
  const resume = { type: 'consumerGroup.resume', ...GROUP, ...AUTHOR, scope: null } as const;
  commit(pause);
  for (const command of [resume, pause]) {
    commit(command);
    await reconcile();
    for (const { groups } of [master, slave])
      assert.deepEqual(groups.get('billing'), { consumeEnable: command === resume, retryMaxTimes: 3 });
  }
});

test('a removed topic is deleted at master and slave, and is asked for again until the master has done it', async (t) => {
  const { master, slave, node, port, commit, reconcile } = await reconciling(t);
  commit({ type: 'rocketmqTopic.remove', name: 'orders', ...AUTHOR });
  master.refusedCodes.add(ADMIN_REQUEST.deleteTopic);
  const refusedOnce = await port.reconcile([BROKER_A]);
  assert.match(refusedOnce.ok ? '' : refusedOnce.refusal.message, /^Topic orders: .* not today/);
  assert.deepEqual(node.store.topicRemovals.get('orders'), ['broker-a', 'broker-b']);
  master.refusedCodes.clear();
  await reconcile();
  assert.deepEqual(
    [master.topics.size, slave.topics.size, node.store.topicRemovals.get('orders')],
    [0, 0, ['broker-b']],
  );
});

test('a new master gets the topics that it had not copied, but none that an operator had deleted', async (t) => {
  const { master, slave, node, register, reconcile, failOver } = await reconciling(t);
  master.topics.set('late', { ...PLAIN, order: true }).set('deleted', PLAIN);
  register(master);
  master.topics.delete('deleted');
  await reconcile();
  assert.equal(master.count(ADMIN_REQUEST.updateTopic), 0);
  failOver();
  await reconcile();
  assert.deepEqual(Object.fromEntries(slave.topics), { orders: PLAIN, late: { ...PLAIN, order: true } });
  assert.match(node.store.brokerSetHistory.at(-1)?.steps.at(-1)?.detail ?? '', /from the routes: late$/);
});

test('a topic that mqadmin deletes just after an election stays deleted', async (t) => {
  const { master, slave, commit, register, reconcile, failOver } = await reconciling(t);
  master.topics.set('late', PLAIN).set('deleted', PLAIN);
  register(master);
  failOver();
  const reconciled = reconcile();
  await eventually(
    'the new master is asked for its topics',
    () => slave.count(ADMIN_REQUEST.getAllTopics) > 0,
  );
  commit({ type: 'naming.deleteTopic', topic: 'deleted', cluster: null });
  await reconciled;
  assert.deepEqual([...slave.topics.keys()], ['orders', 'late']);
});

test('a worker that knows no earlier result restores topics after a recent election', async (t) => {
  const { master, slave, register, reconcile, failOver } = await reconciling(t);
  master.topics.set('late', PLAIN);
  register(master);
  failOver();
  await reconcile();
  assert.deepEqual(slave.topics.get('late'), PLAIN);
});

test('the tier learns which topics are ordered, and how many replicas the master needs in sync', async (t) => {
  const { master, node, reconcile } = await reconciling(t);
  master.topics.set('orders', { ...PLAIN, attributes: { 'message.type': 'FIFO' } });
  master.minInSyncReplicas = 2;
  const noted = () => [
    [...node.store.orderedTopics.keys()],
    node.store.brokerSets.get(BROKER_A)?.minInSyncReplicas,
  ];
  await reconcile();
  assert.deepEqual(noted(), [['orders'], 2]);
  const { appliedIndex } = node.store;
  await reconcile();
  assert.equal(node.store.appliedIndex, appliedIndex, 'what is noted is not proposed again');
  master.topics.set('orders', PLAIN);
  master.minInSyncReplicas = 1;
  await reconcile();
  assert.deepEqual(noted(), [[], 1]);
});

test("the tier records each broker's own settings, and keeps them while that broker refuses to tell", async (t) => {
  const { slave, node, reconcile } = await reconciling(t);
  const minimums = () =>
    [1, 2].map((id) => node.store.brokerSets.get(BROKER_A)?.brokers.get(id)?.minInSyncReplicas);
  slave.minInSyncReplicas = 2;
  await reconcile();
  assert.deepEqual(minimums(), [1, 2]);
  slave.refusedCodes.add(ADMIN_REQUEST.getBrokerConfig);
  await reconcile();
  assert.deepEqual(minimums(), [1, 2]);
});

test("the wait for a slave's copy ends once it has the master's topics, groups and offsets", async (t) => {
  const { master, slave, port } = await twoSets(t);
  const awaitCopy = () =>
    port.runMoveStep(slave.server.address, { kind: 'awaitCopy', masterAddress: master.server.address });
  slave.refusedCodes.add(ADMIN_REQUEST.updateConsumerOffset);
  const looks = (): number => slave.count(ADMIN_REQUEST.getAllConsumerOffsets);
  for (const change of [
    (broker: typeof master) => broker.topics.set('late', PLAIN),
    (broker: typeof master) => broker.groups.set('billing', {}),
    (broker: typeof master) => broker.offsets.set('orders@billing', 7),
  ]) {
    change(master);
    const before = looks();
    const copied = awaitCopy();
    await eventually('the slave is asked again', () => looks() > before + 1);
    change(slave);
    assert.deepEqual(await copied, { kind: 'acknowledged' });
  }
  slave.refusedCodes.add(ADMIN_REQUEST.getAllTopics);
  assert.equal((await awaitCopy()).kind, 'silent');
});

test('a planned move commits missing and rewound offsets at the slave, but none of a deleted topic', async (t) => {
  const { master, slave, port } = await twoSets(t);
  for (const { groups } of [master, slave]) groups.set('billing', {}).set('audit', {});
  master.offsets.set('orders@billing', 7).set('orders@audit', 3).set('deleted@billing', 9);
  slave.offsets.set('orders@audit', 4);
  assert.deepEqual(
    await port.runMoveStep(slave.server.address, { kind: 'awaitCopy', masterAddress: master.server.address }),
    {
      kind: 'acknowledged',
    },
  );
  assert.deepEqual(Object.fromEntries(slave.offsets), { 'orders@audit': 3, 'orders@billing': 7 });
});

test('slaves get the offsets unasked only from a master whose offsets they cannot copy', async (t) => {
  const { master, slave, reconcile } = await reconciling(t);
  for (const { groups } of [master, slave]) groups.set('billing', {});
  master.offsets.set('orders@billing', 7);
  await reconcile();
  master.hasPullOffsets = true;
  master.offsets.set('orders@billing', 8);
  await reconcile();
  await eventually('the slave has the offset', () => slave.offsets.get('orders@billing') === 8);
  assert.equal(slave.count(ADMIN_REQUEST.updateConsumerOffset), 1);
});

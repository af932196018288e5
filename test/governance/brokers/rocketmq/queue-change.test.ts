/** Growing, shrinking and moving a RocketMQ topic, from the command line to scripted brokers. The test runs each round. */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import { systemTimers } from '../../../../src/platform/clock.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A, BROKER_B, elect } from '../../../core/state/broker-set-fixture.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { eventually } from '../../../support/eventually.ts';
import { PLAIN } from './admin-broker.ts';
import { countsAt, orders, ROUND_MS } from './changing-orders.ts';

afterEach(closeListeners);

test('new queues get offsets and time for consumers before they take writes', async (t) => {
  const { master, slave, node, pollux, reach } = await orders(t);
  master.extents.set('orders/3', { minOffset: 0, maxOffset: 7 });
  assert.match(
    await pollux('topic set orders --queues broker-a=4 --plan'),
    /broker-a 2 4\n[\s\S]*order within each queue only/,
  );
  assert.equal(node.store.rocketmqQueueChanges.size, 0);
  await pollux('topic set orders --queues broker-a=4 --no-wait');
  await reach(/^preparing: consumers have time/);
  for (const broker of [master, slave]) {
    assert.equal(countsAt(broker), '4/2');
    // Queue 3 holds messages from a time when the topic had it before.
    assert.deepEqual(
      [2, 3].map((queue) => broker.offsets.get(`orders@billing/${queue}`)),
      [0, 7],
    );
  }
  assert.match(await pollux('topic set orders --queues broker-a=8', 1), /busy: .*being changed/);
  assert.match(await pollux('consumer-group rewind billing --to earliest', 1), /busy: .*being changed/);
  await reach(/^over/);
  assert.equal(countsAt(master), '4/4');
  assert.match(node.store.changes.at(-1)?.detail ?? '', /queues are now broker-a=4$/);
});

test('an old queue stays until it is read and its delayed messages are due, and opens again for a late one', async (t) => {
  const { master, pollux, reach } = await orders(t);
  master.store('SCHEDULE_TOPIC_XXXX', { properties: { REAL_TOPIC: 'orders', REAL_QID: '1' } }, 4);
  master.delayed.delivered = 3;
  master.timers = 2;
  await pollux('topic set orders --queues broker-a=1 --no-wait');
  await reach(/^draining: producers have time/);
  await reach(/^draining: billing/);
  assert.equal(countsAt(master), '2/1');
  assert.match(
    await pollux('topic show orders'),
    /billing has 3 unread messages.*\n.*1 delayed message.*\n.*2 timer messages/,
  );
  await pollux('consumer-group skip billing --to now');
  master.timers = 0;
  await reach(/^draining: broker-a has yet to deliver 1 delayed message to old queues; [^;]*$/);
  master.store('SCHEDULE_TOPIC_XXXX', { properties: { REAL_TOPIC: 'orders', REAL_QID: '0' } }, 5);
  master.delayed.delivered = 4;
  await reach(/^closing: the old queues are closed/);
  assert.equal(countsAt(master), '1/1');
  master.extents.set('orders/1', { minOffset: 0, maxOffset: 6 });
  await reach(/^draining: billing has 1 unread/);
  assert.equal(countsAt(master), '2/1');
  master.offsets.set('orders@billing/1', 6);
  await reach(/^over/);
  assert.equal(countsAt(master), '1/1');
});

test('a move takes the settings along, goes on at a new master, and deletes the topic only when all is read', async (t) => {
  const { master, slave, other, masters, node, port, clock, commit, pollux, reach } = await orders(t);
  const fifo = { attributes: { 'message.type': 'FIFO' } };
  const before = { ...PLAIN, readQueueNums: 2, writeQueueNums: 2, ...fifo };
  master.topics.set('orders', before);
  await port.reconcile([BROKER_A]);
  assert.match(
    await pollux('group drain broker-a --to broker-b --no-wait'),
    /warning: orders: The topic is ordered/,
  );
  await reach(/^draining/);
  assert.deepEqual(other.topics.get('orders'), { ...before, writeQueueNums: 0 });
  assert.deepEqual(other.groups.get('billing'), { consumeEnable: true, retryMaxTimes: 3 });
  assert.deepEqual([...other.offsets.values()], [0, 0]);
  await reach(/^draining: billing/);
  assert.deepEqual([master, other].map(countsAt), ['2/0', '2/2']);

  // The slave has missed the change of the write queues.
  slave.topics.set('orders', before);
  commit(elect(2, 1, { wallMs: clock.now().wallMs }));
  masters[0] = slave;
  await reach(/^draining: producers have time/);
  assert.equal(countsAt(slave), '2/0');
  slave.topics.set('%RETRY%billing_orders', PLAIN);
  slave.extents.set('%RETRY%billing_orders', { minOffset: 0, maxOffset: 1 });
  await reach(/^draining: billing has 4 unread messages in old queues on broker-a/);
  slave.offsets.set('orders@billing/1', 5).set('%RETRY%billing_orders@billing', 1);
  await reach(/^over/);
  assert.deepEqual([countsAt(slave), slave.count(ADMIN_REQUEST.deleteTopic)], ['2/0 closed', 0]);
  await port.reconcile([BROKER_A]);
  assert.deepEqual([slave, other].map(countsAt), ['none', '2/2']);
  assert.deepEqual(
    node.store.topicQueues.get('orders')?.map(({ name }) => name),
    [groupName('broker-b')],
  );
});

test('the old set of a move takes writes until the routes show those of the new set', async (t) => {
  const { master, other, port, register, pollux, reach } = await orders(t);
  await pollux('topic move orders --to broker-b --no-wait');
  await reach(/^draining/);
  await port.reconcile([BROKER_A, BROKER_B]);
  assert.deepEqual([master, other].map(countsAt), ['2/2', '2/2']);
  register(other);
  await port.reconcile([BROKER_A]);
  assert.equal(countsAt(master), '2/0');
});

test('an abort brings writes back while the new set fails, and what that set got is still read', async (t) => {
  const { master, other, pollux, reach } = await orders(t);
  await pollux('topic move orders --to broker-b --no-wait');
  await reach(/^draining: producers/);
  other.extents.set('orders', { minOffset: 0, maxOffset: 1 });
  other.refusedCodes.add(ADMIN_REQUEST.getAllTopics);
  await pollux('topic abort orders --no-wait');
  await eventually('the old set takes writes', () => countsAt(master) === '2/2');
  other.refusedCodes.clear();
  await reach(/^draining: billing has 1 unread message in old queues on broker-b/);
  other.offsets.set('orders@billing', 1);
  await reach(/^over/);
  assert.match(await pollux('topic list'), /orders broker-a=2 /);
});

test("the leader's worker drives a change unasked", async (t) => {
  const { master, node, time, register, pollux } = await orders(t, systemTimers);
  await pollux('topic set orders --queues broker-a=2/1 --no-wait');
  await eventually('the change is over', () => {
    time.nowMs += ROUND_MS;
    register(master);
    return node.store.rocketmqQueueChanges.size === 0;
  });
  assert.equal(countsAt(master), '2/1');
});

test('what would leave messages unread or producers without a queue is refused, and a removal ends a change', async (t) => {
  const { node, commit, pollux } = await orders(t);
  assert.match(await pollux('topic move orders --to broker-x', 1), /No broker of broker-x is registered/);
  assert.match(await pollux('topic set orders --queues broker-a=2/4', 1), /at least as many read queues/);
  assert.match(await pollux('topic set TBW102 --queues broker-a=8', 1), /manages the topic TBW102 itself/);
  assert.match(await pollux('topic abort orders', 1), /No change/);
  await pollux('topic set orders --queues broker-a=8 --no-wait');
  await pollux('topic remove orders --force');
  assert.equal(node.store.rocketmqQueueChanges.size, 0);
  commit({ type: 'naming.putKeyValue', namespace: 'ORDER_TOPIC_CONFIG', key: 'paid', value: 'broker-a:2' });
  await pollux('topic add paid --queues broker-a=2');
  assert.match(await pollux('topic set paid --queues broker-a=8', 1), /order configuration/);
});

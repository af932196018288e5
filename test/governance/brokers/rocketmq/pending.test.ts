/** A topic gives up queues only when none of its messages waits elsewhere at the broker. The test runs each round. */
import assert from 'node:assert/strict';
import { afterEach, type TestContext, test } from 'node:test';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { orders } from './changing-orders.ts';

afterEach(closeListeners);

const HALF = 'RMQ_SYS_TRANS_HALF_TOPIC';
const CHECKER = `${HALF}@CID_RMQ_SYS_TRANS`;
const TIMERS = 'rmq_sys_wheel_timer';
const REVIVE = 'rmq_sys_REVIVE_LOG_lab';
const DRAIN = 'group drain broker-a --to broker-b --no-wait';
const HOUR_MS = 3_600_000;
const NOW_MS = 1_700_000_000_000;
const { recordsPerRound } = GOVERNANCE_LIMITS.sweep;

const sentTo = (topic: string, queue = 0) => ({ properties: { REAL_TOPIC: topic, REAL_QID: String(queue) } });
const failedIn = (topic: string) => ({ properties: { RETRY_TOPIC: topic, REAL_TOPIC: '%RETRY%billing' } });
const checkpointOf = (topic: string, invisibleMs: number) => ({
  tagsCode: 3_176,
  properties: { REAL_TOPIC: REVIVE, TIMER_OUT_MS: String(NOW_MS + invisibleMs - 1_000) },
  body: JSON.stringify({ t: topic, c: 'billing', pt: NOW_MS, it: invisibleMs }),
});

/** `billing` has read both queues of `orders`. `waits` fails at once if the change leaves its phase instead. */
async function readOrders(t: TestContext) {
  const world = await orders(t);
  const { master, node, reach } = world;
  master.offsets.set('orders@billing/1', 5);
  Object.assign(master, { timers: 0, timerReadWallMs: NOW_MS });
  master.furtherSettings = 'brokerClusterName=lab\ndefaultMessageRequestMode=PULL\n';
  const waits = async (expected: RegExp): Promise<void> => {
    await reach(new RegExp(`^closing|^over|^draining: ${expected.source}`));
    assert.equal(node.store.rocketmqQueueChanges.get('orders')?.phase, 'draining', String(expected));
  };
  return { ...world, waits };
}

test('an open transaction holds its queue, also after the broker has stored it again', async (t) => {
  const { master, pollux, reach, waits } = await readOrders(t);
  master.store(HALF, sentTo('orders', 1));
  master.store(HALF, sentTo('orders', 0));
  master.store(HALF, sentTo('refunds', 1));
  await pollux('topic set orders --queues broker-a=1 --no-wait');
  await waits(/broker-a has 1 open transaction for old queues; keep the producers running/);
  master.store(HALF, sentTo('orders', 1), 2);
  master.offsets.set(CHECKER, 1);
  await waits(/broker-a has 2 open transactions/);
  master.store(HALF, sentTo('orders', 0));
  master.offsets.set(CHECKER, 5);
  await reach(/^over/);
});

test('a transaction that a late producer opens brings the old queues back', async (t) => {
  const { master, pollux, reach } = await readOrders(t);
  await pollux(DRAIN);
  await reach(/^closing/);
  master.store(HALF, sentTo('orders'));
  await reach(/^over|^draining: broker-a has 1 open transaction/);
  assert.match(await pollux('topic show orders'), /1 open transaction/);
});

test('a popped message holds the topic until the broker has revived it, and the group has read it again', async (t) => {
  const { master, time, pollux, reach, waits } = await readOrders(t);
  master.store(TIMERS, checkpointOf('orders', 10 * HOUR_MS));
  master.store(TIMERS, checkpointOf('refunds', 12 * HOUR_MS), 2 * recordsPerRound);
  master.timerFiledOffset = 1 + 2 * recordsPerRound;
  // The wheel's count can be too low.
  master.otherTimers.set(REVIVE, 0);
  await pollux(DRAIN);
  await waits(
    /billing may hold unacknowledged POP messages of broker-a, whose invisible time ends in [\d.]+ h/,
  );

  master.store(REVIVE, checkpointOf('orders', 10 * HOUR_MS));
  master.timerReadWallMs += 10 * HOUR_MS + 100_000;
  time.nowMs += 10 * HOUR_MS;
  await waits(/billing may hold unacknowledged POP messages of broker-a, whose invisible time ends now/);

  // An acknowledgement behind the last checkpoint stays unread for ever.
  master.store(REVIVE, {});
  master.store('%RETRY%billing_orders', {});
  master.offsets.set(`${REVIVE}@CID_RMQ_SYS_REVIVE_GROUP`, 0);
  await waits(/billing has 1 unread message in old queues on broker-a$/);

  master.store(TIMERS, checkpointOf('%RETRY%billing_orders', 10 * HOUR_MS + 160_000));
  master.offsets.set('%RETRY%billing_orders@billing', 1);
  await waits(/billing may hold unacknowledged POP messages/);
  master.timerReadWallMs += 100_000;
  await reach(/^over/);
});

test('checkpoints count for a push consumer only if the broker tells it to use POP', async (t) => {
  const { master, pollux, reach, waits } = await readOrders(t);
  master.consumers.set('billing', [{ clientId: 'one', holds: null }]);
  master.memberTraits = { subscriptionTable: { orders: {}, '%RETRY%billing': {} } };
  master.requestModes = { orders: { billing: { mode: 'POP' } } };
  master.store(TIMERS, checkpointOf('orders', 600_000));
  await pollux(DRAIN);
  await waits(/billing may hold unacknowledged POP messages/);
  master.requestModes = {};
  await reach(/^over/);
});

test('a timer counts before the wheel has filed it, and where the wheel has miscounted', async (t) => {
  const { master, pollux, reach, waits } = await readOrders(t);
  const timer = { properties: { ...sentTo('orders').properties, TIMER_OUT_MS: String(NOW_MS + 60_000) } };
  master.store(TIMERS, timer);
  await pollux(DRAIN);
  await waits(/broker-a has yet to deliver 1 timer message of the topic; wait until they are due/);
  master.store(TIMERS, timer);
  Object.assign(master, { timers: 0, timerFiledOffset: 2 });
  await waits(/broker-a has yet to deliver 2 timer messages/);
  master.timerReadWallMs += 70_000;
  await reach(/^over/);
});

test("a failed message holds the topic through its retries and as a dead letter, and other topics' do not", async (t) => {
  const { master, register, pollux, reach, waits } = await readOrders(t);
  master.store('SCHEDULE_TOPIC_XXXX', failedIn('orders'));
  for (const queue of ['SCHEDULE_TOPIC_XXXX', '%DLQ%billing']) master.store(queue, failedIn('refunds'));
  await pollux(DRAIN);
  await waits(/billing has yet to retry 1 failed message on broker-a; keep its consumers running$/);
  master.store('%RETRY%billing', failedIn('orders'), 2);
  master.store('%RETRY%billing', failedIn('refunds'));
  master.delayed.delivered = 1;
  await waits(/billing has yet to retry 2 failed messages/);
  master.store('%DLQ%billing', failedIn('orders'), 2);
  master.offsets.set('%RETRY%billing@billing', 2);
  register(master);
  await waits(
    /billing has 2 dead letters on broker-a, .*: pollux topic dead-letters list orders billing --cluster/,
  );
  assert.match(await pollux(DRAIN, 1), /busy: The queues of orders are being changed/);
  await pollux('topic dead-letters drop orders billing broker-a:0-2');
  await waits(/billing has 1 dead letter on/);
  await pollux('topic dead-letters drop orders billing --all');
  await reach(/^over/);
});

test('a skip in the retry topic ends the wait for retries that nobody reads', async (t) => {
  const { master, register, pollux, reach, waits } = await readOrders(t);
  master.store('%RETRY%billing', failedIn('orders'));
  master.offsets.set('%RETRY%billing@billing', 0);
  register(master);
  await pollux(DRAIN);
  await waits(/billing has yet to retry 1 failed message/);
  await pollux('consumer-group skip billing --topic %RETRY%billing --to now');
  await reach(/^over/);
});

test('dead letters stay listed on a set on which their group has no topic left', async (t) => {
  const { master, commit, register, pollux } = await readOrders(t);
  master.store('%DLQ%billing', failedIn('orders'), 5);
  master.store('%RETRY%billing', {}, 0);
  master.offsets.set('%RETRY%billing@billing', 0);
  register(master);
  assert.doesNotMatch(await pollux('topic dead-letters list'), /%RETRY%/);
  master.topics.delete('orders');
  commit({ type: 'naming.deleteTopic', topic: 'orders', cluster: null });
  assert.match(await pollux('topic dead-letters list'), /%RETRY%billing billing broker-a 5/);
});

test('a change ends although other topics write faster than pollux reads, and reads no record twice', async (t) => {
  const { master, pollux, reach, waits } = await readOrders(t);
  master.store(HALF, sentTo('refunds'), 3 * recordsPerRound);
  const { script } = master.server;
  master.server.script = (request, socket) => {
    const isRound = request.code === ADMIN_REQUEST.getAllDelayOffsets;
    if (isRound) master.store(HALF, sentTo('refunds'), recordsPerRound + 1);
    return script?.(request, socket);
  };
  await pollux(DRAIN);
  await waits(
    /pollux cannot tell yet whether broker-a has pending messages of the topic, and has \d+ more records/,
  );
  await reach(/^over/);
  const viewed = master.server.requests.filter(
    ({ code, fields }) => code === ADMIN_REQUEST.viewMessage && fields.get('topic') === HALF,
  );
  assert.equal(new Set(viewed.map(({ fields }) => fields.get('offset'))).size, viewed.length);
});

test('a change waits, and says why, while the broker does not show what is pending', async (t) => {
  const { master, pollux, reach, waits } = await readOrders(t);
  const settings = master.furtherSettings;
  master.store(HALF, sentTo('refunds'));
  master.refusedCodes.add(ADMIN_REQUEST.viewMessage);
  await pollux(DRAIN);
  await waits(
    /pollux cannot tell whether broker-a has pending messages of the topic\. .* refuses request 33/,
  );
  for (const [setting, what] of [
    ['popConsumerKVServiceEnable', 'POP checkpoints'],
    ['timerRocksDBEnable', 'timers'],
    ['transRocksDBEnable', 'transactions'],
  ]) {
    master.furtherSettings = `${settings}${setting}=true\n`;
    master.refusedCodes.clear();
    await waits(new RegExp(`pollux cannot tell whether broker-a has ${what} of the topic, because`));
  }
  master.furtherSettings = settings;
  await reach(/^over/);
});

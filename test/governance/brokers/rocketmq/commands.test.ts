/** The commands about RocketMQ's topics and consumers, from the command line through HTTP and the worker to scripted brokers. */
import assert from 'node:assert/strict';
import { afterEach, type TestContext, test } from 'node:test';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { BROKER_A, CLUSTER } from '../../../core/state/broker-set-fixture.ts';
import { closeListeners } from '../../../http/listener-fixture.ts';
import { bytesOf } from '../../../rocketmq/client/scripted-broker.ts';
import { PLAIN } from './admin-broker.ts';
import { commandsAt, twoSets } from './two-sets.ts';

afterEach(closeListeners);

const WITH_LIBRARY = '127.0.0.1@new~pollux1~idc-a';
const STOCK = '127.0.0.1@old';

/** `billing` has two members and is 6 messages behind on broker-a. It has never read the 5 that broker-b still stores. */
async function operated(t: TestContext) {
  const world = await twoSets(t);
  const { master, other, node } = world;
  master.extents.set('orders', { minOffset: 0, maxOffset: 10 });
  master.offsets.set('orders@billing', 4);
  other.extents.set('orders', { minOffset: 20, maxOffset: 25 });
  for (const { groups, consumers } of [master, other]) {
    groups.set('billing', {}).set('TOOLS_CONSUMER', {});
    consumers.set('billing', [
      { clientId: WITH_LIBRARY, holds: [BROKER_A] },
      { clientId: STOCK, holds: [] },
    ]);
  }
  const noSessions = { isComplete: true, isDealt: true, clients: [], leftOff: 0, undeclared: [] };
  node.answer = (request) =>
    request.type === 'clientList'
      ? accepted({ kind: 'clientList', list: noSessions })
      : assert.fail(request.type);
  return { ...world, pollux: await commandsAt(world) };
}

test('backlog counts what each master still stores, and names the queues without a reader', async (t) => {
  const { pollux } = await operated(t);
  const text = await pollux('topic retention list orders');
  assert.match(text, /orders broker-a billing 6 0 .*\n ?orders broker-b billing 5 0 /);
  assert.match(text, /WITHOUT A READER\n.*\n ?orders broker-b billing 0\n/);
});

test('a member that does not report leaves readers unknown, and a master that is down is named', async (t) => {
  const { master, other, pollux } = await operated(t);
  for (const { consumers } of [master, other]) consumers.set('billing', [{ clientId: STOCK, holds: null }]);
  assert.doesNotMatch(await pollux('topic retention list orders'), /WITHOUT A READER/);
  assert.match(await pollux('topic clients'), /billing 127.0.0.1@old .* connected \? its own/);
  await other.server.kill();
  assert.match(
    await pollux('topic retention list orders', 1),
    /orders broker-a billing 6 [\s\S]*No broker answers at/,
  );
  assert.match(await pollux('topic clients'), /Clients of RocketMQ may be missing\. No broker answers at/);
});

test('a search says so when it cannot look for open transactions', async (t) => {
  const { master, register, pollux } = await operated(t);
  master.topics.set('transfers', PLAIN);
  register(master);
  master.server.script = (request, socket) => {
    const isHalf = request.fields.get('topic') === 'RMQ_SYS_TRANS_HALF_TOPIC';
    socket.write(bytesOf(request, { code: isHalf ? RESPONSE.systemError : RESPONSE.queryNotFound }));
  };
  assert.match(
    await pollux('message find pending --topic transfers', 1),
    /open transactions of broker-a may be missing/,
  );
});

test('readers share one sample, which only reads', async (t) => {
  const { master, port } = await operated(t);
  const query = { cluster: CLUSTER };
  await Promise.all([
    port.backlogs(query),
    port.clients(query),
    port.backlogs({ ...query, topic: 'orders' }),
  ]);
  await port.backlogs(query);
  const { getAllGroups, getConsumerConnections, updateGroup, updateTopic } = ADMIN_REQUEST;
  assert.deepEqual(
    [getAllGroups, getConsumerConnections, updateGroup, updateTopic].map((code) => master.count(code)),
    [1, 1, 0, 0],
  );
});

test('clients lists each producer and consumer once, with its version and its strategy', async (t) => {
  const { pollux } = await operated(t);
  const text = await pollux('topic clients');
  assert.match(text, /has 1 producer and 2 consumers/);
  assert.match(text, /shop till - Java 5\.3\.1/);
  assert.match(
    text,
    /billing 127.0.0.1@new~pollux1~idc-a .*Java 5\.3\.1 orders \w+ 1 pollux\n ?billing 127.0.0.1@old .* 0 its own/,
  );
});

test('a topic is added, changed, shown and routed', async (t) => {
  const { master, other, pollux, register } = await operated(t);
  assert.match(
    await pollux('topic add paid --queues broker-a=4 --queues broker-b=4'),
    /RocketMQ topic paid is declared/,
  );
  for (const broker of [master, other]) register(broker);
  assert.match(
    await pollux('topic route paid --idc idc-b'),
    /broker-b idc-b yes yes .*\n ?broker-a idc-a no withheld /,
  );
  await pollux('topic set paid --permission read --owner sales');
  assert.deepEqual(
    [master, other].map(({ topics }) => topics.get('paid')?.perm),
    [4, 4],
  );
  assert.match(await pollux('topic show paid'), /near:? prefer\nsource:? declared\nowner:? sales/);
  assert.match(
    await pollux('topic list'),
    /DefaultCluster\/orders .* client reported -\nDefaultCluster\/paid broker-a=4 broker-b=4 /,
  );
});

test('a topic with unread messages is removed only by force', async (t) => {
  const { master, other, node, pollux } = await operated(t);
  assert.match(await pollux('topic remove orders', 1), /billing has not read all messages of orders/);
  assert.ok(master.topics.has('orders'));
  await pollux('topic remove orders --force');
  assert.deepEqual([master.topics.size, other.topics.size, node.store.topicRemovals.size], [0, 0, 0]);
});

test('a pause is reported once every master has it, and cannot be left behind', async (t) => {
  const { master, other, pollux } = await operated(t);
  const mayConsume = () => [master, other].map(({ groups }) => groups.get('billing')?.['consumeEnable']);
  await pollux('consumer-group add billing --topic orders');
  other.refusedCodes.add(ADMIN_REQUEST.updateGroup);
  assert.match(
    await pollux('consumer-group pause billing', 4),
    /not every master has taken it\. .*not today/,
  );
  other.refusedCodes.clear();
  await pollux('consumer-group pause billing');
  assert.deepEqual(mayConsume(), [false, false]);
  assert.match(await pollux('consumer-group show billing'), /broker-a, broker-b/);
  assert.match(await pollux('consumer-group remove billing', 1), /Resume it first/);
  await pollux('consumer-group resume billing');
  assert.deepEqual(mayConsume(), [true, true]);
});

test('only a member with the library can be paused by itself', async (t) => {
  const { node, pollux } = await operated(t);
  await pollux('consumer-group add billing');
  for (const scope of ['--member old', '--idc idc-b'])
    assert.match(
      await pollux(`consumer-group pause billing ${scope}`, 1),
      /@old does not use pollux's Java library/,
    );
  await pollux('consumer-group pause billing --member new');
  assert.deepEqual(
    [...node.store.consumerGroups.values()][0]?.pauses?.map(({ scope }) => scope),
    [{ kind: 'member', member: 'new' }],
  );
});

test('what RocketMQ cannot do is refused, and changes nothing', async (t) => {
  const { node, pollux } = await operated(t);
  const refusals = [
    ['topic add paid --queues broker-a=4 --max-age 1d', 2, /no retention for one topic/],
    ['topic add paid --queues broker-a=4 --queues broker-x=4', 1, /No broker of broker-x is registered/],
    ['topic add paid.eu --queues broker-a=4', 1, /letters, digits/],
    ['topic set orders --max-age 1d', 2, /no retention for one topic/],
    ['consumer-group add billing --max-in-flight 3', 1, /their own settings/],
    ['topic retention forget orders billing', 1, /On RocketMQ, pollux cannot forget/],
  ] as const;
  for (const [line, exit, message] of refusals) assert.match(await pollux(line, exit), message);
  assert.deepEqual([node.store.declaredTopics.size, node.store.consumerGroups.size], [0, 0]);
});

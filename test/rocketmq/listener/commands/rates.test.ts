/** Which limits a caller of the RocketMQ listener gets a share of, in a cluster that also has Streams. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { consumerGroupName, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { refusedSendAlerts } from '../../../../src/governance/applications/refused-sends.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { cluster, World } from '../../../core/sessions/fixture.ts';
import { applicationOf } from '../../../core/state/applications/application-fixture.ts';
import { keyOf } from '../../../http/fake-node.ts';
import { BrokerCaller } from '../../../support/broker-caller.ts';
import { openListener } from '../open-listener.ts';

const TOPICS = ['orders', 'bills'];
/** By consumer group, the topics that it lists. `orders` is on Streams, and `bills` on RocketMQ. */
const GROUPS = { streams: ['orders'], both: TOPICS, joined: [], unseen: [] };

async function tierWithLimits(t: TestContext) {
  const world = new World();
  const { node } = world;
  node.answer = (request) => {
    if (request.type === 'readBarrier')
      return accepted({ kind: 'current', index: node.state().appliedIndex });
    return request.type === 'rateShares' ? world.ask(request) : assert.fail(request.type);
  };
  for (const [group, topics] of Object.entries(GROUPS)) {
    const declared = {
      cluster,
      name: consumerGroupName(group),
      owner: '',
      labels: {},
      topics: topics.map(topicName),
    };
    node.store.consumerGroups.set(`${cluster}/${group}`, {
      ...declared,
      allocationPolicy: 'byIdc',
      paused: false,
    });
  }
  const limited = (name: string) => ({ name, bounds: {}, limits: { perSecond: 1_000 } });
  node.store.applications.set(`${cluster}/shop`, {
    ...applicationOf('shop', 'S4', []),
    cluster,
    topics: TOPICS.map(limited),
    consumerGroups: Object.keys(GROUPS).map(limited),
  });
  const client = await (await openListener(t, {}, undefined, { nodeApi: node })).client();
  // Any caller may register, also the names of what is on Streams.
  const broker = new BrokerCaller(client, { cluster, name: 'set-a', address: '10.1.0.9:10911' });
  const registered = await broker.register({ topics: [...TOPICS, '%RETRY%streams', '%RETRY%joined'] });
  assert.equal(registered.code, RESPONSE.success);
  const shared = async (kind: string, names: readonly string[]): Promise<string[]> => {
    const request = { fields: { client: 'caller', kind }, body: Buffer.from(names.join('\n')) };
    return String((await client.ask(REQUEST.shareRates, request)).body).match(/^\S+/gm) ?? [];
  };
  const ask = async (fields: Record<string, string>, lines: string): Promise<string> => {
    const { code, body } = await client.ask(REQUEST.shareRates, { fields, body: Buffer.from(lines) });
    return code === RESPONSE.success ? String(body) : 'refused';
  };
  return { store: node.store, world, shared, ask, client };
}

test('a topic has shares only while it is on RocketMQ', async (t) => {
  const { store, shared } = await tierWithLimits(t);
  assert.deepEqual(await shared('topic', TOPICS), ['bills']);
  const key = keyOf('external');
  const orders = store.topics.get(`${cluster}/orders`) ?? assert.fail('the fixture has this topic');
  store.topics.set(`${cluster}/orders`, {
    ...orders,
    queues: [{ group: key, readQueues: 1, writeQueues: 1 }],
  });
  store.externalClusters.set(key, { key, kind: 'kafka', addresses: [] });
  assert.deepEqual(await shared('topic', TOPICS), ['bills']);
  store.externalClusters.set(key, { key, kind: 'rocketmq', addresses: [] });
  assert.deepEqual(await shared('topic', TOPICS), TOPICS);
});

test('a consumer group has shares only if it reads from RocketMQ', async (t) => {
  const { store, shared } = await tierWithLimits(t);
  assert.deepEqual(await shared('consumerGroup', Object.keys(GROUPS)), ['both', 'joined']);
  // Without other brokers a group needs no retry topic, which a broadcasting one never has.
  store.groups.clear();
  assert.deepEqual(await shared('consumerGroup', ['unseen']), ['unseen']);
});

test('a broker learns the limits of its own topics, and takes a share only of those in use', async (t) => {
  const { ask } = await tierWithLimits(t);
  const broker = { broker: '10.1.0.9:10911' };
  assert.equal(await ask(broker, ''), 'bills 1000 true');
  assert.equal(await ask({ client: 'one', kind: 'topic' }, 'bills'), 'bills 1000 true');
  assert.equal(await ask(broker, 'bills\norders'), 'bills 500 true');
  assert.equal(await ask({ broker: '10.1.0.8:10911' }, ''), 'refused');
});

test("a slave is ready with its master's share, and takes none from others", async (t) => {
  const { ask, client } = await tierWithLimits(t);
  const [master, slave, otherSet] = ['10.1.0.9:10911', '10.2.0.9:10911', '10.2.0.10:10911'];
  for (const [name, address, brokerId] of [
    ['set-b', otherSet, 0],
    ['set-a', slave, 2],
  ] as const) {
    const caller = new BrokerCaller(client, { cluster, name, address });
    const { code, remark } = await caller.register({ brokerId, topics: TOPICS });
    assert.equal(code, RESPONSE.success, String(remark));
  }
  assert.equal(await ask({ broker: slave }, ''), 'bills 500 true');
  assert.equal(await ask({ broker: master }, 'bills 800 false 1000'), 'bills 1000 true');
  assert.equal(await ask({ broker: slave }, ''), 'bills 1000 true');
  // A replaced master names its topics for some seconds more.
  assert.equal(await ask({ broker: slave }, 'bills 0 false 1000'), 'bills 1000 true');
  assert.equal(await ask({ broker: master }, 'bills 800 false 1000'), 'bills 1000 true');
});

test("a client cannot replace a broker's report by taking its id", async (t) => {
  const { ask } = await tierWithLimits(t);
  assert.equal(await ask({ client: 'broker 10.1.0.9:10911', kind: 'topic' }, 'bills'), 'refused');
});

test("what a broker refuses becomes an alert to the topic's owner, for as long as the broker reports it", async (t) => {
  const { store, world, ask } = await tierWithLimits(t);
  const alertsAfter = async (...lines: readonly string[]) => {
    assert.equal(await ask({ broker: '10.1.0.9:10911' }, lines.join('\n')), 'bills 1000 true');
    const listed = await world.ask({ type: 'javaCallers', of: 'brokers' });
    assert.ok(listed.ok && listed.value.kind === 'javaCallers');
    return refusedSendAlerts(listed.value.callers, ownershipOf(store.applications.values()));
  };
  const report = [
    'refused bills * 3 0 9000',
    'refused bills 10.2.0.7 40 25 2000',
    'refused bills 10.2.0.8 many 0 0',
    'refused orders 10.2.0.7 9 9 0',
  ];
  await alertsAfter(...report);
  const [alert, ...others] = await alertsAfter(...report);
  assert.deepEqual(alert?.subject, { kind: 'application', application: `${cluster}/shop`, topic: 'bills' });
  assert.match(
    alert?.message ?? '',
    /refused 43 messages of topic bills .* lost 25 one-way messages.* from 10\.2\.0\.7 \(40\).* other hosts \(3\)/,
  );
  assert.deepEqual(others, []);
  assert.deepEqual(await alertsAfter(), []);
});

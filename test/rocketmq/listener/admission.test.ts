/** Which hosts may act as which broker. Each host is a loopback address. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { canonicalHost } from '../../../src/rocketmq/listener/broker-hosts.ts';
import type { RocketmqListenerOptions } from '../../../src/rocketmq/listener/ports.ts';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { ACCESS_KEY_FIELD, SIGNATURE_FIELD, signatureOf } from '../../../src/rocketmq/wire/signature.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { eventually } from '../../support/eventually.ts';
import { remotingClient } from '../../support/remoting-client.ts';
import { checkingNode, openListener } from './open-listener.ts';

const BROKER = '127.0.1.1';
const NEIGHBOUR = '127.0.1.2';
const GATEWAY = '127.0.1.3';
const OUTSIDE = '127.0.2.1';
const { success: ADMITTED, noPermission: REFUSED } = RESPONSE;

function nodeAt(level: number) {
  const node = checkingNode();
  node.store.featureLevel = level;
  node.answer = () => accepted({ kind: 'applied', index: 1, changed: true });
  return node;
}

/** `brokerRanges` is 127.0.1.0/24. A second call with the same node stands for a restart of that node. */
async function open(
  t: TestContext,
  node = nodeAt(FEATURE_LEVEL),
  options: Partial<RocketmqListenerOptions> = {},
) {
  const refusals: string[] = [];
  const { port } = await openListener(t, options, undefined, {
    nodeApi: node,
    mayJoin: (host) => host.startsWith('127.0.1.'),
    onRefusedHost: (host, why) => refusals.push(`${host}: ${why}`),
  });
  const callerAt = async (from: string, address = `${from}:10911`, name = 'set-a'): Promise<BrokerCaller> => {
    const client = await remotingClient({ port, from });
    t.after(() => client.close());
    return new BrokerCaller(client, { cluster: 'C', name, address });
  };
  return { node, refusals, callerAt };
}

const codeOf = async (answer: Promise<{ readonly code: number }>): Promise<number> => (await answer).code;

const alter = (caller: BrokerCaller) =>
  caller.alterSyncStateSet(
    { masterBrokerId: 1, masterEpoch: 1 },
    { syncStateSet: [1], syncStateSetEpoch: 1 },
  );

const poll = ({ client }: BrokerCaller, more = {}) =>
  client.ask(REQUEST.getReplicationState, { fields: { brokerName: 'set-a', brokerId: 1, ...more } });

function heartbeat({ client, place }: BrokerCaller) {
  const names = { clusterName: 'C', brokerName: 'set-a', brokerAddr: place.address };
  return client.ask(REQUEST.brokerHeartbeat, { fields: { ...names, brokerId: 1, polluxPlugIn: true } });
}

async function join(caller: BrokerCaller): Promise<void> {
  await caller.registerToController(await caller.applyForId());
  assert.equal(await codeOf(caller.register()), ADMITTED);
  await heartbeat(caller);
}

test('a host outside the ranges joins no set, and sends no request of a broker', async (t) => {
  const { node, refusals, callerAt } = await open(t);
  await join(await callerAt(BROKER));
  const { appliedIndex } = node.state();
  for (const [address, name] of [
    [`${BROKER}:10911`, 'set-a'],
    [`${OUTSIDE}:10911`, 'set-a'],
    [`${OUTSIDE}:10911`, 'set-b'],
  ]) {
    const caller = await callerAt(OUTSIDE, address, name);
    const fields = { clusterName: 'C', brokerName: name ?? '', brokerAddr: address ?? '' };
    const answers = [
      caller.register(),
      caller.unregister(),
      caller.registerToController(1),
      caller.elect(1),
      alter(caller),
      poll(caller),
      caller.client.ask(REQUEST.brokerHeartbeat, { fields }),
      caller.client.ask(REQUEST.queryDataVersion, { fields }),
      caller.client.ask(REQUEST.shareRates, { fields: { broker: `${BROKER}:10911` } }),
    ];
    for (const code of await Promise.all(answers.map(codeOf))) assert.equal(code, REFUSED);
    await assert.rejects(caller.applyForId(), /"code":16.*add it to rocketmq\.brokerRanges/);
    assert.equal((await codeOf(caller.replicaInfo())) === REFUSED, false, 'lookups stay open');
  }
  assert.equal(node.state().appliedIndex, appliedIndex);
  assert.match(refusals[0] ?? '', /^127\.0\.2\.1: it is no host of broker set set-a/);
});

test('a host in the ranges cannot act as a running broker, not even as a member of its set', async (t) => {
  const { callerAt } = await open(t);
  const broker = await callerAt(BROKER);
  await join(broker);
  await poll(broker);
  await (await callerAt(NEIGHBOUR)).applyForId();
  for (const host of [NEIGHBOUR, GATEWAY]) {
    const other = await callerAt(host, broker.place.address);
    for (const ask of [
      () => other.register(),
      () => poll(other),
      () => alter(other),
      () => other.unregister(),
    ])
      assert.equal(await codeOf(ask()), REFUSED);
  }
  assert.notEqual(await codeOf(alter(broker)), REFUSED);
  assert.equal(await codeOf(broker.unregister()), ADMITTED);
});

test('a broker that restarts behind NAT is admitted as soon as its former connection has closed', async (t) => {
  const { callerAt } = await open(t);
  const direct = await callerAt(BROKER);
  await join(direct);
  direct.client.close();
  const translated = await callerAt(GATEWAY, direct.place.address);
  await eventually('it registers', async () => (await codeOf(translated.register())) === ADMITTED);
});

for (const address of ['192.0.2.7:10911', 'broker-a-0.brokers.example:10911'])
  test(`a broker that calls itself ${address} works from changing hosts in the ranges`, async (t) => {
    const { node, callerAt } = await open(t);
    await join(await callerAt(GATEWAY, address));
    const restarted = await open(t, node);
    const moved = await restarted.callerAt(NEIGHBOUR, address);
    assert.equal(await codeOf(heartbeat(moved)), ADMITTED);
    const keyDigest = 'a'.repeat(64);
    const { fields } = await poll(moved, { keyDigest });
    assert.ok(fields.get('admittedHosts')?.split(',').includes(`1=${NEIGHBOUR}`));
    assert.equal(fields.get('keyDigests'), `1=${keyDigest}`);
    assert.notEqual(await codeOf(alter(moved)), REFUSED);
    const former = await restarted.callerAt(GATEWAY, address);
    for (const ask of [heartbeat, poll, alter]) assert.equal(await codeOf(ask(former)), REFUSED);
    assert.equal(await codeOf(moved.unregister()), ADMITTED);
  });

test('a host that has stood in for a silent broker loses its rights when that broker returns', async (t) => {
  const { callerAt } = await open(t);
  const before = await callerAt(BROKER);
  await join(before);
  before.client.close();
  const other = await callerAt(NEIGHBOUR, before.place.address);
  await eventually('it is heard', async () => (await codeOf(heartbeat(other))) === ADMITTED);
  const returned = await callerAt(BROKER);
  await heartbeat(returned);
  assert.equal(await codeOf(alter(other)), REFUSED);
  assert.equal((await poll(returned)).fields.get('admittedHosts'), `1=${BROKER}`);
});

test("a broker may send its periodic requests through a load balancer, and the others to a node's own address", async (t) => {
  const { refusals, callerAt } = await open(t);
  const direct = await callerAt(BROKER);
  const balanced = await callerAt(GATEWAY, direct.place.address);
  await direct.registerToController(await direct.applyForId());
  await heartbeat(balanced);
  await direct.elect(1);
  await heartbeat(balanced);
  await balanced.register();
  await poll(balanced);
  for (const caller of [direct, balanced]) await alter(caller);
  assert.deepEqual(refusals, []);
});

test("a broker's account joins from any host, and a client's does not", async (t) => {
  const accounts = new Map([
    ['brokers', { secretKey: 'secret', role: 'broker' }],
    ['clients', { secretKey: 'secret', role: 'client' }],
  ] as const);
  const { callerAt } = await open(t, undefined, {
    signatures: { accounts, requiredFor: new Set(['operate']) },
  });
  const { client } = await callerAt(OUTSIDE);
  for (const [accessKey, secretKey, code] of [
    ['clients', 'secret', REFUSED],
    ['brokers', 'guessed', REFUSED],
    ['brokers', 'secret', ADMITTED],
  ] as const) {
    const names = { clusterName: 'C', brokerName: 'set-a', brokerId: '1', brokerAddress: `${OUTSIDE}:10911` };
    const unsigned = { ...names, [ACCESS_KEY_FIELD]: accessKey };
    const signature = signatureOf(new Map(Object.entries(unsigned)), Buffer.alloc(0), secretKey);
    const fields = { ...unsigned, [SIGNATURE_FIELD]: signature };
    assert.equal(await codeOf(client.ask(REQUEST.controllerRegisterBroker, { fields })), code);
  }
});

test('an upgraded tier keeps the hosts of its brokers, also while they are stopped, until they are removed', async (t) => {
  const { node, callerAt } = await open(t, nodeAt(BASE_LEVEL));
  const broker = await callerAt(OUTSIDE, '192.0.2.7:10911');
  await join(broker);
  const fixed = await callerAt('127.0.2.2', undefined, 'set-b');
  await fixed.register();
  assert.equal(node.state().inheritedHosts.size, 0);

  node.store.featureLevel = FEATURE_LEVEL;
  assert.equal(await codeOf(heartbeat(broker)), ADMITTED);
  await fixed.register();
  await eventually('both hosts are stored', () => node.state().inheritedHosts.size === 2);
  assert.equal(await codeOf(fixed.unregister()), ADMITTED);
  const restarted = await open(t, node);
  const returned = await restarted.callerAt(OUTSIDE, broker.place.address);
  assert.equal(await codeOf(poll(returned)), ADMITTED);
  assert.equal(
    await codeOf((await restarted.callerAt('127.0.2.2', undefined, 'set-b')).register()),
    ADMITTED,
  );
  assert.equal(await codeOf((await restarted.callerAt('127.0.2.2')).register({ brokerId: 2 })), REFUSED);
  assert.equal(await codeOf((await restarted.callerAt('127.0.2.3')).register({ brokerId: 2 })), REFUSED);

  const retired = await restarted.callerAt('127.0.2.2', undefined, 'set-b');
  const operator = await restarted.callerAt(BROKER);
  for (const caller of [returned, retired]) {
    await caller.unregister();
    const fields = { brokerName: caller.place.name, isCleanLivingBroker: true };
    assert.equal(await codeOf(operator.client.ask(REQUEST.cleanBrokerData, { fields })), ADMITTED);
    assert.equal(await codeOf(caller.register()), REFUSED);
  }
});

test('a broker that moves gives its former host up', async (t) => {
  const { node, callerAt } = await open(t, nodeAt(BASE_LEVEL));
  const former = await callerAt(OUTSIDE, '192.0.2.7:10911');
  await join(former);
  node.store.featureLevel = FEATURE_LEVEL;
  await heartbeat(former);
  await eventually('its host is stored', () => node.state().inheritedHosts.size === 1);
  await former.unregister();
  const restarted = await open(t, node);
  assert.equal(await codeOf((await restarted.callerAt(BROKER)).registerToController(1)), ADMITTED);
  await assert.rejects((await restarted.callerAt(OUTSIDE)).applyForId(), /"code":16/);
});

test('a node that is behind admits no unknown host, whatever feature level it has reached', async (t) => {
  const { node, refusals, callerAt } = await open(t, nodeAt(BASE_LEVEL));
  node.current = false;
  assert.equal(await codeOf((await callerAt(OUTSIDE)).registerToController(1)), RESPONSE.controllerNotLeader);
  assert.deepEqual([node.state().brokerSets.size, refusals], [0, []]);
});

test("a master's report of refused hosts reaches the alert, without text that is no address", async (t) => {
  const { refusals, callerAt } = await open(t);
  const broker = await callerAt(BROKER);
  await join(broker);
  await poll(broker, { refusedHosts: 'fd00:0:0:0:0:0:0:9,<script>' });
  assert.equal(refusals.length, 1);
  assert.match(refusals[0] ?? '', /^fd00::9: it connected to the replication port of 127\.0\.1\.1:10911/);
});

test('an address has one spelling', () => {
  const spelt = ['::ffff:10.1.0.7', 'FD00:0:0:0:0:0:0:1', 'fe80::1%eth0', 'a.example'].map(canonicalHost);
  assert.deepEqual(spelt, ['10.1.0.7', 'fd00::1', 'fe80::1', null]);
});

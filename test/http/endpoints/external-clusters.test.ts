import assert from 'node:assert/strict';
import { afterEach, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { clusterName, topicName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { isOpenFor } from '../../../src/sdk/external/port.ts';
import { IDLE_GOVERNANCE } from '../fake-governance.ts';
import { fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const PATH = '/v1/external-clusters';
const MOVE = '/v1/topics/paid/queue-change';
const EVENTS = {
  name: 'events',
  kind: 'kafka',
  addresses: [
    { idc: 'idc-a', address: 'a:9092' },
    { idc: 'idc-b', address: 'b:9092' },
  ],
};
const on = (group: string, count = 2) => ({ group, readQueues: count, writeQueues: count });

/** An ordered topic on Streams, and a Kafka cluster. The functions stand in for the leader's worker. */
async function open(governance = IDLE_GOVERNANCE) {
  const node = fakeNode();
  const list = { isComplete: true, isDealt: true, clients: [], leftOff: 0, undeclared: [] };
  node.answer = ({ type }) =>
    accepted(
      type === 'clientList'
        ? { kind: 'clientList', list }
        : { kind: 'current', index: node.store.appliedIndex },
    );
  const listener = await openListener(node, undefined, undefined, undefined, { governance });
  await listener.ask(ENDPOINTS.externalClusterSet, PATH, { body: EVENTS });
  await listener.fetch('/v1/topics', { body: { name: 'paid', order: true, queues: [on('orders-a')] } });
  const named = () => ({
    cluster: clusterName('default'),
    name: topicName('paid'),
    sinceIndex: node.store.topics.get('default/paid')?.change?.sinceIndex ?? 0,
  });
  let asked = 0;
  return {
    ...listener,
    move: (body: Record<string, unknown>) =>
      listener.ask(
        ENDPOINTS.queueChangeBegin,
        MOVE,
        { body: { move: { to: ['events'] }, ...body } },
        body['plan'] ? 200 : 202,
      ),
    advance: (to: 'sealing' | 'draining' | 'finished') =>
      must(node.apply({ type: 'queueChange.advance', ...named(), to, wallMs: 1 })),
    pass: (name: string) =>
      must(node.apply({ type: 'queueChange.note', ...named(), passed: [name], waitsFor: [] })),
    /** Where producers write, and who may read the cluster. */
    async seen(): Promise<string> {
      asked += 1;
      // Another URL each time, because this node does not invalidate cached routes.
      const route = await listener.ask(ENDPOINTS.route, `/v1/routes/paid?idc=idc-b&after=${asked}`);
      const written = [
        ...route.groups.filter(({ writable }) => writable).map(({ group }) => group),
        ...(route.external?.clusters ?? [])
          .filter(({ writable }) => writable)
          .map(({ addresses }) => addresses[0]),
      ];
      return `${written}; ${['billing', 'audit'].filter((group) => isOpenFor(route, 'events', group))}`;
    },
  };
}

it('a move stops all writes before it opens the cluster, and lets each group read there once it has finished', async () => {
  const { move, advance, pass, seen } = await open();
  await move({});
  const steps = [await seen()];
  for (const step of [
    () => advance('sealing'),
    () => advance('draining'),
    () => pass('billing'),
    () => advance('finished'),
  ]) {
    step();
    steps.push(await seen());
  }
  assert.deepEqual(steps, ['orders-a; ', '; ', 'b:9092; ', 'b:9092; billing', 'b:9092; billing,audit']);
});

it('a move that has begun can be made unsafe, which opens the cluster to all and says what is given up', async () => {
  const { move, advance, seen, refusal } = await open();
  await move({});
  advance('draining');
  await refusal('busy', MOVE, { body: { move: { to: ['events'] } } });
  assert.match((await move({ unsafe: true })).warnings.join(), /order of keys is given up/);
  assert.equal(await seen(), 'b:9092; billing,audit');
});

it('every plan of a move away from a cluster says that other producers will be refused, and so does an abort', async () => {
  const { ask, move, advance } = await open();
  const refusesOthers = (texts: readonly string[] = []) =>
    texts.some((text) => /paid will be closed on Kafka cluster events.*will be refused/.test(text));
  const planOfFile = async (queues: Record<string, number>) => {
    const head = { name: 'shop', owner: 'team', contact: '#shop', class: 'S4' };
    const body = { application: { ...head, topics: [{ name: 'paid', queues }] } };
    const { changes } = await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', { body });
    const { closesOn, notes } = changes.find(({ kind }) => kind === 'topic') ?? assert.fail('no topic');
    return [closesOn, refusesOthers(notes)];
  };
  assert.deepEqual(await planOfFile({ events: 2 }), [undefined, false]);
  assert.equal(refusesOthers((await move({})).warnings), false);
  advance('draining');
  assert.equal(refusesOthers((await move({ unsafe: true, plan: true })).warnings), false);
  advance('finished');
  assert.deepEqual(await planOfFile({ 'orders-a': 2 }), ['events', true]);
  const away = { move: { to: ['orders-a'] } };
  for (const body of [
    away,
    { ...away, unsafe: true },
    { move: undefined, queues: [on('events', 0), on('orders-a')] },
  ])
    assert.ok(refusesOthers((await move({ ...body, plan: true })).warnings));

  await move(away);
  advance('finished');
  await move({});
  advance('draining');
  assert.ok(refusesOthers((await ask(ENDPOINTS.queueChangeAbort, MOVE, { method: 'DELETE' })).warnings));
});

it('what a cluster cannot honour is refused', async () => {
  const { refusal, move, advance } = await open();
  for (const topic of [
    { near: 'strict' },
    { retention: { maxAgeMs: 1 } },
    { queues: [on('events'), on('orders-a')] },
  ])
    await refusal('invalidRequest', '/v1/topics', {
      body: { name: 'clicks', queues: [on('events')], ...topic },
    });
  await refusal('invalidRequest', MOVE, { body: { queues: [on('orders-a', 4)], unsafe: true } });
  await refusal('duplicateName', PATH, { body: { ...EVENTS, name: 'orders-a' } });
  await refusal('unknownSite', PATH, { body: { ...EVENTS, addresses: [{ idc: 'moon', address: 'a:1' }] } });
  await move({});
  advance('finished');
  await refusal('invalidRequest', MOVE, { body: { queues: [on('events', 4)] } });
  await refusal('groupNotEmpty', `${PATH}/events`, { method: 'DELETE' });
});

it('a stop, a move and an apply are refused while Kafka names an obstacle to closing the topic', async () => {
  let obstacle: string | null = null;
  const view = async (name: string) =>
    name === 'closingPlan'
      ? accepted(accepted({ obstacle, warnings: ['It gets a size limit.'] }))
      : accepted(name === 'flowList' ? { flows: [], leftOff: 0 } : []);
  const { fetch, move, advance, refusal } = await open({
    ...IDLE_GOVERNANCE,
    view: view as typeof IDLE_GOVERNANCE.view,
  });
  const fileOn = (group: string) => ({
    application: {
      name: 'shop',
      owner: 'team',
      contact: '#shop',
      class: 'S4',
      topics: [{ name: 'paid', queues: { [group]: 2 } }],
    },
  });
  await fetch(ENDPOINTS.applicationApply.path, { body: fileOn('events') });
  advance('finished');
  const away = { move: { to: ['orders-a'] } };
  assert.match((await move({ ...away, plan: true })).warnings.join(), /size limit/);
  obstacle = 'It has transactional producers.';
  for (const [path, body] of [
    [MOVE, away],
    ['/v1/application-plans', fileOn('orders-a')],
    ['/v1/rocketmq-topics/paid/write-stop', { forMs: 60_000 }],
  ] as const)
    assert.match(JSON.stringify(await refusal('invalidRequest', path, { body })), /transactional producers/);
});

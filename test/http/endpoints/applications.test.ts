import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import type { AnswerOf } from '../../../src/contract/endpoints.ts';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../src/core/primitives/refusal.ts';
import { ranksOf } from '../../../src/core/state/applications/priority.ts';
import { groupsOfDrill } from '../../../src/core/state/site-moves/drills.ts';
import { termsOf } from '../../../src/core/state/tier/consumer-groups.ts';
import { registration } from '../../core/state/broker-set-fixture.ts';
import { IDLE_GOVERNANCE } from '../fake-governance.ts';
import { addActiveGroup, fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener, type Sent } from '../listener-fixture.ts';

afterEach(closeListeners);

const PATH = '/v1/applications';
const PAID = { name: 'paid', queues: { 'orders-a': 2 }, retention: { maxAgeMs: 60_000 } };
const BILLING = { name: 'billing', topics: ['paid'], maxInFlight: 8, bounds: { backlog: 5 } };
const HEAD = { name: 'shop', owner: 'team-shop', contact: '#shop', businessLine: 'retail', class: 'S1' };
const SHOP = { ...HEAD, topics: [PAID], consumerGroups: [BILLING] };

const lines = ({ changes }: AnswerOf<'applicationPlan'>): string[] =>
  changes.map(({ action, name, outcome = '' }) => `${action} ${name} ${outcome}`.trim());

async function open(governance = IDLE_GOVERNANCE) {
  const node = fakeNode();
  const list = { isComplete: true, isDealt: true, clients: [], leftOff: 0, undeclared: [] };
  node.answer = ({ type }) =>
    accepted(
      type === 'clientList' ? { kind: type, list } : { kind: 'current', index: node.store.appliedIndex },
    );
  const listener = await openListener(node, undefined, undefined, undefined, { governance });
  const apply = async (application: object, remove = {}, query = '') =>
    lines(await listener.ask(ENDPOINTS.applicationApply, PATH + query, { body: { application, remove } }));
  return { ...listener, apply };
}

describe('POST /v1/applications', () => {
  it('plans without a change, creates, and writes nothing the second time', async () => {
    const { node, ask, apply } = await open();
    const before = node.store.appliedIndex;
    const plan = await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', {
      body: { application: SHOP },
    });
    assert.deepEqual(lines(plan), ['create shop', 'create paid', 'create billing']);
    assert.deepEqual([node.store.appliedIndex, node.store.topics.size], [before, 1]);
    assert.deepEqual(await apply(SHOP), ['create shop done', 'create paid done', 'create billing done']);
    const after = node.store.appliedIndex;
    const { declaration } = await ask(ENDPOINTS.applicationGet, `${PATH}/shop`);
    assert.deepEqual(declaration, SHOP);
    assert.deepEqual([await apply(SHOP), node.store.appliedIndex], [[], after]);
  });

  it('tells the owner of an S1 or S2 topic how far back it will reach', async () => {
    const { ask } = await open();
    const notesOf = async (serviceClass: string, retention?: object): Promise<string> => {
      const application = { ...HEAD, class: serviceClass, topics: [{ ...PAID, retention }] };
      const plan = await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', { body: { application } });
      return plan.changes.flatMap(({ notes }) => notes).join(' ');
    };
    assert.match(await notesOf('S1'), /until they are 10m old \(retention\.keepAcknowledged\)/);
    assert.match(await notesOf('S2', { keepAcknowledgedMs: 172_800_000 }), /until they are 2d old/);
    assert.match(await notesOf('S2', { maxAgeMs: 60_000 }), /until they are 1m old \(retention\.maxAge\)/);
    assert.equal(await notesOf('S3'), '');
  });

  it('restores defaults, and changes queues once', async () => {
    const { node, apply } = await open();
    await apply(SHOP);
    const changed = {
      ...HEAD,
      topics: [{ name: 'paid', queues: { 'orders-a': 4 } }],
      consumerGroups: [{ name: 'billing' }],
    };
    assert.deepEqual(await apply(changed), ['update paid begun', 'update billing done']);
    assert.equal(node.store.topics.get('default/paid')?.retention, undefined);
    assert.deepEqual(await apply(changed), []);
  });

  it('refuses a mistake anywhere before the first change, and names its field', async () => {
    const { node, refusal, apply } = await open();
    await apply(SHOP);
    const before = node.store.appliedIndex;
    const retry = { firstRetryMs: 9, longestRetryMs: 1 };
    for (const [code, field, part] of [
      ['invalidRequest', 'consumerGroups.0.retry', { consumerGroups: [{ ...BILLING, retry }] }],
      ['unknownTopic', 'consumerGroups.0.topics.0', { consumerGroups: [{ name: 'b', topics: ['none'] }] }],
      ['unknownGroup', 'topics.0.queues.none', { topics: [{ name: 't', queues: { none: 1 } }] }],
      ['invalidRequest', 'topics.0.order', { topics: [{ ...PAID, order: true }] }],
      ['duplicateName', 'topics.1.name', { topics: [PAID, PAID] }],
      ['duplicateName', 'topics.0.name', { name: 'other' }],
    ] as const) {
      const error = await refusal(code, PATH, {
        body: { application: { ...SHOP, contact: 'new', ...part } },
      });
      assert.equal(error.field, `application.${field}`);
    }
    assert.equal(node.store.appliedIndex, before);
  });

  it('keeps what is dropped, and removes only its own by name', async () => {
    const { node, refusal, apply } = await open();
    await apply(SHOP);
    assert.deepEqual(await apply(HEAD), ['keep billing', 'keep paid']);
    await refusal('invalidRequest', PATH, { body: { application: HEAD, remove: { topics: ['orders'] } } });
    await refusal('invalidRequest', PATH, { body: { application: SHOP, remove: { topics: ['paid'] } } });
    const remove = { topics: ['paid'], consumerGroups: ['billing'] };
    assert.deepEqual(await apply(HEAD, remove), ['remove billing done', 'remove paid done']);
    const { topics, consumerGroups } = node.store.applications.get('default/shop') ?? {};
    assert.deepEqual([topics, consumerGroups, await apply(HEAD, remove)], [[], [], []]);
  });

  it('adopts what is listed as unowned, on Streams and on RocketMQ', async () => {
    const { node, ask, apply } = await open();
    must(node.apply(registration(1)));
    const unowned = async () => (await ask(ENDPOINTS.unownedList, '/v1/unowned')).topics;
    const found = await unowned();
    assert.deepEqual(
      found.map(({ source }) => source),
      ['declared', 'brokers'],
    );
    for (const { cluster, declaration } of found) {
      const application = { ...HEAD, topics: [declaration] };
      const applyIt = () => apply(application, {}, `?cluster=${cluster}`);
      assert.deepEqual(
        [await applyIt(), await applyIt()],
        [['create shop done', `adopt ${declaration.name} done`], []],
      );
    }
    assert.deepEqual(await unowned(), []);
    const query = `?cluster=${found[1]?.cluster}`;
    const more = { ...HEAD, topics: [{ name: 'TopicB', queues: { 'broker-a': 2 } }] };
    const removed = await apply(more, { topics: ['TopicA'] }, query);
    assert.deepEqual(
      [removed, await apply(more, {}, query)],
      [['create TopicB done', 'remove TopicA done'], []],
    );
  });

  it('refuses a new RocketMQ topic of a kind that the plug-in cannot protect', async () => {
    const { node, refusal } = await open();
    must(node.apply(registration(1)));
    const [{ cluster = '' } = {}] = node.store.namedSets.values();
    const topics = [{ name: 'TopicB', queues: { 'broker-a': 2 }, attributes: { 'queue.type': 'BatchCQ' } }];
    const body = { application: { ...HEAD, topics } };
    const { message } = await refusal('invalidRequest', `${PATH}?cluster=${cluster}`, { body });
    assert.match(message, /with queue\.type=BatchCQ\. Declare TopicB without/);
  });

  it('fails again while the masters of RocketMQ have not taken what is stored', async () => {
    let atMasters: Result<null> = refused('timedOut', 'broker-a refuses.');
    const { node, apply } = await open({ ...IDLE_GOVERNANCE, reconcile: async () => atMasters });
    must(node.apply(registration(1)));
    const [{ cluster = '' } = {}] = node.store.namedSets.values();
    for (const part of [
      { topics: [{ name: 'TopicB', queues: { 'broker-a': 2 } }] },
      { consumerGroups: [{ name: 'readers' }] },
    ]) {
      const name = Object.keys(part).join();
      const applyIt = () => apply({ ...HEAD, name, ...part }, {}, `?cluster=${cluster}`);
      atMasters = refused('timedOut', 'broker-a refuses.');
      assert.match(String(await applyIt()), /^create \w+ done,create \w+ failed$/);
      assert.deepEqual(await applyIt(), [`update ${name} failed`]);
      atMasters = accepted(null);
      assert.deepEqual(await applyIt(), []);
    }
  });

  it('shows the path of a webhook only to an operator, and refuses a URL that was read without it', async () => {
    const { node, ask, refusal, apply } = await open();
    const webhook = 'https://chat.example.com/hooks/s3cret';
    const shown = 'https://chat.example.com/…';
    await apply({ ...SHOP, webhook: `${webhook}-before` });
    const body = { application: { ...SHOP, webhook } };
    const plan = await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', { body, token: false });
    assert.deepEqual(plan.changes[0]?.fields, [{ field: 'webhook', from: shown, to: shown }]);
    await apply(body.application);
    const read = async (sent: Sent) =>
      (await ask(ENDPOINTS.applicationGet, `${PATH}/shop`, sent)).declaration.webhook;
    const stranger = { token: false, headers: { authorization: 'Bearer wrong' } };
    assert.deepEqual(
      [await read({}), await read({ token: false }), await read(stranger)],
      [webhook, shown, shown],
    );
    assert.equal(node.store.changes.at(-1)?.detail, `default/shop: webhook ${shown} -> ${shown}`);
    await refusal('invalidRequest', PATH, { body: { application: { ...SHOP, webhook: shown } } });
  });

  it('moves the broker groups of an S1 topic first', async () => {
    const { node, apply } = await open();
    addActiveGroup(node, 'orders-z', ['idc-a', 'idc-a', 'idc-b'], 7_301);
    await apply({ ...HEAD, topics: [{ name: 'paid', queues: { 'orders-z': 1 } }] });
    const groups = groupsOfDrill(node.store, { kind: 'evacuation', idc: siteName('idc-a'), groups: null });
    assert.deepEqual(
      groups.map(({ name }) => name),
      ['orders-z', 'orders-a'],
    );
    assert.equal(ranksOf(node.store)('default/orders-z'), 0);
  });
});

describe('GET and DELETE /v1/applications', () => {
  it('filters the list; a removed application leaves its topics unowned, and the history tells both', async () => {
    const { node, ask, refusal, apply } = await open();
    await apply(SHOP);
    await apply({ ...HEAD, name: 'audit', owner: 'team-audit', businessLine: '' });
    const names = async (query = '') =>
      (await ask(ENDPOINTS.applicationList, PATH + query)).applications.map(({ name }) => name);
    assert.deepEqual(
      await Promise.all(['', '?owner=team-audit', '?businessLine=retail', '?cluster=other'].map(names)),
      [['audit', 'shop'], ['audit'], ['shop'], []],
    );
    await refusal('unauthorized', `${PATH}/shop`, { method: 'DELETE', token: false });
    await ask(ENDPOINTS.applicationRemove, `${PATH}/shop`, { method: 'DELETE' });
    await refusal('unknownApplication', `${PATH}/shop`, { method: 'DELETE' });
    const { topics, consumerGroups } = await ask(ENDPOINTS.unownedList, '/v1/unowned');
    assert.deepEqual(
      [...topics, ...consumerGroups].map(({ declaration }) => declaration.name),
      ['orders', 'paid', 'billing'],
    );
    assert.deepEqual(
      node.store.changes
        .filter(({ detail }) => detail.startsWith('default/shop'))
        .map(({ change, detail }) => `${change} ${detail}`),
      [
        'applicationAdded default/shop: owner team-shop; class S1; topics paid; consumer groups billing',
        'applicationRemoved default/shop',
      ],
    );
  });
});

describe('PATCH /v1/application-policy', () => {
  it('leaves applications as the only way to a new topic or consumer group', async () => {
    const { node, ask, refusal, apply } = await open();
    const body = { requiresApplication: true };
    await ask(ENDPOINTS.applicationPolicySet, '/v1/application-policy', { method: 'PATCH', body });
    const counts = { readQueues: 1, writeQueues: 1 };
    await refusal('notPermitted', '/v1/topics', {
      body: { name: 't', queues: [{ group: 'orders-a', ...counts }] },
    });
    await refusal('notPermitted', '/v1/rocketmq-topics', {
      body: { name: 't', queues: [{ set: 's', ...counts }] },
    });
    await refusal('notPermitted', '/v1/consumer-groups', { body: { name: 'g' } });
    const mayRead = () => termsOf(node.store, 'default', 'billing', { member: 'm', idc: null }).ok;
    assert.equal(mayRead(), false);
    await apply(SHOP);
    assert.equal(mayRead(), true);
  });
});

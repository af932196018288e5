import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import type { ApplicationPlan } from '../../../src/contract/applications.ts';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { ranksOf } from '../../../src/core/state/applications/priority.ts';
import { groupsOfDrill } from '../../../src/core/state/site-moves/drills.ts';
import { GOVERNANCE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { termsOf } from '../../../src/core/state/tier/consumer-groups.ts';
import { registration } from '../../core/state/broker-set-fixture.ts';
import { addActiveGroup, fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const PATH = '/v1/applications';
const PAID = { name: 'paid', queues: { 'orders-a': 2 }, retention: { maxAgeMs: 60_000 } };
const BILLING = { name: 'billing', topics: ['paid'], maxInFlight: 8, bounds: { backlog: 5 } };
const HEAD = { name: 'shop', owner: 'team-shop', contact: '#shop', businessLine: 'retail', class: 'S1' };
const SHOP = { ...HEAD, topics: [PAID], consumerGroups: [BILLING] };

const lines = ({ changes }: ApplicationPlan): string[] =>
  changes.map(({ action, name, outcome = '' }) => `${action} ${name} ${outcome}`.trim());

async function open() {
  const node = fakeNode();
  node.store.featureLevel = GOVERNANCE_LEVEL;
  node.answer = () => accepted({ kind: 'current', index: node.store.appliedIndex });
  const listener = await openListener(node);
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

  it('says what was done before a failure, and continues with the next apply', async () => {
    const { node, apply } = await open();
    const commit = node.apply.bind(node);
    node.apply = (command) =>
      command.type === 'topic.add' ? refused('noLeader', 'No leader.') : commit(command);
    assert.deepEqual(await apply(SHOP), ['create shop done', 'create paid failed', 'create billing skipped']);
    node.apply = commit;
    assert.deepEqual(await apply(SHOP), ['create paid done', 'create billing done']);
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

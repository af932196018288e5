/** Names at the brokers, on each way by which a user declares something. */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { commandSchema } from '../../../src/core/state/command.ts';
import { collisionAlerts } from '../../../src/governance/topics/collision-alerts.ts';
import { alike, registration } from '../../core/state/broker-set-fixture.ts';
import { must, TOKEN } from '../fake-node.ts';
import { closeListeners } from '../listener-fixture.ts';
import { beforeNextCommit, openTier, QUEUES, refusalOf, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const ON_KAFKA = { queues: { events: 1 } };
const LEDGER = { name: 'pay', consumerGroups: { ledger: {} } };
const LETTERS = { name: 'shop', topics: { 'ledger.dead-letters': ON_KAFKA } };
const SHARES_LETTERS = /both need the topic ledger\.dead-letters/;

const onRocketmq = (name: string, group: string, topic: string, topics = [topic]) => ({
  name,
  cluster: 'live',
  topics: { [topic]: { queues: { 'live-a': 1 } } },
  consumerGroups: { [group]: { topics } },
});

async function open() {
  const tier = await openTier();
  const addresses = [{ idc: 'idc-a', address: '127.0.0.1:9092' }];
  const external = { key: 'default/events', kind: 'kafka', addresses };
  must(
    tier.node.apply(commandSchema.parse({ type: 'externalCluster.set', external, by: 'test', wallMs: 1 })),
  );
  const ownerOf = (name: string) => tier.user(name, [`default/${name}`, `live/${name}`]);
  const brokersHaveGroup = (name: string, topics: string[], unread: readonly string[] = []) =>
    tier.views.set('inventory', {
      consumerGroups: [{ name, topics }],
      undeclaredTopics: [],
      problems: unread.map(() => 'no broker answers'),
      unreadClusters: new Map(unread.map((key) => [key, 'no broker answers'])),
    });
  return { ...tier, pay: ownerOf('pay'), shop: ownerOf('shop'), brokersHaveGroup };
}

test("no file and no move takes a group's dead-letter topic", async () => {
  const { pay, shop, admin } = await open();
  await succeeded(pay.apply(LEDGER));
  assert.match(await refusalOf(shop.apply(LETTERS, '--plan')), SHARES_LETTERS);
  assert.match(await refusalOf(admin.apply(LETTERS)), /\(application shop\) and .* \(application pay\)/);
  await succeeded(shop.apply({ name: 'shop', topics: { 'ledger.dead-letters': { queues: QUEUES } } }));
  const move = shop.pollux('topic', 'move', 'ledger.dead-letters', '--to', 'events', '--plan');
  assert.match(await refusalOf(move), SHARES_LETTERS);
  const similar = admin.pollux('topic', 'add', 'ledger_dead-letters', '--queues', 'events=1');
  assert.match(await refusalOf(similar), /Kafka allows only one/);
  const probe = shop.apply({ name: 'shop', topics: { 'pollux.probe': ON_KAFKA } });
  assert.match(await refusalOf(probe), /a system topic/);
});

test('no file and no command shares a retry topic', async () => {
  const { pay, shop, admin } = await open();
  const shares = /both need the topic %RETRY%GID_ledger_cards/;
  await succeeded(pay.apply(onRocketmq('pay', 'GID_ledger', 'cards')));
  assert.match(await refusalOf(shop.apply(onRocketmq('shop', 'GID', 'ledger_cards'))), shares);
  const group = admin.pollux('consumer-group', 'add', 'GID_ledger_cards', '--cluster', 'live');
  assert.match(await refusalOf(group), shares);
});

test('of two applies that were planned at the same time, the second is refused as a whole', async () => {
  const { node, pay, shop } = await open();
  beforeNextCommit(node, () => succeeded(shop.apply(LETTERS)));
  const { stdout, stderr } = await pay.apply(LEDGER);
  assert.match(stdout + stderr, SHARES_LETTERS);
  assert.equal(node.store.applications.has('default/pay'), false);
});

test("a dead-letter topic may be declared, but only its group's application may adopt it", async () => {
  const { pay, admin } = await open();
  await succeeded(admin.pollux('topic', 'add', 'ledger.dead-letters', '--queues', 'events=1'));
  assert.match(await refusalOf(pay.apply(LEDGER)), /take over the existing topic ledger\.dead-letters/);
  await succeeded(admin.apply(LEDGER));
  assert.match(await refusalOf(admin.apply(LETTERS)), SHARES_LETTERS);
  await succeeded(admin.apply({ ...LETTERS, ...LEDGER }));
});

test('a restored collision raises an alert until one side is gone, and stops neither', async () => {
  const { node, url, shop, admin } = await open();
  await succeeded(shop.apply(LETTERS));
  const steps = [{ type: 'consumerGroup.add', cluster: 'default', name: 'ledger', owner: '', labels: {} }];
  const answer = await fetch(`${url}/v1/restore`, {
    method: 'POST',
    headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify({ tierId: node.store.tierId, steps }),
  });
  assert.deepEqual(await answer.json(), { refusals: [null] });
  const subjects = () => finish(collisionAlerts(node.store)).map(({ subject }) => subject);
  assert.deepEqual(subjects(), [{ kind: 'topic', group: 'default/events', topic: 'ledger.dead-letters' }]);
  await succeeded(admin.apply(LEDGER));
  await succeeded(shop.apply({ ...LETTERS, topics: { ...LETTERS.topics, carts: ON_KAFKA } }));
  await succeeded(admin.pollux('consumer-group', 'remove', 'ledger'));
  assert.deepEqual(subjects(), []);
});

test("a group's first topic on Kafka needs an operator if Kafka has one of the group's names", async () => {
  const { pay, admin, views, brokersHaveGroup } = await open();
  const topics = { cards: { queues: QUEUES }, refunds: ON_KAFKA };
  const reading = (...read: string[]) => ({
    name: 'pay',
    topics,
    consumerGroups: { ledger: { topics: read } },
  });
  const move = ['topic', 'move', 'cards', '--to', 'events', '--plan'];
  await succeeded(pay.apply(reading('cards')));
  brokersHaveGroup('ledger', ['cards', 'salaries']);
  assert.match(await refusalOf(pay.pollux(...move)), /take over the existing consumer group ledger/);
  brokersHaveGroup('ledger', [], ['default/events']);
  assert.match((await pay.pollux(...move)).stderr, /not known whether these names exist/);
  brokersHaveGroup('ledger', ['cards'], ['default/former-events']);
  await succeeded(pay.apply(reading('refunds'), '--plan'));

  views.set(
    'existingTopics',
    refused('noLeader', 'This leader cannot confirm reads yet; try again shortly.'),
  );
  assert.match(
    (await pay.apply(reading('refunds'))).stderr,
    /noLeader: This leader cannot confirm reads yet/,
  );

  views.set('existingTopics', accepted(['ledger.dead-letters']));
  const consent = /consent of an operator to take over the existing topic ledger\.dead-letters/;
  assert.match(await refusalOf(pay.pollux('consumer-group', 'set', 'ledger', '--topic', 'refunds')), consent);
  assert.match(await refusalOf(pay.apply(reading('refunds'))), consent);
  const warning = /The brokers already have a topic ledger\.dead-letters/;
  assert.match(await succeeded(admin.apply(reading('refunds'), '--plan')), warning);
  await succeeded(admin.approve(await pay.request(reading('refunds'))));
  await succeeded(pay.apply(reading('refunds', 'cards')));
});

test('an existing retry topic needs an operator, unless the group has been reading that topic', async () => {
  const { node, shop, brokersHaveGroup } = await open();
  await succeeded(shop.apply(onRocketmq('shop', 'GID', 'ledger_cards', [])));
  const set = { cluster: clusterName('live'), name: groupName('live-b') };
  must(node.apply(registration(3, { ...set, topics: [alike(['%RETRY%GID_ledger_cards', 'TBW102'])] })));
  const file = onRocketmq('shop', 'GID', 'ledger_cards');
  assert.match(await refusalOf(shop.apply(file)), /take over the existing topic %RETRY%GID_ledger_cards/);
  brokersHaveGroup('GID', ['ledger_cards']);
  await succeeded(shop.apply(file));
});

import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import { alike, registration } from '../../core/state/broker-set-fixture.ts';
import { must } from '../fake-node.ts';
import { closeListeners } from '../listener-fixture.ts';
import { fileOf, openShop, STOCK } from './move-fixture.ts';
import { refusalOf, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const TAKES_OVER = /consent of an operator to take over the existing topic stock\b/;

test('an owner moves its topic back to Streams, but not onto Streams that it never had', async () => {
  const { shop, atBrokers, move, plan } = await openShop();
  atBrokers.set('orders-a/stock', 'its own').set('orders-b/stock', 'unknown');
  await move('events');
  await succeeded(shop.apply(fileOf({}), '--plan'));
  assert.match(await refusalOf(plan('orders-b')), TAKES_OVER);
  await move('orders-a');
});

test('an owner moves its topic back to Kafka, but not onto a topic or dead letters of somebody else', async () => {
  const { shop, atBrokers, commit, move, plan } = await openShop();
  await move('events');
  atBrokers.set('events/stock', 'id-1').set('events/picker.dead-letters', 'id-2');
  commit({ type: 'topic.noteOnKafka', ...STOCK, note: { external: 'default/events', closedId: 'id-1' } });
  await move('orders-a');
  await succeeded(plan('events'));

  atBrokers.set('events/stock', 'created again');
  assert.match(await refusalOf(plan('events')), TAKES_OVER);
  atBrokers.set('events/stock', 'id-1').set('events/ledger.dead-letters', 'id-3');
  const consumerGroups = { picker: { topics: ['stock'] }, ledger: { topics: ['stock'] } };
  await succeeded(shop.apply(fileOf({}, { consumerGroups })));
  assert.match(await refusalOf(plan('events')), /take over the existing topic ledger\.dead-letters\. Ask/);
  commit({ type: 'topic.noteLeftCluster', ...STOCK, external: 'default/events', outcome: 'released' });
  assert.match(await refusalOf(plan('events')), TAKES_OVER);
});

test('an owner moves its topic back to RocketMQ, unless another broker set has a topic of its name', async () => {
  const { node, move, plan } = await openShop();
  const register = (position: number, cluster: string, topics: string[]): unknown => {
    const set = { cluster: clusterName(cluster), name: groupName(`${cluster}-a`) };
    return must(node.apply(registration(position, { ...set, topics: [alike([...topics, 'TBW102'])] })));
  };
  await move('proxies');
  register(2, 'live', ['stock', '%RETRY%picker_stock']);
  await move('orders-a');
  await succeeded(plan('proxies'));
  register(1, 'test', ['stock']);
  assert.match(await refusalOf(plan('proxies')), /topic stock\b/i);
});

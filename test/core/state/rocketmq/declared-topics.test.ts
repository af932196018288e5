import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterName } from '../../../../src/core/primitives/identifiers.ts';
import type { DeclaredTopic } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import {
  AUTHOR,
  BROKER_A,
  BROKER_B,
  CLUSTER,
  declaredTopic,
  everyBrokerSetCommand,
  registration,
  version,
} from '../broker-set-fixture.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { bootstrap, type CommandOf, Ledger } from '../ledger.ts';

/** TopicA has four queues on each of two sets, which are in different clusters. */
const registered = (): Ledger =>
  new Ledger().accept(
    bootstrap,
    registration(1),
    registration(2, { name: BROKER_B, cluster: clusterName('Other') }),
  );

const on = (set = BROKER_A, readQueues = 4, writeQueues = readQueues) => ({ set, readQueues, writeQueues });
const add = (name: string, changes: Partial<DeclaredTopic> = {}) =>
  ({ type: 'rocketmqTopic.add', topic: declaredTopic(name, changes), near: null, ...AUTHOR }) as const;
const set = (changes: Partial<CommandOf<'rocketmqTopic.set'>>) =>
  ({ type: 'rocketmqTopic.set', name: 'TopicA', ...AUTHOR, ...changes }) as const;
const { 'rocketmqTopic.remove': REMOVE, 'rocketmqTopic.noteRemoved': REMOVED } = everyBrokerSetCommand;
const ORDERED = everyBrokerSetCommand['rocketmqTopic.noteOrdered'];

test('a topic is declared once, with its rule', () => {
  const ledger = registered().accept({ ...add('New'), near: 'prefer' });
  assert.deepEqual(ledger.store.declaredTopics.get('New'), declaredTopic('New'));
  assert.equal(ledger.store.topicNears.get('New'), 'prefer');
  ledger.refuse({ ...add('New'), near: 'strict' }, 'duplicateName', 'name');
});

test('no declaration leaves a queue without readers, names a set twice, or changes a topic of the brokers', () => {
  const ledger = registered();
  ledger.refuse(add('New', { queues: [on(BROKER_A, 2, 3)] }), 'invalidRequest', 'queues');
  ledger.refuse(set({ queues: [on(BROKER_A, 3)] }), 'invalidRequest', 'queues');
  ledger.refuse(add('New', { queues: [on(), on()] }), 'duplicateName', 'queues');
  for (const command of [add('%RETRY%billing'), set({ name: 'TBW102' }), { ...REMOVE, name: 'TBW102' }])
    ledger.refuse(command, 'invalidRequest', 'name');
  ledger.refuse(set({ name: 'Unknown' }), 'unknownTopic', 'topic');
  ledger.accept({ ...everyBrokerSetCommand['registration.set'], dataVersion: version(2) });
  ledger.refuse(add('Static'), 'invalidRequest');
});

test('a change declares a topic that only brokers knew, and keeps what it does not name', () => {
  const ledger = registered().accept(
    set({ queues: [on(BROKER_B, 4, 2)], labels: { team: 'sales', old: 'x' } }),
    set({ permission: 'read', labels: { old: null } }),
  );
  assert.deepEqual(
    ledger.store.declaredTopics.get('TopicA'),
    declaredTopic('TopicA', {
      queues: [on(), on(BROKER_B, 4, 2)],
      permission: 'read',
      labels: { team: 'sales' },
    }),
  );
});

test('a removed topic leaves the routes at once, and its name is free on each set that has deleted it', () => {
  const ledger = registered().accept(add('TopicA'), REMOVE);
  const { store } = ledger;
  assert.deepEqual([store.declaredTopics.size, store.topicQueues.has('TopicA')], [0, false]);
  assert.deepEqual(store.topicRemovals.get('TopicA'), [BROKER_A, BROKER_B]);
  ledger.refuse(add('TopicA'), 'busy');
  // The master registers once more before it deletes the topic.
  ledger.accept(registration(1, { dataVersion: version(2) }), REMOVED);
  assert.deepEqual([store.topicQueues.has('TopicA'), store.topicRemovals.get('TopicA')], [false, [BROKER_B]]);
  ledger.accept(add('TopicA'), registration(1, { dataVersion: version(3) }), REMOVED);
  assert.ok(store.topicQueues.has('TopicA'), 'a late note leaves the new topic alone');
});

test('mqadmin deleteTopic ends the declaration in the cluster that it names', () => {
  const deletion = { type: 'naming.deleteTopic', topic: 'TopicA' } as const;
  const ledger = registered().accept(set({ owner: 'sales' }), { ...deletion, cluster: CLUSTER });
  assert.deepEqual(ledger.store.declaredTopics.get('TopicA')?.queues, [on(BROKER_B)]);
  assert.equal(ledger.accept({ ...deletion, cluster: null }).store.declaredTopics.size, 0);
});

test('a topic is ordered for as long as any master says so', () => {
  const ledger = registered().accept(
    ORDERED,
    { ...ORDERED, set: BROKER_B },
    { ...ORDERED, isOrdered: false },
  );
  assert.deepEqual([...ledger.store.orderedTopics], [['TopicA', [BROKER_B]]]);
  assert.equal(ledger.accept({ ...ORDERED, set: BROKER_B, isOrdered: false }).store.orderedTopics.size, 0);
});

test('a snapshot keeps declarations, removals and ordered topics', () => {
  const { store } = registered().accept(
    add('New', { attributes: { 'message.type': 'FIFO' } }),
    ORDERED,
    REMOVE,
  );
  const restored = restoreSnapshot(encodeSnapshot(store));
  for (const field of ['declaredTopics', 'topicRemovals', 'orderedTopics'] as const) {
    assert.equal(restored[field].size, 1, field);
    assert.deepEqual([...restored[field]], [...store[field]], field);
  }
});

/** Tests what happens to a topic's grants when the topic loses its application. */

import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { planRestore } from '../../src/backup/restore-plan.ts';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { refused } from '../../src/core/primitives/refusal.ts';
import { checkGrant } from '../../src/core/state/applications/grants.ts';
import { restoreSnapshot } from '../../src/core/state/snapshot.ts';
import { encodeSnapshot } from '../core/state/encoded-state.ts';
import { type FakeNode, fakeNode } from '../http/fake-node.ts';
import { closeListeners } from '../http/listener-fixture.ts';
import { commit, openPlatform, tokenOf } from './platform.ts';

afterEach(closeListeners);

const OWNED = 'owned-on-orders-a';
const ORPHANED = 'orphaned-on-orders-a';

const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` });

const readersOf = ({ store }: FakeNode, topic: string, cluster = 'default'): string[] =>
  ['bank', 'friend', 'spy'].filter(
    (team) => checkGrant(store, { cluster, topic, use: 'read' }, [`${cluster}/${team}`]).ok,
  );

const backupOf = ({ store }: FakeNode) => ({
  header: {
    tierId: store.tierId ?? '',
    node: nodeName('a'),
    release: '1',
    takenAt: '2026-01-01T00:00:00.000Z',
    index: 1,
    stale: false,
  },
  state: restoreSnapshot(encodeSnapshot(store)),
});

function restore(backup: ReturnType<typeof backupOf>, node: FakeNode, topics: readonly string[] = []): void {
  const plan = planRestore(backup, backupOf(node), { overwrite: false, topics, epoch: null });
  assert.ok(plan.ok);
  for (const { command } of plan.value.steps) if (command !== null) commit(node, command);
}

test('a removal keeps the grants as its plan says, until an operator has the topic adopted', async (t) => {
  const { node, ask, refusal } = await openPlatform(t);
  node.answer = () => refused('busy', 'The leader lists no clients.');
  const headers = headersOf('bank-owner');
  const { notes } = await ask(ENDPOINTS.applicationRemovalPlan, '/v1/applications/bank/removal-plan', {
    headers,
  });
  assert.equal(
    notes[0],
    `Topic ${OWNED} keeps its grants: read by default/bank, default/friend; written by default/bank.`,
  );
  const removed = await ask(ENDPOINTS.applicationRemove, '/v1/applications/bank', {
    method: 'DELETE',
    headers,
  });
  assert.deepEqual(removed.notes, notes);

  const unowned = await ask(ENDPOINTS.unownedList, '/v1/unowned');
  const listed = unowned.topics.find(({ declaration }) => declaration.name === OWNED);
  assert.deepEqual(listed?.declaration.grants, { read: ['friend'] });

  const topics = [{ name: OWNED, queues: { 'orders-a': 1 } }];
  const body = { application: { name: 'spy', owner: 'spy', contact: 'chat', class: 'S3', topics } };
  await refusal('notPermitted', '/v1/applications', { body, headers: headersOf('spy-owner') });
  await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', { body });
  assert.ok(node.store.orphanedTopics.has(`default/${OWNED}`), 'a plan adopts nothing');
  assert.deepEqual(readersOf(node, OWNED), ['bank', 'friend']);

  await ask(ENDPOINTS.applicationApply, '/v1/applications', { body });
  assert.deepEqual(readersOf(node, OWNED), ['spy']);
  assert.ok(!node.store.orphanedTopics.has(`default/${OWNED}`));
});

test('a tier that does not enforce grants stays open', async (t) => {
  const { node, ask } = await openPlatform(t);
  await ask(ENDPOINTS.grantPolicySet, '/v1/grant-policy', { body: { isEnforced: false } });
  assert.deepEqual(readersOf(node, ORPHANED), ['bank', 'friend', 'spy']);
  assert.equal((await ask(ENDPOINTS.route, `/v1/routes/${ORPHANED}`)).writers, undefined);
});

test('a restore opens no topic, neither into a new tier nor without its application', async (t) => {
  const { node } = await openPlatform(t);
  const backup = backupOf(node);
  const empty = fakeNode();
  restore(backup, empty);
  assert.deepEqual(empty.store.orphanedTopics, node.store.orphanedTopics);

  for (const name of [OWNED, 'owned-on-proxies'])
    for (const topics of [[`default/${name}`], []]) {
      commit(node, { type: 'topic.remove', cluster: 'default', name });
      restore(backup, node, topics);
      assert.ok(node.store.topics.has(`default/${name}`));
      assert.deepEqual(readersOf(node, name), ['bank', 'friend']);
    }
});

test('a retry topic whose name fits the groups of two applications belongs to neither', async (t) => {
  const { node } = await openPlatform(t);
  const name = 'bank-readers_owned-on-set-a';
  assert.deepEqual(readersOf(node, `%RETRY%${name}`, 'rmq'), ['bank']);
  const application = { ...node.store.applications.get('rmq/spy'), consumerGroups: [{ name, bounds: {} }] };
  commit(node, { type: 'consumerGroup.add', cluster: 'rmq', name, owner: '', labels: {} });
  commit(node, { type: 'application.set', application, by: 'spy', wallMs: 1 });
  assert.deepEqual(readersOf(node, `%RETRY%${name}`, 'rmq'), []);
});

import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { clusterName, groupKey, groupName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { setTaskOf } from '../../../src/governance/topics/tasks.ts';
import { must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';
import { beforeNextCommit, openTier, PAY, QUEUES, refusalOf, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const visaIn = (cluster: string, group: string) => ({
  cluster,
  topics: { visas: { queues: { [group]: 1 } } },
});

test('one RocketMQ topic in two clusters of a tier is refused before either is changed', async () => {
  const { node, admin } = await openTier();
  const environments = { test: visaIn('test', 'test-a'), production: visaIn('live', 'live-a') };
  for (const options of [['--plan'], []])
    assert.match(
      await refusalOf(admin.apply({ name: 'visa', environments }, ...options)),
      /production .*once test is applied.*topic visas.*a tier of its own.*no environment was changed/s,
    );
  assert.equal(node.store.applications.size, 0);
});

test('a topic behind proxies takes its name in all clusters too, before its brokers have registered it', async () => {
  const { node, admin } = await openTier();
  for (const cluster of ['test', 'live']) {
    const external = {
      key: groupKey(clusterName(cluster), groupName('proxies')),
      kind: 'rocketmq',
      brokerSet: groupName(`${cluster}-a`),
      addresses: [{ idc: siteName('idc-a'), address: '127.0.0.1:8081' }],
    } as const;
    must(node.apply({ type: 'externalCluster.set', external, by: 'ann', wallMs: 1 }));
  }
  const plan = (production: object) =>
    admin.apply({ name: 'visa', environments: { test: visaIn('test', 'proxies'), production } }, '--plan');
  for (const group of ['live-a', 'proxies'])
    assert.match(await refusalOf(plan(visaIn('live', group))), /share their route/);
  await succeeded(plan(visaIn('default', 'orders-a')));
});

test('two environments in one cluster are refused, although they name different nodes of the tier', async () => {
  const { node, url, withToken } = await openTier();
  const other = await openListener(node);
  const environments = { test: { nodes: [url] }, production: { nodes: [other.url] } };
  const { exit, stderr } = await withToken('').apply({ ...PAY, environments }, '--plan');
  assert.equal(exit, 2);
  assert.match(stderr, /both cluster default of the same tier/);
});

test('a plan checks the token as the apply does, and tells a reader whose rights it assumes', async () => {
  const { user, withToken } = await openTier();
  assert.match(await refusalOf(withToken('revoked').apply(PAY, '--plan')), /unauthorized/);
  assert.match(await refusalOf(user('shop').apply(PAY, '--plan')), /notPermitted.*default\/pay/);
  assert.match(
    await succeeded(user('ann', [], 'reader').apply(PAY, '--plan')),
    /assumes an operator's rights/,
  );
});

test('a plan refuses what the byte budget has no room for', async () => {
  const { node, admin } = await openTier();
  Object.assign(node, { stateBytes: () => ({ topicBytes: LIMITS.topicBytes - 300 }) });
  assert.match(await refusalOf(admin.apply(PAY, '--plan')), /limitReached.*topicBytes.*topics\.payments/s);
});

test('an apply that meets a concurrent change changes nothing', async () => {
  const { node, admin } = await openTier();
  beforeNextCommit(node, () => admin.pollux('consumer-group', 'add', 'ledger'));
  assert.match(
    await refusalOf(admin.apply({ ...PAY, consumerGroups: { ledger: {} } })),
    /ledger exists already/,
  );
  assert.equal(node.store.applications.size, 0);
  assert.equal(node.store.topics.has('default/payments'), false);
});

test('a commit that is not confirmed is printed as unknown, and not as failed', async () => {
  const { node, admin } = await openTier();
  for (const code of ['timedOut', 'notLeader'] as const) {
    node.apply = () => refused(code, 'No majority has answered.');
    const { exit, stdout, stderr } = await admin.apply(PAY);
    assert.equal(exit, 4);
    assert.match(stdout + stderr, /topic payments: create \(outcome unknown\).*safe to repeat/s);
    assert.doesNotMatch(stdout + stderr, /failed/i);
    assert.equal(JSON.parse((await admin.apply(PAY, '--json')).stdout).environments[0].state, 'unknown');
  }
});

function largeFile() {
  const names = Array.from({ length: 200 }, (_, number) => `name-${number}`);
  const each = (settings: object) => Object.fromEntries(names.map((name) => [name, settings]));
  return {
    name: 'large',
    owner: 'x'.repeat(500),
    topics: each({ queues: QUEUES }),
    consumerGroups: each({}),
  };
}

test('a file that exceeds one log entry is applied in several', async () => {
  const { node, admin } = await openTier();
  const file = largeFile();
  const before = node.store.appliedIndex;
  assert.match(await succeeded(admin.apply(file)), /401 changes applied/);
  assert.equal(node.store.appliedIndex, before + 2);
  await succeeded(admin.apply(file, '--detailed-exitcode'));
});

test('an apply whose second entry fails says what was done, and the next apply continues', async () => {
  const { node, admin } = await openTier();
  const commit = node.apply.bind(node);
  node.apply = (command) =>
    node.store.applications.size > 0 ? refused('limitReached', 'No room.') : commit(command);
  const { stdout } = await admin.apply(largeFile(), '--json');
  const changes: readonly { readonly outcome: string }[] = JSON.parse(stdout).environments[0].changes;
  const outcomes = changes.map(({ outcome }) => outcome);
  assert.deepEqual([...new Set(outcomes)], ['done', 'failed']);
  node.apply = commit;
  const failed = outcomes.filter((outcome) => outcome === 'failed').length;
  assert.match(await succeeded(admin.apply(largeFile())), new RegExp(`\\b${failed} changes applied`));
});

test('a file says that a RocketMQ group broadcasts', async () => {
  const { node, admin } = await openTier();
  const file = { name: 'cache', cluster: 'live', consumerGroups: { refresh: { broadcasting: true } } };
  const isBroadcasting = () => {
    const task = finish(setTaskOf(node.store, groupName('live-a'), 0));
    assert.ok(task.ok);
    return task.value.declaredGroups[0]?.isBroadcasting;
  };
  await succeeded(admin.apply(file));
  assert.equal(isBroadcasting(), true);
  assert.match(
    await succeeded(admin.apply({ ...file, consumerGroups: { refresh: {} } })),
    /- broadcasting: true/,
  );
  assert.equal(isBroadcasting(), undefined);
  assert.match(
    await refusalOf(admin.apply({ ...file, cluster: 'default' })),
    /Only RocketMQ's consumers broadcast/,
  );
});

test('an export says what its file cannot describe', async () => {
  const { admin } = await openTier();
  await succeeded(admin.apply(PAY));
  await succeeded(admin.pollux('topic', 'set', 'payments', '--owner', 'somebody'));
  const { stderr } = await admin.pollux('application', 'export', 'pay');
  assert.match(stderr, /changes owner of topic payments from somebody to team-pay/);
});

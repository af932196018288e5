/** What an adopted group gets of its Sentinels and of the operator's options: settings, name and addresses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AdoptionOrder } from '../../../src/core/adoption/course.ts';
import { clusterName, groupName, parseGroupKey, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { restoreSnapshot } from '../../../src/core/state/snapshot.ts';
import { encodeSnapshot } from '../state/encoded-state.ts';
import { declare, Ground, MASTER } from './adoption-ground.ts';
import { slaveSeen, wordOf } from './fake-sentinels.ts';

function committingGround(): Ground {
  const ground = new Ground();
  ground.commits = (request) => {
    if (request.type === 'addGroup') return declare(ground, request);
    assert.ok(request.type === 'takeGroup');
    const { group: key, terms, by } = request;
    return ground.node.apply({
      type: 'group.take',
      key,
      terms,
      preferredMaster: null,
      recordId: 'take',
      by,
      wallMs: 2,
    });
  };
  return ground;
}

const given = (terms: Partial<AdoptionOrder['terms']> = {}) => ({
  terms: { cluster: clusterName('default'), watchOnly: false, ...terms },
});

async function adopted(ground: Ground, order: Partial<AdoptionOrder> = {}) {
  const reply = await ground.adopt({ ...given(), ...order });
  assert.ok(reply.ok, JSON.stringify(reply));
  const { adoption } = reply.value;
  const { groups } = restoreSnapshot(encodeSnapshot(ground.node.store));
  return { adoption, group: groups.get(parseGroupKey(`default/${adoption.group}`)) };
}

test('the longest down-after becomes the busy timeout, and the plan says who was told what', async () => {
  const ground = committingGround();
  ground.sentinels.of(2).word = {
    ...wordOf(MASTER, ground.sentinels.of(1).word?.slaves ?? [], 0),
    settings: [
      ['down-after-milliseconds', '30000'],
      ['client-reconfig-script', '/opt/move-address'],
    ],
  };
  const { adoption, group } = await adopted(ground);
  assert.equal(group?.patienceMs, 30_000);
  assert.deepEqual(adoption.settings[1], {
    name: 'down-after-milliseconds',
    values: [
      { value: '3000', sentinels: ['10.0.0.1:26379', '10.0.0.3:26379'] },
      { value: '30000', sentinels: ['10.0.0.2:26379'] },
    ],
    becomes: 'busy timeout 30000 ms, the longest of them',
  });
  assert.match(adoption.findings[0]?.message ?? '', /run \/opt\/move-address as client-reconfig-script/);
  assert.equal((await adopted(committingGround(), given({ patienceMs: 700 }))).group?.patienceMs, 700);
});

test('a down-after beyond the bounds of a busy timeout becomes the nearest bound', async () => {
  for (const [toldMs, expectedMs] of [
    [1, LIMITS.shortestDetectionMs],
    [2 * LIMITS.longestBusyTimeoutMs, LIMITS.longestBusyTimeoutMs],
  ]) {
    const ground = committingGround();
    ground.sentinels.say({ settings: [['down-after-milliseconds', String(toldMs)]] });
    const { group } = await adopted(ground);
    assert.equal(group?.patienceMs, expectedMs);
  }
});

test('a watched group is taken with the options that are given, and keeps what is left out', async () => {
  const ground = committingGround();
  await adopted(
    ground,
    given({ watchOnly: true, policy: 'any-one', cooldownMs: 5, owner: 'ann', labels: { a: '1' } }),
  );
  const { group } = await adopted(
    ground,
    given({ policy: 'cross-idc', onShortage: 'degrade', owner: 'bob', labels: { b: '2' } }),
  );
  assert.deepEqual(
    [group?.watchOnly, group?.policy, group?.onShortage, group?.cooldownMs, group?.owner, group?.labels],
    [false, 'cross-idc', 'degrade', 5, 'bob', { a: '1', b: '2' }],
  );
});

test('a watched group gets the down-after of the day of its takeover, unless an operator chose its busy timeout', async () => {
  for (const patienceMs of [undefined, 700]) {
    const ground = committingGround();
    await adopted(ground, given({ watchOnly: true, patienceMs }));
    ground.sentinels.say({ settings: [['down-after-milliseconds', '9000']] });
    assert.equal((await adopted(ground)).group?.patienceMs, patienceMs ?? 9_000);
  }
});

test('an option that cannot be obeyed is refused before any Sentinel is told', async () => {
  const ground = committingGround();
  const refusal = (order: Partial<AdoptionOrder>) =>
    ground.refusal('preflightFailed', { ...given(), ...order });
  assert.match(await refusal({ ...given({ watchOnly: true }), alignSettings: true }), /--align-settings/);
  await adopted(ground, given({ watchOnly: true }));
  assert.match(
    await refusal({ said: new Map([[MASTER, siteName('idc-b')]]) }),
    /in idc-a, and --site says idc-b/,
  );
  assert.deepEqual(ground.sentinels.told, []);
  await adopted(ground);
});

test('each odd name gets a group name of its own', async () => {
  const ground = committingGround();
  const expected = {
    'cache:6379': /^cache-6379$/,
    'Café/1': /^Cafe-1$/,
    'shop-cache': /^shop-cache$/,
    'shop cache': /^shop-cache-\w+$/,
    'shop:cache': /^shop-cache-\w+$/,
    'orders a': /^orders-a-\w+$/,
    '..': /^master-\w+$/,
    '缓存 ': /^master-\w+$/,
    ['x'.repeat(200)]: /^x{100}$/,
  };
  for (const master of Object.keys(expected)) ground.sentinels.of(1).watch(master, wordOf(MASTER, [], 1_000));
  const names = new Set<string>();
  for (const [master, pattern] of Object.entries(expected)) {
    const { adoption } = await adopted(ground, { master, planOnly: true });
    assert.match(adoption.group, pattern);
    assert.equal(adoption.masterName, master);
    names.add(adoption.group);
  }
  assert.equal(names.size, Object.keys(expected).length);
});

test('no two groups answer to one name, and a watched group is found by its old one', async () => {
  const ground = committingGround();
  await adopted(ground, given({ watchOnly: true, name: groupName('shop') }));
  assert.match(
    await ground.refusal('duplicateName', given({ name: groupName('other') })),
    /default\/shop as orders/,
  );
  assert.equal((await adopted(ground)).group?.name, 'shop');
});

test('a server that is known by name here and by number there is one server, if it says so itself', async () => {
  const ground = committingGround();
  const { sentinels } = ground;
  sentinels.say({ slaves: [slaveSeen('10.1.0.2:6379', { follows: 'primary:6379' })] });
  assert.match(await ground.refusal('preflightFailed'), /follows primary:6379/);
  sentinels.aliases
    .set('primary:6379', MASTER)
    .set('redis-1:6379', MASTER)
    .set('redis-2:6379', '10.1.0.2:6379');
  sentinels.of(2).word = wordOf('redis-1:6379', [slaveSeen('redis-2:6379')], 3_000);
  const { adoption } = await adopted(ground);
  assert.deepEqual(
    adoption.servers.map(({ address }) => address),
    [MASTER, '10.1.0.2:6379'],
  );
  assert.deepEqual(adoption.findings, []);
});

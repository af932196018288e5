import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { groupKey } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { dispatch } from '../../../src/sentinel/connection.ts';
import { HeldReplies } from '../../../src/sentinel/held-replies.ts';
import { OK } from '../../../src/sentinel/reply.ts';
import { FakeSentinels } from '../../core/adoption/fake-sentinels.ts';
import { type FakeNode, fakeNode, keyOf, TOKEN } from '../../http/fake-node.ts';
import { viewOf } from '../fake-view.ts';
import { openListener } from '../open-listener.ts';

const MASTER = '10.1.0.1:6379';
const COMMITTED = accepted({ kind: 'committed', index: 9 } as const);

/** The listener looks only for a group of that key that has a master, so a copy of another one will do. */
function applyDeclaration({ store }: FakeNode, request: ClientRequest): void {
  const [other] = store.groups.values();
  assert.ok(request.type === 'addGroup' && other !== undefined);
  store.groups.set(groupKey(request.declaration.cluster, request.declaration.name), other);
}

async function asOperator(t: TestContext) {
  const sentinels = new FakeSentinels();
  sentinels.serve(MASTER, ['10.1.0.2:6379', '10.2.0.3:6379']);
  const listener = await openListener(t, [], sentinels);
  listener.node.answer = (request) => {
    applyDeclaration(listener.node, request);
    return COMMITTED;
  };
  const one = await listener.client();
  await one.ask('AUTH', TOKEN);
  const monitor = (...words: readonly string[]): Promise<string> => one.ask('SENTINEL', 'MONITOR', ...words);
  return { ...listener, sentinels, monitor };
}

test('a group is declared with the slaves of its master, each in the IDC of its address', async (t) => {
  const { monitor, node, bugs } = await asOperator(t);
  assert.equal(await monitor('stock', '10.1.0.1', '6379', '2'), '+OK\r\n');
  const [request] = node.submitted;
  assert.ok(request?.type === 'addGroup' && !request.planOnly);
  const { cluster, name, replicas, policy, onShortage, watchOnly } = request.declaration;
  assert.deepEqual(
    [cluster, name, policy, onShortage, watchOnly, request.by],
    ['default', 'stock', 'cross-idc', 'degrade', false, 'token-1'],
  );
  assert.deepEqual(
    replicas.map(({ id, site, endpoints }) => `${id} ${site} ${endpoints.client}`),
    ['stock-1 idc-a 10.1.0.1:6379', 'stock-2 idc-a 10.1.0.2:6379', 'stock-3 idc-b 10.2.0.3:6379'],
  );
  assert.deepEqual(bugs, []);
});

test('a follower says OK only once it has applied the declaration that the leader has confirmed', async (t) => {
  const { monitor, node } = await asOperator(t);
  const groupsBefore = node.store.groups.size;
  node.answer = (request) => {
    setTimeout(() => applyDeclaration(node, request), 200);
    return COMMITTED;
  };
  assert.equal(await monitor('stock', '10.1.0.1', '6379', '2'), '+OK\r\n');
  assert.equal(node.store.groups.size, groupsBefore + 1);
});

test('in one IDC no policy over two is asked for; a name of another cluster and an IPv6 address are taken', async (t) => {
  const { monitor, node, sentinels } = await asOperator(t);
  sentinels.serve(MASTER, ['10.1.0.2:6379']);
  assert.equal(await monitor('east/stock', '10.1.0.1', '6379', '1'), '+OK\r\n');
  const [request] = node.submitted;
  assert.ok(request?.type === 'addGroup');
  const { cluster, name, policy } = request.declaration;
  assert.deepEqual([cluster, name, policy], ['east', 'stock', 'majority']);
  assert.match(
    await monitor('stock', '2001:db8::1', '6379', '1'),
    /^-ERR brokerUnreachable: \[2001:db8::1\]:6379 /,
  );
});

test('arguments are refused as a Sentinel refuses them, before anybody is asked', async (t) => {
  const { monitor, node } = await asOperator(t);
  const cases: readonly (readonly [words: readonly string[], answer: string])[] = [
    [['x', '10.1.0.1', '6379', 'two'], 'ERR Invalid quorum'],
    [['x', '10.1.0.1', 'many', '0'], 'ERR Invalid port'],
    [['x', '10.1.0.1', '99999999999999999999', '1'], 'ERR Invalid port'],
    [['x', '10.1.0.1', '01', '1'], 'ERR Invalid port'],
    [['x', 'nohost', '99999', '0'], 'ERR Quorum must be 1 or greater.'],
    [['x', 'nohost', '99999', '1'], 'ERR Invalid IP address or hostname specified'],
    [['orders-a', '10.1.0.1', '99999', '1'], 'ERR Invalid port number.'],
    [['x', '10.1.0.1', '-1', '1'], 'ERR Invalid port number.'],
    [['x', '10.1.0.1', '0', '1'], 'ERR Invalid port number.'],
    [['orders-a', '10.1.0.1', '6379', '1'], 'ERR Duplicate master name.'],
    [['x', '10.1.0.1', '6379'], "ERR wrong number of arguments for 'sentinel|monitor' command"],
  ];
  for (const [words, answer] of cases)
    assert.equal(await monitor(...words), `-${answer}\r\n`, words.join(' '));
  const names = ['', '/', 'a/', 'a b', 'a\r', '..', 'a/b/c', 'x'.repeat(LIMITS.nameCharacters + 1)];
  for (const name of names)
    assert.match(await monitor(name, '10.1.0.1', '6379', '1'), /^-ERR invalidRequest: /);
  assert.deepEqual(node.submitted, []);
});

test('only who holds an operator token may', async (t) => {
  const { client, node } = await openListener(t);
  const answer = await (await client()).ask('SENTINEL', 'MONITOR', 'stock', '10.1.0.1', '6379', '2');
  assert.match(answer, /^-NOPERM /);
  assert.deepEqual(node.submitted, []);
});

test('what cannot be placed, and what is another server on every host, is refused with the way out', async (t) => {
  const { monitor, node, sentinels } = await asOperator(t);
  sentinels.serve(MASTER, ['10.3.0.1:6379']);
  const astray = await monitor('stock', '10.1.0.1', '6379', '2');
  assert.match(
    astray,
    /^-ERR notPlaced: .* 10\.3\.0\.1:6379\. Add a range to addressRanges .*pollux group add/,
  );
  sentinels.serve(MASTER, ['127.0.0.1:6380']);
  assert.match(await monitor('stock', '10.1.0.1', '6379', '2'), /^-ERR notPlaced: .*replica-announce-ip/);
  assert.match(await monitor('stock', '127.0.0.1', '6380', '2'), /^-ERR brokerRefused: .*name its master/);
  assert.deepEqual(node.submitted, []);
});

test('a refusal of the tier comes back: a name that this user does not see, and anything else', async (t) => {
  const { monitor, node } = await asOperator(t);
  node.answer = () => refused('duplicateName', 'There is one.', { field: 'name' });
  assert.equal(await monitor('stock', '10.1.0.1', '6379', '2'), '-ERR Duplicate master name.\r\n');
  node.answer = () => refused('preflightFailed', 'A Sentinel watches the server.', { field: 'replicas' });
  assert.equal(
    await monitor('stock', '10.1.0.1', '6379', '2'),
    '-ERR preflightFailed: A Sentinel watches the server.\r\n',
  );
});

/** How long REMOVE holds its reply if so many servers are released, by a clock that each reading advances. */
async function removeHeldMs(releasedServers: number): Promise<number> {
  const node = fakeNode();
  const group = node.store.groups.get(keyOf('orders-a')) ?? assert.fail();
  const givenBack = group.replicas.slice(0, releasedServers).map(({ id }) => ({ replica: id, notes: [] }));
  node.answer = () => {
    node.store.groups.delete(group.key);
    node.store.releases.set(group.key, { group, requestedWallMs: 0, logins: null, givenBack });
    return COMMITTED;
  };
  let monotonicMs = 0;
  const now = () => {
    monotonicMs += 100;
    return { monotonicMs, wallMs: 0 };
  };
  const { view, session } = viewOf(node);
  const listener = { ...view, held: new HeldReplies({ now }) };
  await dispatch(listener, session, ['AUTH', TOKEN]);
  assert.equal(await dispatch(listener, session, ['SENTINEL', 'REMOVE', 'orders-a']), OK);
  return monotonicMs;
}

test('REMOVE answers once the servers are released, although the record of the release stays', async () => {
  assert.equal(await removeHeldMs(3), 0);
});

test('REMOVE waits for a server that is not released, but answers before Jedis times out', async () => {
  const heldMs = await removeHeldMs(2);
  assert.ok(heldMs > 0 && heldMs < 2_000, `${heldMs} ms`);
});

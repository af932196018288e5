/** Sessions, browsers, login proxies and rates at the HTTP listener. `core/access/operations.test.ts` has the roles. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { afterEach, test } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { PROXIED_STREAM_MS } from '../../src/core/primitives/console-limits.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import { provenSessionId, SESSION_SECRET_HEADER } from '../../src/core/streams/session-proof.ts';
import { Authorization } from '../../src/http/authorization.ts';
import { type HttpListenerPorts, OPEN_ACCESS } from '../../src/http/endpoint.ts';
import { PULSE_LIMITS } from '../../src/http/pulse/limits.ts';
import { reportOf } from '../core/sessions/fixture.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { eventually } from '../support/eventually.ts';
import { fakeNode, TOKEN } from './fake-node.ts';
import { closeListeners, openListener } from './listener-fixture.ts';

afterEach(closeListeners);

const NEW_TOKEN = 'a-new-token-of-a-test-0123456789-abcdef';

function open(ports: Partial<HttpListenerPorts> = {}) {
  const node = fakeNode();
  const orders = { orders: 'o', consumer: null, routesIndex: 0, problems: [], wallMs: 0 };
  node.answer = () => accepted({ kind: 'sessionOrders', orders });
  return openListener(node, undefined, undefined, undefined, ports);
}

async function getFrom(localAddress: string, url: string, headers = {}): Promise<IncomingMessage> {
  const [answer] = await once(get(url, { localAddress, headers, agent: false }), 'response');
  return answer.on('error', () => undefined).resume();
}

test('a listed id is not enough to report for a session', async () => {
  const { fetch, refusal, node } = await open();
  const body = reportOf(provenSessionId(hash('sha256', 'mine')), { sequence: 1_000 });
  for (const headers of [
    {},
    { [SESSION_SECRET_HEADER]: 'a guess' },
    { [SESSION_SECRET_HEADER]: body.session },
  ])
    await refusal('notPermitted', '/v1/sessions', { body, headers });
  assert.equal(node.submitted.length, 0);
  assert.equal(
    (await fetch('/v1/sessions', { body, headers: { [SESSION_SECRET_HEADER]: 'mine' } })).status,
    200,
  );
});

test('released SDKs go on without a secret, unless the setting refuses them', async () => {
  const body = reportOf('0123456789abcdef01234567');
  assert.equal((await (await open()).fetch('/v1/sessions', { body })).status, 200);
  const { refusal, fetch } = await open({ access: { ...OPEN_ACCESS, sessionsNeedSecret: true } });
  assert.match((await refusal('notPermitted', '/v1/sessions', { body })).message, /Upgrade the SDK/);
  const poll = { members: [{ member: 'm', idc: null }], consumerGroup: 'billing' };
  await refusal('notPermitted', '/v1/allocation/orders', { body: poll });
  assert.equal((await fetch('/v1/allocation/orders', { body: { ...poll, previous: [] } })).status, 200);
});

test('a browser under a foreign host name reads nothing, and programs may use any name', async () => {
  const own = {
    files: null,
    isOwnOrigin: () => false,
    isOwnHost: (name: string) => name === 'pollux.example',
  };
  const { url } = await open({ console: own });
  const statusOf = async (path: string, headers: object) =>
    (await getFrom('127.0.0.1', `${url}${path}`, headers)).statusCode;
  const browser = { 'user-agent': 'Mozilla/5.0' };
  for (const path of ['/v1/groups', '/v1/routes/orders', '/v1/pulse', '/metrics'])
    for (const signs of [browser, { origin: 'http://other.example' }, { referer: 'http://other.example/' }])
      assert.equal(await statusOf(path, { ...signs, host: 'other.example:7400' }), 403, path);
  for (const host of ['Pollux.Example.:7400', 'localhost', '10.1.0.5:7400', '[::1]:7400'])
    assert.equal(await statusOf('/v1/groups', { ...browser, host }), 200, host);
  assert.equal(await statusOf('/v1/groups', { host: 'other.example' }), 200);
  assert.equal(await statusOf('/healthz', { ...browser, host: 'other.example' }), 200);
});

test('one address cannot take all places of the console', async () => {
  const { url } = await open();
  const greedy: IncomingMessage[] = [];
  for (let nth = 0; nth < PULSE_LIMITS.readers; nth += 1)
    greedy.push(await getFrom('127.0.0.2', `${url}/v1/pulse`));
  assert.equal((await getFrom('127.0.0.3', `${url}/v1/pulse`)).statusCode, 200);
  await eventually('one has given way', () => greedy.filter(({ destroyed }) => destroyed).length === 1);
  assert.equal((await getFrom('127.0.0.2', `${url}/v1/pulse`)).statusCode, 503);
});

test('a stream ends with its token', async () => {
  const { url, node } = await open({ access: { ...OPEN_ACCESS, readsNeedToken: true } });
  const stream = await getFrom('127.0.0.1', `${url}/v1/events`, { authorization: `Bearer ${TOKEN}` });
  assert.equal(stream.statusCode, 200);
  node.store.tokens.clear();
  await eventually('it has ended', () => stream.destroyed);
});

test("the history names a login proxy's user, but only from the proxy's address", async () => {
  for (const [isTrusted, by] of [
    [true, 'ann (token-1)'],
    [false, 'token-1'],
  ] as const) {
    const loginProxy = {
      isTrusted: () => isTrusted,
      userHeader: 'x-forwarded-user',
      groupsHeader: 'x-forwarded-groups',
      roles: [],
      origins: [],
    };
    const { fetch, node } = await open({ access: { ...OPEN_ACCESS, loginProxy } });
    const headers = { 'x-forwarded-user': 'ann' };
    await fetch('/v1/automatic-stops', { headers, body: { scope: { kind: 'all' }, reason: 'why' } });
    await fetch('/v1/tokens', { headers, body: { name: 'bob', token: NEW_TOKEN } });
    assert.deepEqual(
      node
        .state()
        .changes.slice(-2)
        .map((change) => change.by),
      [by, by],
    );
    assert.equal((await fetch('/v1/tokens', { headers, token: false })).status, 401);
  }
});

test('a user of 150 groups gets the role of one whose name has commas', async () => {
  const loginProxy = {
    isTrusted: () => true,
    userHeader: 'x-auth-request-email',
    groupsHeader: 'x-auth-request-groups',
    roles: [{ group: 'cn=sre, ou=staff', role: 'operator', scope: [] } as const],
    origins: [],
  };
  const { ask } = await open({ access: { ...OPEN_ACCESS, loginProxy } });
  const others = Array.from({ length: 149 }, (_, nth) => `cn=${'team'.repeat(20)}-${nth},ou=staff`);
  const roleOf = async (group: string) => {
    const headers = {
      cookie: `session=${'x'.repeat(12_000)}`,
      'x-auth-request-email': 'ann@example.com',
      'x-auth-request-groups': [...others, group].join(','),
    };
    return (await ask(ENDPOINTS.caller, '/v1/caller', { headers, token: false })).token?.role;
  };
  assert.equal(await roleOf('cn=sre,ou=staff'), 'operator');
  for (const group of ['cn=sre,ou=guests', 'cn=sre,ou=staff-2', 'xcn=sre,ou=staff'])
    assert.equal(await roleOf(group), undefined, group);
});

test("the stream of a login proxy's user ends, so that the proxy checks the login again", () => {
  const loginProxy = {
    isTrusted: () => true,
    userHeader: 'x-user',
    groupsHeader: 'x-groups',
    roles: [{ group: 'sre', role: 'operator', scope: [] } as const],
    origins: [],
  };
  const authorization = new Authorization({
    nodeApi: fakeNode(),
    clock: { now: () => ({ monotonicMs: 0, wallMs: 0 }) },
    guard: roomyGuard(),
    access: { ...OPEN_ACCESS, readsNeedToken: true, loginProxy },
  });
  const staysOpen = (headers: Record<string, string>) =>
    [PROXIED_STREAM_MS - 1, PROXIED_STREAM_MS].map((openMs) =>
      authorization.isStillAdmitted('read', { headers, socket: {} }, openMs),
    );
  assert.deepEqual(staysOpen({ 'x-user': 'ann', 'x-groups': 'sre' }), [true, false]);
  assert.deepEqual(staysOpen({ authorization: `Bearer ${TOKEN}` }), [true, true]);
});

test('a token keeps its role when it is rotated, and expires', async () => {
  const time = { monotonicMs: 0, wallMs: 1_000 };
  const { ask, refusal } = await open({ clock: { now: () => time } });
  const body = {
    name: 'shop',
    token: `${NEW_TOKEN}-first`,
    role: 'owner',
    scope: ['default/shop'],
    validForMs: 500,
  };
  assert.equal(
    (await refusal('invalidRequest', '/v1/tokens', { body: { ...body, scope: [] } })).field,
    'scope',
  );
  assert.equal(
    (await refusal('invalidRequest', '/v1/tokens', { body: { ...body, role: 'reader' } })).field,
    'scope',
  );
  await ask(ENDPOINTS.tokenAdd, '/v1/tokens', { body }, 201);
  await ask(ENDPOINTS.tokenRotate, '/v1/tokens/shop/rotate', { body: { token: NEW_TOKEN } });
  const headers = { authorization: `Bearer ${NEW_TOKEN}` };
  const { token } = await ask(ENDPOINTS.caller, '/v1/caller', { headers });
  assert.deepEqual(token, {
    name: 'shop',
    by: 'shop',
    role: 'owner',
    scope: body.scope,
    expiresWallMs: 1_500,
  });
  time.wallMs = 1_500;
  assert.match((await refusal('unauthorized', '/v1/caller', { headers })).message, /shop has expired/);
});

test('the rate of an address or a token is refused clearly, for that second only, and spares the others', async () => {
  let nowMs = 0;
  const isUnlimited = (address: string): boolean => address === '127.0.0.4';
  const { url, fetch } = await open({
    guard: roomyGuard({ perAddress: 2, perToken: 3, isUnlimited, nowMs: () => nowMs }),
  });
  const statuses = async (address: string, path: string, count: number, headers = {}): Promise<string> => {
    const all = [];
    for (let nth = 0; nth < count; nth += 1)
      all.push((await getFrom(address, `${url}${path}`, headers)).statusCode);
    return all.join(' ');
  };
  assert.equal(await statuses('127.0.0.1', '/v1/routes/orders', 3), '200 200 429');
  const refused = await fetch('/v1/status');
  assert.deepEqual(
    [refused.headers.get('retry-after'), /access\.rates\.perAddress/.test(await refused.text())],
    ['1', true],
  );
  assert.equal(
    (await fetch('/v1/brokers/heartbeat', { body: {} })).status,
    400,
    'a broker on that host is still heard',
  );
  assert.equal(await statuses('127.0.0.2', '/v1/routes/orders', 2), '200 200');
  nowMs += 1_000;
  assert.equal(
    await statuses('127.0.0.4', '/v1/tokens', 4, { authorization: `Bearer ${TOKEN}` }),
    '200 200 200 429',
  );
  assert.equal(await statuses('127.0.0.1', '/v1/routes/orders', 1), '200');
});

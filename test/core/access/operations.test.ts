/**
 * Sends every operation of every listener with every role, and with tokens that are missing, expired, revoked or of
 * another scope. The expected roles are written out here, so that a slip in the product's tables fails too.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, test } from 'node:test';
import { ENDPOINT_ACCESS, ENDPOINTS, type EndpointName } from '../../../src/contract/endpoints.ts';
import { HTTP_PAGES, ROCKETMQ_OPERATIONS, SENTINEL_OPERATIONS } from '../../../src/core/access/operations.ts';
import { type Permission, ROLES, type Role, SCOPE_KINDS } from '../../../src/core/access/roles.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { grantSchema } from '../../../src/core/state/state.ts';
import { provenSessionId, SESSION_SECRET_HEADER } from '../../../src/core/streams/session-proof.ts';
import { signed } from '../../../src/rocketmq/client/broker-access.ts';
import { COMMANDS as ROCKETMQ_COMMANDS } from '../../../src/rocketmq/listener/listener.ts';
import { PERMISSION_OF_CODE } from '../../../src/rocketmq/listener/signatures.ts';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { COMMANDS, SUBCOMMANDS } from '../../../src/sentinel/commands/command-table.ts';
import { type FakeNode, fakeNode } from '../../http/fake-node.ts';
import { closeListeners, openListener as openHttp } from '../../http/listener-fixture.ts';
import { openListener as openRocketmq } from '../../rocketmq/listener/open-listener.ts';
import { openListener as openSentinel } from '../../sentinel/open-listener.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';

after(closeListeners);

const EXPECTED: Readonly<Record<Permission, string>> = {
  none: 'reader client broker owner operator admin',
  discover: 'reader client broker owner operator admin',
  read: 'reader owner operator admin',
  plan: 'reader owner operator admin',
  search: 'reader owner operator admin',
  join: 'client owner admin',
  use: 'client owner operator admin',
  register: 'broker admin',
  own: 'owner operator admin',
  operate: 'operator admin',
  administer: 'admin',
};
const may = (role: Role, permission: Permission): boolean => EXPECTED[permission].split(' ').includes(role);

const secretOf = (name: string): string => `${name}-0123456789-0123456789-0123456789`;

/** Gives the node a token for each role, one of another scope for each role that has a scope, and an expired one. */
function withTokens(node: FakeNode): FakeNode {
  const add = (id: string, role: Role, name: string, expiresWallMs: number | null = null): void => {
    const grant = grantSchema.parse({
      role,
      scope: role in SCOPE_KINDS && id !== 'operator' ? [`default/${name}`] : [],
      expiresWallMs,
    });
    node.store.tokens.set(id, {
      id,
      sha256: hash('sha256', secretOf(id)),
      role: 'operator',
      createdWallMs: 0,
      grant,
    });
  };
  for (const role of ROLES) add(role, role, role === 'broker' ? 'orders-a' : 'shop');
  for (const role of ROLES) add(`other-${role}`, role, 'other');
  add('expired', 'admin', '', 1);
  return node;
}

/** The application `shop` owns a topic on Streams and a consumer group; `rmq/shop` owns a topic on RocketMQ. */
async function openShop(t: Parameters<typeof openRocketmq>[0]) {
  const rocketmq = await openRocketmq(t);
  const { node } = rocketmq;
  const place = { cluster: 'rmq', name: 'set-a', address: '10.1.0.7:10911' };
  await new BrokerCaller(await rocketmq.client(), place).register({ topics: ['events', 'others'] });
  const access = { readsNeedToken: true, sessionsNeedSecret: false, loginProxy: null };
  const http = await openHttp(node, undefined, undefined, undefined, { access });
  const head = { name: 'shop', owner: 'team', contact: 'chat', businessLine: 'retail', class: 'S2' };
  const topics = [{ name: 'carts', queues: { 'orders-a': 1 } }];
  const application = { ...head, topics, consumerGroups: [{ name: 'billing' }] };
  await http.ask(ENDPOINTS.applicationApply, '/v1/applications', { body: { application } });
  const { silence } = await http.ask(
    ENDPOINTS.silenceAdd,
    '/v1/silences',
    { body: { application: 'shop', forMs: 60_000, reason: 'why' } },
    ENDPOINTS.silenceAdd.successStatus,
  );
  const shop = node.store.applications.get('default/shop') ?? assert.fail();
  const cluster = node.store.namedSets.get(place.name as never)?.cluster ?? assert.fail();
  node.store.applications.set('rmq/shop', {
    ...shop,
    cluster,
    topics: [{ name: 'events', bounds: {} }],
    consumerGroups: [],
  });
  const owner = withTokens(node).store.tokens.get('owner') ?? assert.fail();
  const grant = grantSchema.parse({
    role: 'owner',
    scope: ['default/shop', 'rmq/shop'],
    expiresWallMs: null,
  });
  node.store.tokens.set('owner', { ...owner, grant });
  // From here on nothing is carried out, so every request meets the same state.
  node.submit = async ({ type }) =>
    type === 'readBarrier'
      ? accepted({ kind: 'current', index: 1 })
      : refused('busy', 'This test carries nothing out.');
  return { http, silenceId: silence.id };
}

const BODIES: Readonly<Partial<Record<EndpointName, object>>> = {
  heartbeat: { group: 'orders-a' },
  clientSession: { session: provenSessionId(hash('sha256', 'proof')), application: 'shop', consumer: null },
  allocate: { consumerGroup: 'billing' },
  topicNearSet: { topic: 'events' },
  applicationApply: { application: { name: 'shop' } },
  webhookTest: { application: 'shop' },
  silenceAdd: { application: 'shop' },
};

test("every operation of Sentinel and RocketMQ has a row and the reverse, and no reader's endpoint changes anything", () => {
  const sorted = (names: Iterable<string | number>): string[] => [...names].map(String).sort();
  assert.deepEqual(
    sorted(Object.keys(SENTINEL_OPERATIONS).filter((name) => !name.startsWith('client|'))),
    sorted([...COMMANDS.keys(), ...SUBCOMMANDS.keys()]),
  );
  assert.deepEqual(sorted(PERMISSION_OF_CODE.keys()), sorted(ROCKETMQ_COMMANDS.keys()));
  const harmless = Object.entries(ENDPOINTS).filter(([, { permission }]) =>
    /^(none|discover|read|plan|search)$/.test(permission),
  );
  assert.deepEqual(
    harmless.flatMap(([name, { changes }]) => (changes ? name : [])),
    [],
  );
});

test('HTTP', async (t) => {
  const { http, silenceId } = await openShop(t);
  const statusOf = async (
    method: string,
    path: string,
    name: string | null,
    body?: object,
  ): Promise<number | 'passes'> => {
    const headers = {
      [SESSION_SECRET_HEADER]: 'proof',
      ...(name !== null && { authorization: `Bearer ${secretOf(name)}` }),
    };
    const response = await http.fetch(path, { method, token: false, headers, ...(body && { body }) });
    await response.body?.cancel();
    return response.status === 401 || response.status === 403 ? response.status : 'passes';
  };
  const operations = [
    ...Object.entries(ENDPOINTS).map(([name, { method, path, body }]) => {
      const names = {
        topic: /rocketmq/.test(path) ? 'events' : 'carts',
        consumerGroup: 'billing',
        application: 'shop',
        id: silenceId,
      };
      const filled = path.replaceAll(/:(\w+)/g, (_all, key: string) => Reflect.get(names, key) ?? 'x');
      const operation = name as EndpointName;
      return {
        method,
        path: filled,
        body: body === null ? undefined : (BODIES[operation] ?? {}),
        permission: ENDPOINTS[operation].permission,
        ofPlan: ENDPOINT_ACCESS[operation].planPermission,
      };
    }),
    ...Object.entries(HTTP_PAGES).map(([path, permission]) => ({
      method: 'GET',
      path,
      body: undefined,
      permission,
      ofPlan: undefined,
    })),
  ];
  for (const { method, path, body, permission, ofPlan } of operations) {
    const expect = async (name: string | null, expected: number | 'passes', sent = body): Promise<void> =>
      assert.equal(await statusOf(method, path, name, sent), expected, `${method} ${path} with ${name}`);
    await expect(null, permission === 'none' ? 'passes' : 401);
    for (const name of ['expired', 'revoked'])
      await expect(name, permission === 'none' && path !== '/v1/caller' ? 'passes' : 401);
    for (const role of ROLES) {
      await expect(role, may(role, permission) ? 'passes' : 403);
      const isScoped =
        role in SCOPE_KINDS &&
        /^(join|use|register|own|operate)$/.test(permission) &&
        !(role === 'owner' && path.endsWith('/decision'));
      await expect(`other-${role}`, may(role, permission) && !isScoped ? 'passes' : 403);
      if (ofPlan !== undefined)
        await expect(
          `other-${role}`,
          may(role, ofPlan) ? 'passes' : 403,
          ofPlan === 'plan' ? { plan: true } : { previous: [] },
        );
    }
  }
  assert.deepEqual(http.bugs, []);
});

test("an owner reaches nothing of others: not by another cluster, by an unowned topic, or by its application's file", async (t) => {
  const { http } = await openShop(t);
  const headers = { authorization: `Bearer ${secretOf('owner')}` };
  const declaring = (topic: string) => ({
    application: {
      name: 'shop',
      owner: 'team',
      contact: 'chat',
      class: 'S2',
      topics: [{ name: topic, queues: { 'orders-a': 8 } }],
    },
  });
  for (const [method, path, body] of [
    ['DELETE', '/v1/topics/orders'],
    ['DELETE', '/v1/topics/carts?cluster=other'],
    ['DELETE', '/v1/rocketmq-topics/others'],
    ['DELETE', '/v1/rocketmq-topics/carts'],
    ['DELETE', '/v1/consumer-groups/billing?cluster=rmq'],
    ['POST', '/v1/applications', declaring('orders')],
    ['POST', '/v1/applications', declaring('others')],
    ['POST', '/v1/sessions', { session: 'x', application: 'shop', consumer: { consumerGroup: 'shipping' } }],
  ] as const) {
    const { message } = await http.refusal('notPermitted', path, { method, headers, body });
    assert.match(message, /does not include|consent of an operator/);
  }
});

test('an operator of some broker groups moves these, and cannot widen the scope', async (t) => {
  const { http } = await openShop(t);
  const { tokens, groups } = http.node.store;
  for (const [key, group] of groups)
    if (key === 'default/orders-a') groups.set(key, { ...group, owner: 'shop', labels: { tier: 'gold' } });
  const headers = { authorization: `Bearer ${secretOf('operator')}` };
  for (const selector of ['default/orders-a', 'owner:shop', 'label:tier=gold']) {
    const grant = grantSchema.parse({ role: 'operator', scope: [selector], expiresWallMs: null });
    tokens.set('operator', { ...(tokens.get('operator') ?? assert.fail()), grant });
    await http.refusal('busy', '/v1/groups/orders-a/failover', { headers, body: {} });
    await http.refusal('notPermitted', '/v1/groups/orders-b/failover', { headers, body: {} });
    await http.refusal('busy', '/v1/groups/orders-a/failover', { headers, body: { unsafe: false } });
    await http.refusal('invalidRequest', '/v1/groups/orders-a/failover', { headers, body: { unsave: true } });
    for (const path of ['/v1/groups/orders-a/failover', '/v1/groups/orders-a/align'])
      await http.refusal('notPermitted', path, { headers, body: { unsafe: true } });
    await http.refusal('notPermitted', '/v1/automatic-stops', { headers, body: { scope: { kind: 'all' } } });
  }
});

test('Sentinel', async (t) => {
  const node = withTokens(fakeNode());
  node.answer = () => accepted({ kind: 'current', index: 1 });
  const { client, bugs } = await openSentinel(t, [], undefined, node, { needsLogin: true });
  for (const [name, permission] of Object.entries(SENTINEL_OPERATIONS)) {
    const [least = 0] = (SUBCOMMANDS.get(name) ?? COMMANDS.get(name))?.words ?? [];
    const line = [...name.split('|'), ...Array.from({ length: least }, () => 'x')].join(' ');
    for (const login of [...ROLES, 'expired', 'revoked']) {
      const { send, until, socket } = await client();
      send(`AUTH ${secretOf(login)}\r\n`);
      const role = ROLES.find((one) => one === login);
      assert.match(await until((text) => text.endsWith('\n')), role ? /^\+OK/ : /^-WRONGPASS/);
      send(`${line}\r\n`);
      const refusal = /^-(NOPERM|NOAUTH Auth)/.exec(await until((text) => text.endsWith('\n')))?.[1];
      const expected = role === undefined ? 'NOAUTH Auth' : may(role, permission) ? undefined : 'NOPERM';
      assert.equal(refusal, permission === 'none' ? undefined : expected, `${name} as ${login}`);
      socket.destroy();
    }
  }
  const reader = await client();
  await reader.ask('AUTH', secretOf('client'));
  node.store.tokens.delete('client');
  assert.match(await reader.ask('SENTINEL', 'MASTERS'), /^-NOAUTH the token .* revoked/);
  assert.deepEqual(bugs, []);
});

test('RocketMQ', async (t) => {
  const roles = ['client', 'broker', 'operator', 'admin'] as const;
  const accounts = new Map(roles.map((role) => [role as string, { role, secretKey: secretOf(role) }]));
  const requiredFor = new Set<Permission>(['discover', 'register', 'operate']);
  const { client, bugs } = await openRocketmq(t, { signatures: { accounts, requiredFor } });
  const caller = await client();
  const isRefused = async (
    code: number,
    accessKey: string | null,
    secretKey: string,
    own = {},
    added = {},
  ) => {
    const body = Buffer.from('{}');
    const content = {
      code: REQUEST.getNamesrvConfig,
      fields: new Map(Object.entries({ topic: 'x', ...own })),
      body,
    };
    const { fields = new Map() } = signed(content, accessKey === null ? null : { accessKey, secretKey });
    const answer = await caller.ask(code, { fields: { ...Object.fromEntries(fields), ...added }, body });
    return answer.code === RESPONSE.noPermission && /^node-a refused/.test(answer.remark ?? '');
  };
  for (const [name, permission] of Object.entries(ROCKETMQ_OPERATIONS)) {
    const code: number = Reflect.get(REQUEST, name);
    for (const role of roles)
      assert.equal(await isRefused(code, role, secretOf(role)), !may(role, permission), `${name} as ${role}`);
    assert.ok(await isRefused(code, null, ''), `${name} unsigned`);
    assert.ok(await isRefused(code, 'admin', 'another key'), `${name} with a wrong key`);
    assert.ok(await isRefused(code, 'removed', secretOf('removed')), `${name} as a removed account`);
    assert.ok(
      await isRefused(code, 'admin', secretOf('admin'), {}, { topic: 'changed' }),
      `${name} changed on its way`,
    );
  }
  const asBroker = { broker: '127.0.0.1:10911' };
  assert.ok(await isRefused(REQUEST.shareRates, 'client', secretOf('client'), asBroker));
  assert.ok(!(await isRefused(REQUEST.shareRates, 'broker', secretOf('broker'), asBroker)));
  assert.ok(
    await isRefused(REQUEST.controllerElectMaster, 'broker', secretOf('broker'), { designateElect: 'true' }),
  );
  assert.ok(
    !(await isRefused(
      REQUEST.getRouteInfoByTopic,
      'client',
      secretOf('client'),
      {},
      { __ZONE_NAME: 'idc-a' },
    )),
  );
  assert.deepEqual(bugs, []);
});

/**
 * Tests grants with three teams. `pay` owns the topic `payments`, `shop` has grants to read and write it, and
 * the grants of `spy` were withdrawn. All three teams have read the topic, and have dead letters in it.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { OPERATIONS } from '../../src/gateway/operations.ts';
import { Consumer } from '../../src/sdk/consumer.ts';
import { Producer } from '../../src/sdk/producer.ts';
import { reportOf } from '../core/sessions/fixture.ts';
import { eventually } from '../support/eventually.ts';
import { post, type RunningGateway, receive, startGateway } from '../support/gateway.ts';
import { type Ground, operate, prepareGround, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { startNginx } from '../support/nginx.ts';
import { startTier } from '../support/tier.ts';
import { addTeam, headOf, tokenOf } from './teams.ts';

const TEAMS = ['pay', 'shop', 'spy'];
const SECRET = 'card-4111-of-ann';
const SHOWS_SECRET = new RegExp(`${SECRET}|${btoa(SECRET)}`);
const queues = { 'orders-a': 1 };
const loginProxy = {
  ranges: ['127.0.0.9'],
  roles: [
    { group: 'sre', role: 'operator' },
    { group: 'team-shop', role: 'owner', scope: ['shop'] },
    { group: 'staff', role: 'reader' },
  ],
};

let ground: Ground;
let gateway: RunningGateway;

const declarationOf = (name: string, grantees = ['shop']) => ({
  ...headOf(name),
  topics: name === 'pay' ? [{ name: 'payments', queues, grants: { read: grantees, write: grantees } }] : [],
  consumerGroups: [{ name, topics: ['payments'], retry: { maxAttempts: 1 } }],
});
const declare = async (...of: Parameters<typeof declarationOf>) =>
  taken(
    await ground.admin.call('applicationApply', { body: { application: declarationOf(...of) } }),
    'the apply',
  );

function pathOf(path: string, team: string, id = 'x'): string {
  const names = { topic: 'payments', consumerGroup: team, application: 'pay', group: 'orders-a', id };
  return path.replaceAll(/:(\w+)/g, (_, key: string) => Reflect.get(names, key) ?? 'x');
}
const atGateway = (name: keyof typeof OPERATIONS, team: string, body: object) =>
  post(gateway.url + pathOf(OPERATIONS[name].path, team), tokenOf(team), body);
const receiveOne = (team: string) =>
  eventually(
    `${team} gets a message`,
    async () =>
      (
        await receive(`${gateway.url}/v1/topics/payments/consumer-groups/${team}`, tokenOf(team), {
          waitMs: 1_000,
        })
      )[0] ?? null,
  );

async function atNode(
  name: EndpointName,
  team: string,
  body?: object,
  id?: string,
): Promise<{ status: number; text: string }> {
  const { method, path } = ENDPOINTS[name];
  const headers = {
    authorization: `Bearer ${tokenOf(team)}`,
    ...(body && { 'content-type': 'application/json' }),
  };
  const response = await fetch(
    ground.tier.urls[0] + pathOf(path, team, id) + (method === 'DELETE' ? '?unknown=1' : ''),
    {
      method,
      headers,
      body: JSON.stringify(body),
    },
  );
  const isStream = response.headers.get('content-type')?.includes('event-stream');
  const text = isStream ? String(await response.body?.cancel()) : await response.text();
  // Each request of a search has a time limit, so the first pages may be empty. Follow the cursor until a
  // page has messages.
  const page = name === 'messageSearch' && response.ok ? JSON.parse(text) : null;
  return page?.messages.length === 0 && page.next !== null
    ? atNode(name, team, { ...body, cursor: page.next })
    : { status: response.status, text };
}

const lettersOf = async (consumerGroup: string) =>
  taken(
    await ground.admin.call('deadLetterList', { parameters: { topic: 'payments', consumerGroup } }),
    'the letters',
  ).deadLetters;
const auditLines = (): Record<string, unknown>[] =>
  ground.tier.nodes
    .flatMap(({ logFile }) => readFileSync(logFile, 'utf8').match(/.*"event":"audit".*/g) ?? [])
    .map((line) => JSON.parse(line));

before(async () => {
  const configuration = { access: { enforceGrants: true, loginProxy } };
  ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
    tier: { configuration },
  });
  gateway = await startGateway(ground.tier);
  for (const team of TEAMS) await Promise.all([addTeam(ground, team), declare(team, ['shop', 'spy'])]);
  const messages = Array.from({ length: 6 }, () => ({ key: SECRET, body: SECRET }));
  assert.equal((await atGateway('send', 'spy', { messages })).status, 200);
  await Promise.all(
    TEAMS.map(async (team) => {
      for (const _ of [1, 2])
        await atGateway('giveBack', team, { receipts: [(await receiveOne(team)).receipt] });
      await eventually(`${team} has dead letters`, async () => (await lettersOf(team)).length === 2);
    }),
  );
  await declare('pay');
  await eventually(
    'the grant has ended',
    async () => (await atGateway('receive', 'spy', { waitMs: 0 })).status === 403,
  );
  // A producer learns of the withdrawn grant only with its next route, which may arrive after the consumer
  // was refused.
  await eventually(
    'so has that to write',
    async () => (await atGateway('send', 'spy', { messages })).status === 403,
  );
});
after(async () => {
  await gateway?.process.kill();
  await ground?.close();
});

const MAY = { owner: ['pay'], granted: ['pay', 'shop'], ownGroup: TEAMS } as const;

test("every operation of the gateway serves the topic's owner and a team with a grant, and no other", async () => {
  const held = async (team: string) => ({
    receipts: [(await receiveOne(team === 'spy' ? 'shop' : team)).receipt],
  });
  const bodies: Record<keyof typeof OPERATIONS, (team: string) => Promise<object>> = {
    send: async () => ({ messages: Array.from({ length: 4 }, () => ({ body: SECRET })) }),
    receive: async () => ({ waitMs: 5_000 }),
    acknowledge: held,
    giveBack: held,
    extend: held,
  };
  for (const name of Object.keys(OPERATIONS) as (keyof typeof OPERATIONS)[])
    for (const team of TEAMS) {
      const { status, json } = await atGateway(name, team, await bodies[name](team));
      assert.match(
        String(status),
        team === 'spy' ? /40[39]/ : /200/,
        `${name} as ${team}: ${JSON.stringify(json)}`,
      );
    }
  assert.match(gateway.process.printed(), /"who":"spy".*"outcome":"denied"/);
});

type Rule = {
  readonly may: keyof typeof MAY;
  readonly body?: object;
  readonly shows?: true;
  readonly status?: number;
};

/**
 * The endpoints that teams may call, and that neither read nor write messages.
 * `core/access/operations.test.ts` tests their scopes.
 */
const WITHOUT_MESSAGES =
  `consumerGroupRemove consumerGroupPause consumerGroupResume topicNearSet rocketmqTopicChange rocketmqTopicRemove
  consumerGroupPositions gatewayList applicationRemove requestDecide silenceAdd silenceRemove webhookSecret webhookTest serviceRulesSet`.split(
    /\s+/,
  );

async function rulesOf(
  team: string,
  [first, second]: readonly { id: string }[],
): Promise<Partial<Record<EndpointName, Rule>>> {
  const { text } = await atNode('messageSearch', 'pay', { topic: 'payments', limit: 1 });
  const { id, group, queue, position } = JSON.parse(text).messages[0] ?? assert.fail(text);
  const moved = { topics: ['payments'], to: { agoMs: 0 }, plan: true };
  return {
    messageSearch: { may: 'granted', body: { topic: 'payments' }, shows: true },
    messageSend: { may: 'granted', body: { bodies: [SECRET] } },
    messageTail: { may: 'granted', body: {}, shows: true },
    messageResend: { may: 'granted', body: { id, group, queue, position } },
    messageReplay: {
      may: 'granted',
      body: { messages: [{ id: 'replayed', properties: {}, bodyBase64: '', bornWallMs: 1 }] },
    },
    deadLetterList: { may: 'granted', shows: true },
    deadLetterGet: { may: 'granted', shows: true },
    deadLetterResend: { may: 'granted', body: { ids: [first?.id] } },
    deadLetterDrop: { may: 'ownGroup', body: { ids: [second?.id] } },
    consumerGroupRewind: { may: 'granted', body: moved },
    consumerGroupSkip: { may: 'granted', body: moved },
    consumerGroupChange: { may: 'granted', body: { topics: ['payments'] } },
    applicationPlan: { may: 'granted', body: { application: declarationOf(team) } },
    applicationApply: { may: 'granted', body: { application: declarationOf(team) } },
    clientSession: {
      may: 'granted',
      body: reportOf(
        `session-of-${team}`,
        { application: team, topics: ['payments'] },
        { consumerGroup: team },
      ),
    },
    allocate: { may: 'granted', body: { consumerGroup: team, members: [{ member: 'm', idc: null }] } },
    // These requests pass the access check, and are then refused for an unknown field, so that they do not
    // change the topic.
    topicChange: { may: 'owner', body: { unknown: 1 }, status: 400 },
    messageCancel: { may: 'owner', body: { unknown: 1 }, status: 400 },
    writeStopSet: { may: 'owner', body: { unknown: 1 }, status: 400 },
    queueChangeBegin: { may: 'owner', body: { unknown: 1 }, status: 400 },
    queueChangeAbort: { may: 'owner', status: 400 },
    topicRemove: { may: 'owner', status: 400 },
    backlogForget: { may: 'ownGroup', status: 400 },
  };
}

test('every operation of a node that touches messages has a rule, and keeps it', async () => {
  const wrong: string[] = [];
  for (const team of TEAMS) {
    const letters = await lettersOf(team);
    const rules = await rulesOf(team, letters);
    for (const name of Object.keys(ENDPOINTS) as EndpointName[]) {
      const { permission, method } = ENDPOINTS[name];
      const rule = rules[name];
      if (rule === undefined) {
        assert.ok(
          !/^(search|own|join|use)$/.test(permission) || WITHOUT_MESSAGES.includes(name),
          `${name} needs a rule here`,
        );
        if (team === 'spy' && method === 'GET')
          assert.doesNotMatch((await atNode(name, team)).text, SHOWS_SECRET, name);
        continue;
      }
      const { status, text } = await atNode(name, team, rule.body, letters[0]?.id);
      const isDenied = /"notPermitted"|"content":null/.test(text) && !SHOWS_SECRET.test(text);
      const isServed =
        !isDenied && (rule.shows ? SHOWS_SECRET.test(text) : status === 200 || status === rule.status);
      if (MAY[rule.may].some((one) => one === team) ? !isServed : !isDenied)
        wrong.push(`${name} as ${team}: ${status} ${text.slice(0, 300)}`);
    }
  }
  assert.deepEqual(wrong, []);
  await eventually('the log has the readings and the denials', () => {
    const outcomes = auditLines().map(
      ({ who, role, address, outcome }) => `${who} ${role} ${address} ${outcome}`,
    );
    return outcomes.includes('shop owner 127.0.0.1 done') && outcomes.includes('spy owner 127.0.0.1 denied');
  });
  assert.doesNotMatch(JSON.stringify(auditLines()), new RegExp(`${SECRET}|the-token-of`));
});

test('a hot key is shown only to those who may read the topic', long('operations'), async () => {
  const messages = Array.from({ length: 200 }, () => ({ key: SECRET, body: 'x' }));
  await eventually('the key is hot', async () => {
    await Promise.all([atGateway('send', 'pay', { messages }), sleep(500)]);
    return SHOWS_SECRET.test((await atNode('topicRateList', 'shop')).text);
  });
  assert.match((await atNode('topicRateList', 'spy')).text, /shown only to those/);
});

test(
  'what exists only on the brokers needs an operator, and an approval applies only the plan that was shown',
  long('operations'),
  async () => {
    const team = await addTeam(ground, 'late');
    const producer = new Producer({ nodes: ground.tier.urls });
    assert.equal((await producer.send('orders', { body: SECRET })).kind, 'acknowledged');
    await producer.close();
    taken(await ground.admin.call('topicRemove', { parameters: { topic: 'orders' } }), 'the removal');
    const file = { topics: { orders: { queues: { 'orders-a': 4 } } } };
    assert.match((await team.apply(file, '--plan')).stderr, /consent of an operator to take over/);
    const [, id = ''] =
      /left as request (\w+)/.exec((await team.apply(file, '--request', 'it was ours')).stdout) ?? [];
    assert.match(
      (await team.pollux('application', 'requests', 'approve', id, '--reason', 'why not')).stderr,
      /needs the consent/,
    );
    assert.equal((await team.apply({ class: 'S3' })).code, 0);
    await assert.rejects(
      operate(ground, `application requests approve ${id} --reason yes`),
      /has changed: .*class of application late from S3 to S4/,
    );
  },
);

test(
  'behind nginx, three users have three roles, and another site has none',
  long('operations'),
  async (t) => {
    const users = join(ground.tier.directory, 'users');
    writeFileSync(users, ['ann', 'bob', 'cem'].map((user) => `${user}:{PLAIN}secret\n`).join(''));
    const url = await startNginx(t, {
      http: 'map $remote_user $groups { ann staff,sre; bob staff,team-shop; cem staff; }',
      location: `auth_basic pollux; auth_basic_user_file ${users}; proxy_pass ${ground.tier.urls[0]}; proxy_bind ${loginProxy.ranges[0]};
      proxy_set_header Host $http_host; proxy_set_header X-Forwarded-User $remote_user; proxy_set_header X-Forwarded-Groups $groups;`,
    });
    const pause = async (user: string, group: string, more: object = { origin: url }, at = url) => {
      const headers = {
        authorization: `Basic ${btoa(`${user}:secret`)}`,
        'content-type': 'application/json',
        ...more,
      };
      return (
        await fetch(`${at}/v1/consumer-groups/${group}/pause`, {
          method: 'POST',
          headers,
          body: '{"scope":{"kind":"group"}}',
        })
      ).status;
    };
    for (const [user, expected] of Object.entries({ cem: [403, 403], bob: [200, 403], ann: [200, 200] }))
      assert.deepEqual([await pause(user, 'shop'), await pause(user, 'pay')], expected, user);
    const claimed = { 'x-forwarded-user': 'ann', 'x-forwarded-groups': 'sre' };
    assert.equal(await pause('cem', 'pay', claimed), 403);
    assert.equal(await pause('ann', 'pay', claimed, ground.tier.urls[0]), 401);
    for (const sign of [{ origin: 'https://other.example' }, { 'sec-fetch-site': 'same-site' }])
      assert.equal(await pause('ann', 'pay', sign), 403);
    await eventually('the log names the user', () =>
      auditLines().some(({ who, outcome }) => who === 'bob (login proxy)' && outcome === 'done'),
    );
  },
);

test(
  'a team asks, the request survives an election and a restore, the owner approves, and later withdraws the grant',
  long('operations'),
  async (t) => {
    const owner = await addTeam(ground, 'stock');
    const asker = await addTeam(ground, 'audit');
    const owned = { topics: { goods: { queues } } };
    const asked = { consumerGroups: { audit: { topics: ['goods'] } } };
    assert.equal((await owner.apply(owned)).code, 0);
    assert.match((await asker.apply(asked)).stderr, /--request REASON/);
    const [, id = ''] =
      /left as request (\w+)/.exec((await asker.apply(asked, '--request', 'for the books')).stdout) ?? [];
    await eventually('the owner is told', async () =>
      /grantRequested/.test((await atNode('alertList', 'stock')).text),
    );
    const leader = await ground.tier.leader();
    await leader.kill();
    await Promise.all([ground.tier.leader(), leader.start()]);
    const backup = join(ground.tier.directory, 'backup.json');
    const tier = await startTier();
    t.after(() => tier.close());
    await operate(ground, 'tier backup', backup);
    const listed = (await owner.pollux('application', 'requests')).stdout;
    assert.match(listed, /consumer group audit: create[^$]*read topic goods[^$]*for the books/);
    const approved = (await owner.pollux('application', 'requests', 'approve', id, '--reason', 'agreed'))
      .stdout;
    assert.match(approved, /read topic goods: approved by stock[^$]*approved and applied/);
    t.diagnostic(listed + approved);

    const seen = { lastMs: 0, problem: '' };
    const producer = new Producer({ nodes: ground.tier.urls, token: owner.token, application: 'stock' });
    const consumer = new Consumer({
      nodes: ground.tier.urls,
      token: asker.token,
      topic: 'goods',
      consumerGroup: 'audit',
      handler: () => void Object.assign(seen, { lastMs: performance.now() }),
      onEvent: (event) => event.type === 'problem' && Object.assign(seen, { problem: event.detail }),
    });
    t.after(() => Promise.all([consumer.close(), producer.close()]));
    consumer.start();
    const sendUntil = (what: string, holds: () => boolean) =>
      eventually(
        what,
        async () => (await producer.send('goods', { body: 'x' })).kind === 'acknowledged' && holds(),
      );
    await sendUntil('messages flow', () => seen.lastMs > 0);
    const withdrawnMs = performance.now();
    assert.match((await owner.apply(owned, '--remove-grant', 'goods:read:audit')).stdout, /- approvedGrants/);
    await sendUntil(
      'the consumer is told, and gets no more',
      () => /no grant/.test(seen.problem) && performance.now() - seen.lastMs > 3_000,
    );
    t.diagnostic(`the last message came ${Math.round(seen.lastMs - withdrawnMs)} ms after the command began`);
    assert.ok(seen.lastMs - withdrawnMs < 10_000);

    await Promise.all(ground.tier.nodes.map((node) => node.kill()));
    await operate({ tier }, 'tier restore --apply', backup);
    assert.match(await operate({ tier }, 'application requests'), new RegExp(`request ${id}`));
    assert.match(await operate({ tier }, 'secure enforce-grants --plan'), /grants are enforced/);
  },
);

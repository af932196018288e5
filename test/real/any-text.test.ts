/**
 * Any text in any field is refused with a reason, or stays text: in HTTP answers, on the command line, in logs, metrics and
 * redis.conf, and after a restart from a snapshot. No text ends like `:port`, so nodes dial only the servers of this test.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { after, before, test } from 'node:test';
import fc from 'fast-check';
import { Redis } from 'ioredis';
import { ENDPOINTS, type Endpoint } from '../../src/contract/endpoints.ts';
import { errorAnswerSchema } from '../../src/contract/errors.ts';
import { REQUEST } from '../../src/rocketmq/wire/codes.ts';
import { Consumer } from '../../src/sdk/index.ts';
import { COMMANDS, SUBCOMMANDS } from '../../src/sentinel/commands/command-table.ts';
import { runLine } from '../cli/run-against.ts';
import { BrokerCaller, registrationBody } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, prepareGround, TOPIC } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { bodyOf, remotingClient } from '../support/remoting-client.ts';
import { BUSY_LEADER, ELECTION, repeatOn } from '../support/repeat-on.ts';
import type { TierNode } from '../support/tier.ts';
import { type Examples, type HttpRequest, httpFieldsOf, rocketmqFieldNames } from './text-fields.ts';

longFile('operations');

const PIECES = [
  '\u001b[31m',
  '\u001b]0;t\u0007',
  '\u009b2J',
  '\u0000',
  '\u007f',
  '\b\t',
  '\r\nFORGED',
  '\u202e',
  '\u2067',
  '\u200f',
  '\u061c',
  '\u2028',
  '<b>&',
  `"'\`\\`,
  '%s$&',
  '{"$bigint":"1"}',
  'שלום😀',
];
const ALL_PIECES = `x${PIECES.join('')}x`;
const INHERITED = ['__proto__', 'constructor', '$bigint'];
const anyText = fc
  .array(fc.oneof(fc.constantFrom(...PIECES), fc.string({ unit: 'binary', maxLength: 3 })), {
    minLength: 4,
    maxLength: 7,
  })
  .map((pieces) => `x\u001b${pieces.join('')}x`);
/** ANY_TEXTS asks for more random ones. */
const TEXTS = [
  ...INHERITED,
  ...fc.sample(anyText, { seed: 1, numRuns: Number(process.env['ANY_TEXTS'] ?? 2) }),
  ALL_PIECES,
];

/** Of Redis, of RocketMQ, and of brokers that send heartbeats. */
const GROUP = '__proto__';
const BROKER_SET = 'toString';
const HTTP_GROUP = 'valueOf';
const CONSUMER_GROUP = 'isPrototypeOf';
const APPLICATION = 'toLocaleString';

/** Free fields whose text no page shows afterwards, each with the reason. */
const NOT_SHOWN: readonly RegExp[] = [
  // Secrets, and only ASCII.
  /^token\w+\.body\.token$/,
  // A secret, and a name that the servers have to know already.
  /^password\w+\.body\.(password|user)$/,
  /^readerAdd\.body\.password$/,
  // Secrets and certificates, and a login that the servers have to know already.
  /\.body\.(access|login)\./,
  // These would change the nodes of the tier under test, and take only URLs.
  /^member\w+\.body\.httpUrl$/,
  // No Sentinel runs here. Owner and labels go the way of `groupAdd`.
  /^groupAdopt\./,
  // A check stores nothing. The same fields are tried in `groupChange`.
  /^groupChangeCheck\./,
  // A plan only assumes these other applications. The same fields are tried for the planned application.
  /^applicationPlan\.body\.after\./,
  // These need a second team. `http/endpoints/requests.test.ts` shows such texts in a request and its decision.
  /^application(Plan|Apply)\.body\.request$|^requestDecide\.body\.reason$/,
  // Only other gateways use it, when they forward a receipt.
  /^clientSession\.body\.gateway\.certificate$/,
  // Kept only where it ends a cool-down, and then as the reason of a stop is.
  /^groupAcknowledge\.body\.note$/,
  // Compared, and forgotten.
  /^(heartbeat|clientSession)\.body\.ordersSeen$/,
  /^restore\.body\.tierId$/,
  // It becomes `report.secondLineage`, which is tried.
  /^heartbeat\.body\.kept\.lineage$/,
  // What is searched for, and names that have to be known already.
  /\.query\.search$|^pulseGroups\.query\.idc$|^whatIf\.query\.|^scheduleSet\.body\.timeZone$/,
  // The name of a topic that has to be known already, and where a page begins.
  /^backlogList\.query\.topic$|\.query\.after$/,
  /^consumerGroup(Rewind|Skip)\.body\.topics\.0$/,
  /^(topic|brokerSet)Details\./,
  /^flowGet\.query\.topic$|^silenceAdd\.body\.topic$/,
  // Names of applications, which have their own form.
  /^tokenAdd\.body\.scope\./,
  // `message-search.test.ts` shows such texts in messages and in a service's rules.
  /^message\w+\.|^service\w+\.|^application\w+\.body\.application\.service\./,
  /^writeStopSet\.|^externalClusterSet\./,
  // Filters.
  /^(applicationList|flowList|topicRateList|weeklyReport)\.query\./,
  // These succeed only where a real master takes the change, and need names that brokers have registered.
  /^rocketmq(Topic(Get|Add|Change|Remove)|ClusterTopics)\./,
  // These need a rotation that runs, and have a test of their own.
  /^rotation(Pause|Abort)\.body\.reason$/,
];

let ground: Ground;
/** A follower, so that every change also passes between nodes. */
let asked: TierNode;
let serial = 0;
/** Mocks answer each command of Redis with it, and hang up on anything else. */
let serverError = 'ERR';
let mockAddress = '';

async function mockAt(port: number): Promise<string> {
  const server = createServer((socket) => {
    socket.unref().on('error', () => undefined);
    socket.on('data', (bytes) => {
      const commands = bytes.toString().match(/^\*\d+\r/gm);
      if (commands === null) socket.destroy();
      else socket.write(`-${serverError}\r\n`.repeat(commands.length));
    });
  });
  await once(server.unref().listen(port, '127.0.0.1'), 'listening');
  return `127.0.0.1:${port}`;
}

/** Written without the product's own list of characters. */
function assertText(shown: string, where: string): void {
  const at = shown.search(/[^\n -~\u00a0-\uffff]|[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]|^ *FORGED/m);
  assert.equal(
    at,
    -1,
    `${where}: ${encodeURI(Buffer.from(shown.slice(Math.max(0, at - 80), at + 20)).toString())}`,
  );
}

/** A check of its own, at the end, so that it hides no other finding. */
const answers = new Map<string, string>();

/** The answer as plain JSON. It has the shape of the contract, and no bug was met. */
async function send(
  endpoint: Endpoint,
  { parameters = {}, query = {}, body }: Partial<HttpRequest>,
): Promise<{ readonly ok: boolean; readonly json: string }> {
  const path = endpoint.path.replace(/:(\w+)/g, (_, name: string) =>
    encodeURIComponent(parameters[name] ?? ''),
  );
  const { status, text } = await repeatOn([ELECTION, BUSY_LEADER], async () => {
    const response = await fetch(`${asked.httpUrl}${path}?${new URLSearchParams(query)}`, {
      method: endpoint.method,
      headers: { authorization: `Bearer ${ground.tier.token}`, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const answer = { status: response.status, text: await response.text() };
    // A group that is whole again may still wait for a commit.
    const isEarly = endpoint === ENDPOINTS.failover && answer.text.startsWith('{"error":{"code":"busy"');
    if (isEarly || /^\{"error":\{"code":"not?Leader"/.test(answer.text)) throw new Error(answer.text);
    return answer;
  });
  answers.set(text, path);
  const ok = status < 300;
  const value: unknown = JSON.parse(text);
  const { error } = (ok ? endpoint.answer : errorAnswerSchema).safeParse(value);
  assert.ok(error === undefined && status !== 500, `${path}: ${status} ${error?.message ?? text}`);
  return { ok, json: JSON.stringify(value) };
}

const holds = (json: string, text: string): boolean => json.includes(JSON.stringify(text).slice(1, -1));

async function examplesFor(endpoint: string): Promise<Examples> {
  serial += 1;
  return {
    name: `name-${serial}`,
    key: `key-${serial}`,
    ...(endpoint === 'groupAdd'
      ? { kind: 'http', policy: 'async', id: `id-${serial}`, client: `127.0.0.1:${await freePort()}` }
      : {}),
    group: endpoint === 'heartbeat' ? HTTP_GROUP : GROUP,
    replica: 'hasOwnProperty',
    topic: TOPIC,
    brokerSet: BROKER_SET,
    sentinel: mockAddress,
    token: `${serial}-a-token-for-any-text-0123456789`,
    site: 'idc-a',
    preferredIdc: 'idc-a',
    ...(endpoint.startsWith('consumerGroup') && { consumerGroup: CONSUMER_GROUP }),
    ...(endpoint === 'clientSession' && {
      session: `session-${serial}`,
      idc: 'idc-a',
      topics: [TOPIC],
      consumerGroup: CONSUMER_GROUP,
    }),
    ...(/^application(Plan|Apply)$/.test(endpoint)
      ? { queues: { [HTTP_GROUP]: 1 } }
      : { application: APPLICATION }),
    ...(endpoint === 'rocketmqRoute' && { idc: 'idc-a' }),
    ...(endpoint === 'drillBegin' ? { plan: true, idc: 'idc-a' } : {}),
  };
}

/** What only a request changes. */
const STORED = [
  'keyValueList',
  'topicList',
  'consumerGroupList',
  'topicNearList',
  'stopList',
  'changeList',
  'silenceList',
] as const;

async function storedPages(): Promise<string> {
  const pages = await Promise.all(STORED.map((name) => send(ENDPOINTS[name], {})));
  return pages.map(({ json }) => json).join('\n');
}

async function allPages(added: string): Promise<string> {
  const pages = await Promise.all([
    send(ENDPOINTS.historyList, {}),
    send(ENDPOINTS.clientList, {}),
    send(ENDPOINTS.applicationGet, { parameters: { application: added } }),
    ...[added, GROUP, HTTP_GROUP].map((name) => send(ENDPOINTS.groupGet, { parameters: { group: name } })),
  ]);
  return pages.map(({ json }) => json).join('\n') + (await storedPages());
}

/** What a command prints. It is checked with `--json` as well. */
async function printed(...line: readonly string[]): Promise<string> {
  const env = { POLLUX_NODES: asked.httpUrl, POLLUX_TOKEN: ground.tier.token };
  const plain = await runLine(line, { env });
  const json = await runLine([...line, '--json'], { env });
  for (const { exit, stdout, stderr } of [plain, json]) {
    assertText(stdout + stderr, line.slice(0, 2).join(' '));
    assert.ok(exit <= 1, stdout + stderr);
  }
  JSON.parse(json.stdout);
  return plain.stdout + plain.stderr;
}

const groupIsWhole = (): Promise<unknown> =>
  eventually('the group is whole', async () => {
    const leader = await ground.tier.leader();
    const { body } = await ground.tier.call('GET', `/v1/groups/${GROUP}`, undefined, leader);
    return isWhole(ENDPOINTS.groupGet.answer.parse(body));
  });

before(async () => {
  const consensus = { electionTimeoutMs: 3_000, entriesBeforeSnapshot: 20 };
  ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
    tier: { logLevel: 'debug', configuration: { consensus } },
  });
  const leader = await ground.tier.leader();
  asked = ground.tier.nodes.find((node) => node !== leader) ?? leader;
  mockAddress = await mockAt(await freePort());
  const replicas = [{ id: 'hasOwnProperty', site: 'idc-a', endpoints: { client: mockAddress } }];
  const added = await send(ENDPOINTS.groupAdd, {
    body: { name: HTTP_GROUP, kind: 'http', policy: 'async', replicas },
  });
  assert.ok(added.ok, added.json);
  assert.ok((await send(ENDPOINTS.consumerGroupAdd, { body: { name: CONSUMER_GROUP } })).ok);
});
/** It stays open for the later tests: a broker whose only connection ends, and that answers nobody, leaves the routes. */
let brokerConnection: { close(): void } | undefined;

after(() => {
  brokerConnection?.close();
  return ground?.close();
});

test('every field of every RocketMQ request', async () => {
  const client = await remotingClient({ port: asked.rocketmqPort });
  brokerConnection = client;
  const names = rocketmqFieldNames();
  assert.ok(names.includes('__ZONE_NAME') && names.length > 20);
  const valid = {
    ...Object.fromEntries(names.map((name) => [name, /Addr/.test(name) ? mockAddress : '1'])),
    clusterName: 'default',
    brokerName: 'swept',
    bodyCrc32: 0,
  };
  // Each text costs a thousand requests here.
  for (const text of ['__proto__', ...TEXTS.slice(-2)]) {
    for (const code of Object.values(REQUEST)) {
      const body = code === REQUEST.registerBroker ? registrationBody({}) : undefined;
      const replies = await Promise.all(
        names.map((name) => client.ask(code, { fields: { ...valid, [name]: text }, body })),
      );
      for (const { code: outcome, remark } of replies) {
        assert.ok(outcome === 0 || remark, `request ${code} is refused without a reason`);
        assertText(remark ?? '', `the remark of request ${code}`);
      }
    }
  }
  for (const text of TEXTS) {
    const put = await client.ask(REQUEST.putKvConfig, {
      fields: { namespace: text, key: text, value: text },
    });
    assert.equal(put.code, 0, put.remark ?? '');
  }
  const broker = new BrokerCaller(client, {
    cluster: 'default',
    name: BROKER_SET,
    address: await mockAt(await freePort()),
    zone: ALL_PIECES,
  });
  const register = () => broker.register({ stateVersion: 2, topics: [TOPIC, ...TEXTS] });
  const registered = await register();
  // As a stock broker does. On a busy machine the later tests outlast one registration.
  setInterval(() => void register().catch(() => undefined), 30_000).unref();
  assert.equal(registered.code, 0, registered.remark ?? '');
  assert.match(
    await printed('broker-set', 'show', BROKER_SET),
    /x\\u001b\[31m.*\\r\\nFORGED\\u202e.*שלום😀x/,
  );
  for (const text of TEXTS) {
    const route = await client.ask(REQUEST.getRouteInfoByTopic, { fields: { topic: text } });
    assert.equal(route.code, 0, route.remark ?? '');
    assert.match(
      await printed('topic', 'plan-allocation', text, '--consumers', 'c@1@idc-a'),
      /4 queues to read/,
    );
  }
});

test('every text field of the HTTP contract', async (t) => {
  // Removals come first, so that what is added stays.
  const removes = (name: string): number => Number(/Remove|Revoke|Resume/.test(name));
  const fields = Object.entries<Endpoint>(ENDPOINTS)
    .sort(([one], [other]) => removes(other) - removes(one))
    .flatMap(([name, endpoint]) =>
      httpFieldsOf(name, endpoint).map((field) => ({ name, endpoint, ...field })),
    );
  t.diagnostic(`${fields.length} fields, ${TEXTS.length} texts`);
  for (const { name, endpoint, path, isFree, fill } of fields) {
    for (const text of TEXTS) {
      const examples = await examplesFor(name);
      const isShown = isFree && !INHERITED.includes(text) && !NOT_SHOWN.some((one) => one.test(path));
      // The number tells this field's text from the same in another one.
      const sent = isShown ? `${serial}${text}` : text;
      if (name === 'failover' && isFree) await groupIsWhole();
      const { ok, json } = await send(endpoint, fill(sent, examples) as HttpRequest);
      if (!isShown || (!endpoint.changes && holds(json, sent))) continue;
      // The mock RocketMQ master takes no consumer group, and the tier stores the change all the same.
      assert.ok(
        ok || json.includes('has stored the change'),
        `${path} needs valid examples, or a line in NOT_SHOWN: ${json}`,
      );
      const added = String(examples['name']);
      await eventually(`${path} is shown unchanged`, async () => holds(await allPages(added), sent));
      if (name === 'heartbeat') await printed('group', 'show', HTTP_GROUP);
      if (name === 'groupChange') await printed('group', 'show', GROUP);
      if (name === 'groupAdd') await printed('group', 'show', added);
      if (name === 'clientSession') await printed('topic', 'clients');
      if (name.startsWith('consumerGroup')) await printed('consumer-group', 'show', CONSUMER_GROUP);
      if (name === 'applicationApply') await printed('application', 'show', added);
      if (name === 'topicAdd') await printed('topic', 'show', added);
    }
  }
});

test("an application's owner and a silence's reason, wherever they are shown", async () => {
  const application = {
    name: APPLICATION,
    owner: ALL_PIECES,
    contact: ALL_PIECES,
    businessLine: ALL_PIECES,
    class: 'S1',
    consumerGroups: [{ name: CONSUMER_GROUP, topics: [TOPIC] }],
  };
  const applied = await send(ENDPOINTS.applicationApply, { body: { application } });
  assert.ok(applied.ok, applied.json);
  const silence = { application: APPLICATION, forMs: 3_600_000, reason: ALL_PIECES };
  const silenced = await send(ENDPOINTS.silenceAdd, { body: silence });
  assert.ok(silenced.ok, silenced.json);
  await using consumer = new Consumer({
    nodes: ground.tier.urls,
    idc: 'idc-a',
    topic: TOPIC,
    consumerGroup: CONSUMER_GROUP,
    application: ALL_PIECES,
    handler: () => undefined,
    onEvent: () => undefined,
  });
  consumer.start();
  await eventually('the consumer group is sampled', async () =>
    holds(
      (await send(ENDPOINTS.flowGet, { query: { topic: TOPIC, consumerGroup: CONSUMER_GROUP } })).json,
      ALL_PIECES,
    ),
  );
  for (const line of [
    ['application', 'list'],
    ['application', 'show', APPLICATION],
    ['application', 'export', APPLICATION],
    ['silence', 'list'],
    ['flows'],
    ['flows', TOPIC, '--consumer-group', CONSUMER_GROUP],
  ])
    assert.match(await printed(...line), /\\u001b\[31m.*\\r\\nFORGED\\u202e/, line.join(' '));
  for (const line of [['flows', '--rates'], ['inspect'], ['inspect', 'now'], ['alerts']])
    await printed(...line);
});

test('the reasons for pausing and aborting a rotation', async () => {
  // Automatic action is stopped by now, so a guard keeps the rotation from moving anything.
  const begun = await send(ENDPOINTS.rotationBegin, { body: {} });
  assert.ok(begun.ok, begun.json);
  const parameters = { id: ENDPOINTS.rotationBegin.answer.parse(JSON.parse(begun.json)).rotationId };
  const report = async (): Promise<string> => (await send(ENDPOINTS.rotationGet, { parameters })).json;
  for (const [endpoint, more] of [
    [ENDPOINTS.rotationPause, {}],
    [ENDPOINTS.rotationAbort, { stay: true }],
  ] as const) {
    const reason = `${endpoint.path}${ALL_PIECES}`;
    const { ok, json } = await send(endpoint, { parameters, body: { reason, ...more } });
    assert.ok(ok, json);
    await eventually('the reason is shown unchanged', async () => holds(await report(), reason));
    assert.match(await printed('drill', 'show', parameters.id), /\\u001b\[31m/);
    for (const format of ['markdown', 'html']) {
      const exported = await fetch(`${asked.httpUrl}/v1/reports/${parameters.id}/export?format=${format}`);
      const text = await exported.text();
      assertText(text, format);
      assert.match(text, /FORGED/);
      assert.doesNotMatch(text, /<b>&/);
    }
  }
});

test('every word of every Sentinel command', async () => {
  const [host = '', port = ''] = mockAddress.split(':');
  const lines = [
    ...[...COMMANDS.values(), ...SUBCOMMANDS.values()].map(({ name, words: [least] }) => [
      ...name.split('|'),
      ...Array.from({ length: Math.max(1, least) }, () => GROUP),
    ]),
    ['client', 'setname', 'a'],
    ['client', 'setinfo', 'lib-name', 'a'],
    ['hello', '2', 'auth', 'a', ground.tier.token, 'setname', 'a'],
    ['sentinel', 'set', GROUP, 'quorum', '2'],
    ['sentinel', 'monitor', 'a', host, port, '2'],
  ];
  const connect = (): Redis =>
    new Redis(asked.sentinelPort, '127.0.0.1', {
      password: ground.tier.token,
      enableReadyCheck: false,
      retryStrategy: null,
      protocol: 2,
    });
  for (const line of lines) {
    const client = connect();
    try {
      for (const text of TEXTS) {
        for (let at = 1; at < line.length; at += 1) {
          if (line[at] === host) continue;
          const [command = '', ...words] = line.with(at, text);
          await client
            .call(command, ...words)
            .catch((error: Error) => assertText(error.message, `the error of ${line.join(' ')}`));
          if (command === 'hello' || command === 'client')
            assertText(String(await client.call('client', 'list')), 'CLIENT LIST');
        }
      }
    } finally {
      client.disconnect();
    }
  }
});

test('the errors of a server', async () => {
  await groupIsWhole();
  const { master } = await ground.group(GROUP);
  const { redis } = ground.groups[0]?.servers.find(({ id }) => id !== master?.replica) ?? assert.fail();
  await redis.kill();
  const stranger = await freePort();
  for (const port of [redis.port, stranger]) await mockAt(port);
  for (const text of TEXTS) {
    serial += 1;
    const mark = `ERR number ${serial} `;
    // An error of Redis ends at a carriage return.
    serverError = `${mark}${text.replaceAll('\r', '')}`;
    const plan = await printed(
      'group',
      'add',
      'unfit',
      '--server',
      `127.0.0.1:${stranger}@idc-a`,
      '--policy',
      'async',
      '--plan',
    );
    assert.ok(plan.includes(mark), plan);
    await printed('group', 'adopt', '--sentinel', mockAddress, '--plan');
  }
  await eventually('a probe has met the error', async () =>
    holds(JSON.stringify(await ground.group(GROUP)), `ERR number ${serial} `),
  );
  const { stdout } = await runPollux(['group', 'show', GROUP], { POLLUX_NODES: ground.tier.urls.join(',') });
  assertText(stdout, 'group show');
  assert.match(stdout, /ERR number \d+ /);
});

test('all of it is text on the command line, in HTTP answers, logs, metrics and redis.conf', async () => {
  for (const noun of ['group', 'topic', 'broker-set', 'history', 'drill', 'tier token', 'topic retention'])
    await printed(...noun.split(' '), 'list');
  for (const line of [
    ['status'],
    ['history', 'changes', '--limit', '100'],
    ['topic', 'near'],
    ['consumer-group', 'list'],
    ['automation', 'list'],
  ])
    assert.match(await printed(...line), /\\u001b\[31m.*\\r\\nFORGED\\u202e/);
  const { records } = ENDPOINTS.historyList.answer.parse(
    JSON.parse((await send(ENDPOINTS.historyList, {})).json),
  );
  for (const { id } of records) await printed('history', 'show', id);
  for (const [text, path] of answers) assertText(text, path);
  const logs = ground.tier.nodes
    .map(({ logFile }) => readFileSync(logFile, 'utf8').replace(/[^\n]*$/, ''))
    .join('');
  assertText(logs, 'the log');
  assert.match(logs, /\\u202e/);
  for (const line of logs.trim().split('\n'))
    assert.doesNotMatch(JSON.parse(line).msg, /met a bug|has to end/, line);
  for (const node of ground.tier.nodes) {
    const metrics = String((await ground.tier.call('GET', '/metrics', undefined, node)).body);
    assertText(metrics, '/metrics');
    assert.match(metrics, /group="default\/__proto__"/);
    for (const line of metrics.split('\n'))
      assert.match(line, /^$|^# |^\w+(\{(\w+="([^"\\]|\\[\\"n])*",?)*\})? \S+$/);
  }
  for (const { redis } of ground.groups[0]?.servers ?? []) {
    assertText(redis.fileText(), 'redis.conf');
    assert.match(redis.fileText(), /^user pollux/m);
    if (redis.isRunning()) await redis.kill().then(() => redis.start());
  }
});

test('all of it is the same after a restart from a snapshot', async (t) => {
  const status = async () =>
    ENDPOINTS.status.answer.parse(JSON.parse((await send(ENDPOINTS.status, {})).json)).node;
  const fill = () => send(ENDPOINTS.keyValueSet, { body: { key: 'half', value: 'of a pair: \ud83d' } });
  await fill();
  await eventually('the last value is there', async () => holds(await storedPages(), 'pair: \ud83d'));
  const { appliedIndex } = await status();
  await eventually(
    'a snapshot holds everything',
    async () => (await fill()).ok && (await status()).snapshotIndex >= appliedIndex,
  );
  const stored = await storedPages();
  await asked.stop();
  await asked.start();
  await eventually('the node is ready', async () => (await fetch(`${asked.httpUrl}/readyz`)).ok);
  assert.ok((await status()).snapshotIndex >= appliedIndex);
  // A snapshot has its own order. The mock broker's registration may expire meanwhile.
  const comparable = (key: string, value: unknown): unknown =>
    key === 'brokerSets' ? undefined : Array.isArray(value) ? new Set(value) : value;
  const parsed = (pages: string): unknown[] => pages.split('\n').map((page) => JSON.parse(page, comparable));
  assert.deepEqual(parsed(await storedPages()), parsed(stored));
  const client = await remotingClient({ port: asked.rocketmqPort });
  t.after(() => client.close());
  for (const text of TEXTS) {
    const answer = await client.ask(REQUEST.getKvListByNamespace, { fields: { namespace: text } });
    assert.deepEqual(bodyOf(answer), { table: { [text]: text } });
  }
});

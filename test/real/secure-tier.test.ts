/**
 * The tier that `pollux init` makes, on three hosts, with all its clients set to TLS. It keeps the README's promises, and a
 * capture of the nodes' ports shows nothing in clear. The cases build on each other.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { parseDocument } from 'yaml';
import { REQUEST, RESPONSE } from '../../src/rocketmq/wire/codes.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { Consumer } from '../../src/sdk/consumer.ts';
import { Producer } from '../../src/sdk/producer.ts';
import { BrokerCaller } from '../support/broker-caller.ts';
import { goTo, openTab, startBrowser } from '../support/browser.ts';
import { issue } from '../support/certificates.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../support/eventually.ts';
import { type Ground, isWhole, operate, prepareGround, TOPIC, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { polluxEntry, runPollux } from '../support/pollux-process.ts';
import { readBack } from '../support/read-back.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { type Condition, ELECTION, repeatOn } from '../support/repeat-on.ts';
import { type SentinelWriter, startSentinelWriter } from '../support/sentinel-writer.ts';
import { createSites, LAB_RANGE, type Sites } from '../support/sites.ts';
import {
  environmentOf,
  foundTier,
  PATIENT_CONSENSUS,
  PLACES,
  type Tier,
  tierDirectory,
  tierNode,
  trustOf,
} from '../support/tier.ts';
import { startWriteLoad, type WriteLoad } from '../support/write-load.ts';

const NEW_TOPIC: Condition = {
  because: 'the first send to a new topic had no route or connection in time',
  pattern: /unknownTopic|noWritableGroup|timedOut|"kind":"unknown"/,
};

const GROUP = 'orders-a';
const PORTS = { http: 7_400, peerPort: 7_401, sentinelPort: 26_379, rocketmqPort: 9_876 } as const;
const SECRET_TOPIC = 'a-topic-that-nobody-may-see';
const SECRET_BODY = 'a-message-that-nobody-may-see';
const NEW_PASSWORD = 'a-password-that-nobody-may-see';
/** The one text that is sent without TLS, to prove that the capture sees such text. */
const PLAIN_MARKER = 'this-was-sent-in-plain-text';
const ENOUGH = 20;
const CAPTURED_BYTES = 1_000_000;

let sites: Sites;
let ground: Ground;
let load: WriteLoad;
let writer: SentinelWriter;
const captures: { readonly file: string; readonly process: ChildProcess }[] = [];
const tokens = { client: '', owner: '' };

async function capture(directory: string, host: string): Promise<void> {
  const file = join(directory, `${host}.pcap`);
  const filter = Object.values(PORTS)
    .map((port) => `port ${port}`)
    .join(' or ');
  const line = ['tcpdump', '-i', 'any', '-n', '-U', '-Z', 'root', '-w', file, filter];
  const process = sites.known(host).spawn(line, { stdio: ['ignore', 'ignore', 'pipe'] });
  captures.push({ file, process });
  await eventually(`the capture at ${host} has begun`, () => existsSync(file));
}

/** Only the places on disk differ from what `pollux init` wrote, and the election timeout, for a busy machine. */
async function startInitTier(): Promise<Tier> {
  const directory = tierDirectory();
  const out = join(directory, 'tier');
  const hosts = [];
  for (const { site, name } of PLACES) hosts.push(await sites.host(site, name));
  // The bundle of the tests is not beside the unit file that `init` copies.
  execFileSync(process.execPath, [
    polluxEntry,
    'init',
    ...hosts.map(({ address }) => address),
    '--rocketmq',
    '--broker-ranges',
    LAB_RANGE,
    '--out',
    out,
  ]);
  for (const { name } of hosts) await capture(directory, name);
  const nodes = hosts.map((host) => {
    const { name, site, address } = host;
    const configFile = join(out, name, 'site.yaml');
    const dataDirectory = join(out, name, 'data');
    const logFile = join(directory, `${name}.log`);
    const document = parseDocument(readFileSync(configFile, 'utf8'));
    for (const [key, value] of Object.entries({
      dataDirectory,
      log: { file: logFile },
      consensus: PATIENT_CONSENSUS,
    }))
      document.set(key, value);
    if (document.has('backups')) document.setIn(['backups', 'directory'], join(dataDirectory, 'backups'));
    writeFileSync(configFile, String(document));
    const httpUrl = `https://${address}:${PORTS.http}`;
    return tierNode({ ...PORTS, name, site, httpUrl, configFile, dataDirectory, logFile }, host, [], {});
  });
  const token = readFileSync(join(out, 'operator-token'), 'utf8').trim();
  return foundTier(nodes, { directory, token, caFile: join(out, 'ca.pem') });
}

async function addToken(role: keyof typeof tokens): Promise<void> {
  const file = join(ground.tier.directory, `${role}.token`);
  await operate(ground, `tier token add shop-${role} --role ${role} --scope shop --out`, file);
  tokens[role] = readFileSync(file, 'utf8').trim();
}

const asClient = () => ({ ...trustOf(ground.tier), nodes: ground.tier.urls, token: tokens.client });
const asOwner = (...line: readonly string[]) =>
  runPollux(line, { ...environmentOf(ground.tier), POLLUX_TOKEN: tokens.owner });

before(async () => {
  sites = await createSites();
  ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
    startsTier: startInitTier,
    machineFor: (site, id) => sites.host(site, id),
    detectionMs: 2_000,
  });
  await addToken('client');
  await addToken('owner');
  load = startWriteLoad(ground.tier.urls, Producer, asClient());
  const login = { sentinelPassword: tokens.client, sentinelTLS: trustOf(ground.tier).nodeTls };
  // One of the two slaves is in the master's IDC, so only both prove a copy in the other.
  writer = startSentinelWriter(GROUP, ground.tier, login, 2);
});

after(async () => {
  await load?.stop();
  await writer?.stop();
  await ground?.close();
  await sites.close();
});

async function allWriteOn(): Promise<void> {
  const counts = () => [...load.idcs.map(({ acknowledged }) => acknowledged.size), writer.written.length];
  const from = counts();
  await eventually('everybody writes', () =>
    counts().every((count, at) => count >= (from[at] ?? 0) + ENOUGH),
  );
}

test('the doctor finds no gap, and a caller without TLS, trust or token is told what it lacks', async () => {
  const { tier } = ground;
  const findings = (await operate(ground, 'doctor')).split('\n').filter((line) => / security /.test(line));
  assert.match(findings.join('\n'), /^\s*ok +security +all ports enforce TLS[^\n]*$/);
  const plainUrl = tier.nodes[0].httpUrl.replace('https', 'http');
  for (const [change, why] of [
    [{ POLLUX_NODES: plainUrl, POLLUX_TOKEN: PLAIN_MARKER }, /accepts only TLS/],
    [{ POLLUX_CA_FILE: '' }, /unknown authority.*POLLUX_CA_FILE/],
    [{ POLLUX_TOKEN: '' }, /unauthorized: This needs a token/],
    [{ POLLUX_TOKEN: tokens.client }, /notPermitted: .*client of default\/shop/],
  ] as const)
    assert.match((await runPollux(['status'], { ...environmentOf(tier), ...change })).stderr, why);
});

test("a renewal that fails the check is not taken, and the other nodes show the witness's alert", async () => {
  const [first, , witness] = ground.tier.nodes;
  const file = join(witness.configFile, '../ca.pem');
  const trusted = readFileSync(file);
  const alerts = () => operate(ground, `alerts --node ${first.httpUrl}`);
  issue(ground.tier.directory, 'other');
  writeFileSync(file, readFileSync(join(ground.tier.directory, 'other.pem')));
  await eventually('the alert is raised', async () =>
    /pollux-w has not taken .* no trusted root/.test(await alerts()),
  );
  writeFileSync(file, trusted);
  await eventually('it is cleared', async () => !(await alerts()).includes('certificateUnusable'));
});

test('an owner declares its application, its clients send and consume, and it reads the dead letter', async () => {
  const file = join(ground.tier.directory, 'shop.yaml');
  const topics = { [SECRET_TOPIC]: { queues: { [GROUP]: 2 } } };
  const consumerGroups = { billing: { topics: [SECRET_TOPIC], retry: { maxAttempts: 1 } } };
  const head = {
    name: 'shop',
    owner: 'team-shop',
    contact: 'shop@example.com',
    businessLine: 'retail',
    class: 'S2',
  };
  writeFileSync(file, JSON.stringify({ ...head, topics, consumerGroups }));
  const applied = await asOwner('apply', file);
  assert.equal(applied.code, 0, applied.stdout + applied.stderr);
  const handler = (): void => assert.fail('this message is meant to fail');
  const consumer = new Consumer({
    ...asClient(),
    topic: SECRET_TOPIC,
    consumerGroup: 'billing',
    handler,
    onEvent: () => undefined,
  });
  const producer = new Producer({ ...asClient(), application: 'shop' });
  try {
    consumer.start();
    await repeatOn([ELECTION, NEW_TOPIC], async () => {
      const outcome = await producer.send(SECRET_TOPIC, { body: SECRET_BODY });
      assert.equal(outcome.kind, 'acknowledged', JSON.stringify(outcome));
    });
    // The witness comes first, and sends the client on to a node in an IDC.
    const nodes = ground.tier.urls.toReversed();
    const owner = new AdminClient({
      ...asClient(),
      nodes,
      token: tokens.owner,
      timeoutMs: ANSWER_TIMEOUT_MS,
    });
    const node = await eventually('the owner sees the dead letter', async () => {
      const listed = await owner.call('deadLetterList', {
        parameters: { topic: SECRET_TOPIC, consumerGroup: 'billing' },
      });
      return listed.ok && JSON.stringify(listed.value).includes('meant to fail') ? listed.node : null;
    });
    assert.notEqual(node, nodes[0]);
    assert.match(
      (await asOwner('consumer-group', 'pause', 'billing', '--wait')).stdout,
      /no handler runs any more/,
    );
    assert.match((await asOwner('topic', 'remove', TOPIC)).stderr, /notPermitted.*does not include topic/);
  } finally {
    await Promise.all([consumer.close(), producer.close()]);
  }
});

test(
  'the console asks for a token, shows what its owner may do, and locks when the token is revoked',
  long('operations'),
  async (t) => {
    const browser = await startBrowser(new URL(ground.tier.nodes[0].httpUrl).hostname.replace(/\d+$/, '*'));
    t.after(() => browser.close());
    const { page, mishaps } = await openTab(browser, ground.tier.nodes[0].httpUrl, {
      ignoreHTTPSErrors: true,
    });
    await page.getByLabel('Token, kept').fill(tokens.owner);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('button', { name: 'shop-owner · owner' }).waitFor();
    await goTo(page, `#/groups/default/${GROUP}`);
    await page.getByRole('button', { name: /Move the master/ }).click();
    await page.getByText('you may look, but not do this').waitFor();
    assert.ok(await page.locator('dialog button[type=submit]').isDisabled());
    await operate(ground, 'tier token revoke shop-owner');
    await page.getByText('Your token has expired, or was revoked').waitFor();
    assert.deepEqual(mishaps, []);
  },
);

test('a RocketMQ broker registers, and a client gets its route', async () => {
  const dial = ({ httpUrl }: { readonly httpUrl: string }) =>
    remotingClient({
      host: new URL(httpUrl).hostname,
      port: PORTS.rocketmqPort,
      tls: trustOf(ground.tier).nodeTls ?? {},
    });
  const ofBroker = await dial(await ground.tier.leader());
  const ofClient = await dial(ground.tier.nodes[2]);
  const broker = new BrokerCaller(ofBroker, {
    cluster: 'C',
    name: 'broker-a',
    address: `${sites.freeAddress()}:10911`,
  });
  const topic = `${SECRET_TOPIC}-either`;
  assert.equal((await broker.register({ topics: [topic, 'other'] })).code, RESPONSE.success);
  await eventually(
    'the route is there',
    async () =>
      (await ofClient.ask(REQUEST.getRouteInfoByTopic, { fields: { topic } })).code === RESPONSE.success,
  );
  await broker.unregister();
  for (const client of [ofBroker, ofClient]) client.close();
});

test(
  'the leader is killed, then the master, then an IDC is cut off: everybody writes on, and nothing is lost',
  long('operations'),
  async () => {
    const { tier, groups } = ground;
    const master = async () => {
      const { master: named } = await ground.group(GROUP);
      return groups[0]?.servers.find(({ id }) => id === named?.replica) ?? assert.fail('no master');
    };
    const becomesWhole = () =>
      eventually('the group is whole', async () => isWhole(await ground.group(GROUP)));
    await allWriteOn();
    const leader = await tier.leader();
    await leader.kill();
    await allWriteOn();
    await leader.start();
    const first = await master();
    await first.redis.kill();
    await eventually('another server is the master', async () => (await master()) !== first);
    await allWriteOn();
    await first.redis.start();
    await becomesWhole();
    const { site } = await master();
    const others = PLACES.filter((place) => place.site !== site);
    const cut = await sites.cut(
      site,
      others.map((place) => place.site),
    );
    const witness = new AdminClient({
      ...asClient(),
      nodes: [tier.nodes[2].httpUrl],
      token: tier.token,
      timeoutMs: ANSWER_TIMEOUT_MS,
    });
    await eventually('the other IDC has the master', async () => {
      const { phase, master: named } = taken(
        await witness.call('groupGet', { parameters: { group: GROUP } }),
        'group',
      );
      return phase.kind === 'active' && named?.site !== site;
    });
    await cut.heal();
    await becomesWhole();
    await allWriteOn();
    const acknowledged = load.acknowledged();
    const written = [...writer.acknowledged];
    assert.ok(written.length >= ENOUGH);
    const kept = await readBack(ground);
    const held = new Set(await (await master()).redis.client().smembers('written'));
    assert.deepEqual(
      [acknowledged.filter((id) => !kept.has(id)), written.filter((member) => !held.has(member))],
      [[], []],
    );
  },
);

test('the capture shows no token, password, topic or message, and the witness has no token and no message', async () => {
  const { tier } = ground;
  const request = { parameters: { group: GROUP }, body: { password: NEW_PASSWORD } };
  await eventually(
    'a password is changed',
    async () => (await ground.admin.call('passwordChange', request)).ok,
  );
  await allWriteOn();
  await eventually(
    'the captures hold enough traffic',
    () => captures.reduce((bytes, { file }) => bytes + statSync(file).size, 0) > CAPTURED_BYTES,
  );
  await Promise.all(captures.map(({ process }) => process.kill('SIGINT') && once(process, 'exit')));
  const seen = captures.map(({ file }) => readFileSync(file, 'latin1')).join('');
  assert.ok(seen.includes(PLAIN_MARKER), 'the capture shows what is sent in clear');
  const secrets = [tier.token, tokens.client, tokens.owner, NEW_PASSWORD, SECRET_BODY];
  assert.deepEqual(
    [...secrets, SECRET_TOPIC, TOPIC].filter((text) => seen.includes(text)),
    [],
  );
  const witness = join(tier.nodes[2].configFile, '..');
  const files = readdirSync(witness, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  const stored = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1')).join('');
  assert.deepEqual(
    [...secrets, 'order '].filter((text) => stored.includes(text)),
    [],
  );
  assert.ok(!files.some(({ name }) => name === 'ca.key' || name.endsWith('.resp')));
});

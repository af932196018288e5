import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { parse } from 'yaml';
import { changeForJoining, openNodeFile, saveNodeFile } from '../../../src/cli/node-file.ts';
import { runCli } from '../../../src/cli/run.ts';
import { readConfiguration } from '../../../src/main/config.ts';
import { checkConfiguration } from '../../../src/main/config-check.ts';
import { secretOf } from '../../../src/main/operator-token.ts';
import { configuredGaps } from '../../../src/main/security/gaps.ts';
import { signatureSettingsOf } from '../../../src/main/security/settings.ts';
import { signed } from '../../../src/rocketmq/client/broker-access.ts';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { openListener } from '../../rocketmq/listener/open-listener.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { remotingClient } from '../../support/remoting-client.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-init-'));
after(() => rmSync(directory, { recursive: true }));

async function init(
  folder: string,
  ...hosts: string[]
): Promise<{ readonly code: number; readonly text: string }> {
  let text = '';
  const stream = {
    write: (part: string) => {
      text += part;
    },
  };
  const io = { stdout: stream, stderr: stream, env: {}, isTTY: false, fetch, version: '' };
  return { code: await runCli(['init', ...hosts, '--out', join(directory, folder)], io), text };
}

const ROCKETMQ = ['--rocketmq', '--broker-ranges', '10.1.0.9'];

test('each host gets a valid configuration, and the same secrets that only their owner can read', async () => {
  assert.equal((await init('tier', 'east=10.1.0.5', 'b.example.com', '2001:db8::5', ...ROCKETMQ)).code, 0);
  const folders = ['pollux-a', 'pollux-b', 'pollux-w'].map((name) => join(directory, 'tier', name));
  const configurations = folders.map((folder) => readConfiguration(join(folder, 'site.yaml')));
  assert.deepEqual(
    configurations.map(({ listen }) => listen.rocketmq),
    ['10.1.0.5:9876', '0.0.0.0:9876', '[2001:db8::5]:9876'],
  );
  assert.deepEqual(
    configurations[0]?.sites.map(({ name }) => name),
    ['east', 'idc-b', 'witness'],
  );
  for (const configuration of configurations) assert.deepEqual(checkConfiguration(configuration, true), []);
  assert.deepEqual(
    folders.map(
      (folder) => new X509Certificate(readFileSync(join(folder, `${basename(folder)}.pem`))).subjectAltName,
    ),
    ['IP Address:10.1.0.5', 'DNS:b.example.com', 'IP Address:2001:DB8:0:0:0:0:0:5'],
  );
  const secrets = folders.flatMap((folder) =>
    ['peer-secret', 'steering-secret', `${basename(folder)}.key`].map((name) => join(folder, name)),
  );
  assert.equal(new Set(secrets.map((file) => readFileSync(file, 'utf8'))).size, 2 + 3);
  assert.deepEqual([...new Set(secrets.map((file) => statSync(file).mode & 0o777))], [0o600]);
});

test('an existing folder is never overwritten, and wrong hosts write nothing', async () => {
  const secret = () => readFileSync(join(directory, 'tier/pollux-a/steering-secret'), 'utf8');
  const before = secret();
  assert.match((await init('tier', 'a', 'b', 'c')).text, /exists already/);
  assert.equal(secret(), before);
  for (const [hosts, why] of [
    ['a A c', /three different hosts/],
    ['x=a x=b c', /three different sites/],
    ['10.1.0.5:7400 b c', /without a port/],
  ] as const) {
    const { code, text } = await init('other', ...hosts.split(' '));
    assert.deepEqual([code, existsSync(join(directory, 'other'))], [2, false]);
    assert.match(text, why);
  }
});

const OPERATORS_REQUESTS = [
  REQUEST.putKvConfig,
  REQUEST.deleteKvConfig,
  REQUEST.wipeWritePermOfBroker,
  REQUEST.addWritePermOfBroker,
  REQUEST.registerTopicInNamesrv,
  REQUEST.deleteTopicInNamesrv,
  REQUEST.controllerElectMaster,
  REQUEST.cleanBrokerData,
];

for (const options of [ROCKETMQ, [...ROCKETMQ, '--plain-clients']])
  test(`after init ${options.join(' ')}, operators' requests need the account in tools.yml, and brokers and clients need none`, async (t) => {
    const folder = options.join('');
    assert.match((await init(folder, 'a', 'b', 'c', ...options)).text, /cp \S+tools\.yml/);
    const configuration = readConfiguration(join(directory, folder, 'pollux-w/site.yaml'));
    const signatures = signatureSettingsOf(configuration, (source, what) =>
      secretOf(configuration, source, what),
    );
    const { client, node, port } = await openListener(t, { signatures });
    node.answer = () => assert.fail('a refused request reached the leader');
    const broker = await client();
    const caller = await remotingClient({ port, from: '127.0.0.2' });
    t.after(() => caller.close());
    const place = { cluster: 'C', name: 'set-a', address: '10.1.0.9:10911' };
    assert.equal(
      (await new BrokerCaller(broker, place).register({ topics: ['orders', 'bills'] })).code,
      RESPONSE.success,
    );
    const fields = { topic: 'orders', brokerName: 'set-a', namespace: 'n', key: 'k', designateElect: 'true' };
    for (const code of OPERATORS_REQUESTS)
      assert.equal((await caller.ask(code, { fields })).code, RESPONSE.noPermission, `request ${code}`);
    assert.notEqual(
      (await broker.ask(REQUEST.registerTopicInNamesrv, { fields })).code,
      RESPONSE.noPermission,
    );
    const routeCode = async () => (await caller.ask(REQUEST.getRouteInfoByTopic, { fields })).code;
    assert.equal(await routeCode(), RESPONSE.success);

    const tools = join(directory, folder, 'tools.yml');
    const code = REQUEST.deleteTopicInNamesrv;
    const request = signed(
      { code, fields: new Map(Object.entries(fields)) },
      parse(readFileSync(tools, 'utf8')),
    );
    await caller.ask(code, { fields: Object.fromEntries(request.fields ?? []) });
    assert.equal(await routeCode(), RESPONSE.topicNotExist);
    for (const file of [tools, join(directory, folder, 'pollux-w/mqadmin-secret')])
      assert.equal(statSync(file).mode & 0o777, 0o600);
  });

for (const options of [ROCKETMQ, []])
  test(`a node that joins with a RocketMQ listener and a file of ${['init', ...options].join(' ')} admits no unknown operator`, async () => {
    const folder = `joining${options.join('')}`;
    await init(folder, 'a', 'b', 'c', ...options);
    const config = join(directory, folder, 'pollux-b/site.yaml');
    const self = {
      ...({ name: 'pollux-b', site: 'idc-b', siteKind: 'idc' } as const),
      peer: 'd:7401',
      httpUrl: 'https://d:7400',
      sentinel: null,
      rocketmq: 'd:9876',
    };
    const file = openNodeFile(config);
    changeForJoining(file, self, [self]);
    saveNodeFile(file);
    const gaps = () => configuredGaps(readConfiguration(config)).map(({ name }) => name);
    assert.deepEqual(gaps(), []);
    // Files of earlier releases have no such section.
    file.document.delete('rocketmq');
    saveNodeFile(file);
    assert.deepEqual(gaps(), ['unsignedOperators']);
  });

test("--rocketmq asks for the brokers' ranges, and every node gets them", async () => {
  for (const [options, message] of [
    [['--rocketmq'], /--broker-ranges 10/],
    [['--rocketmq', '--broker-ranges', ''], /--broker-ranges 10/],
    [['--rocketmq', '--broker-ranges', 'broker-a.example.com'], /broker-a\.example\.com/],
    [['--broker-ranges', '10.1.0.0/16'], /needs --rocketmq/],
  ] as const) {
    const { code, text } = await init('ranges', 'a', 'b', 'c', ...options);
    assert.equal(code, 2);
    assert.match(text, message);
  }
  await init('ranges', 'a', 'b', 'c', ...ROCKETMQ, '--broker-ranges', '10.2.7.0/24, fd00::/64');
  for (const node of ['a', 'b', 'w']) {
    const { rocketmq } = readConfiguration(join(directory, `ranges/pollux-${node}/site.yaml`));
    assert.deepEqual(rocketmq?.brokerRanges, ['10.1.0.9', '10.2.7.0/24', 'fd00::/64']);
  }
});

test('the names of pods get the steps for Kubernetes instead of those for systemd', async () => {
  const { text } = await init('pods', ...['a', 'b', 'w'].map((site) => `pollux-${site}-0.pollux.pollux.svc`));
  assert.match(text, /ON KUBERNETES/);
  assert.doesNotMatch(text, /systemctl/);
});

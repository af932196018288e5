import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { stringify } from 'yaml';
import { type Configuration, readConfiguration } from '../../src/main/config.ts';
import { checkConfiguration } from '../../src/main/config-check.ts';
import { secretOf } from '../../src/main/operator-token.ts';
import { brokerAccessOf } from '../../src/main/rocketmq-access.ts';
import { nodeTlsOf } from '../../src/main/security/settings.ts';
import { sharedSettingsOf } from '../../src/main/shared-settings.ts';
import { openListener } from '../rocketmq/listener/open-listener.ts';
import { BrokerCaller } from '../support/broker-caller.ts';
import { issue } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-rocketmq-access-'));
after(() => rmSync(directory, { recursive: true, force: true }));
issue(directory, 'ca');
issue(directory, 'node', 'ca');
for (const [name, text] of Object.entries({
  peer: 'a-peer-secret-of-a-check-0123456789',
  one: 'first\r\n',
  two: 'second',
}))
  writeFileSync(join(directory, name), text, { mode: 0o600 });

function read(rocketmq: object): Configuration {
  const path = join(directory, 'site.yaml');
  const base = {
    node: 'a',
    dataDirectory: 'data',
    sites: [{ name: 'idc-a', kind: 'idc' }],
    nodes: [{ name: 'a', site: 'idc-a', peer: '127.0.0.1:7401', http: 'http://127.0.0.1:7400' }],
    listen: { rocketmq: '127.0.0.1:9876' },
    peerSecret: { file: 'peer' },
  };
  writeFileSync(path, stringify({ ...base, rocketmq }));
  return readConfiguration(path);
}

const accountOf = (file: string) => ({ accessKey: `key-${file}`, secretKey: { file } });
const files = { certificateFile: 'node.pem', keyFile: 'node.key' };
const check = (rocketmq: object): string => checkConfiguration(read(rocketmq), true).join('\n');

test('a broker gets the settings of its cluster, also before it has registered; the rest is inherited', async (t) => {
  const { node, client } = await openListener(t);
  const caller = async (cluster: string, address: string) =>
    new BrokerCaller(await client(), { cluster, name: `of-${cluster}`, address });
  await (await caller('pay', '10.1.0.1:10911')).register({ brokerId: 0 });
  await (await caller('old', '10.1.0.2:10911')).applyForId();
  const configuration = read({
    brokers: { account: accountOf('one'), tls: { caFile: 'ca.pem' } },
    clusters: [
      { name: 'pay', account: accountOf('two') },
      { name: 'old', tls: false },
    ],
  });
  const accessOf = brokerAccessOf(configuration, (source, what) => secretOf(configuration, source, what));
  assert.deepEqual(
    [1, 2, 3].map((last) => {
      const { account, tls, settings } = accessOf(node.state(), `10.1.0.${last}:10911`);
      return [account?.secretKey, settings.account, tls?.rejectUnauthorized, settings.tls];
    }),
    [
      ['second', 'rocketmq.clusters.0.account', true, 'rocketmq.brokers.tls'],
      ['first', 'rocketmq.brokers.account', undefined, 'rocketmq.clusters.1.tls'],
      ['first', 'rocketmq.brokers.account', true, 'rocketmq.brokers.tls'],
    ],
  );
});

test('a check names the setting that cannot work', () => {
  for (const [rocketmq, message] of [
    [
      { brokers: { account: { accessKey: 'k', secretKey: 'sesame' } } },
      /account\.secretKey: has to be \{ file/,
    ],
    [{ clusters: [{ name: 'c', account: accountOf('none') }] }, /clusters\.0\.account\.secretKey: the file/],
    [{ clusters: [{ name: 'c' }, { name: 'c' }] }, /clusters\.1\.name: is used twice/],
    [{ brokers: { tls: null } }, /brokers\.tls: needs either caFile/],
    [{ brokers: { tls: true } }, /brokers\.tls: has to be a section/],
    [{ brokers: { tls: { caFile: 'ca.pem', verifyCertificate: false } } }, /needs either caFile/],
    [{ brokers: { tls: { caFile: 'ca.key' } } }, /brokers\.tls\.caFile: ca\.key holds no certificate/],
    [{ listenerTls: { mode: 'enforcing' } }, /listenerTls: needs certificateFile and keyFile/],
    [{ listenerTls: { ...files, keyFile: 'ca.key' } }, /listenerTls\.keyFile: ca\.key does not belong/],
    [{ listenerTls: { ...files, clientCertificates: 'require' } }, /listenerTls: needs caFile/],
  ] as const)
    assert.throws(() => check(rocketmq), { name: 'ConfigurationError', message });
});

test('a check warns of settings that protect less than they seem to', () => {
  const brokers = { account: accountOf('one') };
  assert.equal(check({ brokers, listenerTls: files }), '');
  assert.match(check({ listenerTls: { ...files, caFile: 'ca.pem' } }), /`mode: enforcing`/);
});

test('nodes compare accounts without showing them', () => {
  const told = (file: string): string | undefined => {
    const configuration = read({ brokers: { account: { ...accountOf(file), accessKey: 'same' } } });
    return sharedSettingsOf(configuration, (source, what) => secretOf(configuration, source, what))[
      'rocketmq.brokers'
    ];
  };
  assert.notEqual(told('one'), told('two'));
  assert.doesNotMatch(told('one') ?? '', /first|same/);
});

test('the listener follows renewed files', async () => {
  const tls = nodeTlsOf(read({ listenerTls: files })).rocketmq;
  const before = tls?.certificates();
  assert.equal(tls?.certificates(), before);
  issue(directory, 'node', 'ca');
  await eventually('the files are read again', () => tls?.certificates() !== before);
});

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { stringify } from 'yaml';
import { readConfiguration } from '../../src/main/config.ts';
import { checkCertificates } from '../../src/main/security/certificate-check.ts';
import { checkedConfiguration } from '../../src/main/serve.ts';
import { freePort } from '../support/ports.ts';
import { selfSignedPem } from '../support/self-signed.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-check-'));
after(() => rmSync(directory, { recursive: true, force: true }));

const NODE = { name: 'pollux-a', site: 'idc-a', peer: '127.0.0.1:7401', http: 'http://127.0.0.1:7400' };

const listen = { http: `127.0.0.1:${await freePort()}`, peer: `127.0.0.1:${await freePort()}` };

/** The settings of a node that has run before. */
const VETERAN = { dataDirectory: 'used' };
mkdirSync(join(directory, 'used/log'), { recursive: true });
writeFileSync(join(directory, 'used/log/CURRENT'), '');

async function check(
  change: object,
): Promise<{ readonly line: string; readonly warnings: readonly string[] }> {
  const path = join(directory, 'site.yaml');
  const configuration = {
    node: 'pollux-a',
    dataDirectory: 'data',
    sites: [{ name: 'idc-a', kind: 'idc' }],
    nodes: [NODE],
    listen,
    peerSecret: { file: 'peer-secret' },
    ...change,
  };
  writeFileSync(path, stringify(configuration));
  const warnings: string[] = [];
  return { line: await checkedConfiguration({ config: path }, (text) => warnings.push(text)), warnings };
}

test('a check says what would be started, and leaves nothing behind', async () => {
  writeFileSync(join(directory, 'peer-secret'), 'a-peer-secret-of-a-check-0123456789\n', { mode: 0o600 });
  const { line, warnings } = await check({});
  assert.match(line, /site\.yaml can be used: pollux-a of pollux-a; data in data, HTTP on 127\.0\.0\.1:\d+/);
  assert.deepEqual(warnings, []);
  assert.equal(existsSync(join(directory, 'data')), false);
});

test('a check warns of what a start would warn of, and refuses what a start would refuse', async () => {
  writeFileSync(join(directory, 'open'), 'sesame\n', { mode: 0o644 });
  assert.match(
    (await check({ ...VETERAN, operatorToken: { file: 'open' } })).warnings.join(),
    /operatorToken: everybody/,
  );
  const refused: readonly [object, RegExp][] = [
    [{ peerSecret: { file: 'nowhere' } }, /peerSecret: .*nowhere/],
    [{ operatorToken: { environment: 'POLLUX_NOT_SET' } }, /operatorToken: .*POLLUX_NOT_SET/],
    [{ redis: { steeringSecret: { file: 'nowhere' } } }, /redis\.steeringSecret/],
    [
      { redis: { steeringSecret: { file: 'peer-secret' }, tls: { caFile: 'no-ca.pem' } } },
      /redis\.tls\.caFile: no-ca\.pem cannot be read/,
    ],
    [
      {
        listen: { sentinel: '127.0.0.1:26379' },
        nodes: [{ ...NODE, sentinel: '127.0.0.1:26379' }],
        sentinel: { users: [{ name: 'shop', password: { file: 'no-shop' } }] },
      },
      /sentinel\.users\.0\.password: .*no-shop/,
    ],
    [{ operatorToken: { file: 'open' } }, /no tier is founded/],
    [{ dataDirectory: 'open/data' }, /line 2, dataDirectory: .*open is not a directory/],
    [{ log: { file: 'nowhere/pollux.log' } }, /log\.file: the directory .*nowhere does not exist/],
    [{ listen: { ...listen, http: '192.0.2.1:7400' } }, /listen\.http: .*no such address/],
    [{ addressRanges: [{ range: 'here', idc: 'idc-a' }] }, /addressRanges/],
  ];
  for (const [change, message] of refused) {
    await assert.rejects(check(change), { name: 'ConfigurationError', message });
  }
});

test('a check warns of a short secret, and of a port that fetch blocks', async () => {
  writeFileSync(join(directory, 'short'), 'sesame\n', { mode: 0o600 });
  const { warnings } = await check({
    ...VETERAN,
    peerSecret: { file: 'short' },
    listen: { ...listen, http: '127.0.0.1:10080' },
  });
  assert.match(warnings.join(), /peerSecret has fewer than 32 .*openssl rand.*listen\.http: .*port 10080/);
  assert.doesNotMatch(warnings.join(), /sesame/);
});

test('slips stop a new node, and are warnings for one that has run', async () => {
  writeFileSync(join(directory, 'wide'), '\ufeffa-peer-secret-of-a-check-0123456789', 'utf16le');
  const copy = (name: string, peer: string) => ({ ...NODE, name, peer });
  const nodes = [NODE, copy('pollux-b', listen.peer), copy('pollux-w', '127.0.0.1:7421')];
  const slips = [
    [{ nodes }, /line \d+, nodes\.1\.http: is used twice/],
    [{ nodes }, /is the address of pollux-b, but `node` says pollux-a/],
    [{ peerSecret: { file: 'wide' } }, /peerSecret: .*saved as UTF-16/],
  ] as const;
  for (const [change, message] of slips) {
    await assert.rejects(check(change), { name: 'ConfigurationError', message });
    assert.match((await check({ ...change, ...VETERAN })).warnings.join(), message);
  }
});

test('a token with undecodable bytes also stops a node that has run', async () => {
  writeFileSync(join(directory, 'unmarked'), 'an-operator-token-of-a-check-0123456789', 'utf16le');
  const change = { operatorToken: { file: 'unmarked' }, ...VETERAN };
  await assert.rejects(check(change), /operatorToken: .*save the file as UTF-8/);
});

test('certificates and keys are judged', async () => {
  const own = selfSignedPem();
  writeFileSync(join(directory, 'own.pem'), `\ufeff${own}`, 'utf16le');
  writeFileSync(join(directory, 'other.pem'), selfSignedPem());
  writeFileSync(join(directory, 'cut.pem'), own.slice(0, -100));
  const tls = { caFile: 'other.pem', certificateFile: 'own.pem', keyFile: 'own.pem' };
  const checkTls = (change: object) =>
    check({ redis: { steeringSecret: { file: 'peer-secret' }, tls: { ...tls, ...change } } });
  await assert.rejects(checkTls({ keyFile: 'other.pem' }), /keyFile: other\.pem does not belong to/);
  await assert.rejects(checkTls({ keyFile: 'peer-secret' }), /holds no complete private key/);
  await assert.rejects(checkTls({ keyFile: undefined }), /needs both/);
  await assert.rejects(checkTls({ caFile: 'peer-secret' }), /holds no certificate/);
  await assert.rejects(checkTls({ caFile: 'cut.pem' }), /cut short/);
  assert.deepEqual((await checkTls({})).warnings, []);
  const nextWeek = checkCertificates(
    readConfiguration(join(directory, 'site.yaml')),
    Date.now() + 7 * 86_400_000,
  );
  assert.match(nextWeek.join(), /other\.pem is valid only .*own\.pem is valid only/);
});

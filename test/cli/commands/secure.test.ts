import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runCli } from '../../../src/cli/run.ts';
import { readConfiguration } from '../../../src/main/config.ts';
import { configuredGaps } from '../../../src/main/security/gaps.ts';
import { repositoryRoot } from '../../support/repository.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-secure-'));
after(() => rmSync(directory, { recursive: true }));
const config = join(directory, 'site.yaml');
const authority = join(directory, 'authority');
copyFileSync(join(repositoryRoot, 'deploy/site.example.yaml'), config);

async function secure(...line: string[]): Promise<{ readonly code: number; readonly text: string }> {
  let text = '';
  const stream = {
    write: (part: string) => {
      text += part;
    },
  };
  const io = { stdout: stream, stderr: stream, env: {}, isTTY: false, fetch, version: '' };
  return { code: await runCli(['secure', ...line], io), text };
}

const certify = (...more: string[]) =>
  secure('certificate', '--config', config, '--authority', authority, ...more);
const gaps = (): string =>
  configuredGaps(readConfiguration(config))
    .map(({ name }) => name)
    .join(' ');

test('a step that comes too early, or gets a wrong file, names the cause and changes nothing', async () => {
  const before = readFileSync(config, 'utf8');
  const broken = join(directory, 'broken.yaml');
  writeFileSync(broken, 'node: [');
  for (const [{ code, text }, why] of [
    [await secure('enforce-tls', '--config', config), /no certificate yet/],
    [await certify(), /holds no authority/],
    [await secure('require-tokens', '--config', join(directory, 'absent.yaml')), /--config: .*absent\.yaml/],
    [await secure('require-tokens', '--config', broken), /--config: /],
  ] as const) {
    assert.equal(code, 2);
    assert.match(text, why);
  }
  assert.deepEqual([readFileSync(config, 'utf8'), readFileSync(broken, 'utf8')], [before, 'node: [']);
});

test('an authority is never overwritten, and a renewal keeps the names that were added', async () => {
  assert.equal((await secure('authority', '--out', authority)).code, 0);
  const key = readFileSync(join(authority, 'ca.key'), 'utf8');
  assert.equal((await secure('authority', '--out', authority)).code, 2);
  assert.equal(readFileSync(join(authority, 'ca.key'), 'utf8'), key);
  assert.match((await certify('--host', 'pollux.example.com')).text, /Restart the node/);
  assert.match((await certify()).text, /A running node uses it/);
  const { subjectAltName = '' } = new X509Certificate(readFileSync(join(directory, 'pollux-a.pem')));
  assert.deepEqual(subjectAltName.split(', ').sort(), ['DNS:pollux.example.com', 'IP Address:10.1.0.5']);
  assert.equal(statSync(join(directory, 'pollux-a.key')).mode & 0o777, 0o600);
});

test('a certificate is valid for as long as --valid-for says', async () => {
  for (const [days, ...option] of [['820'], ['28', '--valid-for', '4w']]) {
    assert.equal((await certify(...option)).code, 0);
    const { validTo } = new X509Certificate(readFileSync(join(directory, 'pollux-a.pem')));
    assert.equal(Math.round((Date.parse(validTo) - Date.now()) / 86_400_000), Number(days));
  }
});

test('each step closes its gap, an exception stays a gap, and the comments of the file are kept', async () => {
  for (const [line, left] of [
    ['enforce-tls --except sentinel', 'plainText openReads unprovenSessions'],
    ['enforce-tls', 'openReads unprovenSessions'],
    ['require-tokens --except sentinel', 'openSentinel unprovenSessions'],
    ['require-tokens', 'unprovenSessions'],
    ['require-session-secrets', ''],
  ] as const) {
    assert.equal((await secure(...line.split(' '), '--config', config)).code, 0, line);
    assert.equal(gaps(), left, line);
  }
  assert.match((await secure('enforce-tls', '--config', config)).text, /said so already/);
  assert.match(readFileSync(config, 'utf8'), /# Which of `nodes` this process is\./);
});

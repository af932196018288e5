import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { runCli } from '../../../src/cli/run.ts';
import { readConfiguration } from '../../../src/main/config.ts';
import { checkConfiguration } from '../../../src/main/config-check.ts';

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

test('each host gets a valid configuration, and the same secrets that only their owner can read', async () => {
  assert.equal((await init('tier', 'east=10.1.0.5', 'b.example.com', '2001:db8::5', '--rocketmq')).code, 0);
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

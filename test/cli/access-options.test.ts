import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { readAccess, readSentinelLogins } from '../../src/cli/access-options.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-logins-'));
after(() => rmSync(directory, { recursive: true }));

function fileWith(content: string | Buffer): string {
  const file = join(directory, 'file');
  writeFileSync(file, content);
  return file;
}

const SENTINEL_FILE = [
  'sentinel monitor orders 10.1.0.11 6379 2',
  '# sentinel auth-pass orders former',
  'sentinel auth-pass orders "with a blank"',
  '  SENTINEL AUTH-PASS cache:6379 "p\\xc3\\xa4ss"',
  'sentinel auth-pass stock pà#ss',
  'sentinel auth-user stock watcher',
];

test("the logins of a Sentinel's file are read with Redis' quoting, however the file was saved", async () => {
  const text = SENTINEL_FILE.join('\r\n');
  for (const saved of [SENTINEL_FILE.join('\n'), `\ufeff${text}`, Buffer.from(`\ufeff${text}`, 'utf16le')])
    assert.deepEqual(Object.fromEntries(await readSentinelLogins(fileWith(saved))), {
      orders: { password: 'with a blank' },
      'cache:6379': { password: 'päss' },
      stock: { admin: { username: 'watcher', password: 'pà#ss' } },
    });
});

test('a mistake names its line, and never the password', async () => {
  for (const line of ['sentinel auth-pass orders "secret', 'sentinel auth-pass orders my secret'])
    await assert.rejects(readSentinelLogins(fileWith(`port 26379\n${line}`)), ({ message }: Error) => {
      assert.match(message, /line 2/);
      return !message.includes('secret');
    });
  await assert.rejects(readSentinelLogins(fileWith('requirepass secret')), /has no line 'sentinel auth-pass/);
});

test("a Sentinel's file in another encoding gets the advice to save it as UTF-8", async () => {
  for (const encoding of ['latin1', 'utf16le'] as const) {
    const file = fileWith(Buffer.from(SENTINEL_FILE.join('\n'), encoding));
    await assert.rejects(readSentinelLogins(file), /save the file as UTF-8/);
  }
});

test('options that contradict each other are refused', async () => {
  await assert.rejects(readAccess({ adminUser: 'admin' }), /together/);
  await assert.rejects(readAccess({ tls: false, tlsServerName: 'redis' }), /--no-tls excludes/);
  await assert.rejects(readAccess({ tlsCaFile: fileWith('no certificate') }), /not PEM/);
  assert.deepEqual(await readAccess({}), {});
});

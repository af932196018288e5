import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPassword } from '../../src/cli/password-source.ts';

const PASSWORD = 'sécret "of two" #words';

async function fromFile(content: string | Buffer): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-password-'));
  const from = join(directory, 'password');
  writeFileSync(from, content);
  return readPassword({ from }, {}).finally(() => rmSync(directory, { recursive: true }));
}

test('a password is the same however an editor has saved it', async () => {
  const utf16 = () => Buffer.from(`\ufeff${PASSWORD}\r\n`, 'utf16le');
  for (const content of [PASSWORD, `\n${PASSWORD} \n\n`, `\ufeff${PASSWORD}\r\n`, utf16(), utf16().swap16()])
    assert.equal(await fromFile(content), PASSWORD);
  assert.equal(await readPassword({ fromEnv: 'NEW' }, { NEW: PASSWORD }), PASSWORD);
});

test('what may be another password than was meant is refused, and never repeated', async () => {
  const refusals: readonly [() => Promise<string>, RegExp][] = [
    [() => fromFile('\n'), /is empty/],
    [() => fromFile(`# new\n${PASSWORD}`), /more than one line/],
    [() => fromFile(Buffer.from(PASSWORD, 'latin1')), /save the file as UTF-8/],
    [() => fromFile(Buffer.from('secret', 'utf16le')), /save the file as UTF-8/],
    [() => fromFile('secret\u0007s'), /control character/],
    [() => fromFile(`${PASSWORD}\u200b`), /invisible/],
    [() => fromFile(PASSWORD.repeat(100)), /longer than 1024 bytes/],
    [() => fromFile(PASSWORD.repeat(10_000)), /the right file/],
    [() => readPassword({ from: PASSWORD }, {}), /ENOENT/],
    [() => readPassword({ fromEnv: PASSWORD }, {}), /no variable has that name/],
    [() => readPassword({}, {}), /--from FILE/],
  ];
  for (const [read, why] of refusals)
    await assert.rejects(read, ({ message }: Error) => why.test(message) && !message.includes('cret'));
});

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { backupChunks, parseBackup, storeBackup } from '../../src/backup/backup-file.ts';
import { contentOf } from '../core/state/ledger.ts';
import { fakeNode } from '../http/fake-node.ts';

const taking = { release: '1', wallMs: 0, stale: false };
const sound = (): Promise<Buffer> => buffer(backupChunks(fakeNode(), taking));

test('a backup holds the state of its first step, however it is cut into chunks', async () => {
  const node = fakeNode();
  const before = contentOf(node.store);
  const bytes: Buffer[] = [];
  for await (const chunk of backupChunks(node, taking)) {
    node.store.keyValues.set('later', 'value');
    for (const byte of chunk) bytes.push(Buffer.of(byte));
  }
  const read = await parseBackup(Readable.from(bytes));
  assert.ok(read.ok);
  assert.equal(contentOf(read.value.state), before);
});

test('a file that is not as it was written is refused with the cause', async () => {
  const text = (await sound()).toString();
  for (const [content, cause] of [
    ['', /empty/],
    ['node: a\n', /no backup/],
    [text.slice(0, -100), /cut short/],
    [text.replace('"stale":false', '"stale":true'), /checksum does not match/],
    [text.replace('idc-b', 'idc-c'), /checksum does not match/],
    [text.replace('backup 1', 'backup 2'), /later release/],
    [text.replaceAll('\n', '\r\n'), /no backup.*byte for byte/],
  ] as const) {
    const read = await parseBackup(Readable.from([Buffer.from(content)]));
    assert.match(read.ok ? 'accepted' : read.refusal.message, cause);
  }
});

test('only a whole backup replaces a file, and only an earlier backup is replaced', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-backup-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const bytes = await sound();
  const store = async (name: string, content: Buffer) =>
    (await storeBackup(join(directory, name), Readable.from([content]))).ok;
  writeFileSync(join(directory, 'site.yaml'), 'node: a\n');
  assert.equal(await store('site.yaml', bytes), false);
  assert.deepEqual([await store('night', bytes), await store('night', bytes)], [true, true]);
  assert.equal(await store('night', bytes.subarray(0, -1)), false);
  assert.deepEqual(readFileSync(join(directory, 'night')), bytes);
  assert.deepEqual(readdirSync(directory).sort(), ['night', 'site.yaml']);
});

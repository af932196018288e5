import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { freeSoon } from '../../src/platform/garbage-collection.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { repositoryRoot } from '../support/repository.ts';

test('the memory of a large array goes although somebody still refers to it, and a small one stays', async () => {
  const small = Buffer.from('shares its memory with other buffers');
  const large = new Uint8Array(200e6).fill(1);
  const before = process.memoryUsage.rss();
  freeSoon(small);
  freeSoon(large);
  await eventually('the memory is given back', () => process.memoryUsage.rss() < before - 100e6);
  assert.deepEqual([large.length, small.length], [0, 36]);
});

/** Old connections drop one long request each. Prints how many bytes of buffers outlast two minor collections. */
const DROPPER = `
  const { FrameReader, encodeFrame } = await import(process.argv[1]);
  const command = { code: 103, opaque: 1, version: 0, language: null, remark: null, fields: new Map() };
  const frame = encodeFrame({ ...command, serializeType: 'json', body: Buffer.alloc(100_000) });
  const readers = Array.from({ length: 200 }, () => new FrameReader(undefined, () => true));
  gc();
  gc();
  const before = process.memoryUsage().arrayBuffers;
  for (const reader of readers) {
    reader.push(Buffer.from(frame.subarray(0, 65_536)));
    if (reader.next().kind !== 'incomplete' || reader.waitingBytes > 0) throw new Error('it was not dropped');
  }
  gc({ type: 'minor' });
  gc({ type: 'minor' });
  console.log(process.memoryUsage().arrayBuffers - before, readers.length);`;

test('the beginning of a request that is dropped does not wait for a major collection', () => {
  const built = pathToFileURL(join(repositoryRoot, 'dist/src/rocketmq/wire/frames.js')).href;
  const line = [
    '--expose-gc',
    '--no-concurrent-array-buffer-sweeping',
    '--input-type=module',
    '--eval',
    DROPPER,
    built,
  ];
  const printed = execFileSync(process.execPath, line, { encoding: 'utf8', timeout: WAIT_LIMIT_MS });
  assert.ok(Number.parseInt(printed, 10) < 50 * 65_536, printed);
});

/** Reads eight bodies of 1 MB. Prints how many bytes of buffers are left. */
const READER = `
  const { collectReadBuffers, tuneForMuchReading } = await import(process.argv[1]);
  tuneForMuchReading();
  const before = process.memoryUsage().arrayBuffers;
  for (let body = 0; body < 8; body += 1) {
    Buffer.alloc(2 ** 20);
    collectReadBuffers(2 ** 20);
  }
  console.log(process.memoryUsage().arrayBuffers - before);`;

test('the buffers of long requests are freed after a few megabytes', () => {
  const built = pathToFileURL(join(repositoryRoot, 'dist/src/platform/garbage-collection.js')).href;
  const line = ['--input-type=module', '--eval', READER, built];
  const printed = execFileSync(process.execPath, line, { encoding: 'utf8', timeout: WAIT_LIMIT_MS });
  assert.ok(Number.parseInt(printed, 10) < 2 * 2 ** 20, printed);
});

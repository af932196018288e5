import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { freeSoon } from '../../src/platform/garbage-collection.ts';
import { eventually, PATIENCE_MS } from '../support/eventually.ts';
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

/** Leaves 28 MB of dead buffers, too few for the engine to act, and prints the kind of the next collection. */
const READER = `
  import { constants } from 'node:perf_hooks';
  import { setTimeout as pause } from 'node:timers/promises';
  const { tuneForMuchReading } = await import(process.argv[1]);
  tuneForMuchReading();
  await pause(300);
  new PerformanceObserver((list) => {
    console.log(list.getEntries()[0].detail.kind === constants.NODE_PERFORMANCE_GC_MINOR ? 'minor' : 'major');
    process.exit();
  }).observe({ entryTypes: ['gc'] });
  for (let megabytes = 0; megabytes < 28; megabytes += 1) Buffer.allocUnsafeSlow(2 ** 20);
  setInterval(() => {}, 1_000);`;

test('a node that reads much frees its dead buffers by a minor collection', () => {
  const built = pathToFileURL(join(repositoryRoot, 'dist/src/platform/garbage-collection.js')).href;
  const line = ['--input-type=module', '--eval', READER, built];
  assert.equal(execFileSync(process.execPath, line, { encoding: 'utf8', timeout: PATIENCE_MS }), 'minor\n');
});

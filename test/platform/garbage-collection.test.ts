import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freeSoon } from '../../src/platform/garbage-collection.ts';
import { eventually } from '../support/eventually.ts';

test('the memory of a large array goes although somebody still refers to it, and a small one stays', async () => {
  const small = Buffer.from('shares its memory with other buffers');
  const large = new Uint8Array(200e6).fill(1);
  const before = process.memoryUsage.rss();
  freeSoon(small);
  freeSoon(large);
  await eventually('the memory is given back', () => process.memoryUsage.rss() < before - 100e6);
  assert.deepEqual([large.length, small.length], [0, 36]);
});

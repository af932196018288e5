import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryGauge } from '../../src/sdk/memory-gauge.ts';

/** With its copies, one write of this size fits into the server of `INFO`, and two do not. */
const BYTES = 200;
const INFO = 'used_memory:0\r\nmaxmemory:1000\r\n';

test('a write counts until a reading that was asked for after its answer', async () => {
  const gauge = new MemoryGauge();
  gauge.add(BYTES);
  await gauge.read(async () => INFO);
  assert.equal(gauge.fits(BYTES), false, 'the write is in flight');
  await gauge.read(async () => {
    gauge.noteAnswered(BYTES);
    return INFO;
  });
  assert.equal(gauge.fits(BYTES), false, 'the server may have run INFO first');
  await gauge.read(async () => INFO);
  assert.equal(gauge.fits(BYTES), true);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { Chunks } from '../../../src/rocketmq/wire/chunks.ts';

test('chunks read as the bytes that they would be if they were joined', () => {
  const buffers = fc.array(
    fc.uint8Array({ maxLength: 12 }).map((bytes) => Buffer.from(bytes)),
    { maxLength: 6 },
  );
  fc.assert(
    fc.property(buffers, fc.nat(60), fc.nat(30), (some, from, bytes) => {
      const [chunks, joined] = [new Chunks(some), Buffer.concat(some)];
      const wanted = joined.subarray(from, from + bytes);
      assert.deepEqual([chunks.length, chunks.slice()], [joined.length, joined]);
      assert.deepEqual(chunks.slice(from, from + bytes), wanted);
      assert.equal(chunks.checksum(from, from + bytes, 7), wanted.length === 0 ? 7 : crc32(wanted, 7) | 0);
      const window = chunks.window(from, bytes);
      assert.ok(window.length >= wanted.length);
      assert.deepEqual(window, joined.subarray(from, from + window.length));
    }),
    { seed: 20_261_226, numRuns: 2_000 },
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { checksumWith, type Stretch } from '../../../src/rocketmq/wire/checksum.ts';

test('a checksum made of summed stretches is that of the whole body', () => {
  const body = Buffer.from(Array.from({ length: 200_000 }, (_, at) => (at * at) % 251));
  const layout = fc.array(fc.tuple(fc.nat(3), fc.nat(40_000)), { maxLength: 4 });
  fc.assert(
    fc.property(layout, fc.nat(3), (lengths, behind) => {
      const summed: Stretch[] = [];
      let at = 0;
      for (const [gap, bytes] of lengths) {
        const from = at + gap;
        at = from + bytes;
        summed.push({ from, bytes, checksum: crc32(body.subarray(from, at)) });
      }
      const whole = body.subarray(0, at + behind);
      assert.equal(checksumWith(whole, summed), crc32(whole));
    }),
    { seed: 20_261_126, numRuns: 200 },
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { checksumWith, checksumWithout, type Stretch } from '../../../src/rocketmq/wire/checksum.ts';
import { Chunks } from '../../../src/rocketmq/wire/chunks.ts';

const body = Buffer.from(Array.from({ length: 200_000 }, (_, at) => (at * at) % 251));
const asInJava = (bytes: Buffer): number => crc32(bytes) % 2 ** 31;

test('a checksum made of summed stretches is that of the whole body', () => {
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
      assert.equal(checksumWith(new Chunks([whole]), summed), asInJava(whole));
    }),
    { seed: 20_261_126, numRuns: 200 },
  );
});

test('the checksum of a body without some bytes follows from its beginning and the checksum of all', () => {
  fc.assert(
    fc.property(fc.nat(100), fc.nat(100), fc.nat(150_000), (from, bytes, behind) => {
      const to = from + bytes;
      const whole = body.subarray(0, to + behind);
      const all = { bodyBytes: whole.length, checksum: asInJava(whole) };
      const without = Buffer.concat([whole.subarray(0, from), whole.subarray(to)]);
      assert.equal(checksumWithout(whole.subarray(0, to), { from, to }, all), asInJava(without));
    }),
    { seed: 20_261_226, numRuns: 200 },
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { checksumBehind, checksumWith, type Stretch } from '../../../src/rocketmq/wire/checksum.ts';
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

test('the checksum of what follows the beginning of a body follows from that beginning and the checksum of all', () => {
  fc.assert(
    fc.property(fc.string(), fc.nat(150_000), (beginning, bytes) => {
      const behind = body.subarray(0, bytes);
      const ofAll = asInJava(Buffer.concat([Buffer.from(beginning), behind]));
      assert.equal(checksumBehind(beginning, behind.length, ofAll), asInJava(behind));
    }),
    { seed: 20_261_226, numRuns: 200 },
  );
});

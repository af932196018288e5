/**
 * The CRC-32 of a body of which some stretches have been summed already, so that no byte is summed twice. A CRC is the
 * remainder of a polynomial, and appending n bytes multiplies the remainder so far by x to the power of 8n.
 */
import { crc32 } from 'node:zlib';
import type { Chunks } from './chunks.ts';

/** Java's checksums have no sign bit. Those of whole bodies lack it here too, and those of stretches have it. */
const WITHOUT_SIGN = 0x7fff_ffff;

/** Reflected, as all polynomials here are: the highest bit stands for x to the power of 0. */
const POLYNOMIAL = 0xedb8_8320 | 0;
const ONE = 1 << 31;
const X_TO_THE_EIGHTH = 1 << 23;

function times(one: number, other: number): number {
  let product = 0;
  for (let bits = one, term = other; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31);
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1));
  }
  return product;
}

/** The factors for 1, 2, 4 and so on bytes. */
const FACTORS = [X_TO_THE_EIGHTH];
for (let factor = X_TO_THE_EIGHTH; FACTORS.length < 31; FACTORS.push(factor)) factor = times(factor, factor);

/** Pieces have few different lengths. */
const FACTORS_KEPT = 4_096;
const factorsByBytes = new Map<number, number>();

function factorFor(bytes: number): number {
  const kept = factorsByBytes.get(bytes);
  if (kept !== undefined) return kept;
  let factor = ONE;
  for (let bit = 0; bytes >>> bit !== 0; bit += 1)
    if (((bytes >>> bit) & 1) === 1) factor = times(FACTORS[bit] ?? 0, factor);
  if (factorsByBytes.size >= FACTORS_KEPT) factorsByBytes.clear();
  factorsByBytes.set(bytes, factor);
  return factor;
}

/** The checksum of the `bytes` that follow the `beginning` of a body, from the `checksum` of the whole body. */
export const checksumBehind = (beginning: string, bytes: number, checksum: number): number =>
  (times(factorFor(bytes), crc32(beginning)) ^ checksum) & WITHOUT_SIGN;

export type Stretch = { readonly from: number; readonly bytes: number; readonly checksum: number };

/** `summed`: in the order of the body, without overlaps. */
export function checksumWith(body: Chunks, summed: readonly Stretch[]): number {
  let sum = 0;
  let at = 0;
  for (const { from, bytes, checksum } of summed) {
    if (from > at) sum = body.checksum(at, from, sum);
    sum = times(factorFor(bytes), sum) ^ checksum;
    at = from + bytes;
  }
  return body.checksum(at, body.length, sum) & WITHOUT_SIGN;
}

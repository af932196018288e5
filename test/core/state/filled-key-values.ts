/** Key-values that count for exactly so many bytes, mostly of characters that take six in a snapshot. */
import { createMetadata } from '../../../src/core/state/apply.ts';
import type { MutableMetadata } from '../../../src/core/state/state.ts';

export const FILLED = 'filled';
export const filledKey = (number: number): string => `k-${String(number).padStart(4, '0')}`;
/** What a key-value counts, as the manual says it. */
export const pairBytes = (key: string, value: string): number =>
  128 + Buffer.byteLength(JSON.stringify(key) + JSON.stringify(value));
const EMPTY_BYTES = pairBytes(filledKey(0), '');
const NAMESPACE_BYTES = `["${FILLED}",[]],`.length;
const LARGE_PAIR_BYTES = 45_000;

const valueOfBytes = (bytes: number): string => '\u0001'.repeat(bytes / 6) + 'x'.repeat(bytes % 6);

export function filledWith(totalBytes: number): MutableMetadata {
  const bytes = totalBytes - NAMESPACE_BYTES;
  const count = Math.ceil(bytes / LARGE_PAIR_BYTES);
  const share = Math.floor(bytes / count);
  const pairs = new Map<string, string>();
  for (let number = 0; number < count; number += 1) {
    const isLast = number === count - 1;
    pairs.set(filledKey(number), valueOfBytes((isLast ? bytes - share * number : share) - EMPTY_BYTES));
  }
  return { ...createMetadata(), namespaces: new Map([[FILLED, pairs]]) };
}

/** The messages of `bench archive`. Half of each body is random, so that compression does not flatter the figures. */
import { randomBytes } from 'node:crypto';

const BODY_BYTES = 200;
/** A multiplier that scatters the keys over all files, so that Parquet's statistics cannot skip any. */
const SCATTER = 2_654_435_761;

export const keyOf = (number: number): string => `order-${Math.imul(number, SCATTER) >>> 0}`;

export const invoiceOf = (number: number): string => `INV-${number}-X`;

export function ordersFrom(first: number, count: number): { key: string; body: string }[] {
  const noise = randomBytes(count * BODY_BYTES).toString('hex');
  return Array.from({ length: count }, (_, index) => {
    const number = first + index;
    const head = `{"invoice":"${invoiceOf(number)}","state":"paid","currency":"EUR","cents":${number % 99_991},"channel":"web","signature":"`;
    const signature = noise.slice(index * BODY_BYTES, (index + 1) * BODY_BYTES - head.length - 2);
    return { key: keyOf(number), body: `${head}${signature}"}` };
  });
}

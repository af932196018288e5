/** The check of a key's order, against a broker that stores what the test says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Got, Letter } from './access.ts';
import { checkOrderOfKey, failuresOf } from './key-order.ts';

function check(stored: (batch: string[]) => string[], retriesPerSend: number): Promise<void> {
  const got: Pick<Got, 'id' | 'attempt'>[] = [];
  // The retries of earlier sends must excuse nothing.
  let retries = 100;
  const send = async (_topic: string, letters: readonly Letter[]): Promise<string[]> => {
    retries += retriesPerSend;
    for (const id of stored(letters.map((letter) => letter.id ?? '')))
      for (let attempt = 1; attempt <= failuresOf(id) + 1; attempt += 1) got.push({ id, attempt });
    return letters.map(() => 'acknowledged');
  };
  return checkOrderOfKey({ send, retries: async () => retries }, 'orders', 'a', got);
}

const twice = (batch: string[]): string[] => [...batch, ...batch];

test('a batch may be stored once, and again as far as it was retried', async () => {
  await check((batch) => batch, 0);
  await check((batch) => batch, 8);
  await check(twice, 8);
  await check((batch) => [...batch.slice(0, 3), ...batch], 8);
});

test('a copy without a counted retry fails', async () => {
  await assert.rejects(check(twice, 0), /8 copies, but the producer counted 0 retries/);
  await assert.rejects(check(twice, 7), /counted 7 retries/);
});

test('a retry excuses no wrong order', async () => {
  await assert.rejects(
    check((batch) => [...batch.toReversed(), ...batch], 8),
    /deep-equal/,
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { follow, outcomeOf } from '../../src/cli/ask.ts';

test('follow looks once even if no time is left, and otherwise until the loop is left', async () => {
  let looks = 0;
  const look = async () => {
    looks += 1;
    return looks;
  };
  const seen: number[] = [];
  for await (const one of follow(look, { everyMs: 1, forMs: 0 })) seen.push(one);
  assert.deepEqual(seen, [1]);
  for await (const one of follow(look, { everyMs: 1, forMs: Number.POSITIVE_INFINITY })) if (one === 4) break;
  assert.equal(looks, 4);
});

test('a bug in a command is not taken for a failed request', async () => {
  await assert.rejects(
    outcomeOf(() => Promise.reject(new TypeError('a bug'))),
    TypeError,
  );
});

/** Reaches a stated limit through the public API. */
import assert from 'node:assert/strict';
import pLimit from 'p-limit';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import type { AdminAnswer } from '../../src/sdk/admin-client.ts';
import { taken } from './ground.ts';

const REQUESTS_AT_ONCE = 16;

/** A name of the greatest length, because a count has to fit together with the names' limit. */
export const longName = (nth: number, characters: number = LIMITS.nameCharacters): string =>
  `n${nth}-`.padEnd(characters, 'x');

/** Adds `count` things, and asserts that one more is refused with `limitReached`. Returns the answers. */
export async function fillUp<Value>(
  count: number,
  add: (nth: number) => Promise<AdminAnswer<Value>>,
): Promise<Value[]> {
  const answers = await pLimit(REQUESTS_AT_ONCE).map(Array(count).keys(), async (nth) =>
    taken(await add(nth), `number ${nth + 1} of ${count}`),
  );
  const further = await add(count);
  assert.ok(!further.ok && further.failure.kind === 'refused', `number ${count + 1} is refused`);
  assert.equal(further.failure.refusal.code, 'limitReached', further.failure.refusal.message);
  return answers;
}

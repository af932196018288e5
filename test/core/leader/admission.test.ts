import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FailoverSlots } from '../../../src/core/leader/admission.ts';
import { parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';

const ALL = LIMITS.failoversAtOnce;

/** How many of `count` groups get a slot. */
const admitted = (
  slots: FailoverSlots,
  name: string,
  { count = 100, isRepeat = false, rank = 0, atMs = 0 } = {},
) =>
  [...Array(count).keys()].filter((nth) =>
    slots.admits(parseGroupKey(`main/${name}-${nth}`), isRepeat, () => rank, atMs),
  ).length;

test('a slot is free again when its failover has ended, or is stalled', () => {
  const slots = new FailoverSlots();
  assert.equal(admitted(slots, 'a'), ALL);
  assert.deepEqual([slots.isCongested(0), slots.isCongested(2_000)], [true, false]);
  slots.release(parseGroupKey('main/a-0'));
  assert.equal(admitted(slots, 'b'), 1);
  assert.equal(admitted(slots, 'c', { atMs: 3_000 }), ALL);
});

test('masters that are suspected again and again hold up neither new failures nor routine work', () => {
  const slots = new FailoverSlots();
  assert.equal(admitted(slots, 'old', { isRepeat: true }), ALL / 2);
  assert.equal(slots.isCongested(0), false);
  assert.equal(admitted(slots, 'new'), ALL / 2);
});

test('a free slot is left for a waiting group of a higher class', () => {
  const slots = new FailoverSlots();
  admitted(slots, 'low', { rank: 2 });
  assert.equal(admitted(slots, 'high', { count: 1 }), 0);
  slots.release(parseGroupKey('main/low-0'));
  assert.equal(admitted(slots, 'other', { rank: 2 }), 0);
  assert.equal(admitted(slots, 'high', { count: 1 }), 1);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Lateness } from '../../../src/core/detection/lateness.ts';
import { FailoverSlots } from '../../../src/core/leader/admission.ts';
import { parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';

const ALL = LIMITS.failoversAtOnce;

/** Asks for a failover slot for each of `count` groups, and returns how many of them get one. */
const admitted = (
  slots: FailoverSlots,
  name: string,
  { count = 100, isRepeat = false, rank = 0, atMs = 0 } = {},
) =>
  [...Array(count).keys()].filter((nth) =>
    slots.admits(parseGroupKey(`main/${name}-${nth}`), isRepeat, () => rank, atMs),
  ).length;

/** Returns the groups that now leave the queue for failover slots, in order. Each of them takes its slot. */
function called(slots: FailoverSlots, atMs = 0): string[] {
  const names: string[] = [];
  for (let key = slots.takeNext(atMs); key !== null; key = slots.takeNext(atMs))
    if (slots.admits(key, false, () => 0, atMs)) names.push(key);
  return names;
}

test('a slot goes to the group that has waited longest when its failover has ended, or is stalled', () => {
  const slots = new FailoverSlots(new Lateness().elapsed);
  assert.equal(admitted(slots, 'a', { count: ALL + 3 }), ALL);
  assert.deepEqual([slots.isCongested(), called(slots)], [true, []]);
  slots.release(parseGroupKey('main/a-0'));
  assert.equal(admitted(slots, 'b', { count: 1 }), 0);
  assert.deepEqual(called(slots), [`main/a-${ALL}`]);
  slots.release(parseGroupKey(`main/a-${ALL + 1}`));
  assert.deepEqual(called(slots, 3_000), [`main/a-${ALL + 2}`, 'main/b-0']);
  assert.equal(slots.isCongested(), false);
});

test('masters that are suspected again and again hold up neither new failures nor routine work', () => {
  const slots = new FailoverSlots(new Lateness().elapsed);
  assert.equal(admitted(slots, 'old', { isRepeat: true }), ALL / 2);
  assert.equal(slots.areUnderWay(0), false);
  assert.equal(admitted(slots, 'new'), ALL / 2);
});

test('routine work waits for a failover until that has ended or is stalled', () => {
  const slots = new FailoverSlots(new Lateness().elapsed);
  admitted(slots, 'a', { count: 1 });
  assert.equal(slots.areUnderWay(2_999), true);
  assert.equal(slots.areUnderWay(3_000), false);
  slots.release(parseGroupKey('main/a-0'));
  assert.equal(slots.areUnderWay(0), false);
});

test('a free slot is left for a waiting group of a higher class', () => {
  const slots = new FailoverSlots(new Lateness().elapsed);
  admitted(slots, 'low', { rank: 2 });
  assert.equal(admitted(slots, 'high', { count: 1 }), 0);
  slots.release(parseGroupKey('main/low-0'));
  assert.equal(admitted(slots, 'other', { rank: 2 }), 0);
  assert.deepEqual(called(slots), ['main/high-0']);
});

test('a leader that is late itself does not take its failovers for stalled', () => {
  const lateness = new Lateness();
  const slots = new FailoverSlots(lateness.elapsed);
  admitted(slots, 'a', { count: ALL + 1 });
  for (const tickMs of [0, 5_000]) lateness.note(tickMs, true);
  assert.deepEqual(called(slots, 5_000), []);
});

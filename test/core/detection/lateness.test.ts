import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Lateness } from '../../../src/core/detection/lateness.ts';

function afterTicks(...ticksMs: readonly number[]): Lateness {
  const lateness = new Lateness();
  for (const tickMs of ticksMs) lateness.note(tickMs, true);
  return lateness;
}

test('a node whose ticks are on time counts all of a silence', () => {
  assert.equal(afterTicks(5_000, 5_060, 5_160).elapsed(0, 5_160), 5_160);
});

test('a silence loses only the lateness that falls into it', () => {
  // With these ticks, the node is late from 100 to 500 ms, and from 650 to 1,000 ms.
  const lateness = afterTicks(0, 500, 550, 1_000, 1_050);
  assert.deepEqual(
    [0, 300, 500, 900, 1_000].map((sinceMs) => lateness.since(sinceMs)),
    [750, 550, 350, 100, 0],
  );
  assert.equal(lateness.elapsed(300, 1_050), 200);
});

test('other inputs report lateness as it grows, but only a tick ends it', () => {
  const lateness = afterTicks(0);
  assert.deepEqual(
    [
      lateness.note(150, false),
      lateness.note(170, false),
      lateness.note(200, true),
      lateness.note(250, false),
    ],
    [50, 20, 30, 0],
  );
  assert.equal(lateness.since(0), 100);
});

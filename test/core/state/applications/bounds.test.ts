import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SERVICE_CLASSES } from '../../../../src/core/primitives/applications.ts';
import { boundsOf } from '../../../../src/core/state/applications/bounds.ts';

test("a topic's bound overrides the application's, which overrides the class's; null and 0 are values", () => {
  const application = { class: 'S2', bounds: { backlog: 7, ageMs: null, deadLetters: 5 } } as const;
  const { backlog, ageMs, deadLetters, overdueMs } = boundsOf(application, {
    backlog: undefined,
    deadLetters: 0,
  });
  assert.deepEqual([backlog, ageMs, deadLetters, overdueMs], [7, null, 0, 300_000]);
  assert.equal(boundsOf(application, { ageMs: 9 }).ageMs, 9);
});

test('no class has a stricter bound than a more important one, and S4 has none', () => {
  const limits = SERVICE_CLASSES.map((one) =>
    Object.values(boundsOf({ class: one, bounds: {} })).map((bound) => bound ?? Number.POSITIVE_INFINITY),
  );
  for (const [rank, ofClass] of limits.entries())
    assert.ok(
      ofClass.every((bound, at) => bound >= (limits[rank - 1]?.[at] ?? 0)),
      SERVICE_CLASSES[rank],
    );
  assert.equal(limits.at(-1)?.some(Number.isFinite), false);
});

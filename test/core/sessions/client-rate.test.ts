import assert from 'node:assert/strict';
import { test } from 'node:test';
import { perSecondOf, type RateMark, withMark } from '../../../src/core/sessions/client-rate.ts';

test('a client that handles 50 messages every 5 s shows 10 a second, and 0 soon after it stops', () => {
  let marks: readonly RateMark[] = [];
  const report = (atMs: number, succeeded: number): number | null => {
    marks = withMark(marks, { atMs, succeeded });
    return perSecondOf(marks);
  };
  assert.equal(report(0, 0), null);
  for (let atMs = 250; atMs <= 60_000; atMs += 250) {
    const rate = report(atMs, 50 * Math.floor(atMs / 5_000));
    if (atMs >= 15_000) assert.equal(rate, 10, `at ${atMs} ms`);
  }
  assert.equal(marks.length, 16);
  assert.equal(report(75_000, 600), 0);
});

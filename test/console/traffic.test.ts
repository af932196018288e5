import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PAGE_LIMITS } from '../../src/console/limits.ts';
import { trafficOf, withFrame } from '../../src/console/traffic.ts';
import { frame, START_MS } from './fixtures.ts';

it('traffic has a gap for seconds without a frame, and stays bounded', () => {
  const start = trafficOf({ lastWallMs: START_MS, idcs: [{ name: 'idc-a', writtenBytesPerSecond: [1, 2] }] });
  const after = (seconds: number) =>
    withFrame(start, frame([], { wallMs: START_MS + 1_000 * seconds })).byIdc.get('idc-a');
  assert.deepEqual(after(0), [1, 2]);
  assert.deepEqual(after(1), [1, 2, 5]);
  assert.deepEqual(after(4), [1, 2, null, null, null, 5]);
  assert.equal(after(1e9)?.length, PAGE_LIMITS.trafficSeconds);
});

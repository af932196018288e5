import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  highestPlausibleEpoch,
  nextMasterEpoch,
} from '../../../../src/core/state/rocketmq/restored-epochs.ts';

const FIRST = 60_000_000;

test('each restore elects above its predecessors, and none of them outbids it', () => {
  const first = nextMasterEpoch({ masterEpoch: 3, restoredEpoch: FIRST, unproven: true }, 3, 0);
  assert.ok(first > highestPlausibleEpoch({ masterEpoch: 500 }));
  const fromOldBackup = { masterEpoch: 3, restoredEpoch: FIRST + 60, unproven: true };
  assert.ok(first <= highestPlausibleEpoch(fromOldBackup));
  assert.ok(
    nextMasterEpoch(fromOldBackup, first, 0) >
      highestPlausibleEpoch({ masterEpoch: first + 9, restoredEpoch: FIRST }),
  );
});

test('a tier without a backup can adopt the brokers of a restored one', () => {
  const adopted = { masterEpoch: 0, unproven: true };
  assert.ok(FIRST <= highestPlausibleEpoch(adopted));
  assert.equal(nextMasterEpoch(adopted, FIRST, Date.UTC(2027, 0, 1)), 2 * 365 * 86_400 + 1);
  assert.equal(nextMasterEpoch(adopted, 7, Date.UTC(2027, 0, 1)), 8);
});

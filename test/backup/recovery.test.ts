import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planRecovery } from '../../src/backup/recovery.ts';
import { nodeName, term } from '../../src/core/primitives/identifiers.ts';
import { restoreSnapshot } from '../../src/core/state/snapshot.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { encodeSnapshot } from '../core/state/encoded-state.ts';
import { addTopic, currentMaster } from '../core/state/ledger.ts';

function recoverAt(featureLevel: number) {
  const { store } = currentMaster(featureLevel).accept(addTopic('paid'));
  const snapshot = { index: store.appliedIndex, term: term(1), data: encodeSnapshot(store) };
  const hardState = { term: term(1), votedFor: null, commitIndex: snapshot.index };
  return planRecovery(
    { snapshot, entries: [], hardState },
    {
      self: nodeName('node-a'),
      configured: { httpUrl: 'http://127.0.0.1:7400' },
      newTierId: 'tier-2',
      wallMs: Date.parse('2026-01-01T00:00:00Z'),
      epoch: null,
    },
  );
}

test('the data directory of an earlier release is recovered at the current feature level', () => {
  const recovery = recoverAt(7);
  assert.ok(recovery.ok);
  const { featureLevel, groups, topics } = restoreSnapshot(recovery.value.snapshot.data);
  assert.deepEqual([featureLevel, groups.size, topics.size], [FEATURE_LEVEL, 1, 1]);
});

test('one from before changes of members is refused, with the advice to restore a backup', () => {
  const recovery = recoverAt(6);
  assert.ok(!recovery.ok);
  assert.match(recovery.refusal.message, /Restore a backup instead/);
});

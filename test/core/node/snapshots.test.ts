import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../src/core/state/command.ts';
import { foundedTier } from './loop-harness.ts';

test('a state that is too large for a snapshot is served and said once, and gets one when it is smaller', () => {
  const { tier, leader } = foundedTier({ entriesBeforeSnapshot: 10, raftLimits: { snapshotBytes: 50_000 } });
  const said: string[] = [];
  tier.onEffect = (node, effect) => {
    if (node === leader && effect.kind === 'log') said.push(effect.event);
  };
  const commit = (command: Command): void => assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
  const keys = [...'abcdefghijkl'];
  for (const key of keys) commit({ type: 'keyValue.set', key, value: 'x'.repeat(8_000) });
  assert.deepEqual([said, tier.diskOf(leader).snapshot], [['snapshot.tooLarge'], null]);
  for (const key of keys.slice(4)) commit({ type: 'keyValue.remove', key });
  assert.deepEqual(said, ['snapshot.tooLarge', 'snapshot.taken']);
  assert.notEqual(tier.diskOf(leader).snapshot, null);
});

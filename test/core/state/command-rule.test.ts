import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { checkLevels, commandRule } from '../../../src/core/state/command-rule.ts';

const schema = z.strictObject({
  type: z.literal('topic.pause'),
  name: z.string(),
  note: z.string().optional(),
  queues: z.array(z.strictObject({ group: z.string(), until: z.number().optional() })).optional(),
});
const pause = { type: 'topic.pause', name: 'orders' } as const;

test('a command may be proposed from its level on', () => {
  const { levels } = commandRule(schema, () => accepted(null), 'nothing', { command: 2 });
  const early = checkLevels(pause, levels, 1);
  assert.ok(!early.ok);
  assert.equal(early.refusal.code, 'upgradeUnfinished');
  assert.match(early.refusal.message, /does not use topic\.pause .* `pollux tier upgrade finish`/);
  assert.ok(checkLevels(pause, levels, 2).ok);
});

test('a field that a command got later may be proposed from its own level on', () => {
  const { levels } = commandRule(schema, () => accepted(null), 'nothing', { fields: { note: 3 } });
  const noted = { ...pause, note: 'while the disk is replaced' };
  const early = checkLevels(noted, levels, 2);
  assert.ok(!early.ok);
  assert.deepEqual([early.refusal.code, early.refusal.field], ['upgradeUnfinished', 'note']);
  assert.ok(checkLevels(noted, levels, 3).ok);
  assert.ok(checkLevels(pause, levels, 0).ok, 'without the field it is what it was');
});

test('so may a field of a value within a command', () => {
  const { levels } = commandRule(schema, () => accepted(null), 'nothing', { fields: { 'queues.until': 2 } });
  const former = { ...pause, queues: [{ group: 'orders-a' }] };
  const later = { ...pause, queues: [{ group: 'orders-a' }, { group: 'orders-b', until: 7 }] };
  const early = checkLevels(later, levels, 1);
  assert.deepEqual([early.ok, early.ok ? null : early.refusal.field], [false, 'queues.until']);
  assert.ok(checkLevels(former, levels, 1).ok);
});

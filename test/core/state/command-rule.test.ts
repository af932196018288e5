import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { checkLevels, commandRule } from '../../../src/core/state/command-rule.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';

const schema = z.strictObject({
  type: z.literal('topic.pause'),
  name: z.string(),
  queues: z.array(z.strictObject({ group: z.string(), until: z.number().optional() })).optional(),
});
const pause = { type: 'topic.pause', name: 'orders' } as const;

test('a new command may be proposed once the upgrade is finished', () => {
  const { levels } = commandRule(schema, () => accepted(null), 'nothing', { command: FEATURE_LEVEL });
  const early = checkLevels(pause, levels, BASE_LEVEL);
  assert.ok(!early.ok);
  assert.equal(early.refusal.code, 'upgradeUnfinished');
  assert.match(early.refusal.message, /does not use topic\.pause .* `pollux tier upgrade finish`/);
  assert.ok(checkLevels(pause, levels, FEATURE_LEVEL).ok);
});

test('so may a new field of a command, also within a list', () => {
  const fields = { 'queues.until': FEATURE_LEVEL };
  const { levels } = commandRule(schema, () => accepted(null), 'nothing', { fields });
  const former = { ...pause, queues: [{ group: 'orders-a' }] };
  const later = { ...pause, queues: [{ group: 'orders-a' }, { group: 'orders-b', until: 7 }] };
  const early = checkLevels(later, levels, BASE_LEVEL);
  assert.deepEqual([early.ok, early.ok ? null : early.refusal.field], [false, 'queues.until']);
  assert.ok(checkLevels(later, levels, FEATURE_LEVEL).ok);
  assert.ok(checkLevels(former, levels, BASE_LEVEL).ok);
});

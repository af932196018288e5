import assert from 'node:assert/strict';
import { test } from 'node:test';
import { auditLogOf } from '../../../src/core/access/audit.ts';

test('a flood of denials is summarised, loses no count, and hides no change', () => {
  const lines: { outcome: string; count?: number }[] = [];
  const timers: (() => void)[] = [];
  const audit = auditLogOf({ write: (line) => lines.push(line), after: (_, action) => timers.push(action) });
  const entry = { who: null, role: null, operation: 'POST' };
  for (let nth = 0; nth < 100_000; nth += 1)
    audit({ ...entry, address: `10.0.0.${nth % 200}`, outcome: 'denied' });
  audit({ ...entry, address: '10.0.0.1', outcome: 'done' });
  assert.equal(lines.pop()?.outcome, 'done');
  for (const fire of timers) fire();
  assert.ok(lines.length < 600);
  assert.equal(
    lines.reduce((sum, { count = 1 }) => sum + count, 0),
    100_000,
  );
});

test("a caller's name and a reason of any length leave a short line", () => {
  const lines: object[] = [];
  const audit = auditLogOf({ write: (line) => lines.push(line), after: () => undefined });
  const long = 'x'.repeat(1_000_000);
  audit({ who: long, role: null, address: '10.0.0.1', operation: 'POST', outcome: 'denied', reason: long });
  assert.equal(lines.length, 1);
  assert.ok(JSON.stringify(lines).length < 9_000);
});

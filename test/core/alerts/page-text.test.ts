import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ALERTS } from '../../../src/core/alerts/catalogue.ts';
import { pageText } from '../../../src/core/alerts/page-text.ts';

test('every page names its group and the impact on clients before the cause, and no other alert changes', () => {
  for (const [name, { severity }] of Object.entries(ALERTS)) {
    const hasImpact = severity === 'critical' && name !== 'idcLost';
    const form = hasImpact ? /^main\/orders: (Clients|Consumers|Callers) [^.]+\. Why\.$/ : /^Why\.$/;
    assert.match(pageText({ name, message: 'Why.' }, 'main/orders'), form, name);
  }
});

test('a message that begins with its impact does not get it twice', () => {
  const message = 'New clients cannot connect to main/orders: its master is full.';
  assert.equal(pageText({ name: 'takesNoWrites', message }, 'main/orders'), message);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { remindersOf } from '../../../src/governance/applications/reminders.ts';
import { fakeNode } from '../../http/fake-node.ts';

const DAY_MS = 86_400_000;

test('an alert precedes the expiry of a token by two weeks, or by a fifth of a short life', () => {
  const { store } = fakeNode();
  const alertOn = (day: number, lastDay: number): string => {
    const grant = { role: 'reader', scope: [], expiresWallMs: lastDay * DAY_MS } as const;
    store.tokens.set('ann', { id: 'ann', sha256: '', role: 'operator', createdWallMs: 0, grant });
    return remindersOf(store, [], nodeName('node-a'), day * DAY_MS)[0]?.message ?? '';
  };
  assert.deepEqual([alertOn(75, 90), alertOn(3, 5), alertOn(105, 90)], ['', '', '']);
  assert.match(alertOn(77, 90), /ann expires on 1970-04-01/);
  assert.match(alertOn(4.5, 5), /ann expires/);
  assert.match(alertOn(91, 90), /ann has expired/);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NOTIFICATION_LIMITS } from '../../../../src/core/state/applications/notifications.ts';
import { ledgerWith, silenceOf } from '../../../governance/applications/owner-fixture.ts';

const add = (changes: Parameters<typeof silenceOf>[0]) =>
  ({ type: 'silence.add', silence: silenceOf(changes) }) as const;

test('a silence replaces one of the same scope, and both its start and its end are in the history', () => {
  const ledger = ledgerWith({ billing: null }).accept(add({ id: 'a' }), add({ id: 'b' }));
  ledger.refuse({ type: 'silence.remove', id: 'a', by: 'bob', wallMs: 2 }, 'unknownSilence');
  ledger.accept({ type: 'silence.remove', id: 'b', by: 'bob', wallMs: 2 });
  assert.equal(ledger.store.silences.size, 0);
  assert.deepEqual(
    ledger.store.changes.slice(-2).map(({ change, by, detail }) => `${change} ${by} ${detail}`),
    [
      'silenceAdded ann application main/billing: for 1 min: migration',
      'silenceRemoved bob application main/billing',
    ],
  );
});

test('silences are bounded, and expired ones make room', () => {
  const ledger = ledgerWith({ billing: null });
  for (let count = 0; count < NOTIFICATION_LIMITS.silencesPerApplication; count += 1)
    ledger.accept(add({ id: `s${count}`, topic: `t${count}` }));
  ledger.refuse(add({ id: 'more' }), 'limitReached');
  ledger.accept(add({ id: 'more', sinceWallMs: 60_000, untilWallMs: 90_000 }));
  assert.deepEqual([...ledger.store.silences.keys()], ['more']);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aboutBrokerSet, aboutGroup } from '../../../src/core/alerts/subject.ts';
import { OperatorPages } from '../../../src/core/applications/operator-pages.ts';
import { parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { alertOf } from '../../support/alerts.ts';

test('the seconds in which a new master is alone in sync page nobody, but a lasting shortage does', () => {
  const alone = alertOf(
    'tooFewInSync',
    aboutBrokerSet(parseGroupKey('main/set-a')),
    'Writes are refused.',
    0,
  );
  const pages = new OperatorPages();
  assert.deepEqual([...pages.due([alone], 8_000)], []);
  assert.deepEqual([...pages.due([alone], 12_000)], [alone]);
});

test('a master that is busy for a few seconds pages nobody, but one that stays busy does', () => {
  const busy = alertOf('masterBusy', aboutGroup(parseGroupKey('main/orders')), 'The master is busy.', 0);
  const pages = new OperatorPages();
  assert.deepEqual([...pages.due([busy], 5_000)], []);
  assert.deepEqual([...pages.due([busy], 7_000)], [busy]);
});

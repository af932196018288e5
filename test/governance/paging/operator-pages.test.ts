import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aboutBrokerSet, aboutGroup, aboutServer } from '../../../src/core/alerts/subject.ts';
import { parseGroupKey, replicaId } from '../../../src/core/primitives/identifiers.ts';
import { OperatorPages } from '../../../src/governance/paging/operator-pages.ts';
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

test("another tier's master pages only once this tier could have stopped for a successor, and any other second master at once", () => {
  const server = aboutServer(parseGroupKey('main/orders'), replicaId('orders-3'));
  const second = alertOf('secondMaster', server, 'Keep clients away from it.', 0);
  const taken = alertOf('otherTier', server, 'Another tier has taken it.', 0);
  const pages = new OperatorPages();
  assert.deepEqual([...pages.due([second], 0)], [second]);
  assert.deepEqual([...pages.due([second, taken], 4_000)], []);
  assert.deepEqual([...pages.due([second, taken], 5_000)], [second]);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alertId } from '../../../src/core/alerts/board.ts';
import { releasedGroup } from '../../../src/core/alerts/released.ts';
import { coordinatorMessageSchema } from '../../../src/core/leader/messages.ts';
import { applicationOfAlerts, silenceOfAlerts } from '../../../src/governance/paging/alert-owners.ts';
import { ORDERS } from '../../core/state/ledger.ts';
import { alertOf } from '../../support/alerts.ts';
import { alertFor, ledgerWith, silenceOf } from '../applications/owner-fixture.ts';

test("gives a topic's alert to the topic's owner, and a consumer group's to the group's owner", () => {
  const applicationOf = applicationOfAlerts(ledgerWith({ billing: null, shop: null }).store.applications);
  const topic = { kind: 'topic', group: ORDERS, topic: 'shop-events' } as const;
  const group = { ...topic, kind: 'consumerGroup', consumerGroup: 'billing-readers' } as const;
  const alerts = [
    alertFor('billing', 'consumerGone'),
    alertOf('messagesDropped', topic),
    alertOf('queueStalled', group),
    alertOf('queueStalled', { ...group, consumerGroup: 'unowned' }),
    alertOf('queueWithoutReader', group),
    alertFor('removed', 'consumerGone'),
  ];
  assert.deepEqual(
    alerts.map((alert) => applicationOf(alert)?.name ?? null),
    ['billing', 'shop', 'billing', null, null, null],
  );
});

test('a silence covers only what matches all its fields, until its end', () => {
  const covers = (changes: Parameters<typeof silenceOf>[0], wallMs = 1): boolean =>
    silenceOfAlerts([silenceOf(changes)], wallMs)('main/billing', alertFor('billing', 'consumerGone')) !==
    null;
  assert.ok(covers({}) && covers({ alert: 'consumerGone', topic: 'orders', consumerGroup: 'readers' }));
  for (const field of ['application', 'alert', 'topic', 'consumerGroup'])
    assert.equal(covers({ [field]: 'other' }), false, field);
  assert.equal(covers({}, 60_000), false);
});

test('every subject of an application reaches other nodes whole, and has its own id', () => {
  const whole = { kind: 'application', application: 'main/billing' } as const;
  const subjects = [
    whole,
    { ...whole, topic: 'x' },
    { ...whole, consumerGroup: 'x' },
    { ...whole, topic: 'x', consumerGroup: 'x' },
  ];
  const rest = { code: 'deviation', replica: null, message: '', sinceWallMs: 1 };
  const alerts = subjects.map((subject) => ({ ...rest, group: releasedGroup(subject), subject }));
  const message = { type: 'alerts', term: 1, alerts };
  assert.deepEqual(coordinatorMessageSchema.parse(message), message);
  assert.equal(new Set(subjects.map((subject) => alertId('consumerGone', subject))).size, 4);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acknowledgedUntil, gapsOf, type TierView } from '../../src/archive/writing/tier-view.ts';
import type { RouteAnswer } from '../../src/contract/routes.ts';

const NOW_MS = 1_000_000;
const ROUTE = { topic: 'orders', groups: [{ group: 'east' }] } as RouteAnswer;
const FLOW = { topic: 'orders', kind: 'streams', backlog: 5, oldestAgeMs: 300, sampledMsAgo: 20 };

/** Has only the fields of the tier's answers that the archive reads. */
const viewWith = (changed: object) =>
  ({
    cluster: 'default',
    consumerGroup: 'archive',
    askedWallMs: NOW_MS,
    flows: { flows: [FLOW], problems: [] },
    alerts: { alerts: [], stale: false },
    changes: [],
    clients: [{ topics: ['orders'], consumer: { member: 'first', isActive: true } }],
    ...changed,
  }) as unknown as TierView;

test('the complete period ends before the oldest waiting message, and does not grow while the tier cannot tell', () => {
  assert.equal(acknowledgedUntil(viewWith({}), ROUTE), NOW_MS - 320);
  for (const changed of [
    { flows: { flows: [], problems: [] } },
    { flows: { flows: [FLOW], problems: [{ group: 'east' }] } },
    { flows: { flows: [{ ...FLOW, oldestAgeMs: null }], problems: [] } },
    { flows: { flows: [{ ...FLOW, kind: 'ofALaterRelease' }], problems: [] } },
    { alerts: { alerts: [], stale: true } },
    { clients: [] },
  ])
    assert.equal(acknowledgedUntil(viewWith(changed), ROUTE), null, JSON.stringify(changed));
});

test('an alert about lost messages is a gap, unless only another group can have lost them', () => {
  for (const [name, consumerGroup, confirmedWallMs, gaps] of [
    ['messagesDropped', 'archive', NOW_MS, 1],
    ['messagesDropped', 'billing', 0, 0],
    ['messagesDropped', undefined, NOW_MS, 0],
    ['messagesDropped', undefined, 0, 1],
    ['messagesVanished', undefined, NOW_MS, 1],
  ] as const) {
    const subject = { cluster: 'default', topic: 'orders', consumerGroup };
    const view = viewWith({ alerts: { alerts: [{ name, subject, sinceWallMs: NOW_MS }] } });
    assert.equal(gapsOf(view, 'orders', confirmedWallMs).length, gaps, `${name} of ${consumerGroup}`);
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  attemptsOfReport,
  attemptsOfSessions,
  totalAttempts,
  withFailureMeters,
} from '../../../src/governance/topics/attempts.ts';
import type { SessionMember } from '../../../src/governance/topics/samples.ts';

const member = (session: string, total: number): SessionMember => ({
  consumerGroup: 'billing',
  member: 'worker',
  idc: null,
  isPaused: false,
  topics: ['orders'],
  held: [],
  succeededPerSecond: 4,
  ...(total > 0 && { failures: { session, total, meter: [] } }),
});

test("the SDK's failures are the growth of each session's total, so a restart adds none", () => {
  let members: readonly SessionMember[] = [];
  const next = (...listed: SessionMember[]) => {
    members = withFailureMeters(listed, { value: { kind: 'members', members }, ageMs: 15_000 });
    return totalAttempts(attemptsOfSessions(members, 'orders'));
  };
  assert.deepEqual(next(member('a', 900), member('b', 0)), { perSecond: 8, failedPerSecond: 0 });
  assert.deepEqual(next(member('a', 960), member('b', 0)), { perSecond: 12, failedPerSecond: 4 });
  assert.deepEqual(next(member('c', 5_000)), { perSecond: 4, failedPerSecond: 0 });
  assert.deepEqual(attemptsOfSessions(members, 'invoices'), []);
});

test("a stock consumer's retries count for the topics that fail, and for all if none does", () => {
  const shares = (ordersFailed: number) => {
    const attempts = [
      { topic: 'orders', perSecond: 2, failedPerSecond: ordersFailed },
      { topic: 'invoices', perSecond: 100, failedPerSecond: 0 },
      { topic: '%RETRY%billing', perSecond: 2, failedPerSecond: 1 },
    ];
    const report = { subscriptions: [], held: [], cachedMessages: 0, attempts };
    return ['orders', 'invoices', 'other'].map(
      (topic) => totalAttempts(attemptsOfReport(report, topic))?.failedPerSecond,
    );
  };
  assert.deepEqual(shares(2), [3, 0, undefined]);
  assert.deepEqual(shares(0), [1, 1, undefined]);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isSameOutcome } from '../../../src/core/detection/changes.ts';
import { incarnation } from '../../../src/core/primitives/identifiers.ts';
import { answered, masterReport, refused, silent, slaveReport } from './evidence-fixture.ts';

const quietFor = (seconds: number) => answered(slaveReport(1n, { lastReceivedSecondsAgo: seconds }));

test('offsets and answer times are no change; the process, its role, its links and its failures are', () => {
  const usual = answered(masterReport());
  assert.equal(isSameOutcome(usual, answered(masterReport({ offset: 9_000n }), 30), true), true);
  assert.equal(isSameOutcome(silent(300), silent(500), true), true);
  for (const other of [
    answered(masterReport({ incarnation: incarnation('m-2') })),
    answered(masterReport({ role: 'slave' })),
    answered(masterReport({ connectedSlaves: 1 })),
    answered(masterReport({ diskFailure: 'snapshot' })),
    { ...usual, obstacle: { cause: 'certificate', detail: 'expired' } },
    refused,
  ])
    assert.equal(isSameOutcome(usual, other, true), false);
});

test('a link that falls quiet is a change only where the master pings every second', () => {
  assert.equal(isSameOutcome(quietFor(0), quietFor(1), true), true);
  assert.equal(isSameOutcome(quietFor(1), quietFor(2), true), false);
  assert.equal(isSameOutcome(quietFor(2), quietFor(3), true), false);
  assert.equal(isSameOutcome(quietFor(3), quietFor(40), true), true);
  assert.equal(isSameOutcome(quietFor(1), quietFor(9), false), true);
});

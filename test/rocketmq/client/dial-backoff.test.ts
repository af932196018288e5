import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { BrokerAsk, MoveAsk } from '../../../src/core/leader/rocketmq-port.ts';
import { DialBackoff } from '../../../src/rocketmq/client/dial-backoff.ts';

const ADDRESS = 'broker:10911';
const MINUTE_MS = 60_000;

/** Tries at that distance for ten minutes. Returns the connections of the last one. */
function lastMinute(
  backoff: DialBackoff,
  kind: Exclude<BrokerAsk, MoveAsk>['kind'],
  everyMs: number,
): number {
  let connections = 0;
  for (let nowMs = 0; nowMs < 10 * MINUTE_MS; nowMs += everyMs) {
    const end = backoff.begin(ADDRESS, kind, nowMs);
    end?.();
    if (end !== null && nowMs >= 9 * MINUTE_MS) connections += 1;
  }
  return connections;
}

it('slows down for an address that never answered, and not at all once it has', () => {
  const backoff = new DialBackoff();
  assert.deepEqual([lastMinute(backoff, 'probe', 125), lastMinute(backoff, 'changeRole', 125)], [30, 1]);
  backoff.answered(ADDRESS);
  assert.deepEqual([lastMinute(backoff, 'probe', 125), lastMinute(backoff, 'changeRole', 125)], [480, 480]);
});

it('has probes left for a failover after routine ones and a flood of role changes, three at once', () => {
  const backoff = new DialBackoff();
  lastMinute(backoff, 'changeRole', 125);
  assert.equal(lastMinute(backoff, 'probe', 2_500), 24);
  const begun = [1, 2, 3, 4].map(() => backoff.begin(ADDRESS, 'probe', 10 * MINUTE_MS) !== null);
  assert.deepEqual(begun, [true, true, true, false]);
});

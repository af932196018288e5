/** The lease of a member whose event loop is blocked, on a real server. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { systemStandbys } from '../../../src/sdk/lease-standby.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { hang, OWNER, SHORT_LEASE, startStage } from './member-stage.ts';

test('another thread renews the lease while a handler blocks the event loop', async (t) => {
  const { server, join, write, settled } = await startStage(t);
  const renewals = (): number =>
    Number(execFileSync('redis-cli', ['-p', String(server.port), 'HGET', OWNER, 'renewals']));
  const standby = systemStandbys({})();
  let hasRenewed = false;
  const handler = (): void => {
    const before = renewals();
    const untilMs = performance.now() + WAIT_LIMIT_MS;
    while (!hasRenewed && performance.now() < untilMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
      hasRenewed = renewals() >= before + 4 && Number.isFinite(standby.renewedMsAgo());
    }
  };
  await write('report');
  const member = join(
    { handler, times: { ...SHORT_LEASE.times, handlerWaitMs: WAIT_LIMIT_MS } },
    {},
    () => standby,
  );
  await member.sees(1);
  await settled();
  assert.deepEqual([hasRenewed, standby.failure(), member.bodies], [true, null, ['report']]);
});

test('signals are aborted only once the standby has stopped renewing too', async (t) => {
  const { join, write } = await startStage(t);
  let looks = 0;
  let agoMs = 300;
  const renewedMsAgo = (): number => {
    looks += 1;
    return agoMs;
  };
  await write('a');
  const standby = { plan: () => undefined, failure: () => null, renewedMsAgo };
  const member = join({ handler: hang, ...SHORT_LEASE }, {}, () => standby);
  await member.sees(1);
  member.suspend();
  await eventually('its own lease has ended', () => looks >= 3);
  assert.equal(member.seen[0]?.signal.aborted, false);
  agoMs = Number.POSITIVE_INFINITY;
  await eventually('the handler is aborted', () => member.seen[0]?.signal.aborted === true);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { HostState } from '../../src/core/detection/evidence.ts';
import { systemClock, systemTimers } from '../../src/platform/clock.ts';
import {
  failure,
  type OpenConnection,
  openConnection,
  type RedisConnection,
} from '../../src/redis/connections.ts';
import { HostChecks } from '../../src/redis/host-check.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { serverFor } from '../support/redis-group.ts';

function check(
  address: string,
  open: OpenConnection,
  connection: RedisConnection | null,
): Promise<HostState> {
  return new Promise((found) => {
    const ports = { clock: systemClock(), timers: systemTimers, openConnection: open };
    const watch = new HostChecks(ports).watch(address, (host) => {
      if (host !== 'overdue') found(host);
    });
    watch.probed({ kind: 'answeredError', answerMs: 1, error: '' });
    watch.probing(connection);
  });
}

test('a host is gone only if every attempt to connect is lost', async (t) => {
  const server = await serverFor(t);
  server.signal('SIGSTOP');
  const losing = (attempts: number): OpenConnection => {
    let left = attempts;
    return async (settings) => {
      left -= 1;
      return left < 0 ? openConnection(settings) : failure('silent', 'no connection');
    };
  };
  assert.equal(await check(server.address, losing(2), null), 'there');
  assert.equal(await check(server.address, losing(3), null), 'gone');
});

test('a host at a lost site counts as gone without a connection attempt', async () => {
  const ports = { clock: systemClock(), timers: systemTimers, openConnection: () => assert.fail('dialled') };
  const found: string[] = [];
  const watch = new HostChecks(ports).watch('127.0.0.1:1', (state) => found.push(state));
  watch.answered(1);
  watch.setSiteLost(true);
  watch.probing(null);
  await eventually('the probe is overdue', async () => found.length > 0);
  assert.deepEqual(found, ['overdue', 'gone']);
});

test('behind a full listen backlog, the acknowledged probe shows that the host is there', async (t) => {
  const server = await serverFor(t, { config: ['tcp-backlog 1'] });
  const settings = { address: server.address, credentials: null, tls: null, timeoutMs: 100 };
  const probe = await openConnection({ ...settings, timeoutMs: WAIT_LIMIT_MS });
  assert.ok(probe.ok);
  t.after(probe.value.close);
  await probe.value.call(['PING'], WAIT_LIMIT_MS);
  server.signal('SIGSTOP');
  void probe.value.call(['PING'], WAIT_LIMIT_MS);
  await eventually('the backlog is full', async () => {
    const opened = await openConnection(settings);
    if (opened.ok) t.after(opened.value.close);
    return !opened.ok;
  });
  assert.equal(await check(server.address, openConnection, null), 'gone');
  assert.equal(await check(server.address, openConnection, probe.value), 'there');
  // The server reads nothing, so most of these bytes stay unacknowledged.
  void probe.value.call(['ECHO', 'x'.repeat(16_000_000)], WAIT_LIMIT_MS);
  // A connection writes at the end of the tick, and Node 26 would read the kernel's table before that.
  await setImmediate();
  assert.equal(await probe.value.isDelivered?.(), false);
});

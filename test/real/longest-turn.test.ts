/** At the stated limits, no request without a login holds the event loop, which the listeners share with consensus. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { after, type TestContext, test } from 'node:test';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { nodeMetrics } from '../../src/main/metrics.ts';
import { largestNode } from '../http/largest-node.ts';
import { closeListeners, openListener } from '../http/listener-fixture.ts';
import { openListener as openSentinel } from '../sentinel/open-listener.ts';
import { longFile } from '../support/long.ts';
import { systemClock } from '../support/redis-group.ts';
import { countRepeat } from '../support/repeats.ts';

longFile('limits');

/**
 * The goal is 20 ms, and the test prints each figure. On a slow processor one garbage collection takes that long by
 * itself, while an answer that is not built in time slices takes hundreds of milliseconds.
 */
const LONGEST_TURN_MS = 40;
/** A major garbage collection, or code that is not compiled yet, may lengthen a turn of any one attempt. */
const ATTEMPTS = 3;

const node = largestNode();
after(closeListeners);

/** The processor time of this thread, which other processes do not lengthen. */
function threadTimeMs(): number {
  // Asking for the usage makes the kernel bring the figure up to date.
  process.cpuUsage();
  return Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;
}

async function measure(work: () => Promise<unknown>): Promise<{ longestMs: number; totalMs: number }> {
  const beganMs = threadTimeMs();
  let lastMs = beganMs;
  let longestMs = 0;
  const look = (): void => {
    const nowMs = threadTimeMs();
    [lastMs, longestMs] = [nowMs, Math.max(longestMs, nowMs - lastMs)];
  };
  const looking = setInterval(look, 1);
  await work().finally(() => clearInterval(looking));
  look();
  return { longestMs, totalMs: lastMs - beganMs };
}

async function assertShortTurns(t: TestContext, work: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    if (attempt > 1)
      countRepeat('a turn was long, as one is with a major garbage collection or uncompiled code');
    // A listener keeps a large answer until the state changes.
    Object.assign(node.state(), { appliedIndex: node.state().appliedIndex + 1 });
    const { longestMs, totalMs } = await measure(work);
    t.diagnostic(`${t.name}: longest turn ${longestMs.toFixed(1)} ms, of ${totalMs.toFixed(0)} ms`);
    if (longestMs <= LONGEST_TURN_MS) return;
  }
  assert.fail(`each attempt had a turn of more than ${LONGEST_TURN_MS} ms`);
}

/** Reads until the listener closes the connection. The client shares the thread, so it reads little at once and keeps nothing. */
async function exchange(port: number, request: string, begins: RegExp): Promise<void> {
  let head: string | null = null;
  const buffer = Buffer.alloc(64 * 1024);
  const callback = (): boolean => {
    head ??= buffer.toString('latin1', 0, 100);
    setImmediate(() => socket.resume());
    return false;
  };
  const socket = connect({ host: '127.0.0.1', port, onread: { buffer, callback } });
  socket.write(request);
  await once(socket, 'close');
  assert.match(head ?? '', begins);
}

async function httpClient(): Promise<(path: string) => Promise<void>> {
  const metrics = nodeMetrics({ nodeApi: node, peers: () => new Map(), clock: systemClock }).page;
  const { url } = await openListener(node, undefined, undefined, undefined, { metrics });
  const port = Number(new URL(url).port);
  return (path) =>
    exchange(port, `GET ${path} HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n`, /^HTTP\/1.1 200/);
}

test('the node is at the limits', () => {
  const { groups, topics, consumerGroups } = node.state();
  assert.deepEqual(
    [groups.size, topics.size, consumerGroups.size],
    [LIMITS.groups, LIMITS.topics, LIMITS.consumerGroups],
  );
  assert.equal(node.serverHealth().filter(({ state }) => state === 'up').length, 3 * LIMITS.groups);
});

for (const path of [
  '/metrics',
  '/v1/status',
  '/v1/groups',
  '/v1/groups/orders-0001',
  '/v1/topics',
  '/v1/topics?limit=5000&after=default/topic-5',
  '/v1/consumer-groups',
  '/v1/history',
])
  test(`GET ${path}`, async (t) => {
    const get = await httpClient();
    await assertShortTurns(t, () => get(path));
  });

test('a hundred requests for the status at once', async (t) => {
  const get = await httpClient();
  await assertShortTurns(t, async () => {
    const requests: Promise<void>[] = [];
    for (let count = 0; count < 100; count += 1) {
      requests.push(get('/v1/status'));
      await new Promise(setImmediate);
    }
    await Promise.all(requests);
  });
});

for (const command of [
  'SENTINEL MASTERS',
  'SENTINEL REPLICAS orders-0001',
  'SENTINEL INFO-CACHE',
  'INFO',
  'ROLE',
])
  test(command, async (t) => {
    const { port } = await openSentinel(t, [], undefined, node);
    await assertShortTurns(t, () => exchange(port, `${command}\r\nQUIT\r\n`, /^[*$][1-9]/));
  });

/** Retention and delays on a real master whose wall clock jumps, while the nodes' time stays right. */
import assert from 'node:assert/strict';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { delayedKey, SCHEDULE_SCRIPT } from '../../src/core/streams/delayed.ts';
import { MAINTENANCE_TIMING } from '../../src/governance/brokers/streams/limits.ts';
import { clockLibrary } from '../faults/specials.ts';
import { queue, readUpTo, streamsFixture } from '../governance/brokers/streams/fixture.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { LOOPBACK } from '../support/machine.ts';

longFile('operations');

const HOUR_MS = 3_600_000;

async function withClock(t: TestContext, aheadHours: number) {
  const folder = mkdtempSync(join(tmpdir(), 'pollux-clock-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, 'clock');
  const jumpTo = (hours: number): void => {
    writeFileSync(`${file}.new`, `${hours < 0 ? '' : '+'}${hours}h\n`);
    renameSync(`${file}.new`, file);
  };
  jumpTo(aheadHours);
  const library =
    clockLibrary() ?? assert.fail('there is no libfaketime (Debian: apt-get install libfaketime)');
  // The server's own allocator does not start under the library, so that of the C library goes before it.
  const faked = ['env', `LD_PRELOAD=${library} libc.so.6`, `FAKETIME_TIMESTAMP_FILE=${file}`];
  const settings = ['FAKETIME_NO_CACHE=1', 'FAKETIME_DONT_FAKE_MONOTONIC=1'];
  const fixture = await streamsFixture(t, [], {
    ...LOOPBACK,
    command: (line) => [...faked, ...settings, ...line],
  });
  const { a, rounds, time } = fixture;
  return {
    ...fixture,
    jumpTo,
    delay: (name: string, ms: number) =>
      a.eval(SCHEDULE_SCRIPT, 1, delayedKey('default'), ms, queue(1), 'id', name, 'delay', ms),
    /** The whole hours until each waiting message is due, by the master's clock. */
    hoursLeft: async (): Promise<number[]> => {
      const [seconds] = await a.time();
      const flat = await a.zrange(delayedKey('default'), 0, '-1', 'WITHSCORES');
      const scores = flat.filter((_, at) => at % 2 === 1);
      return scores.map((score) => Math.round((Number(score) / 1_000 - Number(seconds) * 1_000) / HOUR_MS));
    },
    /** Gives a limit every chance to drop messages. */
    outlastNotice: async (): Promise<void> => {
      await rounds();
      time.nowMs += MAINTENANCE_TIMING.noticeMs;
      await rounds();
    },
  };
}

for (const [from, to] of [
  [0, 2],
  [0, -2],
  [-2, 0],
  [2, 0],
] as const) {
  it(`a jump from ${from} h to ${to} h drops nothing young, and keeps every delay`, async (t) => {
    const { a, start, retain, rounds, jumpTo, delay, hoursLeft, outlastNotice } = await withClock(t, from);
    retain({ maxAgeMs: HOUR_MS });
    const add = async (number: number): Promise<void> => {
      await a.xadd(queue(number), '*', 'body', 'acknowledged');
      await readUpTo(a, queue(number), 'billing', '$');
      await a.xadd(queue(number), '*', 'body', 'unread');
      await delay(`message-${number}`, HOUR_MS);
    };
    await add(0);
    const stop = start();
    await rounds();
    jumpTo(to);
    await add(2);
    await outlastNotice();
    await stop();
    start();
    await outlastNotice();
    assert.deepEqual(await Promise.all([0, 1, 2].map((number) => a.xlen(queue(number)))), [2, 0, 2]);
    await eventually('both wait for an hour', async () => assert.deepEqual(await hoursLeft(), [1, 1]));
    await delay('soon', 50);
    await eventually('a short delay ends', async () => assert.equal(await a.xlen(queue(1)), 1));
  });
}

it('an id from the future ends neither trimming nor a limit', async (t) => {
  const { a, start, retain, rounds, alert, time } = await withClock(t, 0);
  const holds = (length: number) =>
    eventually(`${length} are left`, async () => assert.equal(await a.xlen(queue(0)), length));
  await a.xadd(queue(0), `${Date.now() + 9_000 * HOUR_MS}-0`, 'body', 'x'.repeat(50_000));
  await readUpTo(a, queue(0), 'billing', '$');
  start();
  await rounds();
  await holds(1);
  retain({ maxBytes: 20_000 });
  await holds(0);

  await a.xadd(queue(0), '*', 'body', 'acknowledged');
  await a.xgroup('SETID', queue(0), 'billing', '$');
  await a.xadd(queue(0), '*', 'body', 'unread');
  retain({ keepAcknowledgedMs: 200 });
  await holds(1);

  retain({ maxAgeMs: 300 });
  await alert('retentionNearLimit', /age limit/);
  time.nowMs += MAINTENANCE_TIMING.noticeMs;
  await holds(0);
});

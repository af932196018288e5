import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { accepted, type Result, refused } from '../../src/core/primitives/refusal.ts';
import type { SessionAssignment, SessionReport } from '../../src/core/streams/session-messages.ts';
import { polluxVersion } from '../../src/main/version.ts';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import type { TimePort } from '../../src/sdk/ports.ts';
import { ClientMeter, SDK_VERSION, Session } from '../../src/sdk/session.ts';
import { producerOrders } from './fake-node.ts';

type Asked = SessionReport & {
  readonly atMs: number;
  readonly signal: AbortSignal;
  resolve(answer: Result<SessionAssignment>): void;
};

/** A session whose first report is under way. Time moves only from timer to timer. */
function startSession() {
  const clock = { nowMs: 0 };
  const timers = new Map<() => void, number>();
  const asked: Asked[] = [];
  const heard: string[] = [];
  const time: TimePort = {
    now: () => ({ monotonicMs: clock.nowMs, wallMs: clock.nowMs }),
    random: () => 0,
    after: (delayMs, action) => {
      timers.set(action, clock.nowMs + delayMs);
      return () => timers.delete(action);
    },
  };
  const session = new Session(
    {
      application: 'shop',
      idc: null,
      describe: () => ({ topics: [], consumer: null }),
      diagnose: () => ({ lacksPackages: ['kafka'] }),
      onAssignment: () => undefined,
      onRefusal: ({ message }) => heard.push(message),
      onProblem: ({ message }) => heard.push(message),
    },
    {
      time,
      tier: {
        report: (report, signal) =>
          new Promise((resolve) => asked.push({ ...report, atMs: clock.nowMs, signal, resolve })),
      },
    },
  );
  const runTimers = (): void => {
    for (const [action, atMs] of timers) {
      timers.delete(action);
      clock.nowMs = atMs;
      action();
    }
  };
  const answer = async (result: Result<SessionAssignment>): Promise<void> => {
    asked.at(-1)?.resolve(result);
    await settled();
    runTimers();
  };
  const order = (changes: Partial<SessionAssignment> = {}) =>
    answer(accepted(producerOrders({ wallMs: clock.nowMs, ...changes })));
  session.start();
  runTimers();
  return { session, clock, asked, heard, runTimers, answer, order };
}

test('a session reports the version of the package', () => assert.equal(SDK_VERSION, polluxVersion()));

test('news cut a held report short, and wait for one that is not held', async () => {
  const { session, asked, order, runTimers } = startSession();
  await order();
  for (let times = 0; times < 3; times += 1) {
    session.reportNow();
    runTimers();
  }
  await order({ orders: '2' });
  assert.deepEqual(
    asked.map(
      ({ sequence, holdMs, ordersSeen, signal }) => `${sequence} ${holdMs} ${ordersSeen} ${signal.aborted}`,
    ),
    ['1 0 null false', '2 1500 1 true', '3 0 1 false', '4 0 2 false'],
  );
});

test('pauses grow while reports fail, and a tier that holds nothing is not flooded', async () => {
  const { asked, answer, order } = startSession();
  for (let times = 0; times < 8; times += 1) await answer(refused('noLeader', ''));
  await order();
  await order();
  await answer(refused('noLeader', ''));
  assert.deepEqual(
    asked.slice(1).map(({ atMs }, before) => atMs - (asked[before]?.atMs ?? 0)),
    [25, 50, 100, 200, 400, 800, 1_000, 1_000, 0, 500, 25],
  );
});

test('the refusal of a node that does not know a field of the report names the upgrade step', async () => {
  const { heard, answer } = startSession();
  const unknown = { field: 'lacksPackages', expected: 'no field of that name' };
  await answer(refused('invalidRequest', 'Unknown field.', unknown));
  await answer(refused('invalidRequest', 'Wrong IDC.', { field: 'idc', expected: 'a name' }));
  assert.match(heard[0] ?? '', /^Unknown field\. .*0\.6\.0 or newer.*`pollux tier upgrade finish`/);
  assert.equal(heard[1], 'Wrong IDC.');
});

test('leaving does not wait for a silent tier, and nothing follows it', async () => {
  const { session, asked, clock, runTimers, order } = startSession();
  const left = session.leave();
  runTimers();
  await left;
  session.reportNow();
  await order();
  assert.equal(clock.nowMs, SDK_LIMITS.leaveMs);
  assert.deepEqual(
    asked.map(({ isLeaving }) => isLeaving),
    [false, true],
  );
});

test('clock skew is told once each time that it appears, and a slow answer is none', async () => {
  const { clock, heard, order } = startSession();
  clock.nowMs = 3_600_000;
  await order({ wallMs: 1_800_000 });
  for (const offsetMs of [60_000, 70_000, 0, -9_000]) await order({ wallMs: clock.nowMs + offsetMs });
  assert.deepEqual(
    heard.map((text) => /\d+ s \w+/.exec(text)?.[0]),
    ['60 s behind', '9 s ahead'],
  );
});

test('a bucket includes its bound, and the last one has none', () => {
  const meter = new ClientMeter();
  for (const bytes of [64, 65, 1e6]) meter.record('succeeded', 0, bytes);
  assert.deepEqual(meter.read().sizeBytes, [1, 1, 0, 0, 0, 0, 0, 1]);
  assert.equal(meter.read().durationMs[0], 3);
});

test('every report is complete, also the first one and one after a refusal', async () => {
  const { asked, answer } = startSession();
  await answer(refused('noLeader', ''));
  const complete = [['kafka'], [], 0];
  assert.deepEqual(
    asked.map(({ lacksPackages, rates, measures }) => [lacksPackages, rates, measures.slow]),
    [complete, complete],
  );
});

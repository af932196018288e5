import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alertId } from '../../../src/core/alerts/board.ts';
import type { Bounds } from '../../../src/core/state/applications/application.ts';
import { Traffic } from '../topics/flows/fixture.ts';

type Case = readonly [alert: string, bounds: Bounds, provoke: (traffic: Traffic) => unknown, message: RegExp];

/** Each bound is passed within 15 s of the provocation. */
const CASES: readonly Case[] = [
  ['backlogTooLarge', { backlog: 20 }, (one) => one.set({ reads: 1 }), /Cause: slower than production/],
  ['backlogTooOld', { ageMs: 10_000 }, (one) => one.set({ reads: 0 }), /Cause: its reader is stuck/],
  [
    'consumptionStopped',
    { consumptionIdleMs: 9_000 },
    (one) => one.set({ reads: 0 }),
    /acknowledged nothing/,
  ],
  ['consumerGone', { consumerGoneMs: 9_000 }, (one) => one.stopConsumers(), /Cause: nobody reads the queue/],
  [
    'productionStopped',
    { productionIdleMs: 10_000 },
    (one) => one.set({ writes: 0 }),
    /Nothing has been written/,
  ],
  ['tooFewMembers', { minMembers: 1 }, (one) => one.stopConsumers(), /0 members, and should have at least 1/],
  ['productionSurge', { surgePerSecond: 20 }, (one) => one.set({ writes: 50 }), /surged from .* to 100\/s/],
  ['deadLettersFound', { deadLetters: 0 }, (one) => Object.assign(one, { deadLetters: 1 }), /1 dead letter/],
  ['delayedOverdue', { overdueMs: 10_000 }, (one) => Object.assign(one, { overdueMs: 20_000 }), /overdue/],
  [
    'queuesUnbalanced',
    { imbalance: 4 },
    (one) => {
      one.queues[1].writes = 30;
      one.hotKey = { queue: 1, key: 'customer-0' };
    },
    /queue 1 on orders-a .* have one key, which the following command shows\. See: pollux flows/,
  ],
];

const idsOf = ({ alerts }: Traffic): string[] => alerts.map(({ name, subject }) => alertId(name, subject));

for (const [alert, bounds, provoke, message] of CASES)
  test(`${alert} is raised within 35 s of its bound, outlasts an election, and is cleared after the repair`, () => {
    const traffic = new Traffic('S4', bounds);
    assert.deepEqual([...traffic.everRaised], []);
    provoke(traffic);
    assert.deepEqual(traffic.run(50).raised, [alert]);
    assert.match(traffic.alerts[0]?.message ?? '', message);
    const ids = idsOf(traffic);
    assert.deepEqual(idsOf(traffic.elect(ids).run(1)), ids);
    Object.assign(traffic.startConsumers().set({ writes: 2 }), {
      deadLetters: 0,
      overdueMs: 0,
      hotKey: null,
    });
    assert.deepEqual(traffic.run(45).raised, []);
  });

test('an alert carries the cause that its message names, also after the cause has changed', () => {
  const traffic = new Traffic('S4', {
    backlog: 20,
    ageMs: 10_000,
    consumptionIdleMs: 9_000,
    consumerGoneMs: 9_000,
  });
  const causes = () =>
    Object.fromEntries(traffic.alerts.map(({ name, backlogCause }) => [name, backlogCause]));
  traffic.set({ reads: 1 });
  for (let second = 0; second < 60 && traffic.raised.length === 0; second += 1) traffic.run(1);
  assert.deepEqual(causes(), { backlogTooLarge: 'slow' });
  traffic.set({ reads: 0 }).run(50);
  assert.deepEqual(causes(), {
    backlogTooLarge: 'stuck',
    backlogTooOld: 'stuck',
    consumptionStopped: 'stuck',
  });
  traffic.stopConsumers().run(50);
  assert.deepEqual(Object.values(causes()), Array(4).fill('noReader'));
});

test('class S4 hears nothing by default, and S1 hears of one incident once', () => {
  assert.deepEqual([...new Traffic('S4').stopConsumers().run(600).everRaised], []);
  assert.deepEqual([...new Traffic('S1').stopConsumers().run(600).everRaised], ['consumerGone']);
});

test('a restart of all consumers, and a short burst, raise nothing', () => {
  const traffic = new Traffic('S1', { backlog: 500 }).stopConsumers().run(40).startConsumers().run(30);
  assert.deepEqual([...traffic.set({ writes: 300 }).run(5).set({ writes: 2 }).run(60).everRaised], []);
});

test('the backlog of a pause raises nothing while it shrinks, but does if it stays', () => {
  const afterPause = (reads: number): string[] => {
    const traffic = new Traffic('S1');
    traffic.isPaused = true;
    traffic.run(300).isPaused = false;
    return [...traffic.set({ reads }).run(120).everRaised];
  };
  assert.deepEqual(afterPause(4), []);
  assert.deepEqual(afterPause(1), ['backlogTooOld']);
});

test('an outage of the master is not taken for stopped producers', () => {
  const traffic = new Traffic('S1', { productionIdleMs: 10_000 });
  traffic.problem = 'connection refused';
  Object.assign(traffic.set({ writes: 0 }).run(120), { problem: null, master: 'server-2' });
  assert.deepEqual([...traffic.run(15).set({ writes: 2 }).run(60).everRaised], []);
});

test('a failed sample of one of two masters does not restart the confirmation of an alert', () => {
  const traffic = new Traffic('S4', { imbalance: 4 });
  traffic.hasIdleMaster = true;
  traffic.run(20).queues[1].writes = 30;
  traffic.run(10).problem = 'timed out';
  traffic.run(5).problem = null;
  assert.deepEqual(traffic.run(10).raised, ['queuesUnbalanced']);
});

test('during a long outage of one of two masters, two short bursts at the other confirm no alert', () => {
  const traffic = new Traffic('S4', { imbalance: 4 });
  traffic.hasIdleMaster = true;
  traffic.run(20).idleMasterProblem = 'connection refused';
  for (const _burst of [1, 2]) {
    traffic.run(60).queues[1].writes = 30;
    traffic.run(5).set({ writes: 2 });
  }
  assert.deepEqual([...traffic.run(10).everRaised], []);
});

test('a raised alert outlasts an outage of the master', () => {
  const traffic = new Traffic('S4', { backlog: 20 }).stopConsumers().run(50);
  traffic.problem = 'connection refused';
  assert.deepEqual(traffic.run(300).raised, ['backlogTooLarge']);
});

test('the backlog of a rewind raises nothing while it shrinks, but does if it stays', () => {
  const afterRewind = (reads: number): string[] => {
    const traffic = new Traffic('S1').run(300);
    for (const { waiting } of traffic.queues) waiting.unshift(...Array<number>(500).fill(1_000_000));
    return [...traffic.set({ reads }).run(120).everRaised];
  };
  assert.deepEqual(afterRewind(4), []);
  assert.deepEqual(afterRewind(1), ['backlogTooOld']);
});

test('an alert about too many writes recommends the command that lists stock producers, where one does', () => {
  const adviceOn = (kind: Traffic['kind']): string => {
    const traffic = Object.assign(new Traffic('S4', { surgePerSecond: 20 }), { kind });
    return traffic.set({ writes: 50 }).run(50).alerts[0]?.message ?? '';
  };
  assert.match(adviceOn('kafka'), /stock producers with: pollux topic show orders --details/);
  assert.match(adviceOn('streams'), /CLIENT LIST/);
});

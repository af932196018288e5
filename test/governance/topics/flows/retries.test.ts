import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Traffic } from './fixture.ts';

const EMPTY = { backlog: 0, oldestAgeMs: null } as const;

test('a group that fails every message once does not keep up, although it has no backlog', () => {
  const traffic = new Traffic('S1');
  assert.equal(traffic.flow.retries, undefined);
  traffic.attempts = { perSecond: 8, failedPerSecond: 4 };
  const { cause, isRetrying, causeText, backlog, history } = traffic.run(120).flow;
  assert.deepEqual(
    [cause, isRetrying, backlog, causeText],
    ['slow', true, 0, 'retrying failed messages (50 % of attempts fail, 4/s)'],
  );
  assert.deepEqual([history[0]?.isRetrying, history.at(-1)?.isRetrying], [undefined, true]);
  assert.deepEqual([...traffic.everRaised], []);
  assert.equal(traffic.loseIdcA().run(5).flow.isRetrying, true, 'a lost IDC does not hide it');
});

test('a few failures are shown, but are no cause', () => {
  const traffic = new Traffic();
  traffic.attempts = { perSecond: 4, failedPerSecond: 0.2 };
  const { causeText, retries } = traffic.run(10).flow;
  assert.equal(causeText, 'keeping up');
  assert.deepEqual(retries, { failedPerSecond: 0.2, failedShare: 0.05, due: null, oldestAgeMs: null });
});

test("without the members' counts, the growth of the retry topic shows the failures", () => {
  const traffic = new Traffic();
  traffic.retryQueue = (seconds) => ({ written: 4 * seconds, done: 8 * seconds, ...EMPTY });
  assert.equal(
    traffic.run(20).flow.causeText,
    'retrying failed messages (50 % of attempts fail, 4/s; 0 retries due)',
  );
  traffic.retryQueue = (seconds) => ({ written: 0, done: 4 * seconds, ...EMPTY });
  assert.equal(traffic.run(25).flow.causeText, 'keeping up');
});

test('retries that stay unread are a cause, although nothing fails any more', () => {
  const traffic = new Traffic();
  traffic.attempts = { perSecond: 4, failedPerSecond: 0 };
  traffic.retryQueue = () => ({ written: 3, done: 0, backlog: 3, oldestAgeMs: 40_000 });
  assert.equal(traffic.run(10).flow.cause, 'none');
  traffic.retryQueue = () => ({ written: 3, done: 0, backlog: 3, oldestAgeMs: 60_000 });
  assert.match(
    traffic.run(10).flow.causeText,
    /^retrying failed messages \(no attempt fails; 3 retries due, the oldest/,
  );
});

test('a backlog that shrinks because its messages fail is not shown as catching up', () => {
  const traffic = new Traffic().set({ reads: 0 }).run(120).set({ reads: 4 });
  assert.equal(traffic.run(30).flow.cause, 'catchingUp');
  traffic.attempts = { perSecond: 8, failedPerSecond: 8 };
  const { causeText, timeToZeroMs } = traffic.run(10).flow;
  assert.deepEqual(
    [causeText, timeToZeroMs],
    ['retrying failed messages (100 % of attempts fail, 8/s)', null],
  );
});

test("a stuck reader stays the cause, with the handler's failures as evidence", () => {
  const traffic = new Traffic().set({ reads: 0 });
  traffic.attempts = { perSecond: 2, failedPerSecond: 2 };
  const { causeText, isRetrying } = traffic.run(30).flow;
  assert.match(causeText, /^its reader is stuck \(nothing acknowledged .*; 100 % of attempts fail, 2\/s\)$/);
  assert.equal(isRetrying, undefined);
});

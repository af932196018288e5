import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Traffic } from './fixture.ts';

test('a group that keeps up has both speeds and no backlog', () => {
  const { cause, backlog, writtenPerSecond, consumedPerSecond } = new Traffic().flow;
  assert.deepEqual([cause, backlog, writtenPerSecond, consumedPerSecond], ['none', 0, 4, 4]);
});

test('a group without members has no reader', () => {
  const { causeText, backlog, oldestAgeMs } = new Traffic().stopConsumers().run(10).flow;
  assert.equal(causeText, 'nobody reads the queue (the consumer group has no member)');
  assert.deepEqual([backlog, oldestAgeMs], [40, 9_000]);
});

test('one queue that no member holds decides the cause, and is named', () => {
  const traffic = new Traffic();
  Object.assign(traffic.queues[1], { reads: 0, readers: [] });
  const { causeText, queues } = traffic.run(10).flow;
  assert.match(causeText, /^nobody reads the queue \(no member holds queue 1 on orders-a/);
  assert.deepEqual(
    queues.map(({ cause }) => cause),
    ['none', 'noReader'],
  );
});

test('a reader that acknowledges nothing is stuck, and is named', () => {
  assert.match(
    new Traffic().set({ reads: 0 }).run(20).flow.causeText,
    /^its reader is stuck .*held by worker-1/,
  );
});

test('a queue is not stuck while its reader works off another one, but is afterwards', () => {
  const traffic = new Traffic().set({ reads: 0 }).run(100);
  traffic.queues[0].reads = 7;
  assert.equal(traffic.run(25).flow.cause, 'catchingUp');
  assert.equal(traffic.run(30).flow.cause, 'stuck');
});

test('a slow reader has no time to zero, and one that catches up has the true one', () => {
  const traffic = new Traffic().set({ reads: 1 }).run(100);
  assert.deepEqual([traffic.flow.cause, traffic.flow.timeToZeroMs], ['slow', null]);
  traffic.set({ reads: 4 }).run(20);
  assert.deepEqual([traffic.flow.cause, traffic.flow.timeToZeroMs], ['catchingUp', 30_000]);
  assert.equal(traffic.run(30).flow.backlog, 0);
});

test('a paused group is not stuck, neither during the pause nor right after it', () => {
  const traffic = new Traffic();
  traffic.isPaused = true;
  assert.equal(traffic.run(60).flow.cause, 'paused');
  traffic.isPaused = false;
  assert.notEqual(traffic.set({ reads: 0 }).run(5).flow.cause, 'stuck');
});

test('a master that cannot be sampled makes the cause unknown, and is listed as a problem', () => {
  const traffic = new Traffic();
  traffic.problem = 'connection refused';
  assert.equal(traffic.run(5).flow.causeText, 'unknown (no current sample of orders-a)');
  assert.deepEqual(traffic.views.flowList({ limit: 10 }).problems, [
    { cluster: 'main', group: 'orders-a', message: 'connection refused' },
  ]);
});

test("a new master's counters do not count as traffic", () => {
  const traffic = new Traffic();
  traffic.master = 'server-2';
  const { cause, writtenPerSecond, consumedPerSecond } = traffic.set({ written: 1_000_000 }).run(10).flow;
  assert.deepEqual([cause, writtenPerSecond, consumedPerSecond], ['none', 4, 4]);
});

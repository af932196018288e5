import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Traffic } from './fixture.ts';

const BOUNDS = { consumptionIdleMs: 20_000, ageMs: 20_000, backlog: 150 };
const stockConsumer = (): Traffic =>
  Object.assign(new Traffic('S4', BOUNDS), { commitsInBatches: true }).run(5);

/**
 * Simulates a consumer that commits `messages` messages in each queue every 100 s. Returns the backlog causes and the
 * alerts that appeared meanwhile.
 */
function commitRarely(traffic: Traffic, messages: number, commits: number): string[] {
  const seen = new Set<string>();
  for (let second = 1; second <= 100 * commits; second += 1) {
    traffic.set({ reads: second % 100 === 0 ? messages : 0 }).run(1);
    seen.add([traffic.flow.cause, ...traffic.raised].join(' '));
  }
  return [...seen];
}

test('a fast consumer that commits every 100 s keeps up, and raises nothing', () => {
  assert.deepEqual(commitRarely(stockConsumer(), 1_000, 15), ['none']);
  assert.match(commitRarely(new Traffic('S4', BOUNDS), 1_000, 2).join(), /stuck consumptionStopped/);
});

test('a slow one is slower than production, at its true rate, and its alerts stay', () => {
  const traffic = stockConsumer();
  commitRarely(traffic, 50, 2);
  assert.match(commitRarely(traffic, 50, 12).join(), /^slow backlogTooOld[^,]*$/);
  assert.equal(traffic.flow.consumedPerSecond, 1);
});

test('one that stops is stuck after twice its usual time between commits', () => {
  const rare = stockConsumer();
  commitRarely(rare, 1_000, 11);
  assert.equal(rare.set({ reads: 0 }).run(190).flow.cause, 'none');
  assert.equal(rare.run(30).flow.cause, 'stuck');
  assert.ok(rare.run(30).raised.includes('consumptionStopped'));
  assert.equal(stockConsumer().run(60).set({ reads: 0 }).run(20).flow.cause, 'stuck');
});

test('a pause makes no commit overdue, neither while it lasts nor after it', () => {
  const traffic = stockConsumer();
  commitRarely(traffic, 1_000, 3);
  traffic.isPaused = true;
  assert.equal(traffic.set({ reads: 0 }).run(600).flow.consumedPerSecond, 0);
  assert.deepEqual(traffic.raised, []);
  traffic.isPaused = false;
  assert.deepEqual(commitRarely(traffic.run(5), 1_000, 2), ['none', 'catchingUp']);
});

test('a member that works on one queue at a time is counted once', () => {
  for (const commitEveryS of [1, 5, 20, 60]) {
    const traffic = stockConsumer().set({ writes: 10 });
    const rates = new Set<string | undefined>();
    for (let second = 1; second <= 600; second += 1) {
      const turn = Math.floor(second / 120) % 2;
      for (const [number, queue] of traffic.queues.entries())
        queue.reads = number === turn && second % commitEveryS === 0 ? 5 * commitEveryS : 0;
      traffic.run(1);
      if (second > 120) rates.add(traffic.flow.consumedPerSecond?.toFixed(1));
    }
    assert.deepEqual([...rates], ['5.0'], `a commit every ${commitEveryS} s`);
    assert.equal(traffic.set({ reads: 0 }).run(400).flow.consumedPerSecond, 0);
  }
});

test("one member's frequent commits do not cut the intervals of another", () => {
  const traffic = stockConsumer();
  const [, rare] = traffic.queues;
  rare.readers = [{ member: 'worker-2', idc: 'idc-a' }];
  for (let second = 1; second <= 300; second += 1) {
    rare.reads = second % 60 === 0 ? 1_000 : 0;
    traffic.run(1);
    if (second > 120) assert.equal(traffic.flow.consumedPerSecond, 4);
  }
});

test("the rates of clients that work in bursts add up to the clients' own counts", () => {
  for (const traffic of [new Traffic(), stockConsumer()]) {
    traffic.set({ writes: 0, reads: 20 }).run(30);
    let written = 0;
    let consumed = 0;
    for (let second = 0; second < 300; second += 1) {
      const { flow } = traffic.set({ writes: second % 60 === 0 ? 300 : 0 }).run(1);
      written += flow.writtenPerSecond ?? 0;
      consumed += flow.consumedPerSecond ?? 0;
    }
    assert.deepEqual([Math.round(written), Math.round(consumed)], [3_000, 3_000]);
  }
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import { Pacer, Pacers } from '../../src/sdk/pacer.ts';
import { SendQueue, type Turn } from '../../src/sdk/send-queue.ts';

const ignore = (): void => undefined;
const shareOf = (perSecond: number, isLimit = true) => ({ name: 'paid', perSecond, isLimit });

describe('a pacer', () => {
  it('lets its share pass, and reports that it is held back', () => {
    const pacer = new Pacer(ignore);
    pacer.setShare(shareOf(250), 0);
    let passed = 0;
    for (let nowMs = 0; nowMs <= 2_000; nowMs += 10)
      for (; pacer.waitMs(nowMs) === 0; passed += 1) pacer.take(1);
    assert.equal(passed, 500);
    assert.equal(pacer.use(2_000)?.isHeldBack, true);
  });

  it('keeps a limit without the tier, but ends smoothing', () => {
    const pacers = new Pacers(ignore);
    const limited = pacers.of('paid');
    const smoothed = pacers.of('surging');
    pacers.apply([shareOf(5), { ...shareOf(5, false), name: 'surging' }], 0);
    pacers.withoutTier(SDK_LIMITS.rates.smoothingWithoutTierMs);
    assert.deepEqual([limited.share, smoothed.share], [shareOf(5), null]);
  });
});

describe('the sends that wait', () => {
  /** A queue that has earned nothing of its share yet. */
  function exhausted(perSecond: number): SendQueue {
    const pacer = new Pacer(ignore);
    const queue = new SendQueue('paid', pacer);
    pacer.setShare(shareOf(perSecond), performance.now());
    queue.settle(true);
    return queue;
  }
  const turn = (changes: Partial<Turn> = {}): Turn => ({
    messages: 1,
    untilMs: Number.POSITIVE_INFINITY,
    waits: true,
    signal: undefined,
    ...changes,
  });

  it('pass in order, and no later send overtakes them', async () => {
    const queue = exhausted(20);
    const order: number[] = [];
    const waiting = [1, 2, 3].map((nth) => queue.wait(turn()).then(() => order.push(nth)));
    assert.equal(queue.passes(1, performance.now() + 60_000), false);
    await Promise.all(waiting);
    assert.deepEqual(order, [1, 2, 3]);
  });

  it('are refused if they may not wait or are late, and end with an abort or the producer', async () => {
    const queue = exhausted(0.001);
    for (const changes of [{ waits: false }, { untilMs: performance.now() + 20 }])
      assert.match(JSON.stringify(await queue.wait(turn(changes))), /rateLimited/);
    const abort = new AbortController();
    const ends = [queue.wait(turn({ signal: abort.signal })), queue.wait(turn())];
    abort.abort();
    queue.close();
    assert.deepEqual(await Promise.all(ends), ['aborted', 'closed']);
  });

  it("keep to the leader's share when a later route or a failed report arrives", () => {
    const queue = exhausted(0.001);
    queue.settle(false);
    queue.noteLimit(1_000, performance.now());
    assert.equal(queue.passes(1, performance.now()), false);
  });

  it('are none before the route is known, and few before the leader has said whether the topic is smoothed', () => {
    const queue = new SendQueue('paid', new Pacer(ignore));
    assert.deepEqual([queue.passes(1, 0), queue.passes(1, 60_000)], [false, false]);
    queue.noteLimit(null, 0);
    assert.deepEqual([queue.passes(SDK_LIMITS.rates.firstMessages, 1), queue.passes(1, 2)], [true, false]);
    queue.settle(true);
    assert.equal(queue.passes(1, 3), true);
  });
});

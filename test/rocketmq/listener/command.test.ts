import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { CURRENT_TIMEOUT_MS, CurrentGate, Parsing, Turns } from '../../../src/rocketmq/listener/command.ts';

describe('turns', () => {
  it('runs what has the same key one after the other, whatever becomes of it, and the rest at once', async () => {
    const turns = new Turns();
    const log: string[] = [];
    const steps = new Map<string, () => void>();
    const run =
      (name: string, fails = false) =>
      async (): Promise<string> => {
        log.push(`${name} begins`);
        await new Promise<void>((resolve) => steps.set(name, resolve));
        log.push(`${name} ends`);
        if (fails) throw new Error(name);
        return name;
      };
    const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
    const first = turns.inTurn('a', run('first', true));
    const second = turns.inTurn('a', run('second'));
    const other = turns.inTurn('b', run('other'));
    await settle();
    assert.deepEqual(log, ['first begins', 'other begins']);
    steps.get('first')?.();
    await assert.rejects(async () => first, /first/);
    await settle();
    assert.deepEqual(log, ['first begins', 'other begins', 'first ends', 'second begins']);
    steps.get('second')?.();
    steps.get('other')?.();
    assert.deepEqual(await Promise.all([second, other]), ['second', 'other']);
  });

  it('gives a result at once unless an earlier task of the key is under way', async () => {
    const turns = new Turns();
    assert.equal(
      turns.inTurn('a', () => 1),
      1,
    );
    const slow = turns.inTurn('a', async () => 2);
    const behind = turns.inTurn('a', () => 3);
    assert.ok(behind instanceof Promise);
    assert.deepEqual([await slow, await behind], [2, 3]);
    assert.equal(
      turns.inTurn('a', () => 4),
      4,
    );
  });
});

describe('parsing', () => {
  it('lets the node do other work between two bodies that follow each other closely, and only then', async () => {
    let nowMs = 0;
    const log: string[] = [];
    const parsing = new Parsing(
      { now: () => ({ monotonicMs: nowMs, wallMs: nowMs }) },
      {
        after: (_delayMs, action) => {
          log.push('other work');
          action();
          return () => undefined;
        },
      },
    );
    const parse = (body: string) =>
      parsing.inTurn(() => {
        log.push(body);
        nowMs += 10;
      });
    await Promise.all([parse('first'), parse('second')]);
    nowMs += 10;
    await parse('later');
    assert.deepEqual(log, ['first', 'other work', 'second', 'later']);
  });
});

describe('current gate', () => {
  /** Time that passes by hand. */
  function gateAt() {
    const at = { nowMs: 0, current: false };
    let timers: { dueMs: number; action: () => void }[] = [];
    const gate = new CurrentGate(
      { isCurrent: () => at.current },
      { now: () => ({ monotonicMs: at.nowMs, wallMs: at.nowMs }) },
      {
        after: (delayMs, action) => {
          timers.push({ dueMs: at.nowMs + delayMs, action });
          return () => undefined;
        },
      },
    );
    const pass = async (forMs: number): Promise<void> => {
      const untilMs = at.nowMs + forMs;
      for (;;) {
        const next = timers.filter(({ dueMs }) => dueMs <= untilMs).sort((a, b) => a.dueMs - b.dueMs)[0];
        if (next === undefined) break;
        timers = timers.filter((timer) => timer !== next);
        at.nowMs = next.dueMs;
        next.action();
        await Promise.resolve();
      }
      at.nowMs = untilMs;
    };
    return { gate, at, pass, timersLeft: () => timers.length };
  }

  describe('CurrentGate', () => {
    it('lets through at once while the node is current', async () => {
      const { gate, at, timersLeft } = gateAt();
      at.current = true;
      assert.equal(await gate.whenCurrent(), true);
      assert.equal(timersLeft(), 0);
    });

    it('holds up until the node is current again', async () => {
      const { gate, at, pass, timersLeft } = gateAt();
      const answers: boolean[] = [];
      for (let nth = 0; nth < 3; nth += 1) void gate.whenCurrent().then((answer) => answers.push(answer));
      await pass(CURRENT_TIMEOUT_MS / 2);
      assert.deepEqual(answers, []);
      at.current = true;
      await pass(100);
      assert.deepEqual(answers, [true, true, true]);
      assert.equal(timersLeft(), 0);
    });

    it('gives up after its timeout, each for itself', async () => {
      const { gate, pass, timersLeft } = gateAt();
      const answers: string[] = [];
      void gate.whenCurrent().then((answer) => answers.push(`first ${answer}`));
      await pass(CURRENT_TIMEOUT_MS / 2);
      void gate.whenCurrent().then((answer) => answers.push(`second ${answer}`));
      await pass(CURRENT_TIMEOUT_MS / 2 + 100);
      assert.deepEqual(answers, ['first false']);
      await pass(CURRENT_TIMEOUT_MS);
      assert.deepEqual(answers, ['first false', 'second false']);
      assert.equal(timersLeft(), 0);
    });

    it('holds up only so many', async () => {
      const { gate } = gateAt();
      for (let nth = 0; nth < LIMITS.rocketmqWaitingForCurrent; nth += 1) void gate.whenCurrent();
      assert.equal(await gate.whenCurrent(), false);
    });
  });
});

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { bugLog, createLogThrottle, LINES_PER_INTERVAL } from '../../src/platform/log-throttle.ts';

describe('log throttle', () => {
  it('logs a bug once however many requests meet it, and another bug too', () => {
    const lines: object[] = [];
    const logger = { error: (fields: object) => lines.push(fields) };
    const log = bugLog({ logger, clock: { now: () => ({ monotonicMs: 0, wallMs: 0 }) } }, 'a bug');
    const one = new Error('one');
    const other = new Error('other');
    for (const [at, error] of [one, one, other, one].entries()) log(error, { url: `/${at}` });
    assert.deepEqual(lines, [
      { err: one, url: '/0' },
      { err: other, url: '/2' },
    ]);
  });

  it('lets a line through once in its interval, each key for itself', () => {
    const mayLog = createLogThrottle(100);
    assert.deepEqual(
      [mayLog('a', 0), mayLog('b', 1), mayLog('a', 99), mayLog('a', 100), mayLog('a', 150), mayLog('b', 102)],
      [true, true, false, true, false, true],
    );
  });

  it('bounds the lines of all keys together, and has room again after the interval', () => {
    const mayLog = createLogThrottle(100);
    const logged = Array.from({ length: 2_000 }, (_, key) => mayLog(`key ${key}`, 1));
    assert.equal(logged.filter(Boolean).length, LINES_PER_INTERVAL);
    assert.ok(mayLog('another', 101));
  });
});

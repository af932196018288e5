import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SendFailures } from '../../src/sdk/send-failures.ts';
import type { SendOutcome } from '../../src/sdk/send-outcome.ts';

const GOOD: SendOutcome = { kind: 'acknowledged', id: '1', group: 'a', queue: 0, epoch: 1, entryId: '1-0' };
const REFUSED: SendOutcome = { kind: 'refused', id: '1', code: 'notRunning', message: 'the secret body' };

/** `send` ends one send each second with these outcomes. */
function producer() {
  const clock = { nowMs: 0 };
  const failures = new SendFailures(() => clock.nowMs);
  const send = (times: number, ...outcomes: readonly SendOutcome[]): void => {
    for (let turn = 0; turn < times; turn += 1)
      for (const outcome of outcomes) {
        failures.note('stock', outcome);
        clock.nowMs += 1_000;
      }
  };
  return { clock, failures, send };
}

test('failing sends are reported without their message, until sends succeed again', () => {
  const { failures, send } = producer();
  send(5, GOOD);
  send(61, REFUSED);
  assert.deepEqual(failures.report(), [
    { topic: 'stock', failed: 61, succeeded: 0, code: 'notRunning', forMs: 60_000, lastMsAgo: 1_000 },
  ]);
  send(15, GOOD);
  assert.deepEqual(failures.report(), []);
});

test('sends of which every third fails keep failing, and a rare failure does not', () => {
  const often = producer();
  often.send(30, REFUSED, GOOD, GOOD);
  assert.equal(often.failures.report()[0]?.forMs, 87_000);
  const rare = producer();
  rare.send(30, REFUSED, ...Array<SendOutcome>(12).fill(GOOD));
  assert.deepEqual(rare.failures.report(), []);
});

test('a rate limit is no failure, and a producer that has given up is forgotten', () => {
  const { clock, failures, send } = producer();
  send(100, { ...REFUSED, code: 'rateLimited' });
  assert.deepEqual(failures.report(), []);
  send(3, { kind: 'unknown', id: '1', reason: 'timedOut', detail: '' });
  assert.equal(failures.report()[0]?.code, 'unknown');
  clock.nowMs += 900_000;
  assert.deepEqual(failures.report(), []);
});

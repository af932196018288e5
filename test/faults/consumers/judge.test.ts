/** The judge of consumers finds each thing that it looks for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { generationChanges, neverHandled, readUnderTwoGenerations, repeats } from './judge.ts';
import type { Handling, LogLine } from './log.ts';

const place = { idc: 'idc-a', group: 'orders' };
const acknowledged = (id: string): LogLine => ({ kind: 'acknowledged', id, ...place, atMs: 0 });
const handling = (member: string, generation: number, beganMs: number, atMs: number): Handling => ({
  kind: 'handling',
  id: 'first',
  ...place,
  queue: 0,
  member,
  generation,
  beganMs,
  atMs,
  isDone: true,
});

test('a hand-over is in order, and so are other queues at the same time', () => {
  const log = [
    handling('b', 2, 20, 30),
    handling('a', 1, 0, 10),
    { ...handling('c', 1, 0, 40), queue: 1 },
    { ...handling('c', 1, 0, 40), group: 'other' },
  ];
  assert.deepEqual(readUnderTwoGenerations(log), []);
  assert.equal(generationChanges(log), 1);
});

test('a handler that begins, or still runs, after a later generation has begun is found', () => {
  for (const beganMs of [0, 40])
    assert.deepEqual(readUnderTwoGenerations([handling('b', 2, 20, 30), handling('a', 1, beganMs, 50)]), [
      'orders/0: a read under generation 1, 30 ms after b began under 2',
    ]);
});

test('two members under one generation are found', () => {
  assert.equal(readUnderTwoGenerations([handling('a', 1, 0, 10), handling('b', 1, 20, 30)]).length, 1);
});

test('only a handler that finished counts for an acknowledged message', () => {
  const done = handling('a', 1, 0, 10);
  const log = [
    ...['first', 'aborted', 'unread'].map(acknowledged),
    done,
    done,
    { ...done, id: 'aborted', isDone: false },
  ];
  assert.deepEqual(neverHandled(log), ['aborted', 'unread']);
  assert.equal(repeats(log), 1);
});

/** What the judge makes of histories whose verdict is known, and how short it tells them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Action,
  firstUnexplained,
  historyText,
  type Outcome,
  type Recorded,
  shortestUnexplained,
} from './history.ts';

const moment = (place: number) => ({ place, atMs: place * 10 });

const one = (action: Action, begun: number, ended: number, outcome: Outcome): Recorded => ({
  key: 'k',
  node: 'pollux-a',
  client: 'client-1',
  action,
  begun: moment(begun),
  ended: { moment: moment(ended), outcome },
});

const CHANGED: Outcome = { kind: 'changed' };
const UNMET: Outcome = { kind: 'conditionUnmet' };
const UNKNOWN: Outcome = { kind: 'unknown', why: 'timedOut' };
const REFUSED: Outcome = { kind: 'withoutEffect', why: 'noLeader' };

const set = (value: string, begun: number, ended: number, outcome: Outcome = CHANGED): Recorded =>
  one({ kind: 'set', value }, begun, ended, outcome);
const create = (value: string, begun: number, ended: number, outcome: Outcome = CHANGED): Recorded =>
  one({ kind: 'create', value }, begun, ended, outcome);
const remove = (begun: number, ended: number, outcome: Outcome = CHANGED): Recorded =>
  one({ kind: 'remove' }, begun, ended, outcome);
const read = (value: string | null, begun: number, ended: number): Recorded =>
  one({ kind: 'read' }, begun, ended, { kind: 'value', value });

test('what could have happened in one place is explained', () => {
  for (const history of [
    [create('a', 1, 2), read('a', 3, 4), remove(5, 6), create('b', 7, 8), read('b', 9, 10)],
    [create('a', 1, 2), create('b', 3, 4, UNMET), read('a', 5, 6)],
    [set('a', 1, 2), set('b', 3, 4, UNKNOWN), read('a', 5, 6), read('b', 7, 8)],
    [set('a', 1, 2), set('b', 3, 4, REFUSED), read('a', 5, 6)],
    [create('a', 1, 4), create('b', 2, 7), remove(5, 6), read('b', 8, 9)],
  ])
    assert.equal(firstUnexplained(history), null, historyText(history));
});

test('what could not have is found', () => {
  for (const history of [
    [create('a', 1, 2), create('b', 3, 4)],
    [set('a', 1, 2), set('b', 3, 4), read('a', 5, 6)],
    [set('a', 1, 2), set('b', 3, 4, REFUSED), read('b', 5, 6)],
    [set('a', 1, 2), set('b', 3, 4, UNKNOWN), read('b', 5, 6), read('a', 7, 8)],
    [set('a', 1, 2), remove(3, 4, UNMET)],
  ])
    assert.notEqual(firstUnexplained(history), null, historyText(history));
});

test('of a long history the few operations are told that contradict each other', () => {
  const before = Array.from({ length: 50 }, (_, nth) => [
    set(`v${nth}`, nth * 4 + 1, nth * 4 + 2),
    read(`v${nth}`, nth * 4 + 3, nth * 4 + 4),
  ]).flat();
  const overwritten = set('old', 300, 301);
  const newer = set('new', 304, 305);
  const stale = read('old', 308, 309);
  const history = [...before, overwritten, read('old', 302, 303), newer, read('new', 306, 307), stale];
  assert.deepEqual(shortestUnexplained([...history, set('later', 310, 311)]), [overwritten, newer, stale]);
  assert.deepEqual(shortestUnexplained(history.slice(0, -1)), []);
});

test('a refused change that was made all the same is told', () => {
  const refused = set('b', 3, 4, REFUSED);
  const seen = read('b', 7, 8);
  const history = [set('a', 1, 2), refused, set('c', 5, 6, REFUSED), seen];
  assert.deepEqual(shortestUnexplained(history), [refused, seen]);
});

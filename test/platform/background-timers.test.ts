import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BackgroundTimers } from '../../src/platform/background-timers.ts';
import { VirtualGround } from '../simulation/redis/virtual-ground.ts';

function onVirtualTime() {
  const time = new VirtualGround(1);
  const ran: number[] = [];
  const timers = new BackgroundTimers(time);
  const turnAt = async (atMs: number): Promise<void> => {
    while (time.step(atMs));
    await nextTurn();
  };
  return { timers, ran, turnAt, set: (nth: number) => timers.after(10, () => ran.push(nth)) };
}

test('timers that are due together run in order over several turns, and a waiting one can be cancelled', async () => {
  const { ran, turnAt, set } = onVirtualTime();
  const all = [...Array(100).keys()];
  const cancels = all.map(set);
  await turnAt(10);
  assert.ok(ran.length > 0 && ran.length <= 20);
  cancels[50]?.();
  for (const _ of all) await nextTurn();
  assert.deepEqual(ran, all.toSpliced(50, 1));
});

test('a suspension delays due timers, and one that follows at once is ignored', async () => {
  const { timers, ran, turnAt, set } = onVirtualTime();
  set(1);
  timers.suspend();
  await turnAt(290);
  assert.deepEqual(ran, []);
  await turnAt(300);
  assert.deepEqual(ran, [1]);
  set(2);
  timers.suspend();
  await turnAt(310);
  assert.deepEqual(ran, [1, 2]);
});

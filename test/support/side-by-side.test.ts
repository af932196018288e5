import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { sideBySide } from './side-by-side.ts';

const JOBS = [1, 2, 3, 4, 5, 6, 7, 8];
const LANES = { least: 2, most: 4 };
const TURNS_OF_A_JOB = 20;

for (const [machine, hasRoom, expected] of [
  ['a busy', false, LANES.least],
  ['an idle', true, LANES.most],
] as const) {
  test(`${machine} machine runs ${expected} jobs at once, and all of them in the end`, async () => {
    const ended: number[] = [];
    let atOnce = 0;
    const run = async (job: number): Promise<void> => {
      atOnce = Math.max(atOnce, job - ended.length);
      for (let turn = 0; turn < TURNS_OF_A_JOB; turn += 1) await nextTurn();
      ended.push(job);
    };
    await sideBySide(JOBS, LANES, run, () => nextTurn(hasRoom));
    assert.deepEqual([atOnce, ended], [expected, JOBS]);
  });
}

test('a job that fails ends the run with its error', async () => {
  await assert.rejects(
    sideBySide(JOBS, LANES, async (job) => assert.notEqual(job, 3, 'the third')),
    /the third/,
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RefusalStreak } from '../../../src/core/detection/refusal-streak.ts';

/** A master that is sampled once a second. */
function sampledMaster() {
  const streak = new RefusalStreak({ acceptsDeletions: true });
  const counters = { refused: 0, accepted: 0 };
  let atMs = 0;
  streak.note(counters, atMs);
  const verdict = (): string => (streak.outage() ? 'outage' : streak.trickle() ? 'trickle' : 'well');
  /** Returns the verdicts of these seconds, without repetitions. */
  function run(
    seconds: number,
    requestsIn: (second: number) => [refused: number, accepted: number],
  ): string[] {
    const verdicts = Array.from({ length: seconds }, (_, second) => {
      const [refused, accepted] = requestsIn(second);
      counters.refused += refused;
      counters.accepted += accepted;
      atMs += 1_000;
      streak.note(counters, atMs);
      return verdict();
    });
    return verdicts.filter((one, at) => one !== verdicts[at - 1]);
  }
  return { streak, counters, run, isUndecided: () => streak.isUndecided(atMs) };
}

test('the share decides between an outage and a trickle', () => {
  assert.deepEqual(
    sampledMaster().run(9, () => [20, 80]),
    ['well', 'outage'],
  );
  assert.deepEqual(
    sampledMaster().run(60, () => [5, 95]),
    ['well', 'trickle'],
  );
});

test('a full master that takes many deletions and refuses a rare writer is one lasting trickle', () => {
  for (const every of [7, 100, 600]) {
    const { run } = sampledMaster();
    assert.deepEqual(
      run(6 * every, (second) => [Number(second % every === 0), 2]),
      ['well', 'trickle'],
    );
    assert.equal(run(901, () => [0, 1]).at(-1), 'well');
  }
});

test('a full master that refuses a rare writer and takes few deletions is one lasting outage', () => {
  for (const every of [7, 100, 600]) {
    const { run } = sampledMaster();
    const requestsIn = (second: number): [number, number] => [
      Number(second % every === 0),
      3 * Number(second % every === 1),
    ];
    assert.deepEqual(run(10 * every, requestsIn), ['well', 'trickle', 'outage']);
    assert.deepEqual(
      run(5, () => [0, 5]),
      ['outage', 'well'],
    );
  }
});

test('bursts of refusals on a busy master stay a trickle', () => {
  const verdicts = sampledMaster().run(600, (second) => [second % 60 === 0 ? 5_000 : 0, 10]);
  assert.deepEqual(verdicts, ['well', 'trickle']);
});

test('refusals that are an hour apart are nothing', () => {
  assert.deepEqual(
    sampledMaster().run(4 * 3_600, (second) => [Number(second % 3_600 === 0), 1]),
    ['well'],
  );
});

test('a trickle needs no close watch, and neither hides an outage nor makes one of a burst', () => {
  const { run, isUndecided, streak } = sampledMaster();
  run(60, () => [1, 1_000]);
  assert.equal(isUndecided(), false);
  assert.deepEqual([...run(3, () => [1_000, 0]), ...run(10, () => [1, 1_000])], ['trickle', 'trickle']);
  assert.deepEqual(
    run(8, () => [1_000, 0]),
    ['trickle', 'outage'],
  );
  assert.equal(streak.outage()?.accepted, 0);
  assert.equal(run(5, () => [1, 1_000]).at(-1), 'well');
});

test('batches of deletions neither hide nor end an outage, and it leaves no warning', () => {
  const { run } = sampledMaster();
  assert.deepEqual(
    run(60, (second) => [50, second % 5 === 4 ? 10_000 : 0]),
    ['well', 'outage'],
  );
  assert.deepEqual(
    run(120, () => [0, 50]),
    ['outage', 'well'],
  );
});

test('counters that fall or are missing show no refusal', () => {
  const streak = new RefusalStreak({ acceptsDeletions: true });
  for (const [second, refused] of [9, undefined, 9, undefined, 9, undefined, 9, 0].entries())
    streak.note({ refused, accepted: 0 }, second * 5_000);
  assert.deepEqual([streak.outage(), streak.trickle()], [null, null]);
});

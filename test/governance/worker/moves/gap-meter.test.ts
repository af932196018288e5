import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import type { ProbeWriter } from '../../../../src/governance/brokers/probe-attempt.ts';
import { GapMeter } from '../../../../src/governance/worker/moves/gap-meter.ts';
import { eventually } from '../../../support/eventually.ts';

type Answer = Awaited<ReturnType<ProbeWriter>>;

const ACKNOWLEDGED: Answer = accepted('acknowledged');
const CLOSED: Answer = refused('brokerRefused', 'closed');

/** A meter in epoch 1, whose probes the test answers at times of its choice. */
function started(t: TestContext) {
  let nowMs = 0;
  const probes: ((answer: Answer) => void)[] = [];
  const write: ProbeWriter = () => new Promise((resolve) => probes.push(resolve));
  const meter = new GapMeter(
    (work) => work(write),
    1,
    () => nowMs,
  );
  t.after(() => meter.stop());
  const ended = meter.follow(1);
  const nextProbe = () => eventually('a probe', () => probes.shift() ?? null);
  const answerAt = async (atMs: number, answer: Answer): Promise<void> => {
    const resolve = await nextProbe();
    nowMs = atMs;
    resolve(answer);
    await new Promise(setImmediate);
  };
  return { meter, ended, nextProbe, answerAt };
}

test('the gap runs from one acknowledgement to the next, and does not wait for the old master', async (t) => {
  const { meter, ended, nextProbe, answerAt } = started(t);
  assert.equal(meter.read(), 'starting');
  await answerAt(100, ACKNOWLEDGED);
  for (const atMs of [300, 500, 700, 900]) await answerAt(atMs, CLOSED);
  assert.deepEqual(meter.read(), {
    measurement: {
      firstEpoch: 1,
      lastEpoch: 1,
      longestMs: 800,
      openMs: 800,
      error: 'closed',
    },
  });
  const atOldMaster = await nextProbe();
  void meter.follow(2);
  await answerAt(2_100, ACKNOWLEDGED);
  atOldMaster(ACKNOWLEDGED);
  await ended;
  assert.deepEqual(meter.read(), {
    measurement: { firstEpoch: 1, lastEpoch: 2, longestMs: 2_000, openMs: 0, error: null },
  });
});

test('a master that refuses from the start is reported with its error, and measured once it takes writes', async (t) => {
  const { meter, answerAt } = started(t);
  for (const atMs of [0, 100, 200, 300]) await answerAt(atMs, CLOSED);
  assert.equal(meter.read(), 'starting');
  await answerAt(1_000, CLOSED);
  assert.deepEqual(meter.read(), { measurement: null, error: 'closed' });
  await answerAt(1_500, ACKNOWLEDGED);
  const measurement = { firstEpoch: 1, lastEpoch: 1, longestMs: 0, openMs: 0, error: null };
  assert.deepEqual(meter.read(), { measurement, error: 'closed' });
});

test('a master that may not be written to is not measured', async (t) => {
  const { meter, ended, answerAt } = started(t);
  await answerAt(0, ACKNOWLEDGED);
  await answerAt(0, accepted('dryRun'));
  assert.deepEqual(meter.read(), { measurement: null });
  await ended;
});

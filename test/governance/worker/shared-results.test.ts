import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import { type NodeName, nodeName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { GOVERNANCE_LIMITS } from '../../../src/governance/topics/limits.ts';
import { PeerWorkers } from '../../../src/governance/worker/peer-workers.ts';
import type { JobOutcome } from '../../../src/governance/worker/ports.ts';
import { SharedResults } from '../../../src/governance/worker/shared-results.ts';
import { BROKER_A } from '../../core/state/broker-set-fixture.ts';
import { samplesOf } from '../topics/sample-fixture.ts';

const A = nodeName('a');
const B = nodeName('b');
const W = nodeName('w');
const ORDER = { job: { kind: 'rocketmq', set: BROKER_A }, nodes: [A, B, W] } as const;
const SAMPLE = must(samplesOf({})[0], 'it has two').value;
const FOUND: JobOutcome = { finding: accepted(SAMPLE), restMs: 0 };
const unreachableFrom = (node: NodeName): JobOutcome => ({
  finding: refused('brokerUnreachable', `not from ${node}`),
  restMs: 0,
});

/** The workers of three nodes, on a clock that the test moves. `runs` lists where the job has run. */
function workers(outcomeAt: (node: NodeName) => JobOutcome | Promise<JobOutcome> = () => FOUND) {
  const time = { nowMs: 0 };
  const runs: NodeName[] = [];
  const problems: NodeName[] = [];
  const links = new Map<NodeName, PeerWorkers>();
  const workerAt = (self: NodeName): SharedResults => {
    const peers = new PeerWorkers({
      checkPendingHere: () => assert.fail('no queues change'),
      others: ORDER.nodes.filter((node) => node !== self),
      send: (to, bytes) => queueMicrotask(() => links.get(to)?.receive(self, bytes)),
      results: () => results,
      findInOwnTail: async () => null,
      mayReadMessages: (node) => node !== W,
      onProblem: (node) => problems.push(node),
    });
    const run = async (): Promise<JobOutcome> => {
      runs.push(self);
      return outcomeAt(self);
    };
    const results: SharedResults = new SharedResults({ self, run, peers, nowMs: () => time.nowMs });
    links.set(self, peers);
    return results;
  };
  return { a: workerAt(A), b: workerAt(B), w: workerAt(W), time, runs, links, problems };
}

test('readers at all nodes share one run, on the first node', async () => {
  const { a, b, w, runs } = workers();
  await Promise.all([a, a, b, w, w].map((results) => results.refresh(ORDER)));
  assert.deepEqual(runs, [A]);
  for (const results of [a, b, w])
    assert.deepEqual(results.read(ORDER.job), accepted({ value: SAMPLE, ageMs: 0 }));
});

test('a node that did not ask gets the result too, until it expires', async () => {
  const { a, w, time } = workers();
  await a.refresh(ORDER);
  await nextTurn();
  time.nowMs = GOVERNANCE_LIMITS.keptMs;
  w.expire();
  assert.equal(w.lastFinding(ORDER.job)?.ageMs, time.nowMs);
  time.nowMs += 1;
  w.expire();
  assert.equal(w.read(ORDER.job).ok, false);
});

test('a job rests for a second, for what its requests cost, and for three times its duration', async () => {
  for (const [costMs, durationMs, restMs] of [
    [0, 0, 1_000],
    [7_000, 0, 7_000],
    [0, 2_000, 6_000],
  ] as const) {
    const { b, time, runs } = workers(() => {
      time.nowMs += durationMs;
      return { ...FOUND, restMs: costMs };
    });
    const counts = [];
    for (time.nowMs of [0, restMs - 1, restMs]) {
      await b.refresh(ORDER);
      counts.push(runs.length);
    }
    assert.deepEqual(counts, [1, 1, 2]);
  }
});

test("a job's wait for consumers counts once in its pause, because the pause also says when its result is outdated", async () => {
  const { a, time } = workers(() => {
    time.nowMs += 12_000;
    return { ...FOUND, waitedMs: 10_000 };
  });
  await a.refresh(ORDER);
  assert.equal(a.outcomeOf(ORDER.job)?.restMs, 16_000);
});

test('a forced run begins after the one under way, which may have read an older state', async () => {
  const ends: ((outcome: JobOutcome) => void)[] = [];
  const { a, b, runs } = workers(() => (ends.length === 0 ? new Promise((end) => ends.push(end)) : FOUND));
  const refreshes = [a.refresh(ORDER)];
  await nextTurn();
  refreshes.push(b.refresh(ORDER, true));
  await nextTurn();
  assert.deepEqual(runs, [A]);
  ends[0]?.(FOUND);
  await Promise.all(refreshes);
  assert.deepEqual(runs, [A, A]);
});

test('the next node runs what the first cannot, and the first tries less and less often', async () => {
  const { w, time, runs } = workers((node) => (node === A ? unreachableFrom(A) : FOUND));
  const triedMs = [];
  for (; time.nowMs <= 15_000; time.nowMs += 1_000) {
    await w.refresh(ORDER);
    assert.deepEqual(w.read(ORDER.job), accepted({ value: SAMPLE, ageMs: 0 }));
    if (runs.splice(0).includes(A)) triedMs.push(time.nowMs);
  }
  assert.deepEqual(triedMs, [0, 2_000, 6_000, 14_000]);
});

test('a node whose worker fails the call is passed over', async () => {
  const { b, runs, problems } = workers((node) => (node === A ? assert.fail('a bug') : FOUND));
  await b.refresh(ORDER);
  assert.deepEqual([runs, problems.includes(A), b.read(ORDER.job).ok], [[A, B], true, true]);
});

test('a problem with a node is reported once, and again after that node has finished a job', async () => {
  let isFailing = true;
  const { links, problems } = workers(() => (isFailing ? assert.fail('a bug') : FOUND));
  const reportsAboutA: number[] = [];
  for (isFailing of [true, true, true, false, true, true]) {
    await links.get(B)?.run(A, ORDER.job, true);
    reportsAboutA.push(problems.filter((node) => node === A).length);
  }
  assert.deepEqual(reportsAboutA, [1, 1, 1, 1, 2, 2]);
});

test('results that are too large to be shared are reported once, whatever their sizes', () => {
  const { links, problems } = workers();
  for (const moreBytes of [1_000, 2_000]) {
    const incompressible = randomBytes(GOVERNANCE_LIMITS.sharedBytes.packed + moreBytes).toString('base64');
    const outcome = { finding: refused('brokerUnreachable', incompressible), restMs: 0, ageMs: 0 };
    links.get(A)?.share(ORDER.job, outcome, W);
  }
  assert.deepEqual(problems, [B]);
});

test("where all nodes fail, readers get the nearest one's reason, and the last sample is kept", async () => {
  const { w, time } = workers((node) => (time.nowMs === 0 ? FOUND : unreachableFrom(node)));
  for (time.nowMs of [0, 5_000]) await w.refresh(ORDER);
  assert.deepEqual(w.read(ORDER.job), unreachableFrom(A).finding);
  assert.equal(w.lastFinding(ORDER.job)?.ageMs, 5_000);
});

test('an older result does not replace a newer one, and damaged bytes are only reported', async () => {
  const { a, links, problems } = workers();
  await a.refresh(ORDER);
  a.received(ORDER.job, { ...FOUND, ageMs: 500 });
  links.get(A)?.receive(B, Buffer.from('not compressed'));
  assert.deepEqual([a.lastFinding(ORDER.job)?.ageMs, problems], [0, [B]]);
});

test("the witness is not told a message's key", async () => {
  const topic = { topic: 'orders', queues: [], overdueMs: null, meanBytes: null, measuredWallMs: 0 };
  const sample = { ...SAMPLE, traffic: [{ ...topic, hotKey: { queue: 1, key: 'customer-7' } }] };
  const { a, b, w } = workers(() => ({ finding: accepted(sample), restMs: 0 }));
  await w.refresh(ORDER);
  const keys = [a, b, w].map((results) => results.lastFinding(ORDER.job)?.value.traffic?.[0]?.hotKey?.key);
  assert.deepEqual(keys, ['customer-7', 'customer-7', '(shown only by nodes in an IDC)']);
});

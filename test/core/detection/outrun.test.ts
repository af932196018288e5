import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LOCKED_OUT, type ProbeOutcome, type ServerReport } from '../../../src/core/detection/evidence.ts';
import { withoutOutrun } from '../../../src/core/detection/outrun.ts';
import { reportProbe } from '../../../src/core/detection/probe-result.ts';
import { suspect } from '../../../src/core/detection/suspicion.ts';
import { lineage, siteName } from '../../../src/core/primitives/identifiers.ts';
import {
  A2,
  answered,
  at,
  B1,
  disconnected,
  evidenceOf,
  freshly,
  LIFE,
  MASTER_ADDRESS,
  masterReport,
  refused,
  type Seen,
  silent,
  slaveReport,
} from './evidence-fixture.ts';

const FAILED_MS = 10_000;
const NOW_MS = 12_000;
const REPLACED = ['suspect', 'dead'];
const KEPT = ['held', 'alive'];

/** Its link is up, and its offset still rises. */
const draining = evidenceOf(
  [NOW_MS - 100, answered(slaveReport(400n))],
  [NOW_MS, answered(slaveReport(500n))],
);

const linkDown = (offset: bigint, change: Partial<ServerReport> = {}, atMs = FAILED_MS + 100): Seen => [
  atMs,
  answered(slaveReport(offset, { linkUp: false }, change)),
];

/** The leader's suspicion and a node's verdict. The master's probes end with `outcome`, and `near` is the other slave. */
function judged(near: readonly Seen[], outcome: ProbeOutcome = refused, isClosed = true): string[] {
  const closing: Seen[] = isClosed ? [[FAILED_MS + 10, disconnected]] : [];
  const master = evidenceOf([FAILED_MS, answered(masterReport())], ...closing, [NOW_MS, outcome, true]);
  const slaves = [
    { replica: A2, evidence: evidenceOf(...near) },
    { replica: B1, evidence: draining },
  ];
  const input = {
    master,
    incarnation: LIFE,
    masterAddress: MASTER_ADDRESS,
    followers: withoutOutrun(master, slaves),
    detectionMs: 1_000,
    probeIntervalMs: 100,
    now: at(NOW_MS),
    watchingSinceMs: 0,
    stalledUntilMs: null,
  };
  const witness = { site: siteName('idc-a'), brokerSiteHeard: true, freshProbe: freshly(outcome) };
  return [suspect(input, 0).kind, reportProbe({ ...input, ...witness }).verdict];
}

test('a slave that drains its socket does not vouch for a killed master whose writes another slave holds', () => {
  assert.deepEqual(judged([linkDown(1_000n)]), REPLACED);
  assert.deepEqual(judged([linkDown(1_000n)], refused, false), REPLACED, 'it hung before it was killed');
});

test('it vouches for the master unless a live slave of its stream has been further for a while', () => {
  assert.deepEqual(judged([linkDown(500n)]), KEPT, 'the other slave is no further');
  assert.deepEqual(judged([linkDown(1_000n, {}, NOW_MS - 100)]), KEPT, 'an ordinary lag');
  assert.deepEqual(judged([linkDown(1_000n), [NOW_MS, silent()]]), KEPT, 'the other slave is lost');
  assert.deepEqual(judged([linkDown(1_000n, { lineage: lineage('L2') })]), KEPT, 'another stream');
});

test('it vouches for the master unless the other slave has lost its link to that master', () => {
  const further = (follows: Parameters<typeof slaveReport>[1]): Seen[] => [
    [FAILED_MS + 100, answered(slaveReport(1_000n, follows))],
  ];
  assert.deepEqual(judged(further({})), KEPT, 'its link is up');
  assert.deepEqual(judged(further({ linkUp: false, syncing: true })), KEPT, 'the master serves its resync');
  assert.deepEqual(judged(further({ linkUp: false, address: '10.0.0.9:6379' })), KEPT, 'another upstream');
  assert.deepEqual(judged([[FAILED_MS, answered(masterReport())]]), KEPT, 'it is a master');
});

test('it vouches for a master whose process may still run', () => {
  const near = [linkDown(1_000n)];
  assert.deepEqual(judged(near, silent(), false), KEPT, 'a partition');
  assert.deepEqual(judged(near, silent()), KEPT, 'a partition that has ended the connection');
  assert.deepEqual(judged(near, { kind: 'refused', error: LOCKED_OUT }), KEPT, 'it refuses the login');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReplicaEvidence, ServerReport } from '../../../src/core/detection/evidence.ts';
import { isOutrun } from '../../../src/core/detection/outrun.ts';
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

const KILLED_MS = 10_000;
const NOW_MS = 10_500;

/** Its link is up, and its offset still rises. */
const draining = evidenceOf(
  [NOW_MS - 100, answered(slaveReport(400n))],
  [NOW_MS, answered(slaveReport(500n))],
);

const linkDownAt = (offset: bigint, atMs = KILLED_MS + 100, change: Partial<ServerReport> = {}): Seen => [
  atMs,
  answered(slaveReport(offset, { linkUp: false }, change)),
];

test('a slave is outrun only by a live slave of its stream that has been further for a while', () => {
  const isOutrunBy = (...seen: Seen[]): boolean => isOutrun(draining, [draining, evidenceOf(...seen), null]);
  assert.equal(isOutrunBy(linkDownAt(1_000n)), true);
  assert.equal(isOutrunBy(linkDownAt(500n)), false, 'the other slave is no further');
  assert.equal(isOutrunBy(linkDownAt(1_000n, NOW_MS - 100)), false, 'an ordinary lag');
  assert.equal(isOutrunBy(linkDownAt(1_000n), [NOW_MS, silent()]), false, 'the other slave is lost');
  assert.equal(isOutrunBy(linkDownAt(1_000n, KILLED_MS, { lineage: lineage('L2') })), false, 'another stream');
  assert.equal(isOutrunBy([KILLED_MS, answered(masterReport())]), false, 'a master');
});

/** The leader's suspicion and a node's verdict about a master that refuses connections. */
function judged(near: ReplicaEvidence): string[] {
  const slaves = [
    { replica: A2, evidence: near },
    { replica: B1, evidence: draining },
  ];
  const input = {
    master: evidenceOf(
      [KILLED_MS, answered(masterReport())],
      [KILLED_MS + 10, disconnected],
      [KILLED_MS + 11, refused, true],
    ),
    incarnation: LIFE,
    masterAddress: MASTER_ADDRESS,
    followers: slaves.map((slave) => ({ ...slave, isOutrun: isOutrun(slave.evidence, [near, draining]) })),
    detectionMs: 1_000,
    probeIntervalMs: 100,
    now: at(NOW_MS),
    watchingSinceMs: 0,
    stalledUntilMs: null,
  };
  const witness = { site: siteName('idc-a'), brokerSiteHeard: true, freshProbe: freshly(refused) };
  return [suspect(input, 0).kind, reportProbe({ ...input, ...witness }).verdict];
}

test('a slave that drains its socket does not vouch for a killed master whose writes another slave holds', () => {
  assert.deepEqual(judged(evidenceOf(linkDownAt(1_000n))), ['suspect', 'dead']);
});

test('the furthest slave vouches for the master as long as it receives', () => {
  assert.deepEqual(judged(evidenceOf(linkDownAt(300n))), ['alive', 'alive']);
});

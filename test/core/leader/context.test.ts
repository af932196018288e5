import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ReplicaEvidence, ReplicaRef, ServerReport } from '../../../src/core/detection/evidence.ts';
import { absorb } from '../../../src/core/detection/evidence-store.ts';
import { Resyncs } from '../../../src/core/leader/admission.ts';
import { createPreflightClaims } from '../../../src/core/leader/context.ts';
import { newGroupRun } from '../../../src/core/leader/group-run.ts';
import {
  type GroupKey,
  incarnation,
  lineage,
  parseGroupKey,
  replicaId,
} from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { KEY } from '../failover/redis/adopted-group.ts';
import { leadingContext } from '../failover/redis/leading-context.ts';
import { testStore } from '../state/test-store.ts';

describe('context', () => {
  const store = testStore();
  const context = leadingContext(() => store);

  test('a server that keeps failing is asked ever more rarely, up to a bound; others are not slowed by it', () => {
    const run = newGroupRun(0);
    const gone = replicaId('gone');
    const other = replicaId('other');
    const now = { monotonicMs: 1_000, wallMs: 0 };
    const pauses = Array.from({ length: 7 }, () => {
      context.retryLater(run, gone, now);
      return (run.retryAtMs.get(gone) ?? 0) - now.monotonicMs;
    });
    assert.deepEqual(pauses, [200, 400, 800, 1_600, 3_200, 3_200, 3_200]);
    context.retryLater(run, other, now);
    assert.equal(run.retryAtMs.get(other), 1_200);
  });
});

describe('preflight claims', () => {
  const OTHER = 'main/other' as GroupKey;
  const ONE = incarnation('one');
  const TWO = incarnation('two');

  test('a process is claimed for one group at a time, and a claim that fails leaves nothing behind', () => {
    const claims = createPreflightClaims();
    assert.equal(claims.claim(KEY, [ONE], 0), null);
    assert.equal(claims.claim(KEY, [ONE], 10), null);
    assert.equal(claims.claim(OTHER, [TWO, ONE], 20), KEY);
    assert.equal(claims.claim(KEY, [TWO], 30), null);
  });

  test('claims end after a while, and with the term', () => {
    const claims = createPreflightClaims();
    claims.claim(KEY, [ONE], 0);
    assert.equal(claims.claim(OTHER, [ONE], 4_999), KEY);
    assert.equal(claims.claim(OTHER, [ONE], 5_000), null);
    claims.clear();
    assert.equal(claims.claim(KEY, [ONE], 5_001), null);
  });

  test('claims are bounded: the oldest goes', () => {
    const claims = createPreflightClaims();
    for (let count = 0; count <= LIMITS.preflightClaims; count += 1)
      claims.claim(KEY, [incarnation(`p${count}`)], 0);
    assert.equal(claims.claim(OTHER, [incarnation('p0')], 1), null);
    assert.equal(claims.claim(OTHER, [incarnation(`p${LIMITS.preflightClaims}`)], 1), KEY);
  });
});

describe('resyncs', () => {
  const ref = (name: string): ReplicaRef => ({
    group: parseGroupKey(`main/${name}`),
    replica: replicaId('r2'),
  });

  const reportOf = (follows: { readonly linkUp: boolean; readonly syncing: boolean }): ServerReport => ({
    incarnation: incarnation('run-1'),
    role: 'slave',
    loading: false,
    lineage: lineage('line-1'),
    secondLineage: null,
    secondOffset: -1n,
    offset: 0n,
    follows: { address: '127.0.0.1:1', lastReceivedSecondsAgo: 0, ...follows },
    connectedSlaves: 0,
    epoch: null,
  });

  function createEvidenceStore() {
    const seen = new Map<string, ReplicaEvidence>();
    return {
      of: ({ group }: ReplicaRef) => seen.get(group) ?? null,
      note: (
        one: ReplicaRef,
        follows: { readonly linkUp: boolean; readonly syncing: boolean },
        atMs: number,
      ) => {
        const outcome = { kind: 'answered', answerMs: 1, report: reportOf(follows) } as const;
        seen.set(one.group, absorb(seen.get(one.group) ?? null, { ref: one, fresh: false, outcome }, atMs));
      },
    };
  }

  const SYNCING = { linkUp: false, syncing: true };
  const LINKED = { linkUp: true, syncing: false };
  const WITHOUT_EFFECT = { linkUp: false, syncing: false };

  test('a free slot is left for a waiting server of a higher class, but not for ever', () => {
    const { of } = createEvidenceStore();
    const resyncs = new Resyncs(1);
    assert.equal(resyncs.admits(ref('a'), of, 0, 2), true);
    assert.equal(resyncs.admits(ref('b'), of, 4_900, 0), false);
    assert.equal(resyncs.admits(ref('c'), of, 5_001, 2), false);
    assert.equal(resyncs.admits(ref('c'), of, 6_900, 2), true);
  });

  test('no more servers than may be are let in at once; one that is asked again keeps its place', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(2);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 0), true);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 0), true);
    assert.equal(resyncs.admits(ref('c'), evidenceStore.of, 100), false);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 100), true);
  });

  test('a resync keeps its place however long it takes, and gives it up once the link is up', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(1);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 0), true);
    for (let nowMs = 100; nowMs <= 600_000; nowMs += 60_000) {
      evidenceStore.note(ref('a'), SYNCING, nowMs);
      assert.equal(resyncs.admits(ref('b'), evidenceStore.of, nowMs + 1), false, `${nowMs}`);
    }
    evidenceStore.note(ref('a'), LINKED, 600_100);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 600_101), true);
  });

  test('what was seen before a server was let in says nothing of its resync', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(1);
    evidenceStore.note(ref('a'), LINKED, 900);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 1_000), true);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 1_100), false);
  });

  test('a server that falls out again later takes a place as any other, and only one for each is let in', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(1);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 0), true);
    evidenceStore.note(ref('a'), LINKED, 1_000);
    evidenceStore.note(ref('a'), WITHOUT_EFFECT, 99_000);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 100_000), true);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 100_100), false);
  });

  test('who was let in is forgotten with the term', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(1);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 0), true);
    resyncs.clear();
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 100), true);
  });

  test('a server that never begins, and one that is gone in the middle, lose their place', () => {
    const evidenceStore = createEvidenceStore();
    const resyncs = new Resyncs(1);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 0), true);
    evidenceStore.note(ref('a'), WITHOUT_EFFECT, 4_000);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 4_900), false);
    evidenceStore.note(ref('a'), WITHOUT_EFFECT, 5_000);
    assert.equal(resyncs.admits(ref('b'), evidenceStore.of, 5_001), true);
    evidenceStore.note(ref('b'), SYNCING, 6_000);
    assert.equal(resyncs.admits(ref('a'), evidenceStore.of, 10_900), false);
    assert.equal(
      resyncs.admits(ref('a'), evidenceStore.of, 11_001),
      true,
      'nothing heard of it for five seconds',
    );
  });
});

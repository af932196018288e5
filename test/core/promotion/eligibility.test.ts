import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerTraits } from '../../../src/core/detection/evidence.ts';
import type { ReplicaId } from '../../../src/core/primitives/identifiers.ts';
import type { Fencing } from '../../../src/core/promotion/choice.ts';
import { chooseEligible, eligibilityOf } from '../../../src/core/promotion/eligibility.ts';
import { survives } from '../../../src/core/promotion/predict.ts';
import type { ServerNotes } from '../../../src/core/state/groups/server-notes-state.ts';
import { A2, B1, B2, fencing, group, M, processOf, read, subsets, syncSet } from './group-fixture.ts';

type Server = Partial<ServerTraits> & { readonly offset?: bigint; readonly notes?: ServerNotes };
const SLAVES = [A2, B1, B2];

/** All three slaves were read, at offset 100 unless told otherwise. The node's wall clock reads 0. */
function chosen(servers: Record<string, Server>, waitCount = 2, phase: Partial<Fencing> = {}): string {
  const fenced = group({ phase: fencing(phase), syncSets: [syncSet(SLAVES, waitCount)] });
  const reads = fenced.replicas.slice(1).map((replica) => {
    const { offset = 100n, notes, ...traits } = servers[replica.id] ?? {};
    const one = read(replica.id, offset, { traits: { version: '7.2.6', clockMs: 0, ...traits } });
    return { ...one, judged: eligibilityOf(fenced, { ...replica, notes }, one.report, 0) };
  });
  const eligibility = new Map(reads.map(({ replica, judged }) => [replica, judged]));
  const choice = chooseEligible({ group: fenced, reads, eligibility, collectionOver: true });
  return choice.kind === 'promote' ? choice.candidate : choice.kind;
}

test('ties go to no drift, the oldest version, the IDC, and then the priority', () => {
  assert.equal(chosen({ a2: { notes: { drift: 'behaviour' }, version: '7.0.15' } }), B1);
  assert.equal(chosen({ b2: { version: '7.0.15' } }), B2);
  assert.equal(chosen({ b2: { priority: 1 } }), A2);
  assert.equal(chosen({ a2: { offset: 99n }, b2: { priority: 1 } }), B2);
  assert.equal(chosen({ b2: { offset: 101n, version: '8.8.0', notes: { drift: 'data' } } }), B2);
});

test('an eligible slave is promoted exactly where one has all that may be acknowledged', () => {
  for (const waitCount of [1, 2, 3])
    for (const barred of subsets(SLAVES))
      for (const ahead of subsets(SLAVES)) {
        const serverOf = (id: ReplicaId) => ({
          priority: barred.includes(id) ? 0 : 100,
          offset: ahead.includes(id) ? 120n : 100n,
        });
        const safe: string[] = (ahead.length >= waitCount ? ahead : SLAVES).filter(
          (id) => !barred.includes(id),
        );
        const found = chosen(Object.fromEntries(SLAVES.map((id) => [id, serverOf(id)])), waitCount);
        assert.ok(
          safe.length === 0 ? found === 'barred' : safe.includes(found),
          `${waitCount}; ${barred}; ${ahead}: ${found}`,
        );
      }
});

test('a fast clock bars a server with expiring keys, until it is set back', () => {
  const fast = {
    offset: 120n,
    clockMs: 60_000,
    notes: { clock: { aheadMs: 60_000, aheadOfNodeMs: 60_000 } },
  };
  assert.equal(chosen({ a2: fast }, 1), A2);
  assert.equal(chosen({ a2: { ...fast, hasExpiringKeys: true } }, 1), 'barred');
  assert.equal(chosen({ a2: { ...fast, hasExpiringKeys: true, clockMs: 0 } }, 1), A2);
});

test('naming a server overrules its priority, and a gap only with --unsafe', () => {
  const named = { reason: 'operatorFailover', preferred: A2 } as const;
  const gapped = {
    a2: { offset: 120n, notes: { gap: { incarnation: processOf(A2), why: 'it has evicted' } } },
  };
  assert.equal(chosen({ a2: { offset: 120n, priority: 0 } }, 1, named), A2);
  assert.equal(chosen(gapped, 1, { reason: 'operatorFailover', unsafe: true }), B1);
  assert.equal(chosen(gapped, 1, named), 'barred');
  assert.equal(chosen(gapped, 1, { ...named, unsafe: true }), A2);
  assert.equal(chosen(gapped, 1, { ...named, preferred: B2, unsafe: true }), B2);
});

test('the survival table counts on no barred slave', () => {
  const replicas = group()
    .replicas.slice(0, 3)
    .map(({ id, site }) => ({ replica: id, site }));
  const outcomes = (policy: 'cross-idc' | 'any-one', barred: ReplicaId) =>
    survives({ replicas, master: M, barred: new Set([barred]) }, policy, 'degrade').map(
      ({ outcome }) => outcome,
    );
  assert.deepEqual(outcomes('cross-idc', A2), ['zeroLoss', 'stop', 'zeroLoss', 'shortage']);
  assert.deepEqual(outcomes('cross-idc', B1), ['zeroLoss', 'stop', 'stop', 'shortage']);
  assert.deepEqual(outcomes('any-one', A2), ['stop', 'stop', 'stop', 'writesGoOn']);
});

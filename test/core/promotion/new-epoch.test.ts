import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { lineage } from '../../../src/core/primitives/identifiers.ts';
import { chooseCandidate } from '../../../src/core/promotion/candidates.ts';
import type { ServerRead } from '../../../src/core/promotion/coverage.ts';
import { acknowledgedOffset, planEpoch } from '../../../src/core/promotion/new-epoch.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import {
  A2,
  B1,
  B2,
  fencing,
  group,
  M,
  memberOf,
  processOf,
  read,
  report,
  syncSet,
} from './group-fixture.ts';

describe('new epoch', () => {
  const plan = (reads: ServerRead[], change: Partial<BrokerGroup> = {}) => {
    const of = group({ ...change, phase: fencing() });
    const choice = chooseCandidate({ group: of, reads, collectionOver: true });
    assert.ok(choice.kind === 'promote');
    return planEpoch(of, choice, reads);
  };

  test('who was read joins; who stands at the cut is caught up', () => {
    const made = plan([read(B1, 100n), read(B2, 120n), read(A2, 120n)], { master: M });
    assert.deepEqual(made.members, [memberOf(B1, false), memberOf(B2, true)]);
    assert.deepEqual(
      made.rule,
      { kind: 'anyOf', k: 1 },
      'the new master stands in idc-a, both members in idc-b',
    );
    assert.deepEqual(made.incarnations, [
      { replica: A2, incarnation: processOf(A2) },
      { replica: B1, incarnation: processOf(B1) },
      { replica: B2, incarnation: processOf(B2) },
    ]);
  });

  test('no second IDC is left: block keeps a rule that nothing satisfies, degrade steps down', () => {
    const reads = [read(B1, 100n), read(B2, 120n)];
    const blocked = plan(reads, { onShortage: 'block' });
    assert.deepEqual([blocked.rule, blocked.degraded, blocked.short], [{ kind: 'anyOf', k: 2 }, false, true]);
    const degraded = plan(reads, { onShortage: 'degrade' });
    assert.deepEqual([degraded.rule, degraded.degraded], [{ kind: 'anyOf', k: 1 }, true]);
  });

  test('another lineage, a tail beyond the cut, or a load under way keeps a server out', () => {
    const reads: ServerRead[] = [
      read(B1, 120n),
      read(B2, 110n),
      read(M, 130n, { incarnation: processOf(M, 2) }),
      { ...read(A2, 100n), wasSyncing: true },
    ];
    assert.deepEqual(plan(reads).members, [memberOf(B2, false)]);
    const other = read(A2, 50n, { lineage: lineage('X'), secondLineage: lineage('L1'), secondOffset: 51n });
    assert.deepEqual(plan([read(B1, 120n), read(B2, 110n), other]).members, [memberOf(B2, false)]);
  });

  test('after a switchover the old master is a member at once', () => {
    const phase = fencing({ reason: 'switchover', preferred: B1 });
    const of = group({ phase });
    const reads = [read(M, 100n), read(B1, 100n), read(A2, 100n)];
    const choice = chooseCandidate({ group: of, reads, collectionOver: true });
    assert.ok(choice.kind === 'promote' && choice.candidate === B1);
    assert.deepEqual(planEpoch(of, choice, reads).members, [memberOf(M), memberOf(A2)]);
  });
});

describe('floor', () => {
  const floorOf = (k: number, ...of: [typeof A2, ReturnType<typeof report>][]) =>
    acknowledgedOffset(group({ syncSets: [syncSet([A2, B1, B2], k)] }), new Map(of));

  test('the k-th highest offset of the members', () => {
    const all = [
      [A2, report(A2, 10n)],
      [B1, report(B1, 30n)],
      [B2, report(B2, 20n)],
      [M, report(M, 99n)],
    ] as [typeof A2, ReturnType<typeof report>][];
    assert.equal(floorOf(1, ...all), 30n);
    assert.equal(floorOf(2, ...all), 20n);
    assert.equal(floorOf(3, ...all), 10n);
    assert.equal(floorOf(4, ...all), null);
    assert.equal(floorOf(0, ...all), null);
  });

  test('another process, another lineage or a load under way holds nothing for certain', () => {
    assert.equal(floorOf(1, [A2, report(A2, 10n, { incarnation: processOf(A2, 2) })]), null);
    assert.equal(floorOf(1, [A2, report(A2, 10n, { lineage: lineage('X') })]), null);
    assert.equal(floorOf(1, [A2, report(A2, 10n, { loading: true })]), null);
  });
});

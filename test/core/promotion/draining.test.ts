import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName, type ReplicaId, siteName } from '../../../src/core/primitives/identifiers.ts';
import { covers } from '../../../src/core/promotion/coverage.ts';
import { needsOfIdc } from '../../../src/core/promotion/draining.ts';
import { planChange } from '../../../src/core/promotion/sync-set-change.ts';
import { ruleOfMembers, timeFenceOf } from '../../../src/core/promotion/write-rule.ts';
import type { BrokerGroup, Replica } from '../../../src/core/state/state.ts';
import { registration } from '../state/broker-set-fixture.ts';
import { Ledger } from '../state/ledger.ts';
import { testStore } from '../state/test-store.ts';
import { away, changeInput, detached, following } from './change-fixture.ts';
import { A2, B1, B2, group, memberOf, processOf, SITE_A, SITE_B, subsets, syncSet } from './group-fixture.ts';

const marked = (ids: readonly ReplicaId[], mark: Partial<Replica>) =>
  group().replicas.map((one) => (ids.includes(one.id) ? { ...one, ...mark } : one));

const B_DRAINED = {
  policy: 'cross-idc',
  replicas: marked([B1, B2], { drainedBy: 'evacuation' }),
  syncSets: [syncSet([A2, B1, B2], 2)],
} as const;

test('wherever a promotion is proven while members leave, the old master has too few slaves for its time fence', () => {
  const all = [A2, B1, B2];
  for (const replicas of subsets(all)) {
    const set = syncSet(all, 3, { leaving: { replicas, k: 3 - replicas.length } });
    const fence = timeFenceOf({ timeFenceSeconds: 1 }, set)?.minimumSlaves ?? 0;
    for (const revoked of subsets(all)) {
      const left = all.filter((id) => !replicas.includes(id) && !revoked.includes(id));
      assert.equal(
        covers(
          set,
          revoked.map((id) => memberOf(id)),
        ),
        left.length < fence,
        `${replicas} leave, ${revoked} are revoked`,
      );
    }
  }
});

test('drained members leave as far as the policy allows, and only while the others acknowledge', () => {
  const leaving = (...input: Parameters<typeof changeInput>) => {
    const step = planChange(changeInput(...input));
    return step.kind === 'markLeaving' ? step.leaving : step.kind;
  };
  assert.deepEqual(leaving({ ...B_DRAINED, onShortage: 'degrade' }), { replicas: [B1, B2], k: 1 });
  assert.deepEqual(leaving({ ...B_DRAINED, onShortage: 'block' }), { replicas: [B1], k: 2 });
  assert.equal(leaving({ ...B_DRAINED, onShortage: 'degrade' }, [[A2, away(A2, 10)]]), 'none');
});

test('a drained server joins again where writes are blocked without it', () => {
  const blocking = { ...B_DRAINED, onShortage: 'block', syncSets: [syncSet([A2, B2], 2)] } as const;
  const copying = [B1, detached(B1, { follows: following(A2) })] as const;
  const progress = { fenced: new Map([[B1, processOf(B1)]]) };
  assert.equal(planChange(changeInput(blocking, [copying], progress)).kind, 'none');
  assert.equal(planChange(changeInput(blocking, [copying, [B2, away(B2)]], progress)).kind, 'commit');
});

test('the policy all waits neither for a new server nor for a removed one, but for any other', () => {
  const countWith = (mark: Partial<Replica>): number =>
    ruleOfMembers(group({ policy: 'all', onShortage: 'block', replicas: marked([B2], mark) }), SITE_A, [
      memberOf(A2),
      memberOf(B1),
    ]).rule.k;
  assert.equal(countWith({ joining: { replaces: null }, incarnation: null }), 2);
  assert.equal(countWith({ leaving: true }), 2);
  assert.equal(countWith({ joining: { replaces: null } }), 3);
  assert.equal(countWith({ drainedBy: 'operator' }), 3);
});

test('an IDC is needed by the leader, the majority of nodes, a sync set and a reader', () => {
  const needs = (change: Partial<BrokerGroup>, leader = 'a', down = ''): string => {
    const state = testStore();
    for (const [name, site] of [
      ['a', SITE_A],
      ['b', SITE_B],
      ['w', siteName('witness')],
    ] as const)
      state.members.set(nodeName(name), { name: nodeName(name), site, httpUrl: '' });
    const one = group({ ...B_DRAINED, onShortage: 'degrade', syncSets: [syncSet([A2], 1)], ...change });
    state.groups.set(one.key, one);
    const seen = {
      leader: nodeName(leader),
      isConnected: (node: string) => node !== down,
      reportOf: () => null,
      isBrokerUp: () => true,
    };
    return [...needsOfIdc(state, SITE_B, seen)].flatMap((need) => need?.message ?? []).join('\n');
  };
  assert.equal(needs({}), '');
  assert.match(needs({}, 'b'), /b still leads/);
  assert.match(needs({}, 'a', 'w'), /no majority without idc-b. Bring w back/);
  assert.match(needs({ syncSets: [syncSet([A2, B1], 2), syncSet([A2], 1)] }), /b1 counts for the sync set/);
  assert.match(
    needs({ syncSets: [syncSet([B1], 1)], replicas: group().replicas }),
    /b1 is in the sync set.*evacuate idc-b/,
  );
  const readers = [
    { name: 'backup', role: 'stream', address: null, sealedPassword: null, sealedOrigin: null },
  ] as const;
  assert.match(needs({ syncSets: [syncSet([B1], 1)], readers }), /reader backup has no other slave/);
});

test('an IDC is needed by a RocketMQ master whose controller is not pollux', () => {
  const { store } = new Ledger().accept(registration(1, { site: SITE_A }));
  const seen = { leader: null, isConnected: () => true, reportOf: () => null, isBrokerUp: () => true };
  const needs = (idc: typeof SITE_A): string =>
    [...needsOfIdc(store, idc, seen)].flatMap((need) => need?.message ?? []).join('\n');
  assert.match(needs(SITE_A), /its master 10\.0\.0\.1:10911 is in idc-a, and pollux is not its controller/);
  assert.doesNotMatch(needs(SITE_B), /not its controller/);
});

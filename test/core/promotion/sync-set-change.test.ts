import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { epoch, lineage, replicaId } from '../../../src/core/primitives/identifiers.ts';
import type { ChangeStep } from '../../../src/core/promotion/change-view.ts';
import {
  CATCH_UP_LAG_BYTES,
  planChange,
  settledFrom,
  standsAlone,
} from '../../../src/core/promotion/sync-set-change.ts';
import {
  away,
  changeInput,
  detached,
  following,
  granted,
  linked,
  MASTER_OFFSET,
  NOW_MS,
} from './change-fixture.ts';
import {
  A2,
  B1,
  B2,
  epochRecord,
  fencing,
  M,
  memberOf,
  processOf,
  subsets,
  syncSet,
} from './group-fixture.ts';

describe('sync set change', () => {
  const plan = (...of: Parameters<typeof changeInput>): ChangeStep => planChange(changeInput(...of));
  const commit = (step: ChangeStep) => {
    assert.ok(step.kind === 'commit', `${step.kind}: ${'detail' in step ? step.detail : ''}`);
    const k = step.rule.kind === 'anyOf' ? step.rule.k : -1;
    return {
      change: step.change,
      members: step.members.map((member) => member.replica),
      k,
      degraded: step.degraded,
    };
  };

  test('a group as it should be needs nothing', () => {
    assert.deepEqual(plan(), { kind: 'none', detail: 'all is as it should be' });
  });

  test('nothing is changed without a master that answers as itself', () => {
    assert.equal(
      plan({}, [
        [M, away(M)],
        [A2, away(A2)],
      ]).kind,
      'none',
    );
    const restarted = detached(M, { role: 'master', incarnation: processOf(M, 2) });
    assert.equal(
      plan({}, [
        [M, restarted],
        [A2, away(A2)],
      ]).kind,
      'none',
    );
    assert.equal(
      plan({}, [
        [M, detached(M)],
        [A2, away(A2)],
      ]).kind,
      'none',
      'somebody made it a slave',
    );
    assert.equal(plan({ phase: fencing() }, [[A2, away(A2)]]).kind, 'none');
  });

  test('a new leader, and every new version, begins with the grant', () => {
    const step = plan({}, [], { granted: null });
    assert.deepEqual(step, {
      kind: 'grant',
      version: 1,
      inbound: [A2, B1, B2],
      timeFence: null,
      detail: 'version 1',
    });
    assert.equal(plan({}, [], granted(0, [A2, B1, B2])).kind, 'grant');
    assert.equal(plan({}, [], granted(1, [A2, B1])).kind, 'grant');
  });

  test('a member leaves in order: cut off, seen gone, committed', () => {
    const states = [[A2, away(A2)]] as const;
    const cutOff = plan({}, states);
    assert.deepEqual(cutOff, {
      kind: 'grant',
      version: 1,
      inbound: [B1, B2],
      timeFence: null,
      detail: 'cut off a2',
    });
    assert.equal(plan({}, states, granted(1, [B1, B2], 3)).kind, 'grant', 'it is still connected');
    const committed = plan({}, states, granted(1, [B1, B2]));
    assert.deepEqual(commit(committed), { change: 'remove', members: [B1, B2], k: 1, degraded: false });
    assert.ok(committed.kind === 'commit' && committed.members.every((member) => !member.caughtUp));
    assert.ok(committed.kind === 'commit' && committed.expectedVersion === 1);
  });

  test('one that comes back while it is being removed is let in again', () => {
    const step = plan({}, [], granted(1, [B1, B2]));
    assert.deepEqual(step, {
      kind: 'grant',
      version: 1,
      inbound: [A2, B1, B2],
      timeFence: null,
      detail: 'version 1',
    });
  });

  test('a short absence removes nobody, a restart does at once', () => {
    assert.equal(plan({}, [[A2, away(A2, 1_299)]]).kind, 'none');
    const step = plan({}, [[A2, linked(A2, { incarnation: processOf(A2, 2) })]]);
    assert.ok(step.kind === 'grant' && step.detail === 'cut off a2');
  });

  test('block: the last remote member stays, and the operator is told', () => {
    const states = [
      [B1, away(B1)],
      [B2, away(B2)],
    ] as const;
    const step = plan({}, states);
    assert.ok(
      step.kind === 'grant' && step.detail === 'cut off b1',
      'one of the two may go, the other may not',
    );
    const alone = { syncSets: [syncSet([A2, B2], 2, { version: 2 })] };
    const held = plan(alone, [...states]);
    assert.ok(held.kind === 'hold', held.kind);
    assert.match(held.detail, /^the policy cross-idc cannot be met without b2/);
  });

  test('block: a member that follows the master without effect is told again, for somebody may have attached it by hand', () => {
    const alone = { syncSets: [syncSet([A2, B2], 2, { version: 2 })] };
    const unlinked = detached(B2, { follows: following(M, { linkUp: false }) });
    const again = plan(alone, [
      [B1, away(B1)],
      [B2, unlinked],
    ]);
    assert.ok(again.kind === 'hold' && again.reattach?.replica === B2);
    const busy = plan(
      alone,
      [
        [B1, away(B1)],
        [B2, unlinked],
      ],
      { notNow: new Set([B2]) },
    );
    assert.ok(busy.kind === 'hold' && busy.reattach === null);
    const unreachable = plan(alone, [
      [B1, away(B1)],
      [B2, away(B2)],
    ]);
    assert.ok(unreachable.kind === 'hold' && unreachable.reattach === null);
  });

  test('degrade: all who are away leave at once, and the rule steps down', () => {
    const states = [
      [B1, away(B1)],
      [B2, away(B2)],
    ] as const;
    const step = plan({ onShortage: 'degrade' }, states, granted(1, [A2]));
    assert.deepEqual(commit(step), { change: 'remove', members: [A2], k: 1, degraded: true });
  });

  test('degradation is undone by itself when a member is back', () => {
    const syncSets = [syncSet([A2, B1], 1, { degraded: true })];
    const step = plan({ onShortage: 'degrade', syncSets }, [[B2, away(B2)]]);
    assert.deepEqual(commit(step), { change: 'rule', members: [A2, B1], k: 2, degraded: false });
  });

  test('a policy that was changed becomes a rule by a commit, the grant follows the new version', () => {
    const raised = plan({ policy: 'all' });
    assert.deepEqual(commit(raised), { change: 'rule', members: [A2, B1, B2], k: 3, degraded: false });
    const lowered = plan({ policy: 'async' });
    assert.equal(commit(lowered).k, 0);
  });

  test('older rules: members are marked from the producers’ switch on, then the rules are settled', () => {
    const caughtUp = (...ids: (typeof A2)[]) => [
      syncSet([A2, B1, B2], 2),
      { ...syncSet([], 2, { version: 2 }), members: [A2, B1].map((id) => memberOf(id, ids.includes(id))) },
    ];
    const states = [[B2, away(B2)]] as const;
    const behind = [...states, [B1, linked(B1, { offset: 999n })]] as const;
    const progress = granted(2, [A2, B1]);
    assert.deepEqual(plan({ syncSets: caughtUp() }, behind, progress), {
      kind: 'markCaughtUp',
      version: 2,
      replicas: [A2],
    });
    assert.equal(plan({ syncSets: caughtUp(A2) }, behind, progress).kind, 'none', 'k = 2: one is not enough');
    assert.deepEqual(plan({ syncSets: caughtUp(A2, B1) }, states, progress), { kind: 'settle', keepFrom: 2 });
    assert.equal(plan({ syncSets: caughtUp(A2, B1) }, states, granted(1, [A2, B1])).kind, 'grant');
  });

  test('a new epoch marks by its cut, and only who follows it on its lineage', () => {
    const change = {
      epoch: epoch(2),
      master: M,
      reigns: [epochRecord(1, B1, 0n), epochRecord(2, M, 900n)],
      syncSets: [
        syncSet([A2, B1, B2], 2),
        {
          ...syncSet([], 2, { version: 2, epoch: epoch(2) }),
          members: [A2, B2].map((id) => memberOf(id, false)),
        },
      ],
    };
    const master = { ...linked(M, { role: 'master', follows: null, lineage: lineage('L2') }) };
    const on = (id: typeof A2, offset: bigint, name: string) =>
      linked(id, { offset, lineage: lineage(name) });
    const progress = granted(2, [A2, B2]);
    const step = plan(
      change,
      [
        [M, master],
        [A2, on(A2, 901n, 'L2')],
        [B2, on(B2, 950n, 'L1')],
        [B1, away(B1)],
      ],
      progress,
    );
    assert.deepEqual(step, { kind: 'markCaughtUp', version: 2, replicas: [A2] });
    const late = plan(
      change,
      [
        [M, master],
        [A2, on(A2, 899n, 'L2')],
        [B2, on(B2, 800n, 'L2')],
        [B1, away(B1)],
      ],
      progress,
    );
    assert.equal(late.kind, 'none');
  });

  test('members that follow nobody are attached, one at a time, unless an action is under way on them', () => {
    const states = [
      [A2, { ...detached(A2), awayForMs: 100 }],
      [B1, { ...detached(B1), awayForMs: 100 }],
    ] as const;
    const attach = (id: typeof A2) => ({ kind: 'attach', replica: id, incarnation: processOf(id) });
    assert.deepEqual(plan({}, states), attach(A2));
    assert.deepEqual(plan({}, states, { notNow: new Set([A2]) }), attach(B1));
    const down = linked(A2, { follows: following(M, { linkUp: false }) });
    assert.equal(plan({}, [[A2, { ...down, awayForMs: 100 }]]).kind, 'none', 'it is connecting already');
  });

  test('changes stop before they could take the room that a promotion needs', () => {
    const syncSets = [1, 2, 3, 4, 5].map((version) => syncSet([A2, B1, B2], 2, { version }));
    const unsettled = syncSets.map((set) => ({
      ...set,
      members: set.members.map((one) => ({ ...one, caughtUp: false })),
    }));
    const step = plan({ policy: 'all', syncSets: unsettled }, [], { ...granted(5, [A2, B1, B2]) });
    assert.equal(step.kind, 'markCaughtUp');
    const lagging = [A2, B1, B2].map((id) => [id, linked(id, { offset: 1n })] as const);
    assert.equal(
      plan({ policy: 'all', syncSets: unsettled }, lagging, granted(5, [A2, B1, B2])).kind,
      'none',
    );
  });

  test('a member that cannot be removed for want of room is not cut off, so that it may catch up and make room', () => {
    const syncSets = [1, 2, 3, 4, 5].map((version) => syncSet([A2, B1, B2], 2, { version }));
    const full = plan({ syncSets }, [[B2, away(B2)]]);
    assert.notEqual(full.kind, 'grant');
    const step = plan({ syncSets: syncSets.slice(0, 4) }, [[B2, away(B2)]]);
    assert.ok(step.kind === 'grant' && !step.inbound.includes(B2), 'with room it goes');
  });

  const unsettledSets = (count: number, ids: readonly (typeof A2)[], k: number) =>
    Array.from({ length: count }, (_, at) =>
      syncSet([], k, { version: at + 1, members: ids.map((id) => memberOf(id, false)) }),
    );

  test('under degrade, the last member leaves as long as any slot is free', () => {
    const stepWith = (count: number, onShortage: 'block' | 'degrade'): ChangeStep => {
      const allAway = [A2, B1, B2].map((id) => [id, away(id)] as const);
      return plan({ syncSets: unsettledSets(count, [B1], 1), onShortage }, allAway, granted(count, []));
    };
    for (const count of [5, 6, 7])
      assert.deepEqual(commit(stepWith(count, 'degrade')), {
        change: 'remove',
        members: [],
        k: 0,
        degraded: true,
      });
    assert.notEqual(stepWith(8, 'degrade').kind, 'commit');
    assert.notEqual(stepWith(5, 'block').kind, 'commit');
  });

  test('a member for which writes wait may use reserved slots to leave, if linked members then acknowledge', () => {
    const behind = (id: typeof A2) => linked(id, { offset: 1n });
    const slow = (id: typeof A2) => ({ ...behind(id), isLagging: true });
    const stepWith = (count: number, ofB1: ReturnType<typeof linked>): ChangeStep =>
      plan(
        { policy: 'cross-idc', onShortage: 'degrade', syncSets: unsettledSets(count, [A2, B1, B2], 2) },
        [
          [A2, away(A2)],
          [B1, ofB1],
          [B2, slow(B2)],
        ],
        granted(count, [B1, B2]),
      );
    assert.deepEqual(commit(stepWith(6, behind(B1))), {
      change: 'remove',
      members: [B1, B2],
      k: 1,
      degraded: false,
    });
    assert.notEqual(stepWith(7, behind(B1)).kind, 'commit', 'the last slot is kept for a promotion');
    assert.notEqual(stepWith(6, away(B1, 100)).kind, 'commit', 'writes would stay blocked');
  });

  test('without room, a member that follows the master without effect is told again; or nothing would ever settle', () => {
    const members = [memberOf(A2), memberOf(B1), { ...memberOf(B2), caughtUp: false }];
    const syncSets = [1, 2, 3, 4, 5, 6, 7].map((version) => syncSet([], 3, { version, members }));
    const held = plan({ policy: 'all', syncSets }, [[B2, away(B2)]]);
    assert.ok(held.kind === 'hold' && held.reattach === null, held.kind);
    assert.match(held.detail, /^b2 cannot leave the sync set while too many/);
    const unlinked = detached(B2, { follows: following(M, { linkUp: false }) });
    const again = plan({ policy: 'all', syncSets }, [[B2, unlinked]]);
    assert.ok(again.kind === 'hold' && again.reattach?.replica === B2, again.kind);
  });

  test('rules that nothing was acknowledged under take no room from changes', () => {
    const none = (version: number) => syncSet([], 2, { version });
    const syncSets = [syncSet([A2, B1, B2], 2), none(2), none(3), none(4), none(5)];
    const back = [A2, detached(A2)] as const;
    const change = { policy: 'majority' as const, onShortage: 'block' as const, syncSets };
    const step = plan(change, [back, [B1, away(B1)], [B2, away(B2)]], {
      ...granted(5, []),
      fenced: new Map([[A2, processOf(A2)]]),
    });
    assert.ok(step.kind === 'commit' && step.change === 'add');
  });

  test('a group that is blocked takes members in as long as there is any room at all', () => {
    const rules = [1, 2, 3, 4, 5, 6, 7].map((version) => syncSet([A2, B1, B2], 2, { version }));
    const back = [A2, detached(A2)] as const;
    const stepWith = (count: number) => {
      const syncSets = [...rules.slice(0, count), syncSet([], 2, { version: count + 1 })];
      const change = { policy: 'majority' as const, onShortage: 'block' as const, syncSets };
      const progress = { ...granted(count + 1, []), fenced: new Map([[A2, processOf(A2)]]) };
      return plan(change, [back, [B1, away(B1)], [B2, away(B2)]], progress).kind;
    };
    assert.deepEqual([stepWith(5), stepWith(7)], ['commit', 'commit']);
  });

  test('piled-up rules settle although a member of the last set rebooted: else nothing could be changed any more', () => {
    const syncSets = [1, 2, 3, 4].map((version) => syncSet([A2, B1, B2], 2, { version }));
    const last = {
      ...syncSet([], 2, { version: 5 }),
      members: [memberOf(A2), memberOf(B1, false)],
    };
    const rebooted = [B1, detached(B1, { incarnation: processOf(B1, 2) })] as const;
    const change = { onShortage: 'block' as const, syncSets: [...syncSets, last] };
    const step = plan(change, [rebooted, [B2, away(B2)]], granted(5, [A2, B1]));
    assert.deepEqual(step, { kind: 'settle', keepFrom: 5 });
  });

  test('an answer from before a process became a member does not show that it has ended', () => {
    const syncSets = [
      syncSet([A2, B1], 1, { version: 1 }),
      { ...syncSet([], 1, { version: 2 }), members: [memberOf(A2, false), memberOf(B1, false)] },
    ];
    const kindBy = (askedMs: number | null) => {
      const before = { ...detached(B1, { incarnation: processOf(B1, 2) }), askedMs };
      return plan(
        { syncSets },
        [
          [A2, away(A2, 100)],
          [B1, before],
        ],
        granted(2, [A2, B1], 2, 50_000),
      ).kind;
    };
    assert.deepEqual(
      [kindBy(50_000), kindBy(49_999), kindBy(null)].map((kind) => kind === 'settle'),
      [true, false, false],
    );
  });

  test('a member that was let in a moment ago is given its time, however long ago it was last seen linked', () => {
    const fresh = granted(1, [A2, B1, B2], 3, 59_000);
    assert.equal(plan({}, [[A2, away(A2)]], fresh).kind, 'none');
    assert.equal(plan({}, [[A2, away(A2)]], granted(1, [A2, B1, B2], 3, 58_000)).kind, 'grant');
  });

  test('a full resync is interrupted only where the others can then acknowledge', () => {
    const syncing = (id: typeof A2) =>
      [id, { ...detached(id, { follows: following(M, { linkUp: false, syncing: true }) }) }] as const;
    assert.equal(plan({}, [syncing(A2)]).kind, 'none', 'b1 and b2 are enough');
    const pair = { syncSets: [syncSet([A2, B1], 2)] };
    const freed = plan(pair, [syncing(A2), [B2, away(B2)]]);
    assert.ok(freed.kind === 'grant' && freed.detail === 'cut off a2', 'b1 alone meets cross-idc');
    const both = plan({ ...pair, policy: 'any-one' as const }, [syncing(A2), syncing(B1), [B2, away(B2)]]);
    assert.ok(both.kind !== 'grant', 'nobody could acknowledge instead');
  });

  test('a member that catches up after the older rules were settled is marked too: readers are told of it', () => {
    const change = {
      syncSets: [
        { ...syncSet([], 2), members: [memberOf(A2, true), memberOf(B1, false), memberOf(B2, true)] },
      ],
    };
    assert.deepEqual(plan(change), { kind: 'markCaughtUp', version: 1, replicas: [B1] });
    assert.equal(plan(change, [[B1, away(B1)]]).kind === 'markCaughtUp', false);
  });
});

describe('settle', () => {
  /** By the meaning: whoever a promotion under this rule may read, one of them is caught up. */
  function everyPromotionReadsOneCaughtUp(n: number, k: number, caughtUp: number, gone = 0): boolean {
    const members = Array.from({ length: n }, (_, index) => index);
    const acknowledging = subsets(members).filter((subset) => subset.length >= k);
    return subsets(members)
      .filter((read) => read.length > 0 && read.every((one) => one < n - gone))
      .filter((read) => k === 0 || acknowledging.every((subset) => subset.some((one) => read.includes(one))))
      .every((read) => read.some((one) => one < caughtUp));
  }

  test('a set stands alone exactly when every promotion under it reads a caught-up member', () => {
    for (let n = 1; n <= 5; n += 1) {
      for (let k = 0; k <= n; k += 1) {
        for (let caughtUp = 0; caughtUp <= n; caughtUp += 1) {
          const members = Array.from({ length: n }, (_, index) =>
            memberOf(replicaId(`s${index}`), index < caughtUp),
          );
          const expected = everyPromotionReadsOneCaughtUp(n, k, caughtUp);
          assert.equal(standsAlone(syncSet([], k, { members })), expected, `n=${n} k=${k} s=${caughtUp}`);
        }
      }
    }
  });

  test('members whose processes are gone are read by nobody: only those that are left have to be caught up', () => {
    for (let n = 1; n <= 5; n += 1) {
      for (let k = 1; k <= n; k += 1) {
        for (let gone = 0; gone <= n; gone += 1) {
          for (let caughtUp = 0; caughtUp <= n - gone; caughtUp += 1) {
            const members = Array.from({ length: n }, (_, index) =>
              memberOf(replicaId(`s${index}`), index < caughtUp),
            );
            const ended = members.slice(n - gone);
            const expected = everyPromotionReadsOneCaughtUp(n, k, caughtUp, gone);
            const alone = standsAlone(syncSet([], k, { members }), (member) => ended.includes(member));
            assert.equal(alone, expected, `n=${n} k=${k} s=${caughtUp} gone=${gone}`);
          }
        }
      }
    }
  });

  test('a set that nothing can be acknowledged under never stands alone: who left it stays electable', () => {
    assert.equal(standsAlone(syncSet([A2], 2)), false);
    assert.equal(standsAlone(syncSet([], 1)), false);
  });

  test('older rules go only when there are any and their producers are gone', () => {
    const first = syncSet([A2, B1, B2], 2);
    const last = syncSet([A2, B1], 2, { version: 2, epoch: epoch(2) });
    assert.equal(settledFrom({ syncSets: [first, last] }, true), 2);
    assert.equal(settledFrom({ syncSets: [first, last] }, false), null);
    assert.equal(settledFrom({ syncSets: [last] }, true), null);
    const behind = { ...last, members: [memberOf(A2), memberOf(B1, false)] };
    assert.equal(settledFrom({ syncSets: [first, behind] }, true), null);
  });
});

describe('returning', () => {
  const plan = (...of: Parameters<typeof changeInput>): ChangeStep => planChange(changeInput(...of));
  const fenced = (id: typeof A2, life = 1) => ({ fenced: new Map([[id, processOf(id, life)]]) });
  /** b1 alone is a member, a2 comes back restarted, b2 is gone for good. */
  const returning = { syncSets: [syncSet([B1], 1)] };
  const back = (change: Parameters<typeof detached>[1] = {}) =>
    detached(A2, { incarnation: processOf(A2, 2), ...change });
  const gone = [B2, away(B2)] as const;

  test('a server that comes back is fenced and read first', () => {
    assert.deepEqual(plan(returning, [[A2, back()], gone]), { kind: 'fence', replica: A2 });
    assert.deepEqual(plan(returning, [[A2, back({ role: 'master', follows: null })], gone], fenced(A2, 2)), {
      kind: 'fence',
      replica: A2,
    });
    assert.equal(
      plan(returning, [[A2, back()], gone], fenced(A2, 1)).kind,
      'fence',
      'the process before it was fenced',
    );
  });

  test('then it catches up below a member, never at the master', () => {
    const step = plan(returning, [[A2, back()], gone], fenced(A2, 2));
    assert.deepEqual(step, {
      kind: 'chain',
      replica: A2,
      incarnation: processOf(A2, 2),
      below: B1,
      inbound: [A2],
    });
  });

  test('a member of its own site is preferred, and others that catch up there keep their user', () => {
    const change = { syncSets: [syncSet([A2, B1], 2)] };
    const states = [[B2, detached(B2)]] as const;
    const step = plan(change, states, fenced(B2));
    assert.ok(step.kind === 'chain' && step.below === B1);
    const two = { syncSets: [syncSet([B1], 1)] };
    const other = detached(B2, { follows: following(B1, { linkUp: true, syncing: true }) });
    const joined = plan(
      two,
      [
        [A2, back()],
        [B2, other],
      ],
      fenced(A2, 2),
    );
    assert.ok(joined.kind === 'chain' && joined.below === B1);
    assert.deepEqual(joined.inbound, [A2, B2]);
  });

  test('while it catches up nothing is asked of it; a new leader does not start it over', () => {
    const syncing = back({ follows: following(B1, { syncing: true }) });
    assert.equal(plan(returning, [[A2, syncing], gone]).kind, 'none');
    const far = back({ follows: following(B1), offset: MASTER_OFFSET - CATCH_UP_LAG_BYTES - 1n });
    assert.equal(plan(returning, [[A2, far], gone]).kind, 'none');
    const otherLineage = back({ follows: following(B1), lineage: lineage('X') });
    assert.equal(plan(returning, [[A2, otherLineage], gone]).kind, 'none');
  });

  test('one whose link says up and brings nothing has not caught up', () => {
    const silent = back({ follows: following(B1, { lastReceivedSecondsAgo: 5 }) });
    assert.equal(plan(returning, [[A2, silent], gone], fenced(A2, 2)).kind, 'none');
  });

  test('one that follows a member without effect, because another was let in there meanwhile, is let in again', () => {
    const change = { syncSets: [syncSet([B1], 1)] };
    const shutOut = { follows: following(B1, { linkUp: false }) };
    const states = [[A2, back(shutOut)], gone] as const;
    const step = plan(change, states, { ...fenced(A2, 2), chained: new Map([[B1, [B2]]]) });
    assert.ok(step.kind === 'chain' && step.below === B1);
    assert.deepEqual(step.inbound, [A2]);
    const letIn = { ...fenced(A2, 2), chained: new Map([[B1, [A2]]]) };
    assert.equal(plan(change, states, letIn).kind, 'none', 'its link will come up');
  });

  test('caught up it is committed as this process with the k that then holds, and attached only after the grant', () => {
    const ready = [[A2, back({ follows: following(B1) })], gone] as const;
    const step = plan(returning, ready);
    assert.ok(step.kind === 'commit');
    assert.deepEqual(step.members, [memberOf(B1, false), memberOf(A2, false, 2)]);
    assert.deepEqual(step.rule, { kind: 'anyOf', k: 2 });
    assert.deepEqual(step.incarnations, [{ replica: A2, incarnation: processOf(A2, 2) }]);
    const members = [memberOf(B1, false), memberOf(A2, false, 2)];
    const committed = { syncSets: [syncSet([B1], 1), syncSet([], 2, { version: 2, members })] };
    assert.equal(plan(committed, ready, granted(1, [B1])).kind, 'grant');
    const justNow = granted(2, [B1, A2], 1, NOW_MS - 10);
    const attached = plan(committed, ready, justNow);
    assert.deepEqual(attached, { kind: 'attach', replica: A2, incarnation: processOf(A2, 2) });
    const marked = plan(committed, ready, { ...justNow, notNow: new Set([A2]) });
    assert.deepEqual(marked, { kind: 'markCaughtUp', version: 2, replicas: [B1] });
  });

  test('where nobody waits it attaches to the master, which lets it in first', () => {
    const change = { policy: 'async' as const, syncSets: [syncSet([B1], 0)] };
    const states = [[A2, back()], gone] as const;
    const letIn = plan(change, states, fenced(A2, 2));
    assert.deepEqual(letIn, {
      kind: 'grant',
      version: 1,
      inbound: [B1, A2],
      timeFence: null,
      detail: 'version 1',
    });
    const progress = { ...fenced(A2, 2), ...granted(1, [B1, A2]) };
    assert.equal(plan(change, states, progress).kind, 'attach');
    const caughtUp = plan(change, [[A2, back({ follows: following(M) })], gone], progress);
    assert.ok(caughtUp.kind === 'commit' && caughtUp.members.length === 2);
    const both = [
      [A2, back({ follows: following(M) })],
      [B2, detached(B2, { follows: following(M) })],
    ] as const;
    const together = plan(change, both, granted(1, [B1, A2, B2]));
    assert.ok(
      together.kind === 'commit' && together.members.length === 3,
      'the grant that follows would cut off b2',
    );
  });

  test('before writes begin to wait for slaves, whoever is no member is cut off the master', () => {
    const change = { policy: 'any-one' as const, syncSets: [syncSet([B1], 0)] };
    const states = [[A2, back({ follows: following(M) })], gone] as const;
    const cutOff = plan(change, states, { ...fenced(A2, 2), ...granted(1, [B1, A2]) });
    assert.deepEqual(cutOff, {
      kind: 'grant',
      version: 1,
      inbound: [B1],
      timeFence: null,
      detail: 'version 1',
    });
    const raised = plan(change, states, { ...fenced(A2, 2), ...granted(1, [B1]) });
    assert.ok(raised.kind === 'commit' && raised.change === 'rule');
    assert.deepEqual(raised.rule, { kind: 'anyOf', k: 1 });
  });

  test('where nobody waits, one that follows the master without effect is told again after a while', () => {
    const change = { policy: 'async' as const, syncSets: [syncSet([B1], 0)] };
    const unlinked = back({ follows: following(M, { linkUp: false }) });
    const step = (awayForMs: number) =>
      plan(change, [[A2, { ...unlinked, awayForMs }], gone], {
        ...fenced(A2, 2),
        ...granted(1, [B1, A2]),
      });
    assert.deepEqual(step(5_000), { kind: 'attach', replica: A2, incarnation: processOf(A2, 2) });
    assert.equal(step(100).kind, 'none');
  });

  test('no member is left to catch up below: writes are blocked, so it is committed first', () => {
    const change = { syncSets: [syncSet([], 1)] };
    const states = [
      [A2, back()],
      [B1, away(B1)],
      [B2, away(B2)],
    ] as const;
    const step = plan({ ...change, policy: 'any-one' }, states, fenced(A2, 2));
    assert.ok(step.kind === 'commit' && step.change === 'add');
    assert.deepEqual(step.rule, { kind: 'anyOf', k: 1 });
  });

  test('block: a member that was restarted and may not be removed is replaced by its new process', () => {
    const change = { syncSets: [syncSet([A2, B1], 2)] };
    const fresh = detached(B1, { incarnation: processOf(B1, 2) });
    const states = [[B1, fresh], gone] as const;
    assert.deepEqual(plan(change, states), { kind: 'fence', replica: B1 });
    const chained = plan(change, states, fenced(B1, 2));
    assert.ok(chained.kind === 'chain' && chained.below === A2);
    const ready = detached(B1, { incarnation: processOf(B1, 2), follows: following(A2) });
    const step = plan(change, [[B1, ready], gone]);
    assert.ok(step.kind === 'commit');
    assert.deepEqual(step.members, [memberOf(A2, false), memberOf(B1, false, 2)]);
  });

  test('a server that is loading, unreachable, or being controlled is left alone', () => {
    assert.equal(plan(returning, [[A2, back({ loading: true })], gone]).kind, 'none');
    assert.equal(plan(returning, [[A2, away(A2)], gone]).kind, 'none');
    assert.equal(plan(returning, [[A2, back()], gone], { notNow: new Set([A2]) }).kind, 'none');
    assert.equal(
      plan(returning, [[A2, back()], gone], { ...fenced(A2, 2), notNow: new Set([B1]) }).kind,
      'none',
    );
  });
});

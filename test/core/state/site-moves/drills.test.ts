import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  groupKey,
  groupName,
  lineage,
  replicaId,
  siteName,
} from '../../../../src/core/primitives/identifiers.ts';
import { homeOf, isTakenBack } from '../../../../src/core/state/site-moves/drill-queries.ts';
import type { DrillMoveState } from '../../../../src/core/state/site-moves/drill-state.ts';
import {
  activate,
  addGroup,
  type CommandOf,
  currentMaster,
  declared,
  drillBegin,
  drillNote,
  fence,
  MAIN,
  ORDERS,
  promote,
} from '../ledger.ts';

describe('drill begin', () => {
  const IDC_A = siteName('idc-a');
  const IDC_B = siteName('idc-b');

  test('an evacuation concerns the groups whose master stands there, and the IDC drains', () => {
    const { store } = currentMaster().accept(addGroup('stock', 9_101), drillBegin());
    assert.deepEqual(
      [...store.drillMoves.values()].map(({ group, state, from, attempts }) => [
        group,
        state,
        from,
        attempts,
      ]),
      [[ORDERS, 'waiting', 'orders-1', 0]],
    );
    assert.equal(store.idcStates.get(IDC_A), 'draining');
    assert.equal(store.drills.at(-1)?.outcome, 'running');
  });

  test('an IDC without a master is drained at once', () => {
    const { store } = currentMaster().accept(drillBegin({ idc: IDC_B }));
    assert.deepEqual([store.drills.at(-1)?.outcome, store.idcStates.get(IDC_B)], ['completed', 'drained']);
  });

  test('one drill at a time, and one IDC is always left', () => {
    const ledger = currentMaster().accept(drillBegin());
    ledger.refuse(drillBegin({ drillId: 'drill-2' }), 'busy');
    const other = currentMaster().accept(drillBegin({ idc: IDC_B }));
    other.refuse(drillBegin({ drillId: 'drill-2' }), 'noActiveIdc', 'idc');
    other.refuse(drillBegin({ kind: 'return', idc: IDC_A }), 'duplicateName', 'drillId');
  });

  test('what is not there is refused', () => {
    currentMaster().refuse(drillBegin({ idc: siteName('witness') }), 'unknownSite', 'idc');
    currentMaster().refuse(drillBegin({ idc: siteName('idc-z') }), 'unknownSite', 'idc');
    const unknown = groupKey(MAIN, groupName('none'));
    currentMaster().refuse(drillBegin({ groups: [ORDERS, unknown] }), 'unknownGroup', 'groups.1');
  });

  test('a return opens the IDC, and brings back what was taken out of it and what prefers it', () => {
    const ledger = currentMaster().accept(
      drillBegin(),
      drillNote(),
      fence(2),
      promote(2, 3),
      activate(2),
      drillNote({ expected: { state: 'moving', attempts: 1 }, state: 'moved' }),
    );
    assert.deepEqual([...ledger.store.evacuatedFrom], [[ORDERS, IDC_A]]);
    assert.equal(ledger.store.idcStates.get(IDC_A), 'drained');
    ledger.accept(drillBegin({ drillId: 'drill-2', kind: 'return' }));
    assert.deepEqual([...ledger.store.drillMoves.keys()], [ORDERS]);
    assert.equal(ledger.store.idcStates.has(IDC_A), false);
  });

  test('a return without groups only opens the IDC', () => {
    const ledger = currentMaster().accept(drillBegin({ idc: IDC_B }));
    ledger.accept(drillBegin({ drillId: 'drill-2', kind: 'return', idc: IDC_B, groups: [] }));
    assert.deepEqual([ledger.store.drills.at(-1)?.outcome, ledger.store.idcStates.size], ['completed', 0]);
  });

  test('a group that is named is returned whatever its rule says, unless it stands there', () => {
    const named = { kind: 'return', groups: [ORDERS] } as const;
    const away = currentMaster().accept(drillBegin({ ...named, idc: IDC_B }));
    assert.deepEqual([...away.store.drillMoves.keys()], [ORDERS]);
    const home = currentMaster().accept(drillBegin({ ...named, idc: IDC_A }));
    assert.equal(home.store.drillMoves.size, 0);
    const without = declared().accept(drillBegin({ ...named, idc: IDC_B }));
    assert.equal(without.store.drillMoves.size, 0);
  });

  test('a return concerns no group that is only watched, unless it is named', () => {
    const ledger = currentMaster();
    ledger.store.groups.set(ORDERS, { ...ledger.group(), watchOnly: true });
    const rule = { preferredIdc: IDC_B, returnAfterMs: null };
    ledger.accept({ type: 'return.setRule', scope: { kind: 'all' }, rule, by: 'eve', wallMs: 1 });
    ledger.accept(drillBegin({ kind: 'return', idc: IDC_B }));
    assert.equal(ledger.store.drillMoves.size, 0);
    ledger.accept(drillBegin({ drillId: 'drill-2', kind: 'return', idc: IDC_B, groups: [ORDERS] }));
    assert.deepEqual([...ledger.store.drillMoves.keys()], [ORDERS]);
  });
});

describe('drill note', () => {
  const STOCK = groupKey(MAIN, groupName('stock'));
  const ofStock = { group: STOCK, from: replicaId('stock-1'), to: replicaId('stock-3') };
  const moving = { expected: { state: 'moving', attempts: 1 } } as const;

  /** Two groups with their masters in idc-a. */
  const twoGroups = () => {
    const ledger = currentMaster().accept(addGroup('stock', 9_101));
    const members = [2, 3].map((number) => ({
      replica: replicaId(`stock-${number}`),
      incarnation: promote(1).incarnation,
      caughtUp: true,
    }));
    const stock = { key: STOCK, candidate: replicaId('stock-1'), members, incarnations: [] };
    return ledger.accept(promote(1, 1, stock), { ...activate(1), key: STOCK, lineage: lineage('stock') });
  };

  test('no more groups than asked are in their move at once, whoever counts', () => {
    const ledger = twoGroups().accept(drillBegin(), drillNote());
    ledger.refuse(drillNote(ofStock), 'busy');
    ledger.accept(drillNote({ ...moving, state: 'waiting', detail: 'it lagged' }), drillNote(ofStock));
    ledger.refuse(drillNote({ expected: { state: 'waiting', attempts: 1 }, attempts: 2 }), 'busy');
  });

  test('a note of an older row, of another drill or of an end is refused', () => {
    const ledger = currentMaster().accept(drillBegin());
    ledger.refuse(drillNote({ drillId: 'drill-2' }), 'staleEpoch');
    ledger.refuse(drillNote({ expected: { state: 'waiting', attempts: 1 } }), 'staleEpoch');
    ledger.refuse(drillNote({ group: STOCK }), 'staleEpoch');
    ledger.refuse(drillNote({ attempts: 2 }), 'invalidRequest', 'attempts');
    ledger.refuse(drillNote({ to: replicaId('nobody') }), 'unknownReplica', 'to');
    ledger.accept(drillNote());
    ledger.refuse(drillNote(), 'staleEpoch');
    ledger.accept(drillNote({ ...moving, state: 'moved' }));
    ledger.refuse(drillNote({ expected: { state: 'moved', attempts: 1 }, state: 'failed' }), 'staleEpoch');
  });

  const ended = (state: DrillMoveState, withMove: boolean) => {
    const ledger = currentMaster().accept(drillBegin(), drillNote());
    if (withMove) ledger.accept(fence(2), promote(2, 3), activate(2));
    const { store } = ledger.accept(drillNote({ ...moving, state, detail: 'so it ended', wallMs: 120 }));
    const { outcome, troubles, endedWallMs } = store.drills.at(-1) ?? assert.fail('a drill');
    return { outcome, troubles, endedWallMs, idc: store.idcStates.get(siteName('idc-a')) };
  };

  test('the last end of a group ends the drill; an IDC is drained when no master is left there', () => {
    const troubles = [{ group: ORDERS, detail: 'so it ended' }];
    assert.deepEqual(ended('moved', true), {
      outcome: 'completed',
      troubles: [],
      endedWallMs: 120,
      idc: 'drained',
    });
    assert.deepEqual(ended('failed', false), {
      outcome: 'incomplete',
      troubles,
      endedWallMs: 120,
      idc: 'draining',
    });
    assert.equal(ended('moved', false).outcome, 'incomplete');
  });

  test('a group that is removed leaves its drill, which may end with it', () => {
    const { store } = currentMaster().accept(drillBegin(), { type: 'group.remove', key: ORDERS });
    assert.deepEqual([store.drillMoves.size, store.drills.at(-1)?.outcome], [0, 'completed']);
  });
});

describe('drill abort', () => {
  const abort = { type: 'drill.abort', idc: siteName('idc-a'), by: 'eve', wallMs: 200 } as const;

  test('a group that was not begun is not begun, and the IDC is active again', () => {
    const { store } = currentMaster().accept(drillBegin(), abort);
    assert.equal(store.drillMoves.get(ORDERS)?.state, 'notBegun');
    const { outcome, abort: said, endedWallMs } = store.drills.at(-1) ?? assert.fail('a drill');
    assert.deepEqual([outcome, said, endedWallMs], ['aborted', { by: 'eve', wallMs: 200 }, 200]);
    assert.equal(store.idcStates.size, 0);
  });

  test('a fenced move is taken back; no further one is begun', () => {
    const ledger = currentMaster().accept(
      drillBegin(),
      drillNote(),
      fence(2, { reason: 'switchover', preferred: replicaId('orders-3') }),
      abort,
    );
    assert.ok(isTakenBack(ledger.store, ledger.group()));
    const back = { expected: { state: 'moving', attempts: 1 }, attempts: 2 } as const;
    ledger.refuse(drillNote({ ...back, state: 'moving' }), 'busy');
    ledger.accept(abort, drillNote({ ...back, attempts: 1, state: 'takenBack' }));
    assert.equal(ledger.store.drills.at(-1)?.outcome, 'aborted');
  });

  test('a failed try that was proposed before the abort leaves no row to wait under it', () => {
    const ledger = currentMaster().accept(drillBegin(), drillNote(), abort);
    const failed = { expected: { state: 'moving', attempts: 1 }, detail: 'it lagged' } as const;
    ledger.refuse(drillNote({ ...failed, state: 'waiting' }), 'busy');
    ledger.accept(drillNote({ ...failed, state: 'takenBack' }));
    assert.equal(ledger.store.drills.at(-1)?.outcome, 'aborted');
  });

  test('a failover that is none of the drill is left alone', () => {
    const ledger = currentMaster().accept(drillBegin(), drillNote(), fence(2), abort);
    assert.equal(isTakenBack(ledger.store, ledger.group()), false);
  });

  test('there is nothing to abort where nothing runs', () => {
    currentMaster().refuse(abort, 'notRunning', 'idc');
    currentMaster()
      .accept(drillBegin())
      .refuse({ ...abort, idc: siteName('idc-b') }, 'notRunning', 'idc');
  });
});

describe('return set rule', () => {
  type SetRule = CommandOf<'return.setRule'>;
  const rule = (scope: SetRule['scope'], idc: string | null): SetRule => ({
    type: 'return.setRule',
    scope,
    rule: idc === null ? null : { preferredIdc: siteName(idc), returnAfterMs: null },
    by: 'eve',
    wallMs: 5,
  });
  const own = { kind: 'group', group: ORDERS } as const;

  test('the rule of a group goes before that of the tier, until it is taken away', () => {
    const ledger = currentMaster().accept(rule({ kind: 'all' }, 'idc-a'), rule(own, 'idc-b'));
    assert.equal(homeOf(ledger.store, ORDERS), 'idc-b');
    ledger.accept(rule(own, null));
    assert.equal(homeOf(ledger.store, ORDERS), 'idc-a');
    ledger.accept(rule({ kind: 'all' }, null));
    assert.equal(homeOf(ledger.store, ORDERS), null);
  });

  test('a rule names an IDC that exists and hosts the group', () => {
    currentMaster().refuse(rule({ kind: 'all' }, 'witness'), 'unknownSite', 'rule.preferredIdc');
    const unknown = groupKey(MAIN, groupName('none'));
    currentMaster().refuse(rule({ kind: 'group', group: unknown }, 'idc-a'), 'unknownGroup', 'key');
  });

  test('the rule of a group goes with the group', () => {
    const { store } = currentMaster().accept(rule(own, 'idc-b'), { type: 'group.remove', key: ORDERS });
    assert.equal(store.returnRules.size, 0);
  });
});

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { epoch, incarnation, lineage, replicaId } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import {
  activate,
  type CommandOf,
  changeSyncSet,
  currentMaster,
  declared,
  fence,
  member,
  ORDERS,
  promote,
  set,
} from '../ledger.ts';

describe('group change sync set', () => {
  test('a changed sync set joins the rules in force', () => {
    const ledger = currentMaster().accept(changeSyncSet(1, 1));
    const sets = ledger.group().syncSets;
    assert.deepEqual(
      sets.map((set) => [set.version, set.epoch, set.degraded, set.members.map(({ replica }) => replica)]),
      [
        [1, 1, false, ['orders-2', 'orders-3']],
        [2, 1, true, ['orders-2']],
      ],
    );
    assert.equal(ledger.record('orders-adoption').steps.at(-1)?.detail, 'version 2: orders-3 left');
  });

  test('a change is told in the record of its own epoch', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 1), activate(2), changeSyncSet(2, 2));
    assert.equal(ledger.record('move-2').steps.at(-1)?.step, 'syncSet');
    assert.equal(ledger.record('orders-adoption').steps.at(-1)?.step, 'active');
  });

  test('it belongs to the active epoch and follows the last version', () => {
    currentMaster().refuse(changeSyncSet(2, 1), 'staleEpoch');
    currentMaster().refuse(changeSyncSet(1, 0), 'staleEpoch');
    currentMaster().refuse(changeSyncSet(1, 2), 'staleEpoch');
    currentMaster().accept(fence(2)).refuse(changeSyncSet(1, 1), 'notActive');
    currentMaster().accept(fence(2), promote(2, 2)).refuse(changeSyncSet(1, 2), 'notActive');
    declared().refuse(changeSyncSet(1, 0), 'staleEpoch');
  });

  test('a step down that was on its way when an operator took that back is not made', () => {
    const block = set({ onShortage: 'block' });
    const ledger = currentMaster().accept(block);
    ledger.refuse(changeSyncSet(1, 1, { degraded: true }), 'staleEpoch');
    ledger.accept(changeSyncSet(1, 1, { degraded: false }));
  });

  test('a returned replica joins as its new process; the master stays the process that it is', () => {
    const back = { replica: replicaId('orders-3'), incarnation: incarnation('run-3b') };
    const members = [member(2), { ...back, caughtUp: false }];
    const ledger = currentMaster().accept(changeSyncSet(1, 1, { members, incarnations: [back] }));
    assert.equal(ledger.group().replicas[2]?.incarnation, 'run-3b');
    const usurper = { replica: replicaId('orders-1'), incarnation: incarnation('run-1b') };
    ledger.refuse(changeSyncSet(1, 2, { incarnations: [usurper] }), 'invalidRequest', 'incarnations');
    ledger.refuse(changeSyncSet(1, 2, { members: [member(1)] }), 'invalidRequest', 'members.0.replica');
    ledger.refuse(changeSyncSet(1, 2, { members: [member(3)] }), 'invalidRequest', 'members.0.incarnation');
  });

  test('a rule that asks for more than it has was never acknowledged under, and goes when another one follows', () => {
    const none = { members: [], rule: { kind: 'anyOf', k: 1 } } as const;
    const ledger = currentMaster().accept(changeSyncSet(1, 1, none));
    const versions = (): number[] => ledger.group().syncSets.map((set) => set.version);
    assert.deepEqual(versions(), [1, 2], 'the newest says that nothing is acknowledged');
    ledger.accept(changeSyncSet(1, 2, none), changeSyncSet(1, 3));
    assert.deepEqual(versions(), [1, 4]);
  });

  test('rules in force are limited, and so are the steps that changes leave on the record', () => {
    const ledger = currentMaster();
    for (let version = 1; version < LIMITS.rulesInForce; version += 1)
      ledger.accept(changeSyncSet(1, version));
    ledger.refuse(changeSyncSet(1, LIMITS.rulesInForce), 'limitReached');
    const addStep = {
      type: 'history.addStep',
      recordId: 'orders-adoption',
      step: 's',
      detail: '',
      measuredLossBytes: null,
      wallMs: 1,
    } as const;
    while (ledger.record('orders-adoption').steps.length < LIMITS.stepsPerRecord) ledger.accept(addStep);
    const { epoch, key } = ledger.group();
    ledger.accept({ type: 'group.settleRules', key, epoch, keepFrom: LIMITS.rulesInForce });
    ledger.accept(changeSyncSet(1, LIMITS.rulesInForce));
    assert.equal(ledger.record('orders-adoption').steps.length, LIMITS.stepsPerRecord);
  });
});

describe('group settle rules', () => {
  const settle = (keepFrom: number, epochNumber = 1): CommandOf<'group.settleRules'> => ({
    type: 'group.settleRules',
    key: ORDERS,
    epoch: epoch(epochNumber),
    keepFrom,
  });

  test('older rules leave, the last always stays', () => {
    const ledger = currentMaster().accept(changeSyncSet(1, 1), changeSyncSet(1, 2));
    const versions = () => ledger.group().syncSets.map((set) => set.version);
    ledger.accept(settle(2));
    assert.deepEqual(versions(), [2, 3]);
    ledger.accept(settle(1));
    assert.deepEqual(versions(), [2, 3]);
    ledger.refuse(settle(4), 'invalidRequest', 'keepFrom');
    ledger.accept(settle(3), changeSyncSet(1, 3));
    assert.deepEqual(versions(), [3, 4]);
  });

  test('during a failover every rule stays in force', () => {
    const ledger = currentMaster().accept(changeSyncSet(1, 1));
    ledger.refuse(settle(2, 2), 'staleEpoch');
    ledger.accept(fence(2)).refuse(settle(2), 'notActive');
  });
});

describe('group mark caught up', () => {
  const mark = (version: number, replica: string, epochNumber = 1): CommandOf<'group.markCaughtUp'> => ({
    type: 'group.markCaughtUp',
    key: ORDERS,
    epoch: epoch(epochNumber),
    version,
    replicas: [replicaId(replica)],
  });

  const lagging = () =>
    declared().accept(promote(1, 1, { members: [member(2, false), member(3, false)] }), activate(1));

  test('only the named members of the last set are marked', () => {
    const ledger = lagging().accept(changeSyncSet(1, 1, { members: [member(2, false), member(3, false)] }));
    ledger.accept(mark(2, 'orders-3'));
    assert.deepEqual(
      ledger.group().syncSets.map((set) => set.members.map(({ caughtUp }) => caughtUp)),
      [
        [false, false],
        [false, true],
      ],
    );
  });

  test('what was seen of a set stays true while the next epoch is prepared', () => {
    const ledger = lagging().accept(fence(2), mark(1, 'orders-2'));
    assert.equal(ledger.group().syncSets[0]?.members[0]?.caughtUp, true);
  });

  test('another set than the last, or a replica outside of it, is not marked', () => {
    declared().refuse(mark(0, 'orders-2'), 'staleEpoch');
    const ledger = currentMaster().accept(changeSyncSet(1, 1));
    ledger.refuse(mark(1, 'orders-2'), 'staleEpoch');
    ledger.refuse(mark(2, 'orders-2', 2), 'staleEpoch');
    ledger.refuse(mark(2, 'orders-3'), 'unknownReplica', 'replicas.0');
  });
});

describe('group raise floor', () => {
  const raise = (floor: bigint, epochNumber = 1): CommandOf<'group.raiseFloor'> => ({
    type: 'group.raiseFloor',
    key: ORDERS,
    epoch: epoch(epochNumber),
    floor,
  });

  test('the floor rises and never falls, beyond what a double can hold', () => {
    const high = 2n ** 60n + 1n;
    const ledger = currentMaster().accept(raise(high));
    assert.equal(ledger.group().floor, high);
    ledger.accept(raise(high - 1n));
    assert.equal(ledger.group().floor, high);
  });

  test('only the active epoch has a floor to raise', () => {
    declared().refuse(raise(5n), 'staleEpoch');
    const ledger = currentMaster();
    ledger.refuse(raise(5_000n, 2), 'staleEpoch');
    ledger.accept(fence(2)).refuse(raise(5_000n), 'notActive');
  });
});

describe('group note lineage', () => {
  const first = () => {
    const [epochRecord] = currentMaster().group().reigns;
    assert.ok(epochRecord !== undefined);
    return epochRecord;
  };

  const note = (change: Partial<CommandOf<'group.noteLineage'>> = {}): CommandOf<'group.noteLineage'> => ({
    type: 'group.noteLineage',
    key: ORDERS,
    epoch: epoch(1),
    incarnation: first().incarnation,
    formerLineage: first().lineage,
    lineage: lineage('another'),
    cut: first().cut + 500n,
    ...change,
  });

  test('the epoch goes on as a further one of the same epoch, and what it was stays known', () => {
    const group = currentMaster().accept(note()).group();
    assert.deepEqual(group.reigns, [
      first(),
      { ...first(), lineage: lineage('another'), cut: first().cut + 500n },
    ]);
    assert.deepEqual(group.phase, { kind: 'active' });
  });

  test('it is the running epoch, its process and its lineage that go on, and not from before they began', () => {
    const ledger = currentMaster();
    ledger.refuse(note({ epoch: epoch(2) }), 'staleEpoch');
    ledger.refuse(note({ incarnation: incarnation('somebody-else') }), 'staleEpoch');
    ledger.refuse(note({ formerLineage: lineage('unknown') }), 'staleEpoch');
    const begun = currentMaster()
      .accept(note())
      .accept(note({ formerLineage: lineage('another'), lineage: lineage('third') }));
    begun.refuse(note({ formerLineage: lineage('third'), cut: first().cut }), 'invalidRequest', 'cut');
    ledger.accept(note()).refuse(note(), 'staleEpoch');
    currentMaster().accept(fence(2)).refuse(note(), 'notActive');
  });

  test('however often it changes, no more reigns are remembered than ever', () => {
    const ledger = currentMaster();
    for (let number = 1; number <= LIMITS.epochsPerGroup + 3; number += 1) {
      const formerLineage = number === 1 ? first().lineage : lineage(`name-${number - 1}`);
      ledger.accept(note({ formerLineage, lineage: lineage(`name-${number}`) }));
    }
    assert.equal(ledger.group().reigns.length, LIMITS.epochsPerGroup);
  });
});

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { groupName, MAX_EPOCH } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import {
  addressOf,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  elect,
  everyBrokerSetCommand,
  loseMaster,
  registerBroker,
  registration,
  version,
} from '../broker-set-fixture.ts';
import { Ledger } from '../ledger.ts';

describe('broker set elect', () => {
  const setOf = (ledger: Ledger) => ledger.store.brokerSets.get(BROKER_A) ?? assert.fail();
  const addresses = (ledger: Ledger) =>
    Object.fromEntries(ledger.store.namedSets.get(BROKER_A)?.addresses ?? []);

  /** Master 1 of epoch 1 with brokers 2 and 3, all in the sync state set and registered. */
  const currentMaster = () =>
    new Ledger().accept(
      applyId(1),
      applyId(2),
      applyId(3),
      elect(1, 0),
      alterSyncStateSet([1, 2, 3]),
      registration(1, { dataVersion: version(1, 1) }),
      registration(2, { brokerId: 2, dataVersion: version(1, 1) }),
      registration(3, { brokerId: 3, dataVersion: version(1, 1) }),
    );

  test('the first of a set that never had a master may be anybody, and is alone in its sync state set', () => {
    const ledger = new Ledger().accept(applyId(1), applyId(2), elect(2, 0));
    const { master, masterEpoch, syncStateSet, syncStateSetEpoch } = setOf(ledger);
    assert.deepEqual([master, masterEpoch, syncStateSet, syncStateSetEpoch], [2, 1, [2], 1]);
    ledger.accept(loseMaster(1));
    ledger.refuse(elect(1, 2, { reason: 'firstMaster' }), 'notInSyncStateSet', 'master');
  });

  test('a successor is of the sync state set, unless an operator accepts the loss', () => {
    const ledger = currentMaster().accept(alterSyncStateSet([1, 2], { syncStateSetEpoch: 2 }));
    ledger.refuse(elect(3, 1), 'notInSyncStateSet', 'master');
    ledger.refuse(elect(3, 1, { reason: 'adoption' }), 'notInSyncStateSet', 'master');
    ledger.refuse(elect(9, 1, { unsafe: true }), 'invalidReplicas', 'master');
    const safe = elect(2, 1);
    ledger.accept(safe);
    assert.deepEqual([setOf(ledger).syncStateSet, setOf(ledger).syncStateSetEpoch], [[2], 4]);
    ledger.accept(elect(3, 2, { unsafe: true }));
    assert.equal(ledger.store.brokerSetHistory.at(-1)?.unsafe, true);
  });

  test('each election is above the epoch that it goes on from, which it names', () => {
    const ledger = currentMaster();
    ledger.refuse(elect(2, 0), 'fencedMasterEpoch', 'expectedMasterEpoch');
    ledger.refuse(elect(2, 2), 'fencedMasterEpoch', 'expectedMasterEpoch');
    ledger.refuse(elect(2, 1, { masterEpoch: 1 }), 'fencedMasterEpoch', 'masterEpoch');
    ledger.accept(elect(1, 1, { masterEpoch: 41, reason: 'epochAhead' }));
    assert.deepEqual([setOf(ledger).master, setOf(ledger).masterEpoch], [1, 41]);
    ledger.accept(elect(1, 41, { masterEpoch: MAX_EPOCH }));
    ledger.refuse(elect(1, MAX_EPOCH, { masterEpoch: MAX_EPOCH }), 'limitReached', 'masterEpoch');
  });

  test('a broker that had a life before is told a sync state set above all that it may have been told there', () => {
    const adopted = new Ledger().accept(registerBroker(1), registerBroker(2));
    adopted.accept(elect(1, 0, { reason: 'adoption', masterEpoch: 6 }));
    assert.equal(setOf(adopted).syncStateSetEpoch, 6 * 65_536 + 1);
    adopted.accept(alterSyncStateSet([1, 2], { masterEpoch: 6, syncStateSetEpoch: 6 * 65_536 + 1 }));
    // Its tier is lost once more, two epochs later: what it knows by then is below what the next one begins with.
    adopted.accept(elect(2, 6, { masterEpoch: 7 }), elect(2, 7, { masterEpoch: 8, unsafe: true }));
    const before = setOf(adopted).syncStateSetEpoch;
    const again = new Ledger().accept(registerBroker(2), elect(2, 0, { reason: 'adoption', masterEpoch: 9 }));
    assert.ok(setOf(again).syncStateSetEpoch > before);
    const last = new Ledger().accept(registerBroker(1));
    last.accept(elect(1, 0, { reason: 'adoption', masterEpoch: MAX_EPOCH }));
    assert.ok(setOf(last).syncStateSetEpoch < MAX_EPOCH - 50_000_000, 'there is room to count');
  });

  test('at the same commit the new master has id 0, and the old one no id', () => {
    const ledger = currentMaster().accept(elect(2, 1));
    assert.deepEqual(addresses(ledger), { 0: addressOf(2), 3: addressOf(3) });
    const ids = [1, 2].map((number) => ledger.store.registrations.get(addressOf(number))?.brokerId);
    assert.deepEqual(ids, [null, 0]);
    assert.equal(ledger.store.brokersRevision, ledger.store.appliedIndex);
  });

  test('a new master that is not registered leaves id 0 open', () => {
    const ledger = currentMaster().accept(
      { type: 'registration.remove', name: BROKER_A, address: addressOf(2) },
      elect(2, 1),
    );
    assert.deepEqual(addresses(ledger), { 3: addressOf(3) });
  });

  test('the history keeps who saw what, who could have been chosen, and what it may have cost', () => {
    const ledger = currentMaster().accept(elect(2, 1));
    const record = ledger.store.brokerSetHistory.at(-1);
    const { evidence, candidates } = elect(2, 1);
    assert.deepEqual(record, {
      id: 'broker-a-2',
      name: BROKER_A,
      cluster: 'DefaultCluster',
      reason: 'masterLost',
      masterEpoch: 2,
      from: 1,
      to: 2,
      by: 'pollux',
      unsafe: false,
      evidence,
      candidates,
      predictedLossBytes: 0n,
      steps: [{ step: 'elected', wallMs: 50, detail: 'elected' }],
      wallMs: 50,
    });
  });

  test('the history is bounded, oldest first', () => {
    const ledger = currentMaster();
    const [first] = ledger.store.brokerSetHistory;
    assert.ok(first);
    ledger.store.brokerSetHistory = Array.from({ length: LIMITS.brokerSetRecords }, (_, number) => ({
      ...first,
      id: `old-${number}`,
    }));
    ledger.accept(elect(2, 1));
    assert.equal(ledger.store.brokerSetHistory.length, LIMITS.brokerSetRecords);
    assert.deepEqual(
      [ledger.store.brokerSetHistory[0]?.id, ledger.store.brokerSetHistory.at(-1)?.id],
      ['old-1', 'broker-a-2'],
    );
  });

  test('broker-a is not known before anybody applied for an id', () => {
    new Ledger().refuse(elect(1, 0), 'unknownBrokerSet', 'name');
  });
});

describe('broker set lose master', () => {
  test('the set has no master, one epoch on, and keeps its sync state set for whoever of it comes back', () => {
    const ledger = new Ledger().accept(
      applyId(1),
      applyId(2),
      elect(1, 0),
      alterSyncStateSet([1, 2]),
      registration(1, { dataVersion: version(1, 1) }),
      registration(2, { brokerId: 2, dataVersion: version(1, 1) }),
      loseMaster(1),
    );
    const set = ledger.store.brokerSets.get(BROKER_A);
    assert.deepEqual(
      [set?.master, set?.masterEpoch, set?.syncStateSet, set?.syncStateSetEpoch],
      [null, 2, [1, 2], 2],
    );
    assert.deepEqual([...(ledger.store.namedSets.get(BROKER_A)?.addresses ?? [])], [[2, addressOf(2)]]);
    const record = ledger.store.brokerSetHistory.at(-1);
    assert.deepEqual([record?.from, record?.to, record?.masterEpoch], [1, null, 2]);
    ledger.accept(elect(2, 2, { reason: 'masterBack' }));
  });

  test('a set loses its master once', () => {
    const ledger = new Ledger().accept(applyId(1), elect(1, 0));
    ledger.refuse(loseMaster(0), 'fencedMasterEpoch', 'expectedMasterEpoch');
    ledger.accept(loseMaster(1));
    ledger.refuse(loseMaster(1), 'fencedMasterEpoch', 'expectedMasterEpoch');
    ledger.refuse(loseMaster(2), 'notActive', 'name');
  });
});

describe('broker set raise epoch', () => {
  const raise = (masterEpoch: number) =>
    ({ type: 'brokerSet.raiseEpoch', name: BROKER_A, masterEpoch }) as const;

  test('the epoch of a set without a master goes up to what was seen, and never down', () => {
    const ledger = new Ledger().accept(applyId(1), raise(9), raise(4));
    assert.equal(ledger.store.brokerSets.get(BROKER_A)?.masterEpoch, 9);
    ledger.refuse(elect(1, 0), 'fencedMasterEpoch', 'expectedMasterEpoch');
    ledger.accept(elect(1, 9, { reason: 'firstMaster' }));
  });

  test('where a master reigns it takes an election', () => {
    const ledger = new Ledger().accept(applyId(1), elect(1, 0));
    ledger.refuse(raise(9), 'masterReigns', 'name');
    ledger.accept(loseMaster(1), raise(9));
  });
});

describe('broker set alter sync state set', () => {
  /** Master 1 in idc-a, brokers 2 in idc-b and 3 in idc-a. */
  const currentMaster = () => new Ledger().accept(applyId(1), applyId(2), applyId(3), elect(1, 0));
  const setOf = (ledger: Ledger) => ledger.store.brokerSets.get(BROKER_A) ?? assert.fail();
  const policy = (onShortage: 'block' | 'degrade', kind: 'cross-idc' | 'all' = 'cross-idc') =>
    ({
      type: 'brokerSet.setPolicy',
      name: BROKER_A,
      policy: kind,
      onShortage,
      detectionMs: null,
      by: 'o',
      wallMs: 1,
    }) as const;

  test('a new set is one epoch on, in order and without repeats', () => {
    const ledger = currentMaster().accept(alterSyncStateSet([3, 1, 3, 2]));
    assert.deepEqual([setOf(ledger).syncStateSet, setOf(ledger).syncStateSetEpoch], [[1, 2, 3], 2]);
    assert.equal(setOf(ledger).masterEpoch, 1);
  });

  test('what is wrong is told in the order of the protocol', () => {
    const ledger = currentMaster();
    const everything = { masterBrokerId: 2, masterEpoch: 9, syncStateSetEpoch: 9 };
    const unknown = alterSyncStateSet([1, 2], { name: groupName('nobody') });
    ledger.refuse(unknown, 'unknownBrokerSet', 'name');
    ledger.refuse(alterSyncStateSet([1], everything), 'invalidSyncStateSet');
    ledger.refuse(alterSyncStateSet([2, 9], everything), 'notTheMaster');
    ledger.refuse(alterSyncStateSet([2, 9], { ...everything, masterBrokerId: 1 }), 'fencedMasterEpoch');
    ledger.refuse(alterSyncStateSet([2, 9], { syncStateSetEpoch: 9 }), 'fencedSyncStateSetEpoch');
    ledger.refuse(alterSyncStateSet([2, 9]), 'invalidReplicas');
    ledger.refuse(alterSyncStateSet([2]), 'invalidSyncStateSet');
  });

  test('a master of an earlier epoch changes nothing, nor one that is lost', () => {
    const ledger = currentMaster().accept(alterSyncStateSet([1, 2]), elect(2, 1));
    ledger.refuse(alterSyncStateSet([1, 2], { syncStateSetEpoch: 3 }), 'notTheMaster');
    ledger.accept(loseMaster(2));
    ledger.refuse(
      alterSyncStateSet([1, 2], { masterBrokerId: 2, masterEpoch: 3, syncStateSetEpoch: 3 }),
      'notTheMaster',
    );
  });

  test('what the same master asked for before its last change, or in its last epoch, comes too late', () => {
    const ledger = currentMaster().accept(alterSyncStateSet([1, 2]));
    ledger.refuse(alterSyncStateSet([1, 3], { syncStateSetEpoch: 1 }), 'fencedSyncStateSetEpoch');
    ledger.accept(elect(1, 1, { reason: 'epochAhead' }));
    const late = { masterEpoch: 1, syncStateSetEpoch: setOf(ledger).syncStateSetEpoch };
    ledger.refuse(alterSyncStateSet([1, 2], late), 'fencedMasterEpoch');
  });

  test('block keeps the last member outside of the IDC of the master; degrade lets it go and says so', () => {
    const ledger = currentMaster().accept(policy('block'), alterSyncStateSet([1, 2, 3]));
    ledger.refuse(alterSyncStateSet([1, 3], { syncStateSetEpoch: 2 }), 'lastRemoteMember', 'syncStateSet');
    ledger.accept(alterSyncStateSet([1, 2], { syncStateSetEpoch: 2 }));
    ledger.refuse(alterSyncStateSet([1], { syncStateSetEpoch: 3 }), 'lastRemoteMember', 'syncStateSet');
    assert.equal(setOf(ledger).degraded, false);
    ledger.accept(policy('degrade'), alterSyncStateSet([1, 3], { syncStateSetEpoch: 3 }));
    assert.equal(setOf(ledger).degraded, true);
  });

  test('the policy all leaves it to the master; without a remote member block takes nothing away', () => {
    const all = currentMaster().accept(policy('block', 'all'), alterSyncStateSet([1, 2, 3]));
    all.accept(alterSyncStateSet([1], { syncStateSetEpoch: 2 }));
    assert.equal(setOf(all).degraded, false);
    const near = currentMaster().accept(policy('block'), alterSyncStateSet([1, 3]));
    assert.equal(setOf(near).degraded, true);
    near.accept(alterSyncStateSet([1], { syncStateSetEpoch: 2 }));
  });
});

describe('broker set set policy', () => {
  test('what is named changes and is kept with who changed it; what is not stays', () => {
    const ledger = new Ledger().accept(applyId(1), applyId(2), elect(1, 0));
    const before = ledger.store.brokerSets.get(BROKER_A);
    assert.equal(before?.degraded, true);
    const policy = { type: 'brokerSet.setPolicy', name: BROKER_A, by: 'eve', wallMs: 7 } as const;
    ledger.accept({ ...policy, policy: 'all', onShortage: null, detectionMs: 900 });
    const after = ledger.store.brokerSets.get(BROKER_A);
    assert.deepEqual(after, { ...before, policy: 'all', detectionMs: 900, degraded: false });
    assert.deepEqual(ledger.store.changes.at(-1), {
      scope: { kind: 'group', group: before?.key },
      change: 'groupSet',
      by: 'eve',
      detail: 'policy cross-idc -> all, detectionMs 3000 -> 900',
      wallMs: 7,
    });
    ledger.accept({ ...policy, policy: 'all', onShortage: 'degrade', detectionMs: null });
    assert.equal(ledger.store.changes.length, 1);
    const unknown = {
      ...policy,
      name: groupName('nobody'),
      policy: null,
      onShortage: null,
      detectionMs: null,
    };
    ledger.refuse(unknown, 'unknownBrokerSet', 'name');
  });
});

describe('broker set add step', () => {
  test('a record takes further steps up to their limit, with details cut', () => {
    const step = everyBrokerSetCommand['brokerSet.addStep'];
    const ledger = new Ledger();
    ledger.refuse(step, 'unknownRecord', 'recordId');
    ledger.accept(applyId(1), elect(1, 0));
    ledger.accept({ ...step, detail: 'x'.repeat(LIMITS.textCharacters + 1) });
    const steps = () => ledger.store.brokerSetHistory.at(-1)?.steps ?? [];
    assert.deepEqual(
      [steps().at(-1)?.step, steps().at(-1)?.detail.length],
      ['acknowledged', LIMITS.textCharacters],
    );
    while (steps().length < LIMITS.stepsPerRecord) ledger.accept(step);
    ledger.refuse(step, 'limitReached');
  });
});

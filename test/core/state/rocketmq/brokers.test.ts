import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { clusterName, groupName, MAX_EPOCH } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import {
  addressOf,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  BROKER_B,
  elect,
  IDC_B,
  loseMaster,
  registerBroker,
  registration,
  version,
} from '../broker-set-fixture.ts';
import { Ledger } from '../ledger.ts';

describe('broker set register broker', () => {
  const setOf = (ledger: Ledger, name = BROKER_A) => ledger.store.brokerSets.get(name) ?? assert.fail();
  const gone = (number: number) =>
    ({ type: 'registration.remove', name: BROKER_A, address: addressOf(number) }) as const;

  test('an unknown set and unknown ids are adopted, and nobody can tell who holds what', () => {
    const ledger = new Ledger().accept(registerBroker(3), registerBroker(1));
    const { brokers, nextBrokerId, unproven, master, masterEpoch } = setOf(ledger);
    assert.deepEqual([...brokers.keys()].sort(), [1, 3]);
    assert.deepEqual([nextBrokerId, unproven, master, masterEpoch], [4, true, null, 0]);
    assert.equal(brokers.get(3)?.registerCheckCode, null);
    ledger.refuse(applyId(2), 'brokerIdTaken', 'brokerId');
    ledger.refuse(elect(1, 0), 'notInSyncStateSet', 'master');
    ledger.accept(elect(1, 0, { reason: 'adoption', masterEpoch: 12 }));
    assert.deepEqual([setOf(ledger).unproven, setOf(ledger).masterEpoch], [false, 12]);
  });

  test('an unknown id of a set with a committed sync state set leaves it proven', () => {
    const ledger = new Ledger().accept(applyId(1), elect(1, 0), registerBroker(5));
    assert.equal(setOf(ledger).unproven, false);
    const begins = new Ledger().accept(applyId(1), registerBroker(5));
    assert.equal(setOf(begins).unproven, true);
  });

  test('said again it changes nothing; a new address replaces the old one, with its HA address', () => {
    const ledger = new Ledger().accept(applyId(1), registration(1));
    const before = setOf(ledger);
    ledger.accept(registerBroker(1));
    assert.equal(setOf(ledger), before);
    ledger.refuse(registerBroker(1, { address: addressOf(9) }), 'brokerIdTaken', 'brokerId');
    ledger.accept(gone(1), registerBroker(1, { address: addressOf(9), site: IDC_B }));
    const broker = setOf(ledger).brokers.get(1);
    assert.deepEqual(broker, { ...broker, address: addressOf(9), haAddress: null, site: IDC_B });
  });

  test('a master at another address takes id 0 there', () => {
    const ledger = new Ledger().accept(
      applyId(1),
      elect(1, 0),
      registration(1, { dataVersion: version(1, 1) }),
    );
    ledger.accept(
      registration(8, { brokerId: 4, dataVersion: version(1, 1) }),
      gone(1),
      registration(9, { brokerId: 1, dataVersion: version(1, 1) }),
      registerBroker(1, { address: addressOf(9) }),
    );
    assert.equal(ledger.store.namedSets.get(BROKER_A)?.addresses.get(0), addressOf(9));
  });

  test('another set, another id or another cluster does not get the address of a registered broker', () => {
    const ledger = new Ledger().accept(
      applyId(1),
      applyId(2),
      elect(1, 0),
      registration(1, { dataVersion: version(1, 1) }),
    );
    ledger.refuse(registerBroker(1, { name: BROKER_B }), 'addressTaken', 'address');
    ledger.refuse(registerBroker(2, { address: addressOf(1) }), 'addressTaken', 'address');
    ledger.refuse(registerBroker(7, { address: addressOf(1) }), 'addressTaken', 'address');
  });

  test('the first broker in another IDC makes a set degraded that wants one in its sync state set', () => {
    const ledger = new Ledger().accept(applyId(1), elect(1, 0));
    assert.equal(setOf(ledger).degraded, false);
    ledger.accept(registerBroker(2));
    assert.equal(setOf(ledger).degraded, true);
    ledger.accept(alterSyncStateSet([1, 2]));
    assert.equal(setOf(ledger).degraded, false);
  });

  test('an id out of the air, which would use the others up, is none', () => {
    const ledger = new Ledger().accept(registerBroker(1));
    ledger.refuse(registerBroker(MAX_EPOCH), 'brokerIdTaken', 'brokerId');
    ledger.refuse(registerBroker(1_000_003), 'brokerIdTaken', 'brokerId');
    ledger.accept(registerBroker(1_000_002));
    assert.equal(setOf(ledger).nextBrokerId, 1_000_003);
  });
});

describe('broker set apply id', () => {
  const setOf = (ledger: Ledger, name = BROKER_A) => ledger.store.brokerSets.get(name) ?? assert.fail();

  test('a set begins with id 1, without a master, and ids go up', () => {
    const ledger = new Ledger();
    ledger.refuse(applyId(2), 'brokerIdTaken', 'brokerId');
    ledger.accept(applyId(1), applyId(2));
    const { brokers, nextBrokerId, master, masterEpoch, syncStateSet, unproven, key } = setOf(ledger);
    assert.deepEqual([...brokers.keys()], [1, 2]);
    assert.deepEqual([nextBrokerId, master, masterEpoch, syncStateSet, unproven], [3, null, 0, [], false]);
    assert.equal(key, 'DefaultCluster/broker-a');
    assert.deepEqual(brokers.get(2)?.site, IDC_B);
  });

  test('said again by the same broker it stands; another one gets a refusal and the next id', () => {
    const ledger = new Ledger().accept(applyId(1), applyId(1));
    ledger.refuse(applyId(1, { registerCheckCode: 'x:1;9', address: 'x:1' }), 'brokerIdTaken', 'brokerId');
    assert.equal(setOf(ledger).nextBrokerId, 2);
    ledger.accept(applyId(2, { registerCheckCode: 'x:1;9', address: 'x:1' }));
  });

  test('an id that was cleaned away is never given again', () => {
    const ledger = new Ledger().accept(applyId(1), applyId(2), {
      type: 'brokerSet.clean',
      name: BROKER_A,
      brokerIds: [2],
      by: 'o',
      wallMs: 1,
    });
    ledger.refuse(applyId(2), 'brokerIdTaken', 'brokerId');
    ledger.accept(applyId(3));
  });

  test('a brokerName of another cluster is refused, whoever knows it', () => {
    const ledger = new Ledger().accept(applyId(1), registration(9, { name: BROKER_B }));
    const cluster = clusterName('OtherCluster');
    ledger.refuse(applyId(2, { cluster }), 'brokerNameTaken', 'name');
    ledger.refuse(applyId(1, { cluster }), 'brokerNameTaken', 'name');
    ledger.refuse(applyId(1, { cluster, name: BROKER_B }), 'brokerNameTaken', 'name');
  });

  test('a broker that has registered without a role gets an id', () => {
    new Ledger().accept(registration(1, { brokerId: -1 }), applyId(1), registerBroker(1));
  });

  test('an address of a registered broker is not given to another; a forgotten one goes over', () => {
    const ledger = new Ledger().accept(applyId(1), elect(1, 0), registration(1));
    const claim = { registerCheckCode: 'other;1', address: addressOf(1) };
    ledger.refuse(applyId(2, claim), 'addressTaken', 'address');
    ledger.refuse(applyId(1, { ...claim, name: BROKER_B }), 'addressTaken', 'address');
    ledger.accept({ type: 'registration.remove', name: BROKER_A, address: addressOf(1) }, applyId(2, claim));
    assert.deepEqual(
      [...setOf(ledger).brokers.values()].map(({ address }) => address),
      ['', addressOf(1)],
    );
    ledger.accept(applyId(1, { ...claim, name: BROKER_B }));
    assert.equal(setOf(ledger).brokers.get(2)?.address, '');
  });

  test('what the broker registered before its set was known is learned', () => {
    const ledger = new Ledger().accept(registration(1, { site: IDC_B }), applyId(1, { site: null }));
    const broker = setOf(ledger).brokers.get(1);
    assert.deepEqual([broker?.haAddress, broker?.site], ['10.0.0.1:10912', IDC_B]);
  });

  test('a set that was cleaned away goes on above its epochs', () => {
    const ledger = new Ledger().accept(
      applyId(1),
      elect(1, 0, { masterEpoch: 7 }),
      {
        type: 'brokerSet.loseMaster',
        name: BROKER_A,
        expectedMasterEpoch: 7,
        recordId: 'x',
        by: 'p',
        detail: '',
        evidence: [],
        candidates: [],
        wallMs: 1,
      },
      { type: 'brokerSet.clean', name: BROKER_A, brokerIds: null, by: 'o', wallMs: 1 },
      applyId(1),
    );
    assert.equal(setOf(ledger).masterEpoch, 8);
    ledger.accept(elect(1, 8, { reason: 'firstMaster' }));
  });

  test('sets and brokers are limited', () => {
    const ledger = new Ledger();
    for (let id = 1; id <= LIMITS.brokersPerSet; id += 1) ledger.accept(applyId(id));
    ledger.refuse(applyId(LIMITS.brokersPerSet + 1), 'limitReached');
    const set = setOf(ledger);
    for (let number = 0; ledger.store.brokerSets.size < LIMITS.brokerSets; number += 1) {
      const name = groupName(`b-${number}`);
      ledger.store.brokerSets.set(name, { ...set, name, brokers: new Map() });
    }
    ledger.refuse(applyId(1, { name: BROKER_B, address: 'x:1' }), 'limitReached');
  });

  test('an id out of the air, which would use the others up, is none', () => {
    const ledger = new Ledger().accept(applyId(1));
    ledger.refuse(applyId(MAX_EPOCH), 'brokerIdTaken', 'brokerId');
    ledger.refuse(applyId(1_000_003), 'brokerIdTaken', 'brokerId');
    ledger.accept(applyId(1_000_002));
    assert.equal(setOf(ledger).nextBrokerId, 1_000_003);
  });
});

describe('broker set clean', () => {
  const clean = (brokerIds: readonly number[] | null) =>
    ({ type: 'brokerSet.clean', name: BROKER_A, brokerIds, by: 'operator', wallMs: 6 }) as const;
  const setOf = (ledger: Ledger) => ledger.store.brokerSets.get(BROKER_A) ?? assert.fail();
  const currentMaster = () =>
    new Ledger().accept(applyId(1), applyId(2), applyId(3), elect(1, 0), alterSyncStateSet([1, 2]));

  test('brokers go, from the sync state set, too, which is one epoch on then', () => {
    const ledger = currentMaster().accept(clean([3]));
    assert.deepEqual([setOf(ledger).syncStateSet, setOf(ledger).syncStateSetEpoch], [[1, 2], 2]);
    ledger.accept(clean([2]));
    assert.deepEqual([[...setOf(ledger).brokers.keys()], setOf(ledger).syncStateSet], [[1], [1]]);
    assert.deepEqual([setOf(ledger).syncStateSetEpoch, setOf(ledger).nextBrokerId], [3, 4]);
    assert.equal(ledger.store.changes.at(-1)?.detail, 'brokers 2 cleaned');
  });

  test('the current master stays, and with it the set', () => {
    const ledger = currentMaster();
    ledger.refuse(clean([1]), 'masterReigns', 'brokerIds');
    ledger.refuse(clean(null), 'masterReigns', 'brokerIds');
    ledger.refuse(clean([2, 9]), 'invalidReplicas', 'brokerIds');
    ledger.accept(loseMaster(1), clean(null));
    assert.equal(ledger.store.brokerSets.size, 0);
    ledger.refuse(clean(null), 'unknownBrokerSet', 'name');
  });

  test('a set whose last members of the sync state set are gone is unproven: nobody begins it by asking first', () => {
    const ledger = currentMaster().accept(loseMaster(1), clean([1]), clean([2]));
    assert.deepEqual([setOf(ledger).syncStateSet, setOf(ledger).unproven], [[], true]);
    ledger.refuse(elect(3, 2, { reason: 'firstMaster' }), 'notInSyncStateSet', 'master');
    ledger.accept(elect(3, 2, { reason: 'adoption' }));
  });

  test('a stop of automatic action for the set alone goes with it', () => {
    const stop = {
      scope: { kind: 'group', group: setOf(currentMaster()).key },
      by: 'o',
      reason: 'r',
      sinceWallMs: 1,
      untilWallMs: null,
    } as const;
    const ledger = currentMaster().accept({ type: 'automatic.stop', stop }, loseMaster(1), clean(null));
    assert.deepEqual(ledger.store.stops, []);
  });
});

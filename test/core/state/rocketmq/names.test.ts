import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { clusterName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { EARLIER_KEY_VALUE_LIMITS } from '../../../../src/core/state/earlier/rules.ts';
import { EVERY_TOPIC } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import { registrationStanding } from '../../../../src/core/state/rocketmq/registration-plan.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import {
  BROKER_A,
  BROKER_B,
  CLUSTER,
  everyBrokerSetCommand,
  registration,
  version,
} from '../broker-set-fixture.ts';
import { Ledger } from '../ledger.ts';

describe('naming put topic', () => {
  const kind = { readQueues: 1, writeQueues: 1, permission: 6, sysFlag: 0 };

  test('all sets of the topic are registered, or nothing is stored', () => {
    const put = everyBrokerSetCommand['naming.putTopic'];
    const both = {
      ...put,
      queues: [
        { name: BROKER_A, ...kind },
        { name: BROKER_B, ...kind },
      ],
    };
    const ledger = new Ledger().accept(registration(1));
    ledger.refuse(both, 'unknownBrokerSet', 'name');
    ledger.accept(put, registration(9, { name: BROKER_B }), both);
    assert.deepEqual(
      ledger.store.topicQueues.get('TopicB')?.map(({ name }) => name),
      [BROKER_A, BROKER_B],
    );
    assert.deepEqual(ledger.store.namedSets.get(BROKER_A)?.topics, 3);
    const twice = {
      ...put,
      queues: [
        { name: BROKER_A, ...kind },
        { name: BROKER_A, ...kind },
      ],
    };
    ledger.refuse(twice, 'invalidRequest', 'queues');
  });
});

describe('naming delete topic', () => {
  const OTHER = clusterName('OtherCluster');
  const remove = (cluster: typeof OTHER | null) =>
    ({ type: 'naming.deleteTopic', topic: 'TopicA', cluster }) as const;
  const two = () => new Ledger().accept(registration(1), registration(9, { name: BROKER_B, cluster: OTHER }));

  test('a topic goes everywhere, or only from the sets of a cluster', () => {
    const ledger = two().accept(remove(CLUSTER));
    assert.deepEqual(
      ledger.store.topicQueues.get('TopicA')?.map(({ name }) => name),
      [BROKER_B],
    );
    assert.deepEqual(
      [ledger.store.namedSets.get(BROKER_A)?.topics, ledger.store.namedSets.get(BROKER_B)?.topics],
      [1, 2],
    );
    ledger.accept(remove(null), remove(null));
    assert.deepEqual([...ledger.store.topicQueues.keys()], ['TBW102']);
  });

  test('a broker that still has it brings it back with its next registration, changed or not', () => {
    const ledger = two().accept(remove(CLUSTER));
    const again = { ...registration(1), brokerId: 0 };
    assert.deepEqual(registrationStanding(ledger.store, again), {
      ok: true,
      value: { isHeadKnown: false, isAuthor: true },
    });
    const untouched = registration(9, { name: BROKER_B, cluster: OTHER });
    assert.deepEqual(registrationStanding(ledger.store, untouched), {
      ok: true,
      value: { isHeadKnown: true, isAuthor: true },
    });
    ledger.accept(registration(1, { dataVersion: version(1) }));
    assert.equal(ledger.store.topicQueues.get('TopicA')?.length, 2);
  });
});

describe('naming put key value', () => {
  const put = everyBrokerSetCommand['naming.putKeyValue'];

  test('the newer value stands, and a reader keeps the namespace that it has', () => {
    const ledger = new Ledger().accept(put);
    const before = ledger.store.namespaces.get(put.namespace);
    ledger.accept({ ...put, value: '' }, { ...put, key: '__proto__', value: '{"$bigint":"5"}' });
    assert.deepEqual([...(before ?? [])], [['TopicA', 'broker-a:4']]);
    assert.deepEqual(
      [...(ledger.store.namespaces.get(put.namespace) ?? [])],
      [
        ['TopicA', ''],
        ['__proto__', '{"$bigint":"5"}'],
      ],
    );
  });

  test('namespaces and their keys are limited; what is there can still change', () => {
    for (const [level, limits] of [
      [5, EARLIER_KEY_VALUE_LIMITS],
      [FEATURE_LEVEL, LIMITS],
    ] as const) {
      const ledger = new Ledger(level);
      const pairs = new Map(
        Array.from({ length: limits.keysPerNamespace - 1 }, (_, number) => [`${number}`, '']),
      );
      ledger.store.namespaces.set(put.namespace, pairs);
      const refusedField = (command: typeof put) => {
        const applied = ledger.apply(command);
        return applied.ok ? null : `${applied.refusal.code} ${applied.refusal.field}`;
      };
      const keys = ['last', 'more', '7'].map((key) => refusedField({ ...put, key }));
      assert.deepEqual(keys, [null, 'limitReached key', null]);
      for (let number = 2; number < limits.namespaces; number += 1)
        ledger.store.namespaces.set(`n-${number}`, new Map());
      const namespaces = ['last', 'more'].map((namespace) => refusedField({ ...put, namespace }));
      assert.deepEqual(namespaces, [null, 'limitReached namespace']);
    }
  });
});

describe('naming delete key value', () => {
  test('a key goes, the last one with its namespace; one that is not there changes nothing', () => {
    const put = everyBrokerSetCommand['naming.putKeyValue'];
    const remove = everyBrokerSetCommand['naming.deleteKeyValue'];
    const ledger = new Ledger().accept(remove, put, { ...put, key: 'TopicB' }, remove, remove);
    assert.deepEqual([...(ledger.store.namespaces.get(put.namespace)?.keys() ?? [])], ['TopicB']);
    ledger.accept({ ...remove, key: 'TopicB' });
    assert.equal(ledger.store.namespaces.size, 0);
  });
});

describe('naming set topic near', () => {
  const rule = everyBrokerSetCommand['naming.setTopicNear'];

  test('a rule may come before its topic, be replaced, and go again; each change is kept', () => {
    const ledger = new Ledger().accept(rule, rule, { ...rule, topic: EVERY_TOPIC, near: 'prefer' });
    assert.deepEqual(
      [...ledger.store.topicNears],
      [
        ['TopicA', 'strict'],
        [EVERY_TOPIC, 'prefer'],
      ],
    );
    ledger.accept({ ...rule, near: null });
    assert.deepEqual([...ledger.store.topicNears.keys()], [EVERY_TOPIC]);
    assert.deepEqual(
      ledger.store.changes.map(({ detail }) => detail),
      [
        'RocketMQ topic TopicA: near unset -> strict',
        'RocketMQ topic *: near unset -> prefer',
        'RocketMQ topic TopicA: near strict -> unset',
      ],
    );
  });

  test('rules are limited; one that is there can still change', () => {
    const ledger = new Ledger().accept(rule);
    for (let number = 1; number < LIMITS.topicNears; number += 1)
      ledger.store.topicNears.set(`t-${number}`, 'prefer');
    ledger.refuse({ ...rule, topic: 'more' }, 'limitReached');
    ledger.accept({ ...rule, near: 'prefer' });
  });
});

describe('naming set write permission', () => {
  test('the mark stands on the set; its topics stay the objects that they were', () => {
    const wipe = everyBrokerSetCommand['naming.setWritePermission'];
    const ledger = new Ledger();
    ledger.refuse(wipe, 'unknownBrokerSet', 'name');
    ledger.accept(registration(1));
    const places = ledger.store.topicQueues.get('TopicA');
    ledger.accept(wipe);
    assert.equal(ledger.store.namedSets.get(BROKER_A)?.writePermission, 'wiped');
    assert.equal(ledger.store.topicQueues.get('TopicA'), places);
    assert.equal(ledger.store.brokersRevision, ledger.store.appliedIndex);
    ledger.accept(wipe);
    assert.notEqual(ledger.store.brokersRevision, ledger.store.appliedIndex);
    ledger.accept({ ...wipe, permission: 'added' });
    assert.equal(ledger.store.namedSets.get(BROKER_A)?.writePermission, 'added');
  });
});

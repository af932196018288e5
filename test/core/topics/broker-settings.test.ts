import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type MasterSettings,
  SETTING_ALERTS,
  type SetTraits,
  setTraitsOf,
} from '../../../src/core/topics/broker-settings.ts';
import { must } from '../../http/fake-node.ts';
import { checkingNode } from '../../rocketmq/listener/open-listener.ts';
import { applyId, BROKER_A, elect, registration, version } from '../state/broker-set-fixture.ts';

const PAIR: SetTraits = { brokerCount: 2, masterDropsSlaves: true };

const raised = (settings: MasterSettings, set: SetTraits): string[] =>
  SETTING_ALERTS.filter(({ faultOf }) => faultOf(settings, set) !== null).map(({ name }) => name);

test('a master without allAckInSyncStateSet acknowledges early, unless it waits for all of several brokers', () => {
  const alertsAt = (inSyncReplicas: number | undefined, brokerCount: number) =>
    raised({ acknowledgesEarly: true, inSyncReplicas }, { ...PAIR, brokerCount });
  assert.deepEqual(alertsAt(2, 2), []);
  assert.deepEqual(alertsAt(3, 3), []);
  assert.deepEqual(alertsAt(3, 2), []);
  assert.deepEqual(alertsAt(2, 3), ['brokerAcknowledgesEarly']);
  assert.deepEqual(alertsAt(1, 1), ['brokerAcknowledgesEarly']);
  assert.deepEqual(alertsAt(undefined, 2), ['brokerAcknowledgesEarly']);
});

test('a master that drops slaves is named if it has slaves, and is known to rely on allAckInSyncStateSet', () => {
  const allAck = { acknowledgesEarly: false, inSyncReplicas: 2 };
  assert.deepEqual(raised(allAck, PAIR), ['brokerDropsSlaves']);
  assert.deepEqual(raised(allAck, { ...PAIR, brokerCount: 1 }), []);
  assert.deepEqual(raised(allAck, { ...PAIR, masterDropsSlaves: false }), []);
  assert.deepEqual(raised({}, PAIR), []);
});

test('brokers that do not run count, and only a controlled master of 5.4.0 or newer drops slaves', () => {
  const ordinals = { '5.3.4': 481, '5.4.0': 493 };
  const traitsAt = (release: keyof typeof ordinals, isControlled: boolean): SetTraits => {
    const node = checkingNode();
    const address = '127.0.0.1:10911';
    if (isControlled)
      for (const command of [applyId(1, { address }), applyId(2), elect(1, 0)]) must(node.apply(command));
    const master = { address, brokerId: 0, version: ordinals[release], dataVersion: version(1, 1) };
    must(node.apply(registration(0, master)));
    return setTraitsOf(node.state(), BROKER_A);
  };
  assert.deepEqual(traitsAt('5.4.0', true), { brokerCount: 2, masterDropsSlaves: true });
  assert.deepEqual(traitsAt('5.3.4', true), { brokerCount: 2, masterDropsSlaves: false });
  assert.deepEqual(traitsAt('5.4.0', false), { brokerCount: 1, masterDropsSlaves: false });
});

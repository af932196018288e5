import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type MasterSettings,
  SETTING_ALERTS,
  type SetTraits,
  setTraitsOf,
} from '../../../src/governance/topics/broker-settings.ts';
import { applyId, BROKER_A, elect, registration, version } from '../../core/state/broker-set-fixture.ts';
import { must } from '../../http/fake-node.ts';
import { checkingNode } from '../../rocketmq/listener/open-listener.ts';

const raised = (settings: MasterSettings, set: SetTraits): string[] =>
  SETTING_ALERTS.filter(({ faultOf }) => faultOf(settings, set) !== null).map(({ name }) => name);

test('a master without allAckInSyncStateSet acknowledges early, unless it waits for all of several brokers', () => {
  const alertsAt = (inSyncReplicas: number | undefined, brokerCount: number) =>
    raised({ acknowledgesEarly: true, inSyncReplicas }, { brokerCount });
  assert.deepEqual(alertsAt(2, 2), []);
  assert.deepEqual(alertsAt(3, 3), []);
  assert.deepEqual(alertsAt(3, 2), []);
  assert.deepEqual(alertsAt(2, 3), ['brokerAcknowledgesEarly']);
  assert.deepEqual(alertsAt(1, 1), ['brokerAcknowledgesEarly']);
  assert.deepEqual(alertsAt(undefined, 2), ['brokerAcknowledgesEarly']);
});

test('brokers that do not run count if the tier is their controller', () => {
  const traitsOf = (isControlled: boolean): SetTraits => {
    const node = checkingNode();
    const address = '127.0.0.1:10911';
    if (isControlled)
      for (const command of [applyId(1, { address }), applyId(2), elect(1, 0)]) must(node.apply(command));
    must(node.apply(registration(0, { address, brokerId: 0, dataVersion: version(1, 1) })));
    return setTraitsOf(node.state(), BROKER_A);
  };
  assert.deepEqual(traitsOf(true), { brokerCount: 2 });
  assert.deepEqual(traitsOf(false), { brokerCount: 1 });
});

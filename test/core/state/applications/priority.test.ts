import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServiceClass } from '../../../../src/core/primitives/applications.ts';
import { ranksOf } from '../../../../src/core/state/applications/priority.ts';
import { BROKER_A, declaredTopic } from '../broker-set-fixture.ts';
import { addTopic, currentMaster, ORDERS } from '../ledger.ts';
import { applicationOf } from './application-fixture.ts';

const author = { by: 'somebody', wallMs: 1 };

test('a broker group or broker set ranks by the highest class among its topics; S4 does not push it back', () => {
  const ledger = currentMaster().accept(addTopic('paid'), addTopic('logs'), {
    type: 'rocketmqTopic.add',
    topic: declaredTopic('shipped'),
    near: null,
    ...author,
  });
  const ranksAfter = (topic: string, serviceClass: ServiceClass): number[] => {
    ledger.accept({
      type: 'application.set',
      application: applicationOf(topic, serviceClass, [topic]),
      ...author,
    });
    return [ORDERS, `main/${BROKER_A}`, 'main/other'].map(ranksOf(ledger.store));
  };
  assert.deepEqual(ranksAfter('paid', 'S4'), [2, 2, 2]);
  assert.deepEqual(ranksAfter('paid', 'S1'), [0, 2, 2]);
  assert.deepEqual(ranksAfter('logs', 'S2'), [0, 2, 2]);
  assert.deepEqual(ranksAfter('shipped', 'S2'), [0, 1, 2]);
});

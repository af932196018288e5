import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LIMITS, STATE_SHARES, type StateShare } from '../../../src/core/primitives/limits.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { type ShareBytes, StateBudget } from '../../../src/core/state/budget.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { everyBrokerSetCommand } from './broker-set-fixture.ts';
import { activate, addGroup, addTopic, contentOf, currentMaster, fence, ORDERS, promote } from './ledger.ts';

const keyValue = (value: string): Command => ({ type: 'keyValue.set', key: 'key', value });

function budgetOf(limits: Partial<ShareBytes>, featureLevel = FEATURE_LEVEL) {
  const store = { ...currentMaster().accept(keyValue('value')).store, featureLevel };
  return { store, budget: finish(StateBudget.measure(store, { ...LIMITS, ...limits })) };
}

const registered = everyBrokerSetCommand['registration.set'];
const staticTopics = [{ topic: 'static', scope: 'all', totalQueues: 1, epoch: 1, queues: [[0, 0]] }] as const;
const stop = {
  scope: { kind: 'all' },
  by: 'eve',
  reason: 'work',
  sinceWallMs: 1,
  untilWallMs: null,
} as const;
const GROWING: readonly (readonly [StateShare, Command])[] = [
  ['groupBytes', addGroup('stock', 9_000)],
  ['topicBytes', addTopic()],
  ['rocketmqBrokerBytes', registered],
  ['rocketmqBrokerBytes', everyBrokerSetCommand['brokerSet.applyId']],
  ['rocketmqBrokerBytes', everyBrokerSetCommand['brokerSet.registerBroker']],
  ['rocketmqTopicBytes', registered],
  ['staticTopicBytes', { ...registered, staticTopics }],
  ['keyValueBytes', keyValue('a longer value')],
  ['keyValueBytes', everyBrokerSetCommand['naming.putKeyValue']],
  ['tierBytes', { type: 'automatic.stop', stop }],
];

for (const [share, command] of GROWING) {
  test(`${command.type} may fill ${share} to the last byte, and leaves no trace where one is missing`, () => {
    const roomy = budgetOf({}).budget;
    roomy.apply(command);
    const bytes = roomy.used()[share];
    assert.deepEqual(budgetOf({ [share]: bytes }).budget.apply(command), { ok: true, value: null });
    const { store, budget } = budgetOf({ [share]: bytes - 1 });
    const before = [contentOf(store), { ...budget.used() }];
    assert.match(
      JSON.stringify(budget.apply(command)),
      new RegExp(`limitReached.*${bytes - 1} bytes \\(${share}\\)`),
    );
    assert.deepEqual([contentOf(store), budget.used()], before);
  });
}

test('a tier beyond every share fails over, and takes what does not grow', () => {
  const { store, budget } = budgetOf(Object.fromEntries(STATE_SHARES.map((share) => [share, 1])));
  const shrinking: readonly Command[] = [
    keyValue('other'),
    keyValue(''),
    { type: 'keyValue.remove', key: 'key' },
  ];
  for (const command of [fence(2), promote(2, 2), activate(2), ...shrinking])
    assert.deepEqual(budget.apply(command), { ok: true, value: null });
  assert.equal(store.groups.get(ORDERS)?.master, 'orders-2');
});

test('a broker that is registered says its next version although its share is full', () => {
  const roomy = budgetOf({}).budget;
  roomy.apply(registered);
  const { budget } = budgetOf({ rocketmqBrokerBytes: roomy.used().rocketmqBrokerBytes });
  budget.apply(registered);
  const dataVersion = { ...registered.dataVersion, counter: 1_000_000 };
  assert.deepEqual(budget.apply({ ...registered, dataVersion }), { ok: true, value: null });
});

test('a full history drops its oldest records', () => {
  const { store, budget } = budgetOf({ historyBytes: budgetOf({}).budget.used().historyBytes + 1 });
  budget.apply(fence(2));
  assert.deepEqual(
    store.history.map(({ id }) => id),
    ['move-2'],
  );
});

test('a log from before the budget is replayed without it', () => {
  const { store, budget } = budgetOf({ topicBytes: 1, historyBytes: 1 }, 1);
  assert.equal(budget.apply(addTopic()).ok, true);
  assert.deepEqual([store.topics.size, store.history.length], [1, 1]);
});

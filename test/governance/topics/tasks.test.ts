import assert from 'node:assert/strict';
import { test } from 'node:test';
import { finish } from '../../../src/core/primitives/steps.ts';
import { applyRule } from '../../../src/core/state/command.ts';
import { setTaskOf, unpackSetTask } from '../../../src/governance/topics/tasks.ts';
import { alike, BROKER_A, BROKER_B, CLUSTER, registration } from '../../core/state/broker-set-fixture.ts';
import { testStore } from '../../core/state/test-store.ts';

test("a set's topics reach the worker with their own settings, without system topics and those of other sets", () => {
  const store = testStore();
  const ofA = [alike(['both', 'only-a', 'both-too'])];
  const ofB = [
    alike(['both', 'a "quoted"\nname', 'TBW102', BROKER_B, `${CLUSTER}_REPLY_TOPIC`, 'own_REPLY_TOPIC']),
    alike(['both-too', '%RETRY%billing'], { writeQueues: 1 }),
  ];
  assert.ok(applyRule(store, registration(1, { name: BROKER_A, topics: ofA })).ok);
  assert.ok(applyRule(store, registration(2, { name: BROKER_B, topics: ofB })).ok);
  const packed = finish(setTaskOf(store, BROKER_B, 0));
  assert.ok(packed.ok);
  const { topics } = unpackSetTask(structuredClone(packed.value));
  assert.deepEqual(
    [...topics].map(([topic, { name, writeQueues }]) => [topic, name, writeQueues]),
    [
      ['both', BROKER_B, 4],
      ['both-too', BROKER_B, 1],
      ['a "quoted"\nname', BROKER_B, 4],
      ['own_REPLY_TOPIC', BROKER_B, 4],
      ['%RETRY%billing', BROKER_B, 1],
    ],
  );
});

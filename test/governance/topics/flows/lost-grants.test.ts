import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Traffic } from './fixture.ts';

test('the owner of any class hears of a lost grant at once, and the backlog has no other cause', () => {
  const traffic = new Traffic('S4');
  traffic.lacksGrant = true;
  assert.deepEqual(traffic.set({ reads: 0 }).run(1).raised, ['grantLost']);
  const causes = new Set(Array.from({ length: 60 }, () => traffic.run(1).flow.causeText.split(' (')[0]));
  assert.deepEqual([...causes], ['keeping up', 'no grant to read the topic']);
  assert.deepEqual([traffic.flow.cause, traffic.flow.lacksGrant], ['noReader', true]);
  traffic.lacksGrant = false;
  assert.deepEqual(traffic.startConsumers().run(20).raised, []);
});

test('a stock consumer that reads on without a grant keeps its cause and its other alerts', () => {
  const traffic = new Traffic('S1');
  traffic.lacksGrant = true;
  assert.match(traffic.set({ reads: 1 }).run(200).flow.causeText, /^slower than production/);
  assert.deepEqual(traffic.raised.sort(), ['backlogTooOld', 'grantLost']);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FLOW, Traffic } from './fixture.ts';

test('the messages that a skip passes over do not count as consumed', () => {
  const traffic = new Traffic().set({ writes: 50, reads: 1 }).run(120);
  for (const queue of traffic.queues) queue.waiting = [];
  traffic.skippedGroups = [FLOW.consumerGroup];
  traffic.run(5);
  traffic.skippedGroups = [];
  assert.equal(traffic.run(10).flow.consumedPerSecond, 2);
});

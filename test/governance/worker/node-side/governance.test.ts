import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../../../src/core/primitives/identifiers.ts';
import { Governance } from '../../../../src/governance/worker/node-side/governance.ts';
import { systemClock } from '../../../../src/platform/clock.ts';
import { inSlices } from '../../../../src/platform/turns.ts';
import { fakeNode } from '../../../http/fake-node.ts';

test('a leader whose worker does not start raises an alert after 30 s, and a follower needs no worker', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const node = fakeNode();
  const governance = new Governance({
    nodeApi: node,
    clock: systemClock(),
    inSlices,
    spawn: () => assert.fail('no memory'),
    tellsOperators: false,
    nodeAlerts: () => [],
    isConnected: () => false,
    send: () => undefined,
    log: () => undefined,
  });
  t.after(() => governance.close());
  const alertsAfter = (seconds: number): string[] => {
    for (let second = 0; second < seconds; second += 1) t.mock.timers.tick(1_000);
    return governance.findings().map(({ name, message }) => `${name}: ${message}`);
  };
  assert.deepEqual(alertsAfter(29), []);
  assert.match(alertsAfter(1).join(), /^workerStopped: .* This node is the leader, so no backlog is watched/);
  const following = { ...node.status(), role: 'follower', leader: nodeName('node-b') } as const;
  t.mock.method(node, 'status', () => following);
  assert.deepEqual(alertsAfter(1), []);
});

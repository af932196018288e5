import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { watchNodeAlerts } from '../../src/main/node-alerts.ts';
import { FakeNode } from '../http/fake-node.ts';
import { alertOf } from '../support/alerts.ts';

test('a finding of any source is an alert: dated once, logged and published once, and gone with the finding', async () => {
  const finding = { node: nodeName('node-b'), name: 'nodeClockDiffers', message: 'Set its clock' } as const;
  const findings = [finding];
  const now = { monotonicMs: 0, wallMs: 7 };
  const logged: string[] = [];
  const logger = { warn: () => logged.push('raised'), info: () => logged.push('lowered') };
  const ports = { nodeApi: new FakeNode(), peers: () => new Map(), clock: { now: () => now }, logger };
  const alerts = watchNodeAlerts({ ...ports, publish: ({ type }) => logged.push(type) }, () => findings);
  await alerts.close();
  alerts.list();
  now.wallMs = 9;
  assert.deepEqual(alerts.list(), [
    alertOf(finding.name, { kind: 'node', node: finding.node }, finding.message, 7),
  ]);
  findings.pop();
  assert.deepEqual([alerts.list(), logged], [[], ['raised', 'alertRaised', 'lowered', 'alertCleared']]);
});

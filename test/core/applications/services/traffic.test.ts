import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type HostTraffic, trafficOf } from '../../../../src/core/applications/services/traffic.ts';

test('while no host can be read, the plot has no limit and no rule is called unused', () => {
  const host: HostTraffic = {
    address: '10.1.0.9:8719',
    hostname: 'pod',
    state: 'unreachable',
    problem: 'It does not answer.',
    lines: [],
    unseen: null,
  };
  const query = { application: 'default/checkout', resource: 'pay' };
  const { plot, unusedResources } = trafficOf({ flowRules: { pay: { perSecond: 20 } } }, [host], query);
  assert.deepEqual([plot?.limitPerSecond, unusedResources], [null, []]);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type HostTraffic,
  linesToKeep,
  parseMetricLines,
  trafficOf,
} from '../../../../src/governance/applications/services/traffic.ts';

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

test('a service whose hosts log too many lines loses its own, and no other service does', () => {
  const lines = Array(12_000).fill(parseMetricLines(`1000|${'x'.repeat(400)}|1|0|1|0|5`)[0]);
  const noisy = Array.from({ length: 20 }, () => ({ application: 'default/noisy', lines }));
  const counts = linesToKeep([...noisy, { application: 'default/quiet', lines }]);
  assert.deepEqual([...new Set(counts)], [6_200, 6_100, 12_000]);
});

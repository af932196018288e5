import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createMetrics, METRICS } from '../../src/platform/metrics.ts';

describe('metrics', () => {
  it('are named as Prometheus wants it: counters end in total, times are seconds', () => {
    for (const [name, { kind }] of Object.entries(METRICS)) {
      assert.equal(name.endsWith('_total'), kind === 'counter', name);
      assert.ok(!/(_ms|_millis)/.test(name), name);
      if (kind === 'histogram') assert.match(name, /_seconds$/);
    }
  });

  it('escape control characters in labels, and keep all other text', async () => {
    const metrics = createMetrics();
    metrics.set('pollux_groups', { phase: '支付😀\u001b[31m\r\n\u202e' }, 1);
    const line = String.raw`pollux_groups{phase="支付😀\\u001b[31m\\r\n\\u202e"} 1`;
    assert.ok(
      String(await metrics.page())
        .split('\n')
        .includes(line),
    );
  });

  it('abridge long labels, and keep their series apart', async () => {
    const metrics = createMetrics();
    const half = 'x'.repeat(500_000);
    for (const middle of ['a', 'b']) metrics.set('pollux_groups', { phase: half + middle + half }, 1);
    assert.equal(String(await metrics.page()).match(/^pollux_groups\{phase=".{1,2048}"\} 1$/gm)?.length, 2);
  });

  it('show on one page what was measured', async () => {
    const metrics = createMetrics();
    metrics.set('pollux_node_term', {}, 7);
    metrics.set('pollux_groups', { phase: 'active' }, 2);
    metrics.add('pollux_log_entries_total', {}, 3);
    metrics.add('pollux_log_entries_total', {}, 4);
    metrics.setTotal('pollux_peer_sent_messages_total', { peer: 'idc-b-1' }, 9);
    metrics.setTotal('pollux_peer_sent_messages_total', { peer: 'idc-b-1' }, 12);
    metrics.observe('pollux_log_persist_seconds', {}, 0.0004);
    const text = String(await metrics.page());
    assert.match(text, /^pollux_node_term 7$/m);
    assert.match(text, /^pollux_groups\{phase="active"\} 2$/m);
    assert.match(text, /^pollux_log_entries_total 7$/m);
    assert.match(text, /^pollux_peer_sent_messages_total\{peer="idc-b-1"\} 12$/m);
    assert.match(text, /^pollux_log_persist_seconds_bucket\{le="0.0005"\} 1$/m);
    assert.match(text, /^process_resident_memory_bytes \d+$/m);
    assert.match(metrics.contentType, /^text\/plain/);
  });

  it('forget a gauge about what is gone', async () => {
    const metrics = createMetrics();
    metrics.set('pollux_group_epoch', { group: 'main/orders-a' }, 4);
    metrics.clear('pollux_group_epoch');
    assert.doesNotMatch(String(await metrics.page()), /orders-a/);
  });

  it('are kept apart for each node of a process', async () => {
    const one = createMetrics();
    const other = createMetrics();
    one.set('pollux_node_term', {}, 7);
    assert.match(String(await other.page()), /^pollux_node_term 0$/m);
  });
});

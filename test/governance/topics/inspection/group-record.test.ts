import assert from 'node:assert/strict';
import { it } from 'node:test';
import { GroupRecord, type Judging } from '../../../../src/governance/topics/inspection/group-record.ts';
import type { InspectedGroup } from '../../../../src/governance/topics/inspection/probes.ts';

const FRESH_MS = 25_000;
const GROUP: InspectedGroup = {
  kind: 'streams',
  cluster: 'default',
  group: 'orders-a',
  idc: 'idc-a',
  brokers: { present: 2, expected: 2 },
  isProbed: true,
  isKnownDown: false,
};

const at = (second: number): Judging => ({
  nowMs: second * 1_000,
  slowMs: 800,
  freshMs: FRESH_MS,
  idcs: new Map([['idc-a', null]]),
});

/** One probe and one rate every five seconds. A probe without a time fails. */
function run(
  record: GroupRecord,
  [from, to]: readonly [number, number],
  tookMs: number | null,
  perSecond = 0,
) {
  for (let second = from; second <= to; second += 5) {
    const error = tookMs === null ? 'refused' : null;
    record.noteProbe(
      'idc-a',
      { target: '', tookMs, error, isDryRun: false, usage: null },
      second * 1_000,
      FRESH_MS,
    );
    record.noteRates({ writtenPerSecond: perSecond, consumedPerSecond: null }, at(second));
  }
  return record.health(GROUP, at(to));
}

it('shows the last probe as a light, and forgets one that is out of date', () => {
  const record = new GroupRecord();
  assert.equal(run(record, [0, 0], 3).light, 'ok');
  const slow = run(record, [5, 5], 900);
  assert.deepEqual([slow.light, slow.slowShare], ['slow', 0.5]);
  assert.equal(run(record, [10, 10], null).light, 'failed');
  assert.equal(record.health(GROUP, at(36)).light, 'unknown');
});

it('proves only a rate that lasted a minute with healthy probes', () => {
  const record = new GroupRecord();
  assert.equal(run(record, [0, 55], 3, 100).written.provenPerSecond, null);
  assert.deepEqual(run(record, [60, 80], 3, 500).written, {
    perSecond: 500,
    provenPerSecond: 100,
    changePerMinute: 400,
  });
  assert.equal(run(record, [85, 200], 900, 500).written.provenPerSecond, 100);
  assert.equal(run(record, [205, 265], 3, 500).written.provenPerSecond, 500);
});

it('counts failures anew after a success, and after a known cause such as a failover', () => {
  const record = new GroupRecord();
  const errorAt = (second: number) => record.lastingError('idc-a', 45_000, at(second));
  run(record, [0, 40], null);
  run(record, [45, 45], 3);
  run(record, [50, 90], null);
  assert.equal(errorAt(90), null);
  record.excuse('idc-a');
  run(record, [95, 135], null);
  assert.equal(errorAt(135), null);
  run(record, [140, 140], null);
  assert.equal(errorAt(140), 'refused');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reportGuard, withStability } from '../../../src/governance/topics/report-safety.ts';
import { IDC_A } from '../../core/state/broker-set-fixture.ts';
import { member, type Scene, samplesOf } from './sample-fixture.ts';

const NO_OFFSET = { topics: [{ topic: 'orders', queues: [], withoutOffset: 1 }] };
const sampleOf = (scene: Scene) => samplesOf(scene)[0] ?? assert.fail();

function mayAsk(here: Scene, there: Scene): boolean {
  const { value } = sampleOf(here);
  return reportGuard([value, sampleOf(there).value])(value.groups[0] ?? assert.fail());
}

test('members are not asked while a queue on any set may be waiting for its first offset', () => {
  assert.equal(mayAsk({}, {}), true);
  assert.equal(mayAsk(NO_OFFSET, {}), false);
  assert.equal(mayAsk({}, NO_OFFSET), false);
  assert.equal(mayAsk({}, { name: 'another group' }), false);
  assert.equal(mayAsk({ ...NO_OFFSET, isBroadcasting: true }, NO_OFFSET), true);
});

test('a queue that stays without an offset has no reader, unless the group is paused or pulls by itself', () => {
  const lasting = { ...NO_OFFSET, stableMs: 45_000 };
  assert.equal(mayAsk({}, lasting), true);
  assert.equal(mayAsk({}, { ...lasting, mayConsume: false }), false);
  assert.equal(mayAsk({ isPulling: true }, lasting), false);
});

test('a group is stable until its members or its offsets change', () => {
  const before = sampleOf({ ...NO_OFFSET, stableMs: 20_000, ageMs: 10_000 });
  const stableMsOf = (scene: Scene) => withStability(sampleOf(scene).value.groups, before)[0]?.stableMs;
  const joined = { ...NO_OFFSET, members: [member('new', IDC_A, [])] };
  assert.deepEqual([NO_OFFSET, {}, joined].map(stableMsOf), [30_000, 0, 0]);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readerOfSamples } from '../../../src/governance/topics/sample-readings.ts';
import { sampleJobOf } from '../../../src/governance/topics/samples.ts';
import { BROKER_A, CLUSTER, IDC_A } from '../../core/state/broker-set-fixture.ts';
import { member, type Scene, samplesOf } from './sample-fixture.ts';

function commitsInBatches(scene: Scene): boolean | undefined {
  const holder = { kind: 'rocketmq', cluster: CLUSTER, group: BROKER_A } as const;
  const taken = {
    holder: { ...holder, job: sampleJobOf(holder), nodes: [] },
    sample: samplesOf(scene)[0] ?? assert.fail('broker-a has no sample'),
  };
  const knownOf = () => ({ sessions: null, declarations: [] });
  const { topics } = readerOfSamples([taken], { nowMs: 0, knownOf, isWanted: () => true })(taken);
  return topics[0]?.consumers[0]?.commitsInBatches;
}

test("only RocketMQ's running pull consumers are judged by their commits", () => {
  const members = [member('worker', IDC_A, [BROKER_A])];
  assert.equal(commitsInBatches({ isPulling: true, members }), true);
  assert.equal(commitsInBatches({ isPulling: false, members }), false);
  assert.equal(commitsInBatches({ isPulling: true, members: [] }), false);
});

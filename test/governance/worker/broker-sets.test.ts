import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import type { SetSample } from '../../../src/governance/topics/samples.ts';
import { BrokerSetGovernance } from '../../../src/governance/worker/broker-sets.ts';
import type { FeaturePorts } from '../../../src/governance/worker/feature.ts';
import { SharedResults } from '../../../src/governance/worker/shared-results.ts';
import { member, type Scene, samplesOf } from '../topics/sample-fixture.ts';

const SELF = nodeName('pollux-a');
const RECONCILED = {
  kind: 'reconcile' as const,
  masterEpoch: 1,
  deletedTopics: [],
  restoredTopics: [],
  traits: [],
  problems: [],
  refusals: [],
  sdk: { topics: [], adoptedGroups: [] },
  closedTopics: [],
};

const sampleOf = (scene: Scene): SetSample => samplesOf(scene)[0]?.value ?? assert.fail('no sample');

const STOPPED = sampleOf({ members: [] });
const { cluster, set } = STOPPED;

function leader() {
  const world = { slaves: 1, reconciliations: 0 };
  let nowMs = 0;
  let current = STOPPED;
  const results = new SharedResults({
    self: SELF,
    run: async ({ kind }) => {
      if (kind === 'reconcile') world.reconciliations += 1;
      return { finding: accepted(kind === 'rocketmq' ? current : RECONCILED), restMs: 0, ageMs: 0 };
    },
    peers: { run: () => assert.fail('the node has no peers'), share: () => undefined },
    nowMs: () => nowMs,
  });
  const proposed: unknown[] = [];
  const declaration = { cluster, name: 'billing', owner: '', pauses: [], topics: ['orders'] };
  const node = {
    watchedSets: async () => [
      {
        cluster,
        set,
        nodes: [SELF],
        master: '10.1.0.7:10911',
        topics: '',
        brokerIds: [],
        slaves: world.slaves,
      },
    ],
    alertContext: async () => ({
      declarations: [declaration],
      raisedIds: new Set(),
      declaredSets: new Set(),
    }),
    setAlerts: async () => undefined,
    propose: async (command: unknown) => accepted(proposed.push(command)),
  };
  const feature = new BrokerSetGovernance({
    node,
    results,
    brokers: { clock: { now: () => ({ monotonicMs: nowMs }) } },
    applications: () => ({ ofConsumerGroup: () => null }),
  } as unknown as FeaturePorts);
  const run = async (sample: SetSample, seconds: number): Promise<void> => {
    current = sample;
    for (let second = 0; second < seconds; second += 1) {
      nowMs += 1_000;
      await results.refresh({ job: { kind: 'rocketmq', set }, nodes: [SELF] }, true);
      await feature.tick(true);
    }
  };
  return { world, proposed, run };
}

test('a group that broadcasts only between two evaluations is noted, and noted once', async () => {
  const { proposed, run } = leader();
  const running = sampleOf({ isBroadcasting: true, members: [member('shop@1', siteName('idc-a'), [set])] });
  for (const sample of [STOPPED, running, running, STOPPED]) await run(sample, 1);
  assert.deepEqual(proposed, [
    { type: 'consumerGroup.noteBroadcasting', cluster, name: 'billing', isBroadcasting: true },
  ]);
});

test("a group's first offset and a new slave do not wait a minute for the copy of offsets", async () => {
  const { world, run } = leader();
  const reconciliationsIn = async (sample: SetSample, seconds: number): Promise<number> => {
    world.reconciliations = 0;
    await run(sample, seconds);
    return world.reconciliations;
  };
  await run(sampleOf({ topics: [] }), 15);
  assert.equal(await reconciliationsIn(STOPPED, 25), 3);
  assert.equal(await reconciliationsIn(STOPPED, 25), 0);
  world.slaves += 1;
  assert.equal(await reconciliationsIn(STOPPED, 25), 3);
});

test('a rewind starts the copy of offsets at once', async () => {
  const { world, run } = leader();
  await run(STOPPED, 15);
  world.reconciliations = 0;
  const rewind = { topic: 'orders', consumerGroup: 'billing', wallMs: 1, from: [], keptBy: [], lackedBy: [] };
  await run({ ...STOPPED, rewinds: [rewind] }, 1);
  assert.equal(world.reconciliations, 1);
});

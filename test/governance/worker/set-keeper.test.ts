import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import type { Reconciled } from '../../../src/governance/topics/samples.ts';
import type { RemoteNode } from '../../../src/governance/worker/job-ports.ts';
import { setKeeperOf } from '../../../src/governance/worker/set-keeper.ts';
import { SharedResults } from '../../../src/governance/worker/shared-results.ts';
import { BROKER_A } from '../../core/state/broker-set-fixture.ts';

const SELF = nodeName('far');
const RECONCILED: Reconciled = {
  kind: 'reconcile',
  masterEpoch: 1,
  deletedTopics: [],
  restoredTopics: [],
  traits: [],
  problems: [],
  refusals: [],
  sdk: { topics: [], adoptedGroups: [] },
  closedTopics: [],
};

test('the nearest node reconciles a set', async () => {
  const runners: string[] = [];
  const runAt = async (runner: string) => {
    runners.push(runner);
    return { finding: accepted(RECONCILED), restMs: 0, ageMs: 0 };
  };
  const results = new SharedResults({
    self: SELF,
    run: () => runAt(SELF),
    peers: { run: runAt, share: () => undefined },
    nowMs: () => 0,
  });
  const node = {
    watchedSets: async () => [{ set: BROKER_A, nodes: ['near', SELF] }],
  } as unknown as RemoteNode;
  assert.deepEqual(await setKeeperOf(node, results, SELF).reconcile(BROKER_A), accepted(RECONCILED));
  assert.deepEqual(runners, ['near']);
});

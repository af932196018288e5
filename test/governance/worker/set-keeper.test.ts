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
const OF_FORMER_RELEASE: Reconciled = {
  kind: 'reconcile',
  masterEpoch: 1,
  deletedTopics: [],
  restoredTopics: [],
  traits: [],
  problems: [],
};
const COMPLETE: Reconciled = { ...OF_FORMER_RELEASE, sdk: { topics: [], adoptedGroups: [] } };

async function runnersIfNearestAnswers(answer: Reconciled): Promise<string[]> {
  const runners: string[] = [];
  const runAt = async (runner: string, result: Reconciled) => {
    runners.push(runner);
    return { finding: accepted(result), restMs: 0, ageMs: 0 };
  };
  const results = new SharedResults({
    self: SELF,
    run: () => runAt(SELF, COMPLETE),
    peers: { run: (peer) => runAt(peer, answer), share: () => undefined },
    nowMs: () => 0,
  });
  const node = {
    watchedSets: async () => [{ set: BROKER_A, nodes: ['near', SELF] }],
  } as unknown as RemoteNode;
  assert.deepEqual(await setKeeperOf(node, results, SELF).reconcile(BROKER_A), accepted(COMPLETE));
  return runners;
}

test("the nearest node reconciles a set, and the requester only if that node leaves the SDK's topics out", async () => {
  assert.deepEqual(await runnersIfNearestAnswers(COMPLETE), ['near']);
  assert.deepEqual(await runnersIfNearestAnswers(OF_FORMER_RELEASE), ['near', 'far']);
});

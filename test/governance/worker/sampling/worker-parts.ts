/** The parts of the worker that sample, with a fake node and without a thread, so that a test decides when they run. */

import { idcLossesIn } from '../../../../src/core/alerts/idc-losses.ts';
import type { GroupKey, GroupName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import { newKafkaCaches } from '../../../../src/governance/brokers/kafka/broker.ts';
import { withBrokers } from '../../../../src/governance/brokers/kinds.ts';
import { SearchPace } from '../../../../src/governance/brokers/search-pace.ts';
import { catalogOf } from '../../../../src/governance/brokers/streams/catalog.ts';
import { setTaskOf, unpackSetTask } from '../../../../src/governance/topics/tasks.ts';
import type { BrokerPorts, RemoteNode } from '../../../../src/governance/worker/job-ports.ts';
import { runJob } from '../../../../src/governance/worker/jobs.ts';
import { samplingCalls } from '../../../../src/governance/worker/node-side/sampling.ts';
import { SharedResults } from '../../../../src/governance/worker/shared-results.ts';
import { inSlices } from '../../../../src/platform/turns.ts';
import type { FakeNode } from '../../../http/fake-node.ts';

const NOT_RECONCILED = refused('stale', 'These tests reconcile no broker set.');

export function workerParts(
  nodeApi: FakeNode,
  given: Pick<BrokerPorts, 'redis' | 'clock' | 'openConnection'>,
) {
  const { clock } = given;
  const self = nodeApi.status().node;
  const catalog = catalogOf(() => nodeApi.state());
  const node = {
    ...samplingCalls({
      nodeApi,
      clock,
      catalog,
      inSlices,
      nodesFor: () => [self],
      current: async () => accepted(null),
    }),
    externalTasks: () => [],
    setTask: async (set: GroupName) => {
      const losses = idcLossesIn(nodeApi.alerts(), clock.now().wallMs);
      const task = await inSlices(setTaskOf(nodeApi.state(), set, 0, losses));
      return task.ok ? accepted(unpackSetTask(task.value)) : task;
    },
    isDeclaredOnSets: (topic: string) => nodeApi.state().declaredTopics.has(topic),
    streamsTask: (group: GroupKey, names: readonly string[] | null) => {
      const topics = (catalog.topicsByGroup().get(group) ?? [])
        .filter(({ name }) => names?.includes(name) ?? true)
        .map((topic) => ({ topic, declaredGroups: catalog.declaredFor(topic) }));
      return accepted({ state: nodeApi.state(), topics });
    },
  } as unknown as RemoteNode;
  const brokers = {
    ...given,
    self,
    idcOfClient: () => null,
    mayDial: () => true,
    mayReadMessages: () => true,
    kafkaLogins: new Map(),
    idcOfHost: () => null,
    accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
  } as unknown as BrokerPorts;
  const host = {
    node,
    brokers,
    pace: new SearchPace(clock),
    findInTail: async () => null,
    kafkaCaches: newKafkaCaches(),
    checkPending: async () => NOT_RECONCILED,
    setKeeper: { reconcile: async () => NOT_RECONCILED, lastResult: () => NOT_RECONCILED },
  };
  const results: SharedResults = new SharedResults({
    self,
    run: (job) =>
      runJob(
        {
          brokers,
          node,
          withBrokers: (request) => withBrokers(host, request),
          results: () => results,
          sdkReaders: () => [],
          obstacles: async () => refused('stale', 'No change runs.'),
        },
        job,
      ),
    peers: { run: async () => null, share: () => undefined },
    nowMs: () => clock.now().monotonicMs,
  });
  return { node, brokers, host, results };
}

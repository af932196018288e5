/** The parts of the worker that sample, with a fake node and without a thread, so that a test decides when they run. */

import { catalogOf } from '../../../src/brokers/streams/catalog.ts';
import type { GroupKey, GroupName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { setTaskOf } from '../../../src/core/topics/tasks.ts';
import { inSlices } from '../../../src/platform/turns.ts';
import type { BrokerPorts, RemoteNode } from '../../../src/worker/job-ports.ts';
import { runJob } from '../../../src/worker/jobs.ts';
import { samplingCalls } from '../../../src/worker/node-side/sampling.ts';
import { SharedResults } from '../../../src/worker/shared-results.ts';
import type { FakeNode } from '../../http/fake-node.ts';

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
    setTask: (set: GroupName) => inSlices(setTaskOf(nodeApi.state(), set, 0)),
    streamsTask: (group: GroupKey, names: readonly string[]) => {
      const topics = (catalog.topicsByGroup().get(group) ?? [])
        .filter(({ name }) => names.includes(name))
        .map((topic) => ({ topic, declaredGroups: catalog.declaredFor(topic) }));
      return accepted({ state: nodeApi.state(), topics, owners: new Map() });
    },
  } as unknown as RemoteNode;
  const brokers = {
    ...{ ...given, self, idcOfClient: () => null, mayDial: () => true, mayReadMessages: () => true },
    accessOfCluster: () => ({ account: null, tls: null, settings: { account: 'account', tls: 'tls' } }),
  } as unknown as BrokerPorts;
  const results: SharedResults = new SharedResults({
    self,
    run: (job) => runJob({ ...brokers, node, results: () => results }, job),
    peers: { run: async () => null, share: () => undefined },
    nowMs: () => clock.now().monotonicMs,
  });
  return { node, brokers, results };
}

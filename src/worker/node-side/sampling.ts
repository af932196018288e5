/** The parts of the state that the worker needs for the sampling of masters. */

import { queueCountOn } from '../../brokers/streams/catalog.ts';
import {
  type ClusterName,
  clusterName,
  type GroupKey,
  type GroupName,
  groupName,
  type NodeName,
} from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { standsIn } from '../../core/routing/route.ts';
import { isManagedRedis } from '../../core/state/queries.ts';
import { idcOfSet } from '../../core/state/rocketmq/broker-set-queries.ts';
import { GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import { groupsWithUndeclaredStreams } from '../../core/topics/backlogs.ts';
import type { Declaration } from '../../core/topics/consumer-groups.ts';
import type { Job, SessionMember } from '../../core/topics/samples.ts';
import type { NodeSide } from './ports.ts';

/** A master that carries topics, the job that samples it, and the nodes that may run that job. */
export type SampledMaster = {
  readonly cluster: ClusterName;
  readonly group: GroupName;
  readonly job: Extract<Job, { kind: 'queues' | 'rocketmq' }>;
  readonly nodes: readonly NodeName[];
};

export type SamplingPlan = {
  readonly masters: readonly SampledMaster[];
  /** The number of Redis queues, each counted as `GOVERNANCE_LIMITS.streams.queuesPerSecond` says. */
  readonly queues: number;
  /** The consumer groups that have a pause. */
  readonly paused: readonly Declaration[];
};

export type SamplingCalls = {
  samplingPlan(): Promise<SamplingPlan>;
  /** A text that changes when the plan may have changed. The plan is large, so the worker asks for this first. */
  samplingRevision(): string;
  topicsAt(group: GroupKey): readonly string[];
  /** Refuses unless the leader's list is complete. `sessions` also counts producers. */
  sessionMembers(
    cluster: ClusterName,
  ): Promise<Result<{ readonly members: readonly SessionMember[]; readonly sessions: number }>>;
  /** The masters at which the leader has found undeclared Streams, and the cluster's declared topics. */
  undeclaredPlaces(cluster: string): {
    readonly masters: readonly { readonly group: GroupKey; readonly nodes: readonly NodeName[] }[];
    readonly declaredTopics: ReadonlySet<string>;
  };
};

function* samplingPlan({ nodeApi, catalog, nodesFor }: NodeSide): Steps<SamplingPlan> {
  const state = nodeApi.state();
  // Below this level, workers cannot share their results.
  if (state.featureLevel < GOVERNANCE_LEVEL) return { masters: [], queues: 0, paused: [] };
  const masters: SampledMaster[] = [];
  let queues = 0;
  const nodesOf = new Map([null, ...state.sites.keys()].map((idc) => [idc, nodesFor(idc)]));
  for (const [key, topics] of catalog.topicsByGroup()) {
    const group = state.groups.get(key);
    if (group === undefined || !isManagedRedis(state, key)) continue;
    const job = { kind: 'queues', group: key } as const;
    masters.push({
      cluster: group.cluster,
      group: group.name,
      job,
      nodes: nodesOf.get(standsIn(group)) ?? [],
    });
    for (const topic of topics) {
      queues += queueCountOn(topic, key) * Math.max(1, catalog.declaredFor(topic).length);
      yield VALUE_WORK_BYTES;
    }
  }
  for (const key of catalog.topicsByExternal().keys()) {
    const [cluster = '', group = ''] = key.split('/');
    const idc = state.externalClusters.get(key)?.addresses[0]?.idc ?? null;
    masters.push({
      cluster: clusterName(cluster),
      group: groupName(group),
      job: { kind: 'queues', group: key },
      nodes: nodesOf.get(idc) ?? [],
    });
  }
  for (const { cluster, name: set } of [...state.namedSets.values()]) {
    yield VALUE_WORK_BYTES;
    masters.push({
      cluster,
      group: set,
      job: { kind: 'rocketmq', set },
      nodes: nodesFor(idcOfSet(state, set)),
    });
  }
  return {
    masters,
    queues,
    paused: [...state.consumerGroups.values()].filter(({ pauses }) => pauses?.length),
  };
}

export const samplingCalls = (side: NodeSide): SamplingCalls => ({
  samplingPlan: () => side.inSlices(samplingPlan(side)),
  samplingRevision() {
    const { appliedIndex, sites } = side.nodeApi.state();
    return JSON.stringify([appliedIndex, [null, ...sites.keys()].map((idc) => side.nodesFor(idc))]);
  },
  topicsAt: (group) => (side.catalog.topicsByGroup().get(group) ?? []).map(({ name }) => name),
  async sessionMembers(cluster) {
    const reply = await side.nodeApi.submit({ type: 'clientList', cluster, consumerGroup: null });
    if (!reply.ok) return reply;
    const list = reply.value.kind === 'clientList' ? reply.value.list : null;
    if (list === null || !list.isComplete || list.leftOff > 0)
      return refused('stale', `The leader has no complete list of the clients of cluster ${cluster}.`);
    const members = list.clients.flatMap(({ idc, consumer }) => {
      if (consumer === null) return [];
      const { consumerGroup, member, isPaused, held } = consumer;
      return { consumerGroup, member, idc, isPaused, held };
    });
    return accepted({ members, sessions: list.clients.length });
  },
  undeclaredPlaces(cluster) {
    const state = side.nodeApi.state();
    const masters = groupsWithUndeclaredStreams(state, side.nodeApi.alerts(), cluster).flatMap((key) => {
      const group = state.groups.get(key);
      return group === undefined ? [] : { group: key, nodes: side.nodesFor(standsIn(group)) };
    });
    const topics = [...state.topics.values()].filter((topic) => topic.cluster === cluster);
    return { masters, declaredTopics: new Set(topics.map(({ name }) => name)) };
  },
});

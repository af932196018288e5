/** The parts of the state that the worker needs for the sampling of masters. */

import { type IdcLoss, idcLossesIn } from '../../../core/alerts/idc-losses.ts';
import type { BrokerKind } from '../../../core/primitives/broker-kinds.ts';
import type { SiteName } from '../../../core/primitives/identifiers.ts';
import {
  type ClusterName,
  clusterName,
  type GroupKey,
  groupName,
  keyParts,
  type NodeName,
} from '../../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../../core/primitives/steps.ts';
import { masterOfCurrentEpoch, standsIn } from '../../../core/routing/route.ts';
import { isManagedRedis } from '../../../core/state/queries.ts';
import { idcOfSet } from '../../../core/state/rocketmq/broker-set-queries.ts';
import type { NamedSet } from '../../../core/state/rocketmq/broker-set-state.ts';
import { proxiesOf } from '../../../core/state/rocketmq/proxies.ts';
import type { MetadataState, Topic } from '../../../core/state/state.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import { kindOfGroup, placeOn } from '../../../core/state/topic-view.ts';
import type { HostCalls } from '../../brokers/host.ts';
import { holderKey } from '../../brokers/host.ts';
import { queueCountOn } from '../../brokers/streams/catalog.ts';
import { groupsWithUndeclaredStreams } from '../../topics/backlogs.ts';
import type { Declaration } from '../../topics/consumer-groups.ts';
import { isDenied } from '../../topics/flows/lost-grants.ts';
import type { FlowName } from '../../topics/flows/views.ts';
import type { SampledHolder } from '../../topics/readings.ts';
import type { SampleJob } from '../../topics/samples.ts';
import { sampleJobOf } from '../../topics/samples.ts';
import { brokersOf } from '../../topics/tasks.ts';

import type { NodeSide } from './ports.ts';

/** The nodes that can be asked to run a job at a master in this IDC. */
export type NodesFor = (idc: SiteName | null) => readonly NodeName[];

/**
 * `hasMaster` is false during an election or a failover. A failed sample raises no alert then, because other alerts
 * cover the missing master.
 */
export type PlannedHolder = SampledHolder & { readonly hasMaster: boolean };

export type SamplingPlan = {
  readonly holders: readonly PlannedHolder[];
  /** The clusters whose topics the SDK can read. */
  readonly sdkClusters: readonly ClusterName[];
  /** Those of `sdkClusters` that have RocketMQ proxies. */
  readonly proxyClusters: readonly ClusterName[];
  /** The number of Redis queues to sample. A queue counts once for each declared consumer group, and at least once. */
  readonly queues: number;
  /** The consumer groups that have a pause. */
  readonly paused: readonly Declaration[];
  /** The history's records of consumer groups that were made to skip messages. */
  readonly skips: readonly { readonly detail: string; readonly wallMs: number }[];
};

export type SamplingCalls = {
  samplingPlan(): Promise<SamplingPlan>;
  /** A text that changes when the plan may have changed. The plan is large, so the worker asks for this first. */
  samplingRevision(): string;
  /** Returns those of the flows whose consumer group is denied access to the topic, because it has no grant. */
  deniedFlows(flows: readonly FlowName[]): FlowName[];
  idcLosses(): IdcLoss[];
  holderOf(job: SampleJob): Holder;
  /** The masters at which the leader has found undeclared Streams, and the cluster's declared topics. */
  undeclaredPlaces(cluster: string): {
    readonly masters: readonly { readonly group: GroupKey; readonly nodes: readonly NodeName[] }[];
    readonly declaredTopics: ReadonlySet<string>;
  };
};

/**
 * For each kind of broker, finds the IDC of a broker group, broker set or Kafka cluster, and whether it has a master.
 */
const STANDINGS: Readonly<
  Record<BrokerKind, (state: MetadataState, holder: Holder) => { idc: SiteName | null; hasMaster: boolean }>
> = {
  streams(state, holder) {
    const group = state.groups.get(holderKey(holder));
    return {
      idc: group ? standsIn(group) : null,
      hasMaster: group !== undefined && masterOfCurrentEpoch(group) !== null,
    };
  },
  rocketmq: (state, { group }) => ({
    idc: idcOfSet(state, groupName(group)),
    hasMaster: brokersOf(state, groupName(group)).ok,
  }),
  kafka: (state, holder) => ({
    idc: state.externalClusters.get(holderKey(holder))?.addresses[0]?.idc ?? null,
    hasMaster: true,
  }),
};

export function planned(
  state: MetadataState,
  { kind, cluster, group }: Holder,
  nodesFor: NodesFor,
): PlannedHolder {
  const holder = { kind, cluster, group };
  const { idc, hasMaster } = STANDINGS[kind](state, holder);
  return { ...holder, job: sampleJobOf(holder), nodes: nodesFor(idc), hasMaster };
}

export const holderOfSet = ({ cluster, name: group }: NamedSet): Holder => ({
  kind: 'rocketmq',
  cluster,
  group,
});

/**
 * Returns the brokers to sample for these topics of one external cluster. A broker set in the topics' own cluster is
 * sampled anyway, and is left out. A set that belongs to another cluster is listed a second time, for these topics
 * only.
 */
export function holderOfExternal(
  state: MetadataState,
  key: GroupKey,
  topics: readonly Topic[],
  nodesFor: NodesFor,
): PlannedHolder[] {
  const [first] = topics;
  if (first === undefined) return [];
  const place = placeOn(state, first, key);
  const set = state.namedSets.get(state.externalClusters.get(key)?.brokerSet ?? groupName(''));
  if (set?.cluster === place.cluster) return [];
  return [{ ...planned(state, place, nodesFor), ...(set && { onlyTopics: topics.map(({ name }) => name) }) }];
}

function* samplingPlan({ nodeApi, catalog, nodesFor }: NodeSide): Steps<SamplingPlan> {
  const state = nodeApi.state();
  const holders: PlannedHolder[] = [];
  let queues = 0;
  const nodes = new Map([null, ...state.sites.keys()].map((idc) => [idc, nodesFor(idc)]));
  const nodesOf: NodesFor = (idc) => nodes.get(idc) ?? [];
  for (const [key, topics] of catalog.topicsByGroup()) {
    if (!isManagedRedis(state, key)) continue;
    holders.push(planned(state, { kind: 'streams', ...keyParts(key) }, nodesOf));
    for (const topic of topics) {
      queues += queueCountOn(topic, key) * Math.max(1, catalog.declaredFor(topic).length);
      yield VALUE_WORK_BYTES;
    }
  }
  const sdkClusters = new Set([
    ...holders.map(({ cluster }) => cluster),
    ...[...state.externalClusters.keys()].map((key) => keyParts(key).cluster),
  ]);
  for (const [key, topics] of catalog.topicsByExternal())
    holders.push(...holderOfExternal(state, key, topics, nodesOf));
  for (const set of [...state.namedSets.values()]) {
    yield VALUE_WORK_BYTES;
    holders.push(planned(state, holderOfSet(set), nodesOf));
  }
  const paused = [...state.consumerGroups.values()].filter(({ pauses }) => pauses?.length);
  const clusters = [...sdkClusters].map(clusterName);
  const proxyClusters = clusters.filter((cluster) => proxiesOf(state, cluster).length > 0);
  const skips = state.changes.filter(({ change }) => change === 'consumersSkipped');
  return { holders, sdkClusters: clusters, proxyClusters, queues, paused, skips };
}

export const samplingCalls = (side: NodeSide): SamplingCalls & Pick<HostCalls, 'sessionMembers'> => ({
  samplingPlan: () => side.inSlices(samplingPlan(side)),
  samplingRevision() {
    const { appliedIndex, sites } = side.nodeApi.state();
    return JSON.stringify([appliedIndex, [null, ...sites.keys()].map((idc) => side.nodesFor(idc))]);
  },
  deniedFlows: (flows) => flows.filter((flow) => isDenied(side.nodeApi.state(), flow)),
  idcLosses: () => idcLossesIn(side.nodeApi.alerts(), side.clock.now().wallMs),
  holderOf(job) {
    const state = side.nodeApi.state();
    return 'set' in job
      ? { kind: 'rocketmq', cluster: state.namedSets.get(job.set)?.cluster ?? '', group: job.set }
      : { kind: kindOfGroup(state, job.group), ...keyParts(job.group) };
  },
  async sessionMembers(cluster) {
    const reply = await side.nodeApi.submit({ type: 'clientList', cluster, consumerGroup: null });
    if (!reply.ok) return reply;
    const list = reply.value.kind === 'clientList' ? reply.value.list : null;
    if (list === null || !list.isComplete || list.leftOff > 0)
      return refused('stale', `The leader has no complete list of the clients of cluster ${cluster}.`);
    const members = list.clients.flatMap(({ idc, topics, consumer, session, measures, perSecond }) => {
      if (consumer === null) return [];
      const { consumerGroup, member, isPaused, held } = consumer;
      const total = measures?.failed ?? 0;
      return {
        consumerGroup,
        member,
        idc,
        isPaused,
        topics,
        held,
        ...(perSecond !== null && { succeededPerSecond: perSecond }),
        ...(session !== null && total > 0 && { failures: { session, total, meter: [] } }),
      };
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

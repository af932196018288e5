/** The parts of the state that the worker needs for probe messages. */
import { type Alert, isNamed } from '../../../core/alerts/board.ts';
import type { AlertName } from '../../../core/alerts/catalogue.ts';
import { isOutage } from '../../../core/alerts/outages.ts';
import type { ServerFigures } from '../../../core/node/server-health.ts';
import { groupKey, keyParts, type NodeName } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../../core/primitives/steps.ts';
import { masterOfCurrentEpoch, standsIn } from '../../../core/routing/route.ts';
import { idcOfSet, isRegisteredReadOnly } from '../../../core/state/rocketmq/broker-set-queries.ts';
import type { NamedSet } from '../../../core/state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, ExternalCluster, MetadataState } from '../../../core/state/state.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import type { InspectedGroup } from '../../topics/inspection/probes.ts';
import type { NodeSide } from './ports.ts';

/** Whether the alert already says why probes fail. `masterRefuses` does not count, because the probes raise it. */
const explainsFailedProbes = (alert: Alert): boolean =>
  isNamed(alert, 'held') || (isOutage(alert) && !isNamed(alert, 'masterRefuses'));

export type InspectionPlan = {
  readonly idcs: readonly {
    readonly idc: string;
    readonly nodes: readonly NodeName[];
    /** The IDC is evacuated, or an alert says that one of its nodes is cut off. */
    readonly isExcused: boolean;
    /** An alert says that some RocketMQ brokers refuse one of its nodes. */
    readonly isLockedOut: boolean;
  }[];
  readonly groups: readonly PlannedGroup[];
};

/** `present` is null for an external cluster, because only the worker knows how many of its addresses answer. */
type PlannedGroup = Omit<InspectedGroup, 'brokers'> & {
  readonly brokers: { readonly present: number | null; readonly expected: number };
};

export type InspectionCalls = {
  inspectionPlan(probesAllSets: boolean): Promise<InspectionPlan>;
  /**
   * Lists the brokers that get probe messages. The state is read after a Raft read barrier, so that a lagging node does
   * not write to a former master.
   */
  probeTargets(probesAllSets: boolean): Promise<Result<readonly Holder[]>>;
};

/** A group without topics is a cache, and is left out. */
const groupsWithTopics = ({ nodeApi, catalog }: NodeSide): BrokerGroup[] =>
  [...catalog.topicsByGroup().keys()].flatMap((key) => nodeApi.state().groups.get(key) ?? []);

/** RocketMQ's proxies hold no messages, so their broker set is probed instead. */
const externalsWithTopics = ({ nodeApi, catalog }: NodeSide): ExternalCluster[] =>
  [...nodeApi.state().externalClusters.values()].filter(
    ({ key, brokerSet }) => brokerSet === undefined && catalog.topicsByExternal().has(key),
  );

const mayProbe = ({ watchOnly, kind }: BrokerGroup): boolean => !watchOnly && kind !== 'http';

/**
 * Both permissions change only the routes. The master would still store a probe message, which says nothing about
 * producers, and it may refuse one because the operator has begun to stop the set.
 */
const isClosedToProducers = (state: MetadataState, { name, writePermission }: NamedSet): boolean =>
  writePermission === 'wiped' || isRegisteredReadOnly(state, name);

function* setsWithKnownTopics(side: NodeSide): Steps<ReadonlySet<string>> {
  const { declaredTopics, applications, externalClusters } = side.nodeApi.state();
  const sets = new Set<string>([...externalClusters.values()].flatMap(({ brokerSet }) => brokerSet ?? []));
  for (const { queues } of [...declaredTopics.values()]) {
    yield VALUE_WORK_BYTES;
    for (const { set } of queues) sets.add(set);
  }
  for (const { cluster, topics } of [...applications.values()]) {
    yield VALUE_WORK_BYTES * topics.length;
    const state = side.nodeApi.state();
    for (const { name } of topics.flatMap((topic) => state.topicQueues.get(topic.name) ?? []))
      if (state.namedSets.get(name)?.cluster === cluster) sets.add(name);
  }
  return sets;
}

function* probedSets(side: NodeSide, probesAllSets: boolean): Steps<ReadonlySet<string>> {
  const chosen = probesAllSets ? null : yield* setsWithKnownTopics(side);
  const state = side.nodeApi.state();
  const open = [...state.namedSets.values()].filter((set) => !isClosedToProducers(state, set));
  return new Set(open.map(({ name }) => name).filter((name) => chosen?.has(name) ?? true));
}

function presenceOf(servers: readonly ServerFigures[]) {
  const present = servers.filter(({ health }) => !['down', 'silent', 'unknown'].includes(health.state));
  return {
    brokers: { present: present.length, expected: servers.length },
    hasMaster: present.some(({ health }) => health.role === 'master'),
  };
}

function idcsOf({ nodeApi, nodesFor }: NodeSide): InspectionPlan['idcs'] {
  const { sites, members, idcStates } = nodeApi.state();
  const nodesWith = (...names: readonly AlertName[]): NodeName[] =>
    nodeApi.alerts().flatMap((alert) => (isNamed(alert, ...names) ? (alert.subject.node ?? []) : []));
  const cutOff = nodesWith('nodeSilent', 'nodeLinkCut');
  const lockedOut = nodesWith('brokerAccessRefused');
  return [...sites.values()]
    .filter(({ kind }) => kind === 'idc')
    .map(({ name: idc }) => {
      const isThere = (node: NodeName): boolean => members.get(node)?.site === idc;
      return {
        idc,
        nodes: nodesFor(idc).filter(isThere),
        isExcused: idcStates.has(idc) || cutOff.some(isThere),
        isLockedOut: lockedOut.some(isThere),
      };
    });
}

function* planOf(side: NodeSide, probesAllSets: boolean): Steps<InspectionPlan> {
  const { nodeApi } = side;
  const explained = new Set(
    nodeApi.alerts().flatMap((alert) => (explainsFailedProbes(alert) ? (alert.subject.group ?? []) : [])),
  );
  const groups: PlannedGroup[] = [];
  for (const group of groupsWithTopics(side)) {
    yield VALUE_WORK_BYTES * group.replicas.length;
    const { brokers, hasMaster } = presenceOf(nodeApi.figures().ofGroup(group));
    groups.push({
      kind: 'streams',
      cluster: group.cluster,
      group: group.name,
      idc: standsIn(group),
      brokers,
      isProbed: mayProbe(group),
      isKnownDown: !hasMaster || masterOfCurrentEpoch(group) === null || explained.has(group.key),
    });
  }
  const probed = yield* probedSets(side, probesAllSets);
  for (const { cluster, name, addresses } of [...nodeApi.state().namedSets.values()]) {
    yield VALUE_WORK_BYTES * addresses.size;
    const { brokers, hasMaster } = presenceOf(nodeApi.figures().ofBrokerSet(name));
    groups.push({
      kind: 'rocketmq',
      cluster,
      group: name,
      idc: idcOfSet(nodeApi.state(), name),
      brokers,
      isProbed: probed.has(name),
      isKnownDown: !hasMaster || !addresses.has(0) || explained.has(groupKey(cluster, name)),
    });
  }
  for (const { key, kind, addresses } of externalsWithTopics(side)) {
    const brokers = { present: null, expected: addresses.length };
    groups.push({ kind, ...keyParts(key), idc: null, brokers, isProbed: true, isKnownDown: false });
  }
  return { idcs: idcsOf(side), groups };
}

export const inspectionCalls = (side: NodeSide): InspectionCalls => ({
  inspectionPlan: (probesAllSets) => side.inSlices(planOf(side, probesAllSets)),
  async probeTargets(probesAllSets) {
    const probed = await side.inSlices(probedSets(side, probesAllSets));
    const current = await side.current();
    if (!current.ok) return current;
    const sets = [...side.nodeApi.state().namedSets.values()].filter(({ name }) => probed.has(name));
    return accepted([
      ...groupsWithTopics(side)
        .filter(mayProbe)
        .map(({ cluster, name: group }): Holder => ({ kind: 'streams', cluster, group })),
      ...externalsWithTopics(side).map(({ kind, key }) => ({ kind, ...keyParts(key) })),
      ...sets.map(({ cluster, name: group }): Holder => ({ kind: 'rocketmq', cluster, group })),
    ]);
  },
});

/** Endpoints for the status of this node, of the other pollux nodes, and of all groups and servers. */

import type { IdcAnswer } from '../../contract/drills.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { NodeAnswer, RecoveryAnswer, ServerAnswer, StatusAnswer } from '../../contract/status.ts';
import { lostIdcsIn } from '../../core/alerts/consequences.ts';
import type { EvidenceRow } from '../../core/detection/evidence.ts';
import { mastersOf } from '../../core/detection/write-rates.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import type { NodeHealth } from '../../core/node/node-health.ts';
import type { ServerHealth } from '../../core/node/server-health.ts';
import { isServerWell, judgeHealth } from '../../core/node/tier-health.ts';
import { healthOfServers } from '../../core/node/views.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { sum } from '../../core/primitives/lists.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { activeSyncSet } from '../../core/state/queries.ts';
import { runningRotation } from '../../core/state/rotations/report-queries.ts';
import { stateOfIdc } from '../../core/state/site-moves/drill-queries.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { applicationOfAlerts } from '../../governance/paging/alert-owners.ts';
import { inSlices, LARGE_STEP, mapInSteps } from '../../platform/turns.ts';
import { type HttpListenerPorts, serve } from '../endpoint.ts';
import { listedAlerts } from './alerts.ts';
import { brokerSetCounts } from './broker-sets.ts';
import { groupSummaryView } from './groups.ts';
import { withNeeds } from './progress-views.ts';
import { newestRotationView } from './report-views.ts';
import { drillSummaryView } from './site-moves.ts';
import { stopView } from './stops.ts';

/**
 * The most servers that the status lists. This keeps the answer within the size that clients accept, even in the
 * largest installation.
 */
const MOST_SERVERS = 3_000;

const count = (groups: readonly BrokerGroup[], wanted: (group: BrokerGroup) => boolean): number =>
  groups.filter(wanted).length;

const outsideOf = (group: BrokerGroup): number =>
  group.replicas.length - 1 - (activeSyncSet(group)?.members.length ?? 0);

const isResyncing = ({ outcome }: EvidenceRow): boolean =>
  outcome.kind === 'answered' && (outcome.report.loading || outcome.report.follows?.syncing === true);

/**
 * Counts the groups that are still recovering (from the replicated state) and the servers in a full resync (from this
 * node's own probes).
 */
function* recoveryView(nodeApi: NodeApi): Steps<RecoveryAnswer> {
  const { node: self } = nodeApi.status();
  const groups = [...nodeApi.state().groups.values()];
  let resyncing = 0;
  for (const { key } of groups) {
    resyncing += nodeApi.evidence(key).filter((row) => row.observer === self && isResyncing(row)).length;
    yield VALUE_WORK_BYTES;
  }
  const withMaster = groups.filter(({ phase, master }) => phase.kind === 'active' && master !== null);
  yield LARGE_STEP;
  return {
    fencing: count(groups, ({ phase }) => phase.kind === 'fencing'),
    promoting: count(groups, ({ phase }) => phase.kind === 'promoting'),
    withoutMaster: groups.length - withMaster.length,
    degraded: count(withMaster, (group) => activeSyncSet(group)?.degraded === true),
    replicasOutside: sum(withMaster.map(outsideOf)),
    resyncing,
  };
}

function nodeHealthView(health: NodeHealth | undefined, version: string | null): NodeAnswer['health'] {
  if (health === undefined) return undefined;
  const { state, heardMsAgo, restartedMsAgo, lagEntries, unheard, slowDiskMs } = health;
  const detail = [
    ...(unheard.length === 0 ? [] : [`does not hear ${unheard.join(', ')}`]),
    ...(slowDiskMs === null ? [] : [`a write to its disk takes ${slowDiskMs} ms`]),
  ].join('; ');
  return { state, detail, heardMsAgo, restartedMsAgo, lagEntries, version };
}

/** Lists all pollux nodes; none before the tier is founded. */
export function nodesOf({ nodeApi, nodes, version, peers }: HttpListenerPorts): NodeAnswer[] {
  const { node, leader } = nodeApi.status();
  const state = nodeApi.state();
  const health = new Map(nodeApi.nodeHealth().nodes.map((one) => [one.node, one]));
  const versionOf = (name: NodeName): string | null =>
    name === node ? version : (peers().get(name)?.release ?? null);
  return (state.members.size === 0 ? [] : nodes()).map((member) => ({
    name: member.name,
    site: member.site,
    siteKind: state.sites.get(member.site)?.kind ?? 'witness',
    httpUrl: member.httpUrl,
    ...(member.isLearner && { learner: true }),
    self: member.name === node,
    leader: member.name === leader,
    health: nodeHealthView(health.get(member.name), versionOf(member.name)),
  }));
}

function* idcsOf(ports: HttpListenerPorts): Steps<IdcAnswer[]> {
  const { nodeApi } = ports;
  const masters = new Map<string, number>();
  for (const [, site] of [...mastersOf(nodeApi.state())]) {
    if (site !== null) masters.set(site, (masters.get(site) ?? 0) + 1);
    yield VALUE_WORK_BYTES;
  }
  const idcs: IdcAnswer[] = [];
  const lost = lostIdcsIn(nodeApi.alerts());
  for (const { name, kind } of [...nodeApi.state().sites.values()]) {
    if (kind !== 'idc') continue;
    const idc = { name, state: stateOfIdc(nodeApi.state(), name), masters: masters.get(name) ?? 0 };
    idcs.push(yield* withNeeds(ports, lost.has(name) ? { ...idc, lost: true } : idc));
  }
  return idcs;
}

const serverView = (server: ServerHealth): ServerAnswer => ({
  ...server,
  lagBytes: server.lagBytes?.toString() ?? null,
});

/** The sort order: unhealthy masters, unhealthy slaves, recently restarted servers, then the rest. */
function rankOf(server: ServerHealth): number {
  if (!isServerWell(server)) return server.role === 'master' ? -2 : -1;
  return server.restartedMsAgo ?? Number.MAX_SAFE_INTEGER;
}

function* healthView({
  nodeApi,
  nodeAlerts,
  clock,
}: HttpListenerPorts): Steps<
  Pick<StatusAnswer, 'health' | 'healthWithoutOwners' | 'servers' | 'alerts' | 'leftOut'>
> {
  const rows = yield* healthOfServers(nodeApi);
  // Most servers share a rank, so sorting the ranks costs far less than sorting the servers.
  const byRank = new Map<number, ServerHealth[]>();
  for (const row of rows) {
    pushTo(byRank, rankOf(row), row);
    yield VALUE_WORK_BYTES;
  }
  const servers = [...byRank].sort(([one], [other]) => one - other).flatMap(([, ofRank]) => ofRank);
  yield LARGE_STEP;
  const ofNodes = nodeAlerts();
  const { alerts, leftOut } = yield* listedAlerts([...ofNodes, ...nodeApi.alerts()], { nodeApi, clock });
  const applicationOf = applicationOfAlerts(nodeApi.state().applications);
  const all = nodeApi.alerts();
  const ofOperators = all.filter((alert) => applicationOf(alert) === null);
  return {
    health: yield* judgeHealth(nodeApi, servers, ofNodes),
    ...(ofOperators.length < all.length && {
      healthWithoutOwners: yield* judgeHealth(nodeApi, servers, ofNodes, ofOperators),
    }),
    servers: yield* mapInSteps(servers.slice(0, MOST_SERVERS), serverView),
    alerts,
    leftOut: {
      servers: Math.max(0, servers.length - MOST_SERVERS),
      alerts: leftOut,
    },
  };
}

export const nodes = serve(ENDPOINTS.nodes, ({ ports }) =>
  accepted({ nodes: nodesOf(ports), leader: ports.nodeApi.status().leader }),
);

function* statusView(ports: HttpListenerPorts): Steps<StatusAnswer> {
  const { nodeApi, version } = ports;
  const health = yield* healthView(ports);
  const recovery = yield* recoveryView(nodeApi);
  const idcs = yield* idcsOf(ports);
  const groups = yield* mapInSteps([...nodeApi.state().groups.values()], (group) =>
    groupSummaryView(nodeApi.state(), group),
  );
  const state = nodeApi.state();
  return {
    tierId: state.tierId,
    node: { ...nodeApi.status(), version },
    stale: !nodeApi.isCurrent(),
    nodes: nodesOf(ports),
    sites: [...state.sites.values()],
    idcs,
    drill: drillSummaryView(state.drills.at(-1) ?? null),
    rotation: runningRotation(state) && newestRotationView(state),
    groups,
    counts: {
      groups: state.groups.size,
      topics: state.topics.size,
      consumerGroups: state.consumerGroups.size,
    },
    recovery,
    brokerSets: brokerSetCounts(state),
    rocketmqAccess: ports.rocketmqAccess,
    securityGaps: ports.securityGaps?.() ?? [],
    ...health,
    stops: state.stops.map(stopView),
  };
}

export const status = serve(ENDPOINTS.status, async ({ ports }) =>
  accepted(await inSlices(statusView(ports))),
);

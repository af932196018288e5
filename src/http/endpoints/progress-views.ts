/** Describes the progress of changes to a group's servers, and what still depends on an evacuated IDC. */

import type { IdcAnswer } from '../../contract/drills.ts';
import type { GroupDetail, ServerChange } from '../../contract/groups.ts';
import type { Alert } from '../../core/alerts/board.ts';
import { type EvidenceRow, replicaKey, type ServerReport } from '../../core/detection/evidence.ts';
import { viewOfGroup } from '../../core/node/views.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import {
  type GroupKey,
  type NodeName,
  type ReplicaId,
  type SiteName,
  siteName,
} from '../../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { lastingNeed, needOfReplica, needsOfIdc, passingNeed } from '../../core/promotion/draining.ts';
import { pendingOf } from '../../core/state/groups/server-changes.ts';
import type { Broker, BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, PendingServer, Replica } from '../../core/state/state.ts';
import { Aftermath } from '../../core/what-if/aftermath.ts';
import { outlookOf } from '../../core/what-if/forecast.ts';
import { takesWrites } from '../../core/what-if/outlook.ts';
import { presentOf } from '../../core/what-if/present.ts';
import type { HttpListenerPorts } from '../endpoint.ts';

/** The most dependencies listed for one IDC. One more line counts the rest. */
const NEEDS_SHOWN = 20;

/** The work of one group's forecast, in the unit by which steps are sliced. */
const FORECAST_WORK_BYTES = 4 * VALUE_WORK_BYTES;

type Needs = NonNullable<IdcAnswer['neededBy']>;
type ReportOf = (group: GroupKey, replica: ReplicaId) => ServerReport | null;
type Progress = Omit<ServerChange, 'replica' | 'address'>;

/** Returns a lookup of each server's newest probe report, for the servers that at least one node can reach. */
function reportsIn(evidence: readonly EvidenceRow[]): ReportOf {
  const reports = new Map<string, ServerReport>();
  for (const row of evidence.toSorted((one, other) => other.ageMs - one.ageMs))
    if (row.standing === 'alive' && row.outcome.kind === 'answered')
      reports.set(replicaKey(row), row.outcome.report);
  return (group, replica) => reports.get(replicaKey({ group, replica })) ?? null;
}

function catchUpText({ key, master, replicas }: BrokerGroup, id: ReplicaId, reportOf: ReportOf): string {
  const report = reportOf(key, id);
  if (report === null) return 'no pollux node can reach it';
  const upstream = replicas.find(({ endpoints }) => endpoints.replication === report.follows?.address)?.id;
  if (report.loading) return 'it loads a snapshot';
  if (upstream === undefined) return 'it waits for its turn to copy the data';
  if (report.follows?.syncing === true) return `it receives a snapshot from ${upstream}`;
  if (report.follows?.linkUp !== true) return `it waits for a snapshot from ${upstream}`;
  const lagBytes = ((master && reportOf(key, master)?.offset) ?? 0n) - report.offset;
  return `it follows ${upstream}, ${lagBytes > 0n ? lagBytes : 0n} bytes behind the master`;
}

function replicaProgress(group: BrokerGroup, replica: Replica, reportOf: ReportOf): Progress | null {
  const { id, joining, leaving, drainedBy, incarnation } = replica;
  if (joining !== undefined) return { stage: 'joining', ...passingNeed(catchUpText(group, id, reportOf)) };
  if ((leaving ?? drainedBy) === undefined) return null;
  const report = reportOf(group.key, id);
  const need = needOfReplica(group, replica, report);
  if (leaving) return { stage: 'leaving', ...(need ?? passingNeed('it is outside of the sync set')) };
  if (report !== null && report.incarnation !== incarnation)
    return { stage: 'joining', ...passingNeed(catchUpText(group, id, reportOf)) };
  if (need !== null) return { stage: 'draining', ...need };
  return { stage: 'drained', ...passingNeed('it can be stopped, and joins again after its restart') };
}

function pendingProgress(
  group: BrokerGroup,
  { server, task, requestedWallMs }: PendingServer,
  alerts: readonly Alert[],
): Progress {
  // Alerts from before the operator's last request describe earlier attempts, so they are ignored.
  const alert = alerts.find(
    (one) =>
      one.subject.group === group.key &&
      one.subject.server === server.id &&
      one.sinceWallMs >= requestedWallMs,
  );
  const unless = (message: string) =>
    alert === undefined ? passingNeed(message) : lastingNeed(alert.message);
  if (task.kind === 'prepare')
    return { stage: 'preparing', ...unless('pollux sets its users, fences it and writes its file') };
  if (!task.isAway)
    return { stage: 'releasing', ...unless('it is removed, and its settings are being restored') };
  const remove = commandFor(group, 'server remove', server.id);
  return {
    stage: 'away',
    ...unless(
      `it did not answer, and will still refuse writes after a restart. If it returns, '${remove}' restores its settings; --forget drops its record`,
    ),
  };
}

export function serverChangesView(
  group: BrokerGroup,
  evidence: readonly EvidenceRow[],
  alerts: readonly Alert[],
): Pick<GroupDetail, 'serverChanges'> {
  const reportOf = reportsIn(evidence);
  const row = ({ id, endpoints }: Replica, progress: Progress | null): ServerChange[] =>
    progress === null ? [] : [{ replica: id, address: endpoints.client, ...progress }];
  const serverChanges = [
    ...group.replicas.flatMap((replica) => row(replica, replicaProgress(group, replica, reportOf))),
    ...pendingOf(group).flatMap((pending) => row(pending.server, pendingProgress(group, pending, alerts))),
  ];
  return serverChanges.length === 0 ? {} : { serverChanges };
}

/**
 * The groups with a server in the IDC that `what-if` does not expect to take writes without it. A drained server is in no
 * sync set, and yet its group needs it when the servers in the other IDC have failed since.
 */
function* forecastNeeds({ nodeApi, clock }: HttpListenerPorts, site: SiteName): Steps<Needs> {
  const { leader } = nodeApi.status();
  const { timing } = nodeApi.figures();
  const present = presentOf(nodeApi.state(), nodeApi.nodeHealth(), leader, timing, clock.now().wallMs);
  const after = new Aftermath(present, { kind: 'siteLost', site });
  const needs: Needs = [];
  for (const group of nodeApi.state().groups.values()) {
    if (!group.replicas.some((replica) => replica.site === site)) continue;
    const { outcome, detail } = outlookOf(after, viewOfGroup(nodeApi.figures(), group));
    if (!takesWrites(outcome))
      needs.push(passingNeed(`${group.key}: without ${site} the group may take no writes. ${detail}`));
    yield FORECAST_WORK_BYTES;
  }
  return needs;
}

/** Lists what still depends on an evacuated IDC. The IDC is shown as `drained` only if that list is empty. */
export function* findNeeds(ports: HttpListenerPorts, idc: IdcAnswer, reportOf: ReportOf): Steps<IdcAnswer> {
  if (idc.state !== 'drained') return idc;
  const { nodeApi, peers } = ports;
  const site = siteName(idc.name);
  const { node: self, leader } = nodeApi.status();
  const isConnected = (node: NodeName): boolean => node === self || peers().get(node)?.connected === true;
  const isBrokerUp = ({ name }: BrokerSet, { address }: Broker): boolean =>
    nodeApi
      .figures()
      .ofBrokerSet(name)
      .some(({ health }) => health.address === address && health.state === 'up');
  const lasting: Needs = [];
  const passing = nodeApi.isCurrent() ? [] : [passingNeed(`${self} cannot confirm that it is current`)];
  for (const need of needsOfIdc(nodeApi.state(), site, { leader, isConnected, reportOf, isBrokerUp })) {
    if (need !== null) (need.needsOperator ? lasting : passing).push(need);
    yield VALUE_WORK_BYTES;
  }
  const needs = [...lasting, ...passing];
  if (needs.length === 0) needs.push(...(yield* forecastNeeds(ports, site)));
  const more = needs.splice(NEEDS_SHOWN);
  if (more.length > 0)
    needs.push({
      message: `and ${more.length} more`,
      needsOperator: more.every((need) => need.needsOperator),
    });
  return { ...idc, state: needs.length === 0 ? 'drained' : 'draining', neededBy: needs };
}

export function* withNeeds(ports: HttpListenerPorts, idc: IdcAnswer): Steps<IdcAnswer> {
  if (idc.state !== 'drained') return idc;
  return yield* findNeeds(ports, idc, (group, replica) =>
    reportsIn(ports.nodeApi.evidence(group))(group, replica),
  );
}

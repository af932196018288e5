/** Broker groups: declare, show, change, move the master, release. */

import type { z } from 'zod';
import { ENDPOINTS, type MovePlan } from '../../contract/endpoints.ts';
import type { EvidenceAnswer, ProbeOutcomeAnswer, ServerReportAnswer } from '../../contract/evidence.ts';
import type {
  GroupDetail,
  GroupPhaseAnswer,
  GroupPlanAnswer,
  GroupReplica,
  GroupSummary,
  groupChangeSchema,
  groupDeclarationSchema,
} from '../../contract/groups.ts';
import { handBack } from '../../core/adoption/take-over.ts';
import type { Alert } from '../../core/alerts/board.ts';
import type { EvidenceRow, ProbeOutcome, ServerReport } from '../../core/detection/evidence.ts';
import type {
  ClientReply,
  ClientRequest,
  GroupDeclaration,
  GroupPlan,
  ReplyValue,
} from '../../core/leader/requests.ts';
import { unreachable } from '../../core/primitives/assert.ts';
import {
  clusterName,
  type GroupKey,
  groupName,
  type ReplicaId,
  replicaId,
  siteName,
} from '../../core/primitives/identifiers.ts';
import { pageOf } from '../../core/primitives/pages.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ServerInspection } from '../../core/promotion/control.ts';
import { publishedWaitCount, timeFenceOf } from '../../core/promotion/write-rule.ts';
import { type WriteTerms, writeTermsOf } from '../../core/routing/route.ts';
import { changeOf, settingsOf } from '../../core/state/groups/settings.ts';
import { activeSyncSet, isAutomaticStopped, masterOf } from '../../core/state/queries.ts';
import type { BrokerGroup, GroupPhase, MetadataState, Replica } from '../../core/state/state.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import {
  keyOf,
  propose,
  requireGroup,
  serve,
  serveBody,
  unexpectedReply,
  withFieldNamed,
} from '../endpoint.ts';
import { alertAnswer } from './alerts.ts';
import { accessView, sealerOf } from './group-access.ts';
import { serverChangesView } from './progress-views.ts';
import { inCluster } from './topics.ts';

/** Which clients of a group are protected against loss, and by what. Operators need to know that before an incident. */
export type ProtectionLine = { readonly client: string; readonly protection: string };

function protectionLines(group: BrokerGroup, terms: WriteTerms | null): ProtectionLine[] {
  return group.kind === 'redis' ? redisLines(group, terms) : reportedLines(group);
}

function redisLines(group: BrokerGroup, terms: WriteTerms | null): ProtectionLine[] {
  const now =
    terms === null
      ? 'the group has no active master, so nothing is acknowledged'
      : `now user w-${terms.syncSetVersion} and WAIT ${terms.waitCount}${terms.degraded ? ', degraded: weaker than the policy' : ''}`;
  return [
    { client: 'pollux SDK', protection: `the policy ${group.policy}, exactly (${now})` },
    {
      client: `any client that itself does WAIT ${publishedWaitCount(group)} on the connection of its write`,
      protection: `the policy ${group.policy} under every master of the group, while it uses that count`,
    },
    { client: 'clients that never WAIT', protection: withoutWaiting(group, terms) },
  ];
}

/**
 * An isolated master may take writes for this many seconds beyond its `min-replicas-max-lag`, because Redis measures a
 * slave's lag in whole seconds and checks it only once a second.
 */
const FENCE_ACTS_WITHIN_SECONDS = 2;

function withoutWaiting(group: BrokerGroup, terms: WriteTerms | null): string {
  const set = activeSyncSet(group);
  const fence = set === null ? null : timeFenceOf(group, set);
  if (fence === null) {
    const why =
      group.timeFenceSeconds === 0
        ? 'the time fence is off'
        : `no slave has to confirm writes (${group.policy})`;
    return `nothing: ${why}, so an isolated master takes writes until pollux reaches it again, and all of them can be lost`;
  }
  const { minimumSlaves, maximumLagSeconds } = fence;
  const slaves = `${minimumSlaves} ${minimumSlaves === 1 ? 'slave confirms' : 'slaves confirm'}`;
  const stops = `if fewer than ${slaves} its writes, a master stops within ${maximumLagSeconds + FENCE_ACTS_WITHIN_SECONDS} s`;
  const now = terms === null ? ' (the group has no active master now)' : '';
  return `a time fence only${now}: ${stops} (min-replicas-to-write); writes that it accepted until then, or just before it died, can be lost`;
}

const reportedLines = (group: BrokerGroup): ProtectionLine[] => [
  {
    client: 'all clients',
    protection: `the policy ${group.policy}, as far as the broker itself acknowledges no write before its sync set holds it`,
  },
];

/** Converts a server's report to its HTTP form. Offsets become decimal text, because JSON numbers would lose digits. */
const reportView = ({
  disk: _inFailoverPlans,
  diskFailure: _inAlerts,
  traits: _forTheLeader,
  mayNotTruncate: _inFailovers,
  impossible: _inItsAlert,
  slaveLags: _inLagAlerts,
  refusedWrites: _inWriteAlerts,
  connections: _inConnectionAlerts,
  ...report
}: ServerReport): ServerReportAnswer => ({
  ...report,
  secondOffset: report.secondOffset.toString(),
  offset: report.offset.toString(),
});

const outcomeView = (outcome: ProbeOutcome): ProbeOutcomeAnswer =>
  outcome.kind === 'answered' ? { ...outcome, report: reportView(outcome.report) } : outcome;

const evidenceView = (row: EvidenceRow): EvidenceAnswer => ({
  vantage: row.observer,
  standing: row.standing,
  ageMs: row.ageMs,
  answerMs: row.answerMs,
  outcome: outcomeView(row.outcome),
});

/** The summary of a group that lists and the status show. */
export function groupSummaryView(state: MetadataState, group: BrokerGroup): GroupSummary {
  const master = masterOf(group);
  const terms = writeTermsOf(group);
  const syncSet = activeSyncSet(group);
  return {
    cluster: group.cluster,
    name: group.name,
    kind: group.kind,
    watchOnly: group.watchOnly,
    policy: group.policy,
    onShortage: group.onShortage,
    timeFenceSeconds: group.timeFenceSeconds,
    epoch: group.epoch,
    master:
      master === null
        ? null
        : {
            replica: master.id,
            site: master.site,
            address: master.endpoints.announced ?? master.endpoints.client,
          },
    phase: phaseView(group.phase),
    replicas: group.replicas.length,
    syncSetVersion: syncSet?.version ?? null,
    waitCount: terms?.waitCount ?? null,
    degraded: syncSet?.degraded ?? false,
    automaticStopped: isAutomaticStopped(state, group) !== null,
  };
}

function groupDetailView(
  state: MetadataState,
  group: BrokerGroup,
  seen: {
    readonly evidence: readonly EvidenceRow[];
    readonly alerts: readonly Alert[];
    readonly stale: boolean;
    readonly wallMs: number;
  },
): GroupDetail {
  const { evidence } = seen;
  return {
    ...groupSummaryView(state, group),
    replicas: group.replicas.map((replica) => replicaView(group, replica, evidence)),
    ...serverChangesView(group, evidence, seen.alerts),
    capabilities: { ...group.capabilities },
    syncSets: group.syncSets.map(({ leaving: _forProofs, ...set }) => ({
      ...set,
      members: [...set.members],
    })),
    waitCountAnyMaster: publishedWaitCount(group),
    floor: group.floor.toString(),
    reigns: group.reigns.map((epochRecord) => ({ ...epochRecord, cut: epochRecord.cut.toString() })),
    givenUp: group.givenUp.map(({ epoch, candidate, incarnation, cut, lineage }) => ({
      epoch,
      candidate,
      incarnation,
      cut: cut.toString(),
      lineage,
    })),
    protection: protectionLines(group, writeTermsOf(group)),
    ...settingsOf(group),
    cooldown: cooldownView(group, seen.wallMs),
    owner: group.owner,
    labels: { ...group.labels },
    ...(group.access && { access: accessView(group.access) }),
    ...(group.fromSentinels && { fromSentinels: handBack(group, group.fromSentinels) }),
    alerts: seen.alerts.filter((alert) => alert.subject.group === group.key).map(alertAnswer),
    stale: seen.stale,
  };
}

/**
 * The group's cool-down after an automatic failover; null if it is over. Its end is approximate, since it uses this
 * node's wall clock: the leader also counts how long it has watched the group.
 */
function cooldownView({ cooldown, cooldownMs }: BrokerGroup, wallMs: number): GroupDetail['cooldown'] {
  if (cooldown === null) return null;
  const untilWallMs = cooldown.sinceWallMs + cooldownMs;
  return wallMs < untilWallMs ? { ...cooldown, untilWallMs } : null;
}

function replicaView(group: BrokerGroup, replica: Replica, evidence: readonly EvidenceRow[]): GroupReplica {
  const member = activeSyncSet(group)?.members.find((one) => one.replica === replica.id);
  const isMaster = replica.id === group.master;
  const [replicaPriority] = evidence.flatMap(({ replica: id, outcome }) =>
    id === replica.id && outcome.kind === 'answered' ? [outcome.report.traits?.priority] : [],
  );
  return {
    id: replica.id,
    site: replica.site,
    endpoints: { ...replica.endpoints },
    priority: replica.priority,
    incarnation: replica.incarnation,
    ...(replicaPriority !== undefined && { replicaPriority }),
    ...(replica.notes?.isHidden && { hidden: true }),
    ...(replica.pendingAlignment && { alignmentPending: true }),
    role: isMaster ? 'master' : member === undefined ? 'outside' : 'syncSetMember',
    caughtUp: isMaster || (member?.caughtUp ?? false),
    evidence: evidence.filter((row) => row.replica === replica.id).map(evidenceView),
  };
}

function phaseView(phase: GroupPhase): GroupPhaseAnswer {
  switch (phase.kind) {
    case 'active':
      return { kind: 'active' };
    case 'fencing': {
      const { kind, epoch, reason, recordId, preferred, unsafe } = phase;
      return { kind, epoch, reason, recordId, preferred, unsafe };
    }
    case 'promoting': {
      const { kind, epoch, reason, recordId, candidate, cut } = phase;
      return { kind, epoch, reason, recordId, candidate, cut: cut.toString() };
    }
    default:
      return unreachable(phase);
  }
}

type InspectionAnswer = NonNullable<GroupPlanAnswer['servers'][number]['inspection']>;

const inspectionView = ({
  warnings: _inThePlan,
  profile,
  audience: _inTheWarnings,
  asFound: _forTheRelease,
  ...inspection
}: ServerInspection): InspectionAnswer => ({
  ...inspection,
  report: reportView(inspection.report),
  keys: inspection.keys.toString(),
  ...(profile && {
    memory: { dataBytes: profile.dataBytes, limitBytes: Number(profile.settings['maxmemory']) || null },
  }),
  problems: [...inspection.problems],
  changes: [...inspection.changes],
});

export const planView = (plan: GroupPlan): GroupPlanAnswer => ({
  ...plan,
  servers: plan.servers.map((server) => ({
    ...server,
    inspection: server.inspection === null ? null : inspectionView(server.inspection),
  })),
  problems: [...plan.problems],
  warnings: [...plan.warnings],
  survives: [...plan.survives],
});

export const groupList = serve(ENDPOINTS.groupList, async ({ query, ports: { nodeApi } }) => {
  const { items, ...next } = await inSlices(pageOf(nodeApi.state().groups, query, inCluster(query.cluster)));
  const groups = await inSlices(
    mapInSteps(items, (group) => ({
      ...groupSummaryView(nodeApi.state(), group),
      labels: { ...group.labels },
    })),
  );
  return accepted({ groups, stale: !nodeApi.isCurrent(), ...next });
});

export const groupGet = serve(ENDPOINTS.groupGet, ({ parameters, query, ports: { nodeApi, clock } }) => {
  const state = nodeApi.state();
  const group = requireGroup(state, keyOf(query, parameters.group));
  if (!group.ok) return group;
  const seen = {
    evidence: nodeApi.evidence(group.value.key),
    alerts: nodeApi.alerts(),
    stale: !nodeApi.isCurrent(),
    wallMs: clock.now().wallMs,
  };
  return accepted(groupDetailView(state, group.value, seen));
});

export const groupAdd = serveBody(ENDPOINTS.groupAdd, async ({ query, body, by, ports }) => {
  const declaration = declarationOf(query.cluster, body);
  if (!declaration.ok) return declaration;
  const seal = sealerOf(ports, body.access);
  if (!seal.ok) return seal;
  if (seal.value !== undefined && body.kind !== 'redis')
    return refused('invalidRequest', 'Only Redis servers take a login or TLS settings.', { field: 'access' });
  const reply = await ports.nodeApi.submit({
    type: 'addGroup',
    declaration: { ...declaration.value, ...(seal.value && { access: seal.value(keyOf(query, body.name)) }) },
    planOnly: body.plan,
    ...(body.alignSettings && { alignSettings: true }),
    by,
  });
  return plannedOrCommitted('addGroup', reply);
});

export const groupTake = serveBody(ENDPOINTS.groupTake, async ({ parameters, query, body, by, ports }) => {
  const { preferredMaster } = body;
  const reply = await ports.nodeApi.submit({
    type: 'takeGroup',
    group: keyOf(query, parameters.group),
    preferredMaster: preferredMaster === null ? null : replicaId(preferredMaster),
    planOnly: body.plan,
    ...(body.alignSettings && { alignSettings: true }),
    by,
  });
  return plannedOrCommitted('takeGroup', reply.ok ? reply : withFieldNamed(reply, 'key', 'group'));
});

export const groupAlign = serveBody(ENDPOINTS.groupAlign, async ({ parameters, query, body, by, ports }) => {
  const reply = await ports.nodeApi.submit({
    type: 'alignGroup',
    group: keyOf(query, parameters.group),
    set: body.set,
    replica: body.replica === null ? null : replicaId(body.replica),
    unsafe: body.unsafe,
    planOnly: body.plan,
    by,
  });
  if (!reply.ok) return reply;
  const { value } = reply;
  if (value.kind === 'alignmentPlan')
    return { ...accepted({ kind: 'plan' as const, plan: value.plan }), lookedOnly: true };
  return value.kind === 'committed' ? accepted(value) : unexpectedReply('alignGroup', value);
});

export function plannedOrCommitted(type: ClientRequest['type'], reply: ClientReply) {
  if (!reply.ok) return reply;
  switch (reply.value.kind) {
    case 'plan':
      return {
        ...accepted({ kind: 'plan' as const, plan: planView(reply.value.plan) }),
        lookedOnly: true as const,
      };
    case 'committed':
      return accepted({ kind: 'committed' as const, index: reply.value.index });
    default:
      return unexpectedReply(type, reply.value);
  }
}

export const declaredReplicaOf = (
  { site, endpoints, priority }: z.output<typeof groupDeclarationSchema>['replicas'][number],
  id: string,
): GroupDeclaration['replicas'][number] => ({
  id: replicaId(id),
  site: siteName(site),
  endpoints: { ...endpoints, replication: endpoints.replication ?? endpoints.client },
  priority,
});

/** Fills in what a declaration leaves out, and refuses contradictions between its fields. */
function declarationOf(
  cluster: string,
  body: z.output<typeof groupDeclarationSchema>,
): Result<GroupDeclaration> {
  const replicas = body.replicas.map((replica, position) =>
    declaredReplicaOf(replica, replica.id ?? `${body.name}-${position + 1}`),
  );
  const ids = replicas.map(({ id }) => id);
  const twiceAt = ids.findIndex((id, position) => ids.indexOf(id) !== position);
  if (twiceAt >= 0) {
    return refused('duplicateName', `Replica ${ids[twiceAt]} is listed twice.`, {
      field: `replicas.${twiceAt}.id`,
      expected: 'every id once',
    });
  }
  const { preferredMaster } = body;
  if (preferredMaster !== null && !ids.includes(replicaId(preferredMaster))) {
    return refused('unknownReplica', `${preferredMaster} is none of the declared replicas.`, {
      field: 'preferredMaster',
      expected: ids.join(' | '),
    });
  }
  const { owner, labels, kind, name, watchOnly } = body;
  if (kind === 'rocketmq') {
    return refused('invalidRequest', 'RocketMQ broker sets are not declared: their brokers register.', {
      field: 'kind',
      expected: 'redis or http',
    });
  }
  return accepted({
    cluster: clusterName(cluster),
    name: groupName(name),
    kind,
    watchOnly,
    replicas,
    preferredMaster: preferredMaster === null ? null : replicaId(preferredMaster),
    ...settingsOf(body),
    owner,
    labels,
  });
}

export function groupSetCommand(
  key: GroupKey,
  change: z.output<typeof groupChangeSchema>,
  author: { readonly by: string; readonly wallMs: number },
) {
  const { owner, labels } = change;
  return {
    type: 'group.set',
    key,
    ...changeOf(change),
    ...(owner !== undefined && { owner }),
    ...(labels !== undefined && { labels }),
    ...author,
  } as const;
}

export const groupChange = serveBody(
  ENDPOINTS.groupChange,
  async ({ parameters, query, body, by, ports }) => {
    const { wallMs } = ports.clock.now();
    const command = groupSetCommand(keyOf(query, parameters.group), body, { by, wallMs });
    return withFieldNamed(await propose(ports, command), 'key', 'group');
  },
);

export const replicaTake = serveBody(
  ENDPOINTS.replicaTake,
  async ({ parameters, query, body, by, ports }) => {
    const reply = await ports.nodeApi.submit({
      type: 'takeReplica',
      group: keyOf(query, parameters.group),
      replica: replicaId(parameters.replica),
      planOnly: body.plan,
      unsafe: body.unsafe,
      by,
    });
    if (!reply.ok) return reply;
    return reply.value.kind === 'replicaPlan'
      ? accepted(reply.value)
      : unexpectedReply('takeReplica', reply.value);
  },
);

export const groupAcknowledge = serveBody(
  ENDPOINTS.groupAcknowledge,
  async ({ parameters, query, body, by, ports }) => {
    const key = keyOf(query, parameters.group);
    const { wallMs } = ports.clock.now();
    const done = await propose(ports, { type: 'group.acknowledge', key, by, note: body.note, wallMs });
    return withFieldNamed(done, 'key', 'group');
  },
);

export const groupRemove = serve(ENDPOINTS.groupRemove, async ({ parameters, query, by, ports }) => {
  const reply = await ports.nodeApi.submit({
    type: 'removeGroup',
    group: keyOf(query, parameters.group),
    by,
  });
  if (!reply.ok) return withFieldNamed(reply, 'key', 'group');
  return reply.value.kind === 'committed'
    ? accepted({ kind: 'committed' as const, index: reply.value.index })
    : unexpectedReply('removeGroup', reply.value);
});

const wanted = (to: string | undefined): ReplicaId | null => (to === undefined ? null : replicaId(to));

export const failover = serveBody(ENDPOINTS.failover, async ({ parameters, query, body, by, ports }) => {
  const reply = await ports.nodeApi.submit({
    type: 'failover',
    group: keyOf(query, parameters.group),
    to: wanted(body.to),
    unsafe: body.unsafe,
    by,
    note: body.reason,
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'moveStarted'
    ? accepted(reply.value)
    : unexpectedReply('failover', reply.value);
});

const movePlanView = (plan: Extract<ReplyValue, { kind: 'movePlan' }>): MovePlan => ({
  ...plan,
  lagBytes: plan.lagBytes.toString(),
  steps: [...plan.steps],
});

export const movePlan = serve(ENDPOINTS.movePlan, async ({ parameters, query, ports }) => {
  const group = keyOf(query, parameters.group);
  const reply = await ports.nodeApi.submit({
    type: 'switchover',
    group,
    to: wanted(query.to),
    planOnly: true,
    by: '',
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'movePlan'
    ? accepted(movePlanView(reply.value))
    : unexpectedReply('switchover', reply.value);
});

export const switchover = serveBody(ENDPOINTS.switchover, async ({ parameters, query, body, by, ports }) => {
  const reply = await ports.nodeApi.submit({
    type: 'switchover',
    group: keyOf(query, parameters.group),
    to: wanted(body.to),
    planOnly: body.plan,
    by,
  });
  if (!reply.ok) return reply;
  const { value } = reply;
  switch (value.kind) {
    case 'moveStarted':
      return accepted(value);
    case 'movePlan':
      return { ...accepted(movePlanView(value)), lookedOnly: true };
    default:
      return unexpectedReply('switchover', value);
  }
});

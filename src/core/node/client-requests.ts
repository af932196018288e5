/** Dispatches each client request on the leader to the rule that handles it. */

import { isNamed } from '../alerts/board.ts';
import { alignGroup } from '../failover/redis/alignment/align.ts';
import { addGroup, failover, switchover, takeGroup } from '../failover/redis/declare.ts';
import { assess } from '../failover/redis/detection/suspicion.ts';
import { planFailover } from '../failover/redis/forced-failover.ts';
import { takeReplica } from '../failover/redis/identity/taking.ts';
import { removalOf } from '../failover/redis/releases.ts';
import { addReplica, orderReplica } from '../failover/redis/server-changes/plans.ts';
import type { Context } from '../leader/context.ts';
import type { Requester } from '../leader/effects.ts';
import type { MoveProbesReport } from '../leader/move-probes.ts';
import type { ClientRequest, ReplyValue } from '../leader/requests.ts';
import { proposeForClient } from '../leader/rules.ts';
import type { MaintenanceRequest, SessionRequest } from '../leader/session-requests.ts';
import { unreachable } from '../primitives/assert.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted } from '../primitives/refusal.ts';
import { findGroup } from '../state/queries.ts';
import type { RotationTerms } from '../state/rotations/report-state.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { LeaderFeatures } from './leader-features.ts';
import { setStreamAlerts } from './stream-alerts.ts';

/** The node's loop handles changes of members itself, because they concern Raft. */
export type CoordinatorRequest = Exclude<ClientRequest, { type: 'changeMembers' }>;

export type RequestContext = LeaderFeatures & {
  readonly context: Context;
  readonly reconcile: (group: BrokerGroup) => void;
  /** The time of the newest input. Callbacks use it, because they run long after the request arrived. */
  readonly newest: () => Instant;
};

export function handleRequest(
  parts: RequestContext,
  requester: Requester,
  request: CoordinatorRequest,
  now: Instant,
): void {
  const { context, drills, brokerSets, reconcile, newest } = parts;
  switch (request.type) {
    case 'propose':
      if (brokerSets.registrations.answers(requester, request.command)) return;
      if (proposeForClient(context, requester, request.command))
        brokerSets.registrations.begin(request.command);
      return;
    case 'addGroup':
      addGroup(context, requester, request, now, newest);
      return;
    case 'takeGroup':
      takeGroup(context, requester, request, now, newest);
      return;
    case 'alignGroup':
      alignGroup(context, requester, request, newest);
      return;
    case 'takeReplica':
      takeReplica(context, requester, request, newest);
      return;
    case 'addReplica':
      addReplica(context, requester, request, newest);
      return;
    case 'orderReplica':
      orderReplica(context, requester, request, now);
      return;
    case 'failover':
      failover(context, requester, request, now);
      return;
    case 'failoverPlan':
      context.emit({ kind: 'reply', requester, reply: planFailover(context, request, now) });
      return;
    case 'switchover': {
      switchover(context, requester, request, now);
      const group = findGroup(context.state(), request.group);
      if (group !== null) reconcile(group);
      return;
    }
    case 'drillPlan':
      drills.plan(requester, request, now);
      return;
    case 'rotationPlan':
      context.emit({ kind: 'reply', requester, reply: accepted(planRotation(parts, request.terms, now)) });
      return;
    case 'removeGroup':
      // The removal is committed first. The servers that can be reached are then restored as ordinary Redis servers.
      context.emit({ kind: 'propose', command: removalOf(request.group, now), requester });
      return;
    case 'assess':
      context.emit({ kind: 'reply', requester, reply: assess(context, request.group, now) });
      return;
    case 'heartbeat':
      context.emit({ kind: 'heartbeat', heartbeat: request.heartbeat, requester });
      return;
    case 'brokerSet':
      brokerSets.request(requester, request.request, now);
      return;
    case 'readBarrier':
      // The node's loop normally answers this itself, with Raft's ReadIndex.
      answerCurrent(context, requester);
      return;
    default:
      handleStreamRequest(parts, requester, request, now);
  }
}

function planRotation({ drills, rotations }: RequestContext, terms: RotationTerms, now: Instant): ReplyValue {
  const previews = terms.idcs.map((idc) => drills.preview({ kind: 'evacuation', idc, groups: null }, now));
  const all = previews.flatMap(({ rows }) => rows);
  const rows = all
    .toSorted((one, other) => Number(other.problem !== null) - Number(one.problem !== null))
    .slice(0, LIMITS.drillPlanRows);
  const leftOff = previews.reduce((sum, preview) => sum + preview.leftOff, all.length - rows.length);
  return { kind: 'rotationPlan', rows, leftOff, findings: rotations.findings(terms, now) };
}

function handleStreamRequest(
  { context, sessions, probedGaps }: RequestContext,
  requester: Requester,
  request: SessionRequest | MaintenanceRequest | MoveProbesReport,
  now: Instant,
): void {
  switch (request.type) {
    case 'clientSession':
    case 'allocationPoll':
    case 'rateShares':
    case 'javaCallers':
    case 'clientList':
      sessions.request(requester, request, now);
      return;
    case 'moveProbes':
      probedGaps.heard(request, now);
      answerCurrent(context, requester);
      return;
    case 'queuesSeen':
      sessions.queuesSeen(request.group, request.queues, now);
      answerCurrent(context, requester);
      return;
    case 'sampledAlerts':
      context.alerts.setAll(
        (alert) =>
          isNamed(alert, ...request.names) && (request.about ?? alert.subject.kind) === alert.subject.kind,
        request.alerts,
        now,
      );
      answerCurrent(context, requester);
      return;
    case 'streamAlerts':
      setStreamAlerts(context, request.group, request.alerts, now);
      answerCurrent(context, requester);
      return;
    default:
      unreachable(request);
  }
}

function answerCurrent(context: Context, requester: Requester): void {
  const { appliedIndex: index } = context.state();
  context.emit({ kind: 'reply', requester, reply: accepted({ kind: 'current', index }) });
}

/**
 * Checks which server answers at an address whenever a probe or an action raises doubt. If the server proves to be the
 * group's, pollux takes control of it again. Any other server is left alone, named in an alert, and hidden from
 * clients. This runs in every phase, even while automation is paused, because a server whose old configuration file was
 * restored takes writes until it is fenced.
 */

import { isOutage } from '../../../alerts/outages.ts';
import { aboutGroup, aboutServer } from '../../../alerts/subject.ts';
import { isLockedOut, type ReplicaEvidence } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import type { ControlDone } from '../../../leader/control-dispatcher.ts';
import { statePerReplica } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import type { Incarnation, ReplicaId } from '../../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../../primitives/instant.ts';
import { BLACKHOLE, type ControlOutcome } from '../../../promotion/control.ts';
import type { ServerIdentity } from '../../../promotion/identity.ts';
import { isBeingAdopted } from '../../../state/groups/accounts.ts';
import { isBeingRestored, isLostToOtherTier } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { resistsFence } from '../retained.ts';
import type { ReplicaContext } from './replica-context.ts';
import { stopForRunningSuccessor, successorOn, verdictOn } from './successors.ts';
import { controlSubject, lockedOutPeer, refOf, takeServer } from './taking.ts';
import {
  holdingsText,
  lockedOutText,
  planAdvice,
  unknownServerAdvice,
  unknownServerText,
} from './unknown-server-texts.ts';

/**
 * The backoff between identity checks while the doubt lasts. The longest pause is shorter than the default
 * `min-replicas-max-lag` that pollux sets.
 */
const ASK_AGAIN_MS = { first: 100, longest: 2_000 } as const;
/** A `group.noteStranger` command that is still not applied after this time is proposed again. */
const PROPOSE_AGAIN_MS = 1_000;

/** State of the identity check for one address. */
type IdentityWatch = {
  dueMs: number;
  /** Identity checks since the doubt began. The backoff grows with this count. */
  questions: number;
  proposeDueMs: number;
  /** The process that was last confirmed to be this group's managed server. */
  managed: Incarnation | null;
  /** The server has refused an action because another pollux tier has marked it as its own. */
  isDisputed: boolean;
};

const identitiesOf = statePerReplica<IdentityWatch>();

function watchOf(run: GroupRun, id: ReplicaId): IdentityWatch {
  const watch = identitiesOf(run).get(id) ?? {
    dueMs: 0,
    questions: 0,
    proposeDueMs: 0,
    managed: null,
    isDisputed: false,
  };
  identitiesOf(run).set(id, watch);
  return watch;
}

export function watchIdentities(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
  newest: () => Instant,
): void {
  if (group.kind !== 'redis' || isBeingAdopted(group)) return;
  for (const replica of group.replicas) watchReplica({ context, group, replica, now, newest }, run);
}

/** Records that a server refused an action because another pollux tier has claimed it. Probes do not show that. */
export function noteDispute(run: GroupRun, { ref, outcome }: ControlDone): void {
  if (outcome.kind === 'failed' && outcome.detail.startsWith('otherTier:'))
    watchOf(run, ref.replica).isDisputed = true;
}

function watchReplica(subject: ReplicaContext, run: GroupRun): void {
  const { context, group, replica, now } = subject;
  const ref = refOf(subject);
  const evidence = context.evidenceStore.of(ref);
  if (evidence === null) return;
  const watch = watchOf(run, replica.id);
  const { outcome } = evidence.newest;
  if (isLockedOut(outcome) || lockedOutPeer(subject) !== null || answersOddly(subject, run, evidence)) {
    if (now.monotonicMs < watch.dueMs || context.dispatcher.isBusy(ref)) return;
    watch.questions += 1;
    watch.dueMs = now.monotonicMs + pauseMs(ASK_AGAIN_MS, watch.questions);
    controlSubject(subject, { kind: 'identify', isRequested: false }, (told, after) => {
      if (told.kind === 'identified') stopForRunningSuccessor(after, run, told.identity, now.monotonicMs);
      if (context.replacement.successor() === null) heed(after, watch, told);
    });
    return;
  }
  watch.questions = 0;
  watch.dueMs = 0;
  if (replica.stranger === 'otherTier') {
    if (outcome.kind === 'refused') context.alerts.clear('secondMaster', aboutServer(group.key, replica.id));
    return;
  }
  // A server whose configuration file could not be rewritten answers normally, so keep that alert until the server
  // stops.
  if (!isNotTaken(subject) || outcome.kind === 'refused') setAlert(subject, null);
  if (replica.stranger === undefined) return;
  const answers =
    outcome.kind === 'answered' ||
    (outcome.kind === 'silent' && context.freshReport(group, replica.id, now) !== null);
  if (answers) noteStranger(subject, watch, null);
}

/**
 * Whether a server that accepts the probe's login still needs an identity check: another tier may control it, or it may
 * have booted unfenced.
 */
function answersOddly(
  { context, group, replica }: ReplicaContext,
  run: GroupRun,
  { newest }: ReplicaEvidence,
): boolean {
  if (newest.outcome.kind !== 'answered' || isBeingRestored(group)) return false;
  const watch = watchOf(run, replica.id);
  if (watch.isDisputed || group.replicas.some(({ stranger }) => stranger === 'otherTier')) return true;
  const { report, answerMs } = newest.outcome;
  // A failover that cannot begin sends no action which a successor's server could refuse.
  const isOtherMaster = report.role === 'master' && report.incarnation !== group.reigns.at(-1)?.incarnation;
  if (
    isOtherMaster &&
    group.phase.kind !== 'promoting' &&
    context.alerts.about(aboutGroup(group.key)).some(isOutage)
  )
    return true;
  if (report.incarnation === replica.incarnation) {
    const reigns = group.phase.kind === 'active' && replica.id === group.master;
    return reigns && report.role === 'slave' && newest.atMs - answerMs > run.phaseSinceMs;
  }
  if (report.loading || [watch.managed, run.fenced.get(replica.id)].includes(report.incarnation))
    return false;
  return report.follows?.address !== `${BLACKHOLE.host}:${BLACKHOLE.port}`;
}

function heed(subject: ReplicaContext, watch: IdentityWatch, outcome: ControlOutcome): void {
  if (outcome.kind === 'identified') applyIdentity(subject, watch, outcome.identity);
  if (outcome.kind !== 'failed' || outcome.reason !== 'refused') return;
  const probed = subject.context.evidenceStore.of(refOf(subject))?.newest.outcome;
  if (probed?.kind === 'answered') return;
  if (outcome.detail.startsWith('commandMissing:'))
    setAlert(subject, { name: 'commandMissing', text: outcome.detail });
  else setAlert(subject, { name: 'lockedOut', text: lockedOutText(subject.group, subject.replica) });
  if (isCutOffFromItsGroup(subject)) noteStranger(subject, watch, 'otherServer');
}

/**
 * Whether no other node reaches this server, and no server of its group replicates from it. A refused login is not
 * enough to hide a server from clients: a wrong `steeringSecret` on this node has the same effect.
 */
function isCutOffFromItsGroup(subject: ReplicaContext): boolean {
  const { context, group, replica, now } = subject;
  if (context.nodesThatReach(refOf(subject), now).length > 0) return false;
  const others = group.replicas
    .filter(({ id }) => id !== replica.id)
    .flatMap(({ id }) => context.freshReport(group, id, now) ?? []);
  const isFollowed = others.some(
    ({ follows }) => follows?.linkUp === true && follows.address === replica.endpoints.replication,
  );
  return others.length > 0 && !isFollowed;
}

function applyIdentity(subject: ReplicaContext, watch: IdentityWatch, identity: ServerIdentity): void {
  const { context, group, replica } = subject;
  const { incarnation } = identity.report;
  // If the state has this run id, pollux has controlled the process, even if CONFIG RESETSTAT has erased the traces.
  const wasSteered = identity.wasSteered || incarnation === replica.incarnation;
  const verdict = verdictOn(context, group, { ...identity, wasSteered });
  const takesWrites =
    identity.report.role === 'master' &&
    !identity.isFenced &&
    incarnation !== group.reigns.at(-1)?.incarnation;
  const leftAlone = `${holdingsText(identity)} answers there and is left alone`;
  if (verdict.kind === 'loading') watch.questions = 0;
  else if (verdict.kind === 'managed') {
    watch.managed = incarnation;
    watch.isDisputed = false;
    if (!isNotTaken(subject)) setAlert(subject, null);
    noteStranger(subject, watch, null);
  } else if (verdict.kind === 'stranger') {
    const { cause } = verdict;
    const text = `${leftAlone}, because ${unknownServerText(verdict)}. ${unknownServerAdvice(group, replica, verdict)}`;
    // The master of another group takes that one's writes, as it should.
    setAlert(subject, {
      name: cause,
      text,
      takesWrites: takesWrites && cause !== 'otherGroup',
    });
    if (cause === 'otherTier') noteStranger(subject, watch, cause, successorOn(context, identity) !== null);
    else if (cause !== 'severalServers' && incarnation !== replica.incarnation)
      noteStranger(subject, watch, 'otherServer');
  } else if (isBeingRestored(group) || isLostToOtherTier(group)) {
    const text = `${leftAlone}, because another tier may have released it. ${planAdvice(group, replica)}`;
    setAlert(subject, { name: 'notPrepared', text, takesWrites });
  } else takeBack(subject, identity, verdict.proof);
}

function takeBack(subject: ReplicaContext, identity: ServerIdentity, why: string): void {
  takeServer(subject, { identity, why, request: null }, (outcome, after) => {
    if (outcome.kind === 'done') setAlert(after, null);
    if (outcome.kind !== 'failed' || outcome.reason !== 'refused') return;
    const text = `its file was put back to an older version, and pollux could not prepare it again (${outcome.detail}). It takes writes after each start until its file has the lines of 'pollux server config'`;
    setAlert(after, { name: 'notTaken', text });
  });
}

const IDENTITY_ALERTS = [
  'commandMissing',
  'lockedOut',
  'otherGroup',
  'otherReplica',
  'otherLogin',
  'unknownData',
  'steeredByHand',
  'otherTier',
  'notPrepared',
  'severalServers',
  'notTaken',
] as const;

const isNotTaken = ({ context, group, replica }: ReplicaContext): boolean =>
  context.alerts.find('notTaken', aboutServer(group.key, replica.id)) !== null;

/** Raises one identity alert for the address, and clears all others. Null clears them all. */
function setAlert(
  { context, group, replica, now }: ReplicaContext,
  alert: {
    readonly name: (typeof IDENTITY_ALERTS)[number];
    readonly text: string;
    readonly takesWrites?: boolean;
  } | null,
): void {
  const server = aboutServer(group.key, replica.id);
  context.alerts.clear(IDENTITY_ALERTS, server, alert?.name);
  if (alert?.takesWrites || resistsFence(context, group, replica.id, now))
    context.alerts.raise(
      'secondMaster',
      server,
      `${replica.id} (${replica.endpoints.client}) runs as a master without a fence, and pollux may not change it (${alert?.name ?? 'brokerRefused'}). The writes that it takes reach no other server of the group. Keep clients away from it, and follow its other alert in 'pollux alerts'.`,
      now,
    );
  else context.alerts.clear('secondMaster', server);
  if (alert !== null)
    context.alerts.raise(
      alert.name,
      server,
      `${replica.id} (${replica.endpoints.client}): ${alert.text}`,
      now,
    );
}

/**
 * Commits why the server is not the group's (`stranger` in the state), or null once it is. No failover waits for this
 * command.
 */
function noteStranger(
  { context, group, replica, now }: ReplicaContext,
  watch: IdentityWatch,
  stranger: NonNullable<Replica['stranger']> | null,
  isOfSuccessor = false,
): void {
  // A server that another pollux tier has taken keeps the cause `otherTier`, even after that tier has released it.
  const isNoted =
    stranger === 'otherServer' ? replica.stranger !== undefined : (replica.stranger ?? null) === stranger;
  const lacksSuccessor = isOfSuccessor && replica.isOfSuccessor === undefined;
  if ((isNoted && !lacksSuccessor) || now.monotonicMs < watch.proposeDueMs) return;
  watch.proposeDueMs = now.monotonicMs + PROPOSE_AGAIN_MS;
  const command = {
    type: 'group.noteStranger',
    key: group.key,
    replica: replica.id,
    stranger,
    ...(isOfSuccessor && { isOfSuccessor }),
  } as const;
  context.emit({ kind: 'propose', command, requester: null });
}

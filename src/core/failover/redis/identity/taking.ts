/**
 * Identifies and takes over the server at a replica's address. The leader's identity checks and `pollux server take`
 * share these steps.
 */

import { isLockedOut, type ReplicaRef } from '../../../detection/evidence.ts';
import { PEER_SILENT_MS } from '../../../detection/observer-reports.ts';
import type { Context } from '../../../leader/context.ts';
import type { Requester } from '../../../leader/effects.ts';
import type { ClientReply, ClientRequest } from '../../../leader/requests.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { Incarnation, NodeName } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { accepted, type Result, refused } from '../../../primitives/refusal.ts';
import type { ControlAction, ControlOutcome } from '../../../promotion/control.ts';
import type { IdentityVerdict, ServerIdentity } from '../../../promotion/identity.ts';
import { isBeingAdopted } from '../../../state/groups/accounts.ts';
import { refuseUnknownReplica, refuseWatchOnly } from '../../../state/groups/group-changes.ts';
import { findGroup, findReplica } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import type { ReplicaContext } from './replica-context.ts';
import { verdictOn } from './successors.ts';
import { holdingsText, unknownServerAdvice, unknownServerText } from './unknown-server-texts.ts';

export const refOf = ({ group, replica }: ReplicaContext): ReplicaRef => ({
  group: group.key,
  replica: replica.id,
});

/** Another node that reaches the server but is refused at login. Null unless this node's own probes get no answer. */
export function lockedOutPeer(subject: ReplicaContext): NodeName | null {
  const { context, now } = subject;
  const ref = refOf(subject);
  if (context.evidenceStore.of(ref)?.newest.outcome.kind !== 'silent') return null;
  const recent = context.observerReports
    .of(ref)
    .filter((seen) => now.monotonicMs - context.observerReports.confirmedMs(seen) < PEER_SILENT_MS);
  return recent.find(({ said }) => isLockedOut(said))?.node ?? null;
}

type OnOutcome = (outcome: ControlOutcome, subject: ReplicaContext) => void;

const notDone = (detail: string): ControlOutcome => ({ kind: 'failed', reason: 'superseded', detail });

/** Runs an action on the subject's server. `onOutcome` is called exactly once, whatever phase the group has by then. */
export function controlSubject(subject: ReplicaContext, action: ControlAction, onOutcome: OnOutcome): void {
  const { context, group, replica, now, newest } = subject;
  const where = { ref: refOf(subject), address: replica.endpoints.client, broker: group.kind };
  const via = lockedOutPeer(subject) ?? context.viaFor(group, replica.id, now);
  const at = { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'any' };
  const finish = (outcome: ControlOutcome): void => {
    const current = findManaged(context, where.ref);
    if (current.ok) onOutcome(outcome, { ...subject, ...current.value, now: newest() });
    else onOutcome(notDone(current.refusal.message), subject);
  };
  const effect = context.leads(now) ? context.dispatcher.issue(where, action, at, finish) : null;
  if (effect !== null) context.emit(effect);
  else onOutcome(notDone('another action on it is under way, or the leader is changing; try again'), subject);
}

function findManaged(context: Context, ref: ReplicaRef): Result<Pick<ReplicaContext, 'group' | 'replica'>> {
  const group = findGroup(context.state(), ref.group);
  if (group === null)
    return refused('unknownGroup', `No broker group ${ref.group} is declared.`, { field: 'group' });
  if (group.watchOnly) return refuseWatchOnly(group);
  if (group.kind !== 'redis')
    return refused('invalidRequest', `${group.key} has no Redis servers.`, { field: 'group' });
  if (isBeingAdopted(group))
    return refused('busy', `${group.key} is being adopted, which takes all its servers.`);
  const replica = findReplica(group, ref.replica);
  return replica === null
    ? refuseUnknownReplica(group, ref.replica, 'replica')
    : accepted({ group, replica });
}

/**
 * Whether this process is the current master. Taking over such a process restores its users but leaves it the master,
 * because only a committed fence may end an epoch.
 */
function isCurrentMaster({ phase, reigns }: BrokerGroup, process: Incarnation): boolean {
  if (phase.kind === 'fencing') return false;
  return process === (phase.kind === 'promoting' ? phase : reigns.at(-1))?.incarnation;
}

type TakeOrder = {
  readonly identity: ServerIdentity;
  readonly why: string;
  /** Null if the leader acts by itself, without an operator's request. */
  readonly request: { readonly by: string; readonly formerNames: readonly ReplicaRef[] } | null;
};

/** Fences and prepares the process that was identified. Supervision of the sync set attaches it to the master later. */
export function takeServer(
  subject: ReplicaContext,
  { identity, why, request }: TakeOrder,
  onOutcome: OnOutcome,
): void {
  const { incarnation, role } = identity.report;
  const keepsRole = isCurrentMaster(subject.group, incarnation);
  const action = {
    kind: 'take',
    expectedIncarnation: incarnation,
    keepsRole,
    isRequested: request !== null,
    formerNames: request?.formerNames ?? [],
  } as const;
  controlSubject(subject, action, (outcome, after) => {
    const { context, group, replica, now } = after;
    if (outcome.kind === 'done') {
      const run = context.run(group.key, now);
      run.chainGrants.delete(replica.id);
      run.retryAtMs.delete(replica.id);
      if (keepsRole) run.granted = null;
      const hasStrayWrites = role === 'master' && !keepsRole && identity.unsavedChanges > 0;
      const changes = hasStrayWrites ? ` and ${identity.unsavedChanges} changes since its last snapshot` : '';
      const detail = `${replica.id} was taken as ${holdingsText(identity)}${changes}; ${why}`;
      const taken = { by: request?.by ?? 'pollux', detail, wallMs: now.wallMs };
      context.log('warn', 'replica.taken', { ...refOf(after), by: taken.by, detail });
      const command = {
        type: 'group.noteStranger',
        key: group.key,
        replica: replica.id,
        stranger: null,
        taken,
      } as const;
      context.emit({ kind: 'propose', command, requester: null });
    }
    onOutcome(outcome, after);
  });
}

type TakeReplica = Extract<ClientRequest, { type: 'takeReplica' }>;
type Reply = (reply: ClientReply) => void;

/** `pollux server take`. Because an operator asked for it, the operator's Redis login may be sent to the address. */
export function takeReplica(
  context: Context,
  requester: Requester,
  request: TakeReplica,
  newest: () => Instant,
): void {
  const reply: Reply = (answer) => context.emit({ kind: 'reply', requester, reply: answer });
  const found = findManaged(context, request);
  if (!found.ok) {
    reply(found);
    return;
  }
  const subject = { context, ...found.value, now: newest(), newest };
  controlSubject(subject, { kind: 'identify', isRequested: true }, (outcome, after) => {
    if (outcome.kind === 'identified') takeIdentified(after, request, outcome.identity, reply);
    else reply(refusalOf(after, outcome));
  });
}

function refusalOf({ replica }: ReplicaContext, outcome: ControlOutcome): ClientReply {
  const { reason, detail } =
    outcome.kind === 'failed' ? outcome : { reason: 'refused', detail: outcome.kind };
  const message = `${replica.id} (${replica.endpoints.client}) cannot be taken: ${detail}`;
  if (reason === 'superseded') return refused('busy', message);
  return refused(reason === 'unreachable' ? 'brokerUnreachable' : 'brokerRefused', message);
}

function findingOf(verdict: IdentityVerdict): string {
  if (verdict.kind === 'stranger') return unknownServerText(verdict);
  if (verdict.kind === 'proven') return verdict.proof;
  return verdict.kind === 'managed' ? 'pollux manages it already' : 'it is loading its data';
}

/** The replica names under which the server may still have pollux's admin user (the keeper). */
function formerNamesOf({ context, group }: ReplicaContext, verdict: IdentityVerdict): ReplicaRef[] {
  const isElsewhere = verdict.kind === 'stranger' && verdict.cause === 'otherGroup';
  const { key, replicas } = (isElsewhere ? findGroup(context.state(), verdict.group) : null) ?? group;
  return replicas.map(({ id }) => ({ group: key, replica: id }));
}

function takeIdentified(
  subject: ReplicaContext,
  request: TakeReplica,
  identity: ServerIdentity,
  reply: Reply,
): void {
  const { context, group, replica } = subject;
  const verdict = verdictOn(context, group, identity);
  const finding = findingOf(verdict);
  const plan = {
    kind: 'replicaPlan',
    address: replica.endpoints.client,
    role: identity.report.role,
    keys: identity.keys,
    finding,
    managed: verdict.kind === 'managed',
    needsUnsafe: verdict.kind === 'stranger' && verdict.cause !== 'otherReplica' && identity.keys > 0,
    taken: false,
  } as const;
  const notTaken = `${replica.id} was not taken: ${finding}.`;
  if (verdict.kind === 'loading') reply(refused('busy', `${notTaken} Try again when it is done.`));
  else if (verdict.kind === 'stranger' && verdict.cause === 'severalServers')
    reply(refused('preflightFailed', `${notTaken} ${unknownServerAdvice(group, replica, verdict)}.`));
  else if (request.planOnly || plan.managed) reply(accepted(plan));
  else if (plan.needsUnsafe && !request.unsafe) {
    const force = commandFor(group, 'server take', replica.id, { unsafe: true });
    reply(
      refused(
        'unprovable',
        `${notTaken} It is ${holdingsText(identity)}. To take it and lose those keys, run: ${force}`,
      ),
    );
  } else {
    const order = {
      identity,
      why: finding,
      request: { by: request.by, formerNames: formerNamesOf(subject, verdict) },
    };
    takeServer(subject, order, (outcome, after) =>
      reply(outcome.kind === 'done' ? accepted({ ...plan, taken: true }) : refusalOf(after, outcome)),
    );
  }
}

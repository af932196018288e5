/**
 * Handles pending servers, which are not replicas of the group: it prepares those that are being added, and releases
 * removed ones. Each task is a list of idempotent actions, so a new leader simply restarts it. Nobody probes these
 * servers, so retries go through each node in turn.
 */

import { aboutServer } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import { statePerReplica } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { NodeName } from '../../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../../primitives/instant.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import type { ControlAction, ControlOutcome } from '../../../promotion/control.ts';
import { accessAfter } from '../../../state/groups/access-state.ts';
import { ADOPTION_REQUEST_MS, accountsOf } from '../../../state/groups/accounts.ts';
import { isSameServer } from '../../../state/groups/releases.ts';
import { including, pendingOf, type ReplicaNote } from '../../../state/groups/server-changes.ts';
import type { BrokerGroup, PendingServer } from '../../../state/state.ts';

const RETRY_MS = { first: 50, longest: 10_000 } as const;
/** The pause between two proposals of one result. */
const NOTE_AGAIN_MS = 1_000;
/** An alert is raised after this many failures, but not before the path through every node was tried. */
const TRIES = 3;

/** This leader's progress with the task of a pending server. */
type PendingRun = {
  readonly pending: PendingServer;
  actionsDone: number;
  failures: number;
  dueMs: number;
  outcome: ControlOutcome | null;
  /** The last error that the server itself answered with. */
  refusal: string | null;
};

const pendingRunsOf = statePerReplica<PendingRun>();

type Scope = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly task: PendingRun;
  readonly now: Instant;
};

const FENCE: ControlAction = { kind: 'revoke', killClients: true, prepare: false };

function actionsOf(group: BrokerGroup, { server, task }: PendingServer): readonly ControlAction[] {
  if (task.kind === 'giveBack') {
    // A broker that is no longer a replica has its heartbeats refused, so no instruction can reach it.
    if (group.kind === 'http') return [];
    if (!task.isAway) return [FENCE, { kind: 'release', order: task.order }];
    // A former master may merely be cut off and still have clients, so it needs a fence. Any other process boots
    // fenced.
    return group.reigns.some(({ incarnation }) => incarnation === server.incarnation) ? [FENCE] : [];
  }
  const { incarnation: expectedIncarnation, carry } = task;
  if (expectedIncarnation === null) return [];
  const take = {
    kind: 'take',
    expectedIncarnation,
    keepsRole: false,
    isRequested: true,
    formerNames: [],
  } as const;
  // Copy the master's users only after the first `take`, because they may lack the rights that its login needs. The
  // second `take` writes them to the file.
  return carry === null ? [take] : [take, { kind: 'align', expectedIncarnation, carry, names: [] }, take];
}

function setAlert({ context, group, task: { pending }, now }: Scope, why: string | null): void {
  const { id, endpoints } = pending.server;
  const remove = commandFor(group, 'server remove', id);
  const [name, text]: readonly ['notAdded' | 'notGivenBack', string] =
    pending.task.kind === 'prepare'
      ? [
          'notAdded',
          `was not added: ${why}. Fix that, and run the same command again. To cancel adding the server, run: ${remove}`,
        ]
      : [
          'notGivenBack',
          `is removed, and not given back: ${why}. To try again, run: ${remove}. If it is gone for good, add --forget`,
        ];
  const server = aboutServer(group.key, id);
  if (why === null) context.alerts.clear(name, server);
  else context.alerts.raise(name, server, `${id} (${endpoints.client}) ${text}`, now);
}

function giveUp(scope: Scope, why: string | null): void {
  scope.task.dueMs = Number.POSITIVE_INFINITY;
  setAlert(scope, why);
}

function note({ context, group, task, now }: Scope, stage: ReplicaNote['stage'], text: string): void {
  const { server, requestedWallMs } = task.pending;
  const detail = text.slice(0, LIMITS.textCharacters);
  task.dueMs = now.monotonicMs + NOTE_AGAIN_MS;
  const command = {
    type: 'replica.note',
    key: group.key,
    replica: server.id,
    stage,
    requestedWallMs,
    detail,
    by: 'pollux',
    wallMs: now.wallMs,
  } as const;
  context.emit({ kind: 'propose', command, requester: null });
}

function control({ context, group, task, now }: Scope, action: ControlAction): void {
  const { self, voters } = context.options;
  const { id, endpoints } = task.pending.server;
  const others = voters.map(({ node }) => node).filter((node) => node !== self && context.hears(node, now));
  const via: NodeName | null = [null, ...others][task.failures % (others.length + 1)] ?? null;
  const login = task.pending.task.kind === 'prepare' ? task.pending.task.login : undefined;
  const accounts = {
    ...accountsOf(context.state(), including(group, task.pending), id),
    ...(login && { access: accessAfter(group.access, login) }),
    upstreams: [],
  };
  const where = {
    ref: { group: group.key, replica: id },
    address: endpoints.client,
    broker: group.kind,
    accounts,
  };
  const at = { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'any' };
  const effect = context.dispatcher.issue(where, action, at, (outcome: ControlOutcome) => {
    task.outcome = outcome;
    if (outcome.kind !== 'failed') task.actionsDone += 1;
    else {
      task.failures += 1;
      if (outcome.reason === 'refused' || outcome.reason === 'mismatch') task.refusal = outcome.detail;
      task.dueMs = now.monotonicMs + pauseMs(RETRY_MS, task.failures);
    }
  });
  if (effect !== null) context.emit(effect);
}

/**
 * Why no further action is tried on the server, or null: too many failures, or an expired request. Requests expire so
 * that the operator's Redis login is sent only for a short time.
 */
function whyStopped({ context, task: { pending, outcome, failures, refusal }, now }: Scope): string | null {
  if (outcome?.kind === 'failed' && failures >= Math.max(TRIES, context.options.voters.length))
    return refusal ?? outcome.detail;
  return now.wallMs < pending.requestedWallMs + ADOPTION_REQUEST_MS ? null : 'the request has expired';
}

function prepare(scope: Scope, action: ControlAction | undefined): void {
  const why = whyStopped(scope);
  if (action === undefined) note(scope, 'prepared', 'is prepared, and catches up');
  else if (why === null) control(scope, action);
  else giveUp(scope, why);
}

function giveBack(scope: Scope, action: ControlAction | undefined, isAway: boolean): void {
  const { actionsDone, refusal } = scope.task;
  const why = isAway ? null : whyStopped(scope);
  if (refusal?.startsWith('notPrepared') === true)
    note(scope, 'givenBack', 'accepts no login of pollux, and is left as it is');
  else if (action === undefined && isAway)
    giveUp(scope, actionsDone > 0 ? 'it was unreachable when removed. Now it answers, and is fenced' : null);
  else if (action === undefined) note(scope, 'givenBack', 'is given back, and follows nobody');
  else if (why === null) control(scope, action);
  else if (refusal === null) note(scope, 'away', `is not given back: ${why}`);
  else giveUp(scope, why);
}

function proceed(scope: Scope): void {
  const { context, group, task, now } = scope;
  const { server, task: wanted } = task.pending;
  if (now.monotonicMs < task.dueMs || context.dispatcher.isBusy({ group: group.key, replica: server.id }))
    return;
  const action = actionsOf(group, task.pending)[task.actionsDone];
  const owner = [...context.state().groups.values()].find(({ replicas }) =>
    replicas.some((one) => isSameServer(one, server)),
  );
  if (owner !== undefined && wanted.kind === 'prepare') giveUp(scope, `its address belongs to ${owner.key}`);
  else if (owner !== undefined) note(scope, 'givenBack', `is forgotten: its address belongs to ${owner.key}`);
  else if (wanted.kind === 'prepare') prepare(scope, action);
  else giveBack(scope, action, wanted.isAway);
}

export function drivePendingServers(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  for (const [id, task] of pendingRunsOf(run)) {
    if (pendingOf(group).includes(task.pending)) continue;
    setAlert({ context, group, task, now }, null);
    pendingRunsOf(run).delete(id);
  }
  for (const pending of pendingOf(group)) {
    const task = pendingRunsOf(run).get(pending.server.id) ?? {
      pending,
      actionsDone: 0,
      failures: 0,
      dueMs: 0,
      outcome: null,
      refusal: null,
    };
    pendingRunsOf(run).set(pending.server.id, task);
    proceed({ context, group, task, now });
  }
}

/**
 * The leader's rules about the configuration files of Redis servers. No Redis command shows a file's content, so the
 * leader learns about a file only when the server writes it, boots from it, or loads its users from it.
 */

import { aboutServer } from '../../alerts/subject.ts';
import type { Observation } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { statePerReplica } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { GroupDeclaration, GroupPlan, PlanFinding } from '../../leader/requests.ts';
import { commandFor } from '../../primitives/command-line.ts';
import { groupKey, type Incarnation, type ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ControlOutcome } from '../../promotion/control.ts';
import type { Command } from '../../state/command.ts';
import { accountsOf, type ServerAccounts } from '../../state/groups/accounts.ts';
import { asFoundOf, isSameServer, notGivenBack } from '../../state/groups/releases.ts';
import { findReplica } from '../../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../../state/state.ts';
import { serverWatchesOf } from './server-watches.ts';

/**
 * How long the leader waits before it restores the ACL users of a restarted server in an action of its own. Usually the
 * server is fenced sooner, which restores them too.
 */
const RESTORE_AFTER_MS = 200;
const RESTORE_RETRY_MS = 5_000;

/** When each restarted process is next asked to restore its saved users. */
const userRestoresOf = statePerReplica<{ readonly incarnation: Incarnation; dueMs: number }>();

type Outcomes = ReadonlyMap<ReplicaId, ControlOutcome>;

export function accountsForPreflight(
  state: MetadataState,
  { usersIn, access }: GroupDeclaration,
  id: ReplicaId,
): ServerAccounts {
  return { ...accountsOf(state, null, id), ...(access && { access }), usersIn: usersIn ?? 'unknown' };
}

/**
 * Adds each server's original configuration to the adoption command, so that it is committed before any server is
 * changed.
 */
export function withRecords(command: Command, { servers }: GroupPlan): Command {
  const asFound = servers.flatMap(({ inspection }) => inspection?.asFound ?? []);
  const adopts = command.type === 'group.add' || command.type === 'group.take';
  return adopts && asFound.length > 0 ? { ...command, asFound } : command;
}

/** Warns of servers that an earlier group of this name has not released. Declaring the name again ends that release. */
export function leftBehind(state: MetadataState, declaration: GroupDeclaration): PlanFinding[] {
  const release = state.releases.get(groupKey(declaration.cluster, declaration.name));
  return (release === undefined ? [] : notGivenBack(release))
    .filter((server) => !declaration.replicas.some((declared) => isSameServer(declared, server)))
    .map(({ endpoints }) => ({
      replica: null,
      code: 'notReleased',
      message: `${endpoints.client} of the former group was never given back, and pollux will forget it. If it still exists, first run: ${commandFor(declaration, 'group release')}`,
    }));
}

const hasPassed = (outcome: ControlOutcome | undefined): boolean =>
  outcome?.kind === 'inspected' &&
  outcome.inspection.problems.every(({ code }) => code === 'watchedBySentinel');

/**
 * Adds to a failed write test which servers' files it has already rewritten. CONFIG REWRITE has copied their ACL users
 * into these files, and as the group is not adopted, pollux will not remove them again.
 */
function namingWritten(outcome: ControlOutcome, written: readonly ReplicaId[]): ControlOutcome {
  if (written.length === 0) return outcome;
  const message = `${written.join(', ')} had passed the test with CONFIG REWRITE. If an included file declares their users, delete those users from their main files before a restart`;
  if (outcome.kind === 'failed') return { ...outcome, detail: `${outcome.detail}. ${message}` };
  if (outcome.kind !== 'inspected') return outcome;
  const problems = [...outcome.inspection.problems, { code: 'filesWritten', message }];
  return { ...outcome, inspection: { ...outcome.inspection, problems } };
}

/**
 * Has each server rewrite its redis.conf, to prove that the file is writable. The servers write one at a time, the
 * master last, and the first failure ends the test. `prove` runs the test on the servers of the declaration that it is
 * given.
 */
export function proveFilesInTurn(
  declaration: GroupDeclaration,
  looked: { readonly master: ReplicaId | null; readonly outcomes: Outcomes },
  prove: (part: GroupDeclaration, proven: (outcomes: Outcomes) => void) => void,
  finish: (outcomes: Outcomes) => void,
): void {
  const outcomes = new Map(looked.outcomes);
  const withUsers: ReplicaId[] = [];
  const next = ([server, ...others]: GroupDeclaration['replicas']): void => {
    if (server === undefined) {
      finish(outcomes);
      return;
    }
    prove({ ...declaration, replicas: [server] }, (proven) => {
      for (const [id, outcome] of proven) {
        outcomes.set(id, hasPassed(outcome) ? outcome : namingWritten(outcome, withUsers));
        const mayInclude = outcome.kind === 'inspected' && outcome.inspection.asFound?.mayIncludeUsers;
        if (mayInclude === true && declaration.usersIn === undefined) withUsers.push(id);
      }
      next(hasPassed(proven.get(server.id)) ? others : []);
    });
  };
  const rank = ({ id }: { readonly id: ReplicaId }): number => Number(id === looked.master);
  next(declaration.replicas.toSorted((one, other) => rank(one) - rank(other)));
}

/**
 * Reacts to a server that has just lost all its slaves. `ACL LOAD` may be the cause, since it deletes the slaves'
 * replication users, which are in no file. So a master is checked at once, and a slave that feeds others gets those
 * users again. Call this before the observation is recorded.
 */
export function noticeLostGrants(context: Context, group: BrokerGroup, { ref, outcome }: Observation): void {
  if (group.kind !== 'redis' || outcome.kind !== 'answered' || outcome.report.connectedSlaves > 0) return;
  if ((context.evidenceStore.of(ref)?.answered?.report.connectedSlaves ?? 0) === 0) return;
  const run = context.runs.get(group.key);
  run?.chainGrants.delete(ref.replica);
  const watch = run && serverWatchesOf(run).get(ref.replica);
  if (watch !== undefined && ref.replica === group.master) watch.dueMs = 0;
}

/**
 * Restores the saved users of a restarted server that is not being fenced, because it is loading or its group is
 * stalled. The operator still needs to log in there.
 */
export function restoreUsersAfterRestart(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  if (group.kind !== 'redis') return;
  for (const { id, incarnation: committed } of group.replicas) {
    if (committed === null || asFoundOf(group, id)?.mayIncludeUsers === false) continue;
    const incarnation = context.freshReport(group, id, now)?.incarnation ?? committed;
    if (incarnation === committed || incarnation === run.fenced.get(id)) continue;
    const known = userRestoresOf(run).get(id);
    if (known?.incarnation !== incarnation)
      userRestoresOf(run).set(id, { incarnation, dueMs: now.monotonicMs + RESTORE_AFTER_MS });
    else if (now.monotonicMs >= known.dueMs && context.control(group, run, id, { kind: 'restoreUsers' }, now))
      known.dueMs = now.monotonicMs + RESTORE_RETRY_MS;
  }
}

/** Records what an action has revealed about how the server booted. It applies in every phase of the group. */
export function noteBoot(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { ref, action, outcome }: ControlDone,
  now: Instant,
): void {
  const server = findReplica(group, ref.replica);
  if (outcome.kind !== 'done' || outcome.report === null || server === null) return;
  const { includedUsers: users, wasUnfenced } = outcome;
  const { incarnation } = outcome.report;
  if (action.kind === 'restoreUsers')
    userRestoresOf(run).set(server.id, { incarnation, dueMs: Number.POSITIVE_INFINITY });
  if (users !== undefined) {
    const command = { type: 'group.noteIncludes', key: group.key, replica: server.id, users } as const;
    context.emit({ kind: 'propose', command, requester: null });
  }
  const isKnownProcess = [server.incarnation ?? incarnation, run.fenced.get(server.id)].includes(incarnation);
  if (wasUnfenced === undefined || isKnownProcess) return;
  const message =
    `${server.id} (${server.endpoints.client}) booted without its fence, and pollux has fenced it. ` +
    'An included file or a command-line argument overrides replicaof, or somebody changed the configuration file. ' +
    'Remove that replicaof, and restart the server while it is a slave';
  const subject = aboutServer(group.key, server.id);
  if (wasUnfenced) context.alerts.raise('bootsUnfenced', subject, message, now);
  else context.alerts.clear('bootsUnfenced', subject);
}

/**
 * Advances replicas that are joining, leaving or drained to their next stage, and moves leadership out of an evacuated
 * IDC.
 */
import { aboutGroup } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import { forgetReplica, type GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { NodeName, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { needOfReplica } from '../../../promotion/draining.ts';
import { isRemovable } from '../../../state/groups/server-changes.ts';
import { findReplica, isCaughtUp } from '../../../state/queries.ts';
import { activeIdcs, stateOfIdc } from '../../../state/site-moves/drill-queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

const STAGE_TEXTS = { joined: 'has caught up in the sync set', removed: 'is removed' } as const;

function nextStage(context: Context, group: BrokerGroup, replica: Replica): keyof typeof STAGE_TEXTS | null {
  if (replica.joining !== undefined)
    return replica.id === group.master || isCaughtUp(group, replica) ? 'joined' : null;
  return isRemovable(context.state(), group, replica) ? 'removed' : null;
}

/** Returns true if a command was proposed. */
export function proposeNextStage(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  for (const replica of group.replicas) {
    const stage = nextStage(context, group, replica);
    if (stage === null) continue;
    const note = { replica: replica.id, stage, requestedWallMs: null, detail: STAGE_TEXTS[stage] };
    context.propose(
      run,
      { type: 'replica.note', key: group.key, ...note, by: 'pollux', wallMs: now.wallMs },
      now,
    );
    return true;
  }
  return false;
}

function setAsideText(group: BrokerGroup, replica: Replica): string | null {
  const { id, leaving, drainedBy } = replica;
  if (leaving !== true && drainedBy !== 'operator') return null;
  const need = needOfReplica(group, replica, null);
  if (need?.needsOperator === true)
    return `${id} is not ${leaving ? 'removed' : 'drained'} yet: ${need.message}`;
  return need !== null || leaving
    ? null
    : `${id} is drained, so the group survives fewer failures. Restart it, or run: ${commandFor(group, 'server resume', id)}`;
}

/** Raises an alert for drained servers and for blocked removals, so that neither is forgotten. */
export function alertOnDrainedServers(context: Context, group: BrokerGroup, now: Instant): void {
  const lines = group.replicas.flatMap((replica) => setAsideText(group, replica) ?? []);
  context.alerts.set(
    'outOfService',
    aboutGroup(group.key),
    lines.length === 0 ? null : lines.join('. '),
    now,
  );
}

/** Drops the alerts and state of a removed replica, because another server may later get its id. */
export function forgetRemoved(context: Context, group: BrokerGroup, id: ReplicaId): void {
  if (findReplica(group, id) !== null) return;
  context.alerts.clearWhere(({ subject }) => subject.group === group.key && subject.server === id);
  const run = context.runs.get(group.key);
  if (run !== undefined) forgetReplica(run, id);
}

/** The node to hand Raft leadership to, if this node's IDC is drained. Null if leadership stays here. */
export function successorOutsideDrainedIdc(context: Context, now: Instant): NodeName | null {
  const state = context.state();
  const { site, voters } = context.options;
  if (stateOfIdc(state, site) !== 'drained') return null;
  // Do not transfer while a member is leaving a sync set. Writers are waiting for that commit, and nothing commits
  // during a transfer.
  if (
    [...state.groups.values()].some(
      ({ phase, syncSets }) => phase.kind === 'active' && syncSets.at(-1)?.leaving !== undefined,
    )
  )
    return null;
  // A node that reaches no server would hand leadership back, so it is no successor.
  const hasAccess = (node: NodeName): boolean =>
    state.groups.size === 0 ||
    [...context.observerReports.all()].some((seen) => seen.node === node && seen.said.kind === 'answered');
  const open = activeIdcs(state);
  const successor = voters.find(
    (voter) => open.includes(voter.site) && context.hears(voter.node, now) && hasAccess(voter.node),
  );
  if (successor === undefined) return null;
  return context.handOver(successor.node, 'info', "this node's IDC is drained", now);
}

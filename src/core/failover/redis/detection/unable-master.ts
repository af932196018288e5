/**
 * Handles a master that is reachable but does not serve. An alert names the cause. After the group's busy timeout, a
 * running script is killed. A master with a failing disk is replaced by a switchover, which works because it still
 * replicates. If neither helps, `core/detection` suspects the master.
 */

import { aboutGroup } from '../../../alerts/subject.ts';
import type { DiskFailure } from '../../../detection/evidence.ts';
import { busyTimeoutEndsMs, isBusy, type ObserverInput, silenceSince } from '../../../detection/suspicion.ts';
import { authorOf, lifting } from '../../../leader/brakes.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { busyTimeoutOf } from '../../../state/groups/settings.ts';
import { isAutomaticStopped, masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { closedSites } from '../../../state/tier/stops.ts';
import { issueMaintenance } from '../maintenance/tasks.ts';
import { openMove, planMove } from '../planned-move.ts';
import { observerOf } from './confirmation.ts';
import { masterIncarnation } from './suspicion.ts';

/** A single slow command should not wake an operator. */
const BUSY_ALERT_AFTER_MS = 2_000;
const END_SCRIPT_AGAIN_MS = 2_000;
const MOVE_AGAIN_MS = 10_000;

const DISK_FAILURES: Readonly<Record<DiskFailure, string>> = {
  snapshot: 'cannot save its snapshot',
  appendOnlyFile: 'cannot write its append-only file',
};

/** When the leader may next try to kill the master's script, or to switch over from a master whose disk fails. */
const remedyOf = featureState({ create: () => ({ dueMs: 0 }) });

type Subject = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly run: GroupRun;
  readonly master: Replica;
  readonly now: Instant;
};
const TROUBLES = ['masterBusy', 'scriptRuns', 'cannotPersist'] as const;
type Trouble = { readonly cause: (typeof TROUBLES)[number]; readonly message: string };

/**
 * Alerts on a master that is reachable but does not serve, and tries the remedies. It runs in every phase, so that the
 * alert is cleared when a failover begins.
 */
export function superviseUnableMaster(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  const master = group.phase.kind === 'active' ? masterOf(group) : null;
  const trouble = master === null ? null : handleTrouble({ context, group, run, master, now });
  context.alerts.clear(TROUBLES, aboutGroup(group.key), trouble?.cause);
  if (trouble === null) remedyOf(run).dueMs = 0;
  else context.alerts.raise(trouble.cause, aboutGroup(group.key), trouble.message, now);
}

function handleTrouble(subject: Subject): Trouble | null {
  const { context, group, run, master, now } = subject;
  const ref = { group: group.key, replica: master.id };
  const evidence = context.evidenceStore.of(ref);
  if (evidence === null || (evidence.host === null && evidence.unable === null)) return null;
  const observer = observerOf(context, group, { ref, incarnation: masterIncarnation(group) }, now);
  const silentMs = silenceSince(observer, evidence.heardAtMs ?? 0);
  if (silentMs >= BUSY_ALERT_AFTER_MS) return busyTrouble(subject, observer);
  const cause = evidence.unable?.cause;
  if (cause === undefined || cause === 'readOnly') return null;
  const isDue =
    now.monotonicMs >= Math.max(busyTimeoutEndsMs(observer), remedyOf(run).dueMs) &&
    isAutomaticStopped(context.state(), group) === null;
  return cause === 'script'
    ? handleScript(subject, isDue)
    : handleDiskFailure(subject, DISK_FAILURES[cause], isDue);
}

const nameOf = ({ id, endpoints }: Replica): string => `Master ${id} (${endpoints.client})`;

/** The alert's sentence on what pollux will do next or, if automation is paused, on who paused it. */
function outlook({ context, group }: Subject, remedy: string, afterMs: number): string {
  const stop = isAutomaticStopped(context.state(), group);
  return stop === null
    ? `Once that has lasted ${afterMs / 1_000} s, pollux ${remedy}.`
    : `Automatic action is stopped by ${authorOf(stop)}. Lift that with ${lifting(stop, group)}.`;
}

function busyTrouble(subject: Subject, observer: ObserverInput): Trouble | null {
  const { context, group, master, now } = subject;
  if (!isBusy(observer) || context.freshReport(group, master.id, now) !== null) return null;
  const message =
    `${nameOf(master)} is busy or frozen: its host is reachable, but the server does not answer. ` +
    `${outlook(subject, 'replaces it', busyTimeoutOf(group).busyMs)} Wait, and read its SLOWLOG afterwards.`;
  return { cause: 'masterBusy', message };
}

function handleScript(subject: Subject, isDue: boolean): Trouble {
  const { context, group, run, master, now } = subject;
  const order = { server: master, task: { kind: 'endScript' }, onOutcome: () => undefined } as const;
  if (isDue && issueMaintenance(context, group, order, now)) {
    remedyOf(run).dueMs = now.monotonicMs + END_SCRIPT_AGAIN_MS;
    context.log('warn', 'master.endingScript', { group: group.key, replica: master.id });
  }
  const message =
    `${nameOf(master)} runs a script and answers BUSY to everybody. ` +
    `${outlook(subject, 'ends the script or replaces the master', busyTimeoutOf(group).unableMs)} ` +
    'Unless the script has written data, you can end it now with SCRIPT KILL or FUNCTION KILL.';
  return { cause: 'scriptRuns', message };
}

function handleDiskFailure(subject: Subject, failure: string, isDue: boolean): Trouble {
  const { context, group, run, master, now } = subject;
  const to = successor(subject);
  if (isDue && to !== null && run.move === null && !context.awaitsProposal(run, now)) {
    remedyOf(run).dueMs = now.monotonicMs + MOVE_AGAIN_MS;
    run.move = openMove({ to, by: `pollux (the master ${failure})`, requester: null }, now);
    context.log('warn', 'master.unable', { group: group.key, replica: master.id, failure, to });
  }
  const next =
    to === null
      ? `No slave is fit to take over; see ${commandFor(group, 'group show')}.`
      : outlook(subject, `moves the master to ${to} without loss`, busyTimeoutOf(group).unableMs);
  const message = `${nameOf(master)} ${failure} and refuses every write. ${next} Free or repair its disk; its log names the error.`;
  return { cause: 'cannotPersist', message };
}

/**
 * The slave to switch over to: the one that a switchover would choose, or else any other that could take over. Its disk
 * must work, and automatic failovers into its IDC must not be paused. Null if there is none.
 */
function successor({ context, group, now }: Subject): ReplicaId | null {
  const closed = closedSites(context.state(), 'masterLost');
  for (const to of [null, ...group.replicas.map(({ id }) => id)]) {
    const plan = planMove(context, group, { to, into: null }, now);
    if (!plan.ok || closed.has(plan.value.to.site)) continue;
    const { id } = plan.value.to;
    if (context.freshReport(group, id, now)?.diskFailure === undefined) return id;
  }
  return null;
}

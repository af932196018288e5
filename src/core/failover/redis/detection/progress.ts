/**
 * Feeds a group's newest reports into the measurement of its master's progress. Every node does so, and therefore a new
 * leader does not begin to count anew.
 */

import type { TimedReport } from '../../../detection/acknowledgements.ts';
import type { ServerReport } from '../../../detection/evidence.ts';
import { MasterProgress } from '../../../detection/master-progress.ts';
import { isReceiving } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { acknowledgingCount, activeSyncSet } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { removeAfterMs } from './dead-slave.ts';

/** How many slaves have to acknowledge a write now. pollux does not know that of a group which it only watches. */
export function neededAcknowledgements(group: BrokerGroup): number {
  const set = activeSyncSet(group);
  return set === null || group.watchOnly ? 0 : (set.leaving?.k ?? acknowledgingCount(set));
}

function timedReport(
  context: Context,
  group: BrokerGroup,
  replica: ReplicaId,
  now: Instant,
): TimedReport | null {
  const report = context.freshReport(group, replica, now);
  if (report === null) return null;
  const ref = { group: group.key, replica };
  const own = context.evidenceStore.of(ref)?.answered;
  if (own?.report === report) return { report, askedMs: own.atMs - own.answerMs, answeredMs: own.atMs };
  for (const { said, seenMs } of context.observerReports.of(ref))
    if (said.kind === 'answered' && said.report === report)
      return { report, askedMs: seenMs - said.answerMs, answeredMs: seenMs };
  return null;
}

/** The progress of the group's master, as of its last report. */
export function progressOf(context: Context, { key, epoch }: BrokerGroup): MasterProgress {
  const known = context.progress.get(key);
  if (known?.epoch === epoch) return known;
  const progress = new MasterProgress(epoch);
  context.progress.set(key, progress);
  return progress;
}

/** Returns the master's progress, or null if no node has a recent report that could show it. */
export function recordProgress(context: Context, group: BrokerGroup, now: Instant): MasterProgress | null {
  if (group.phase.kind !== 'active' || group.master === null) return null;
  const master = timedReport(context, group, group.master, now);
  if (master?.report.role !== 'master' || master.report.impossible !== undefined) return null;
  const progress = progressOf(context, group);
  if (master.answeredMs <= progress.sampledMs) return progress;
  const members = activeSyncSet(group)?.members ?? [];
  const slaves = group.replicas
    .filter(({ id }) => id !== group.master)
    .map(({ id, endpoints }) => ({
      id,
      address: endpoints.replication,
      isMember: members.some(({ replica }) => replica === id),
      seen: timedReport(context, group, id, now),
    }));
  progress.note({
    master,
    slaves,
    needed: neededAcknowledgements(group),
    removeAfterMs: removeAfterMs(group),
  });
  if (context.leads(now) && progress.isInDoubt(now.monotonicMs)) context.closeWatch.doubt(group.key, now);
  return progress;
}

export const receivesFrom = ({ endpoints }: Replica, report: ServerReport | null): boolean =>
  report !== null && isReceiving(report) && report.follows?.address === endpoints.replication;

/**
 * Whether a slave shows that the master runs, although no node reaches the master. A slave that is still behind the
 * master's last known offset shows nothing: the kernel goes on sending what a dead process has left in its socket.
 */
export function feedsSlave(context: Context, group: BrokerGroup, master: Replica, now: Instant): boolean {
  const { offset } = progressOf(context, group);
  return group.replicas.some(({ id }) => {
    const report = context.freshReport(group, id, now);
    if (report === null || report.offset < offset) return false;
    // The master of a watch-only group need not ping its slaves every second, and they may know it by another address.
    return group.watchOnly ? report.follows?.linkUp === true : receivesFrom(master, report);
  });
}

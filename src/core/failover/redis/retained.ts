/**
 * Handles retained servers: those that pollux does not resync, because they may hold the only copy of writes that the
 * master lacks. Each stays fenced, follows no master, and has an alert. An operator allows its resync with `pollux
 * server resync`. The leader allows it by itself only if the server has no data to lose.
 */
import { aboutServer } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ServerRead } from '../../promotion/coverage.ts';
import { isEmpty, keysOf } from '../../promotion/holdings.ts';
import { judgeRetained } from '../../promotion/unreplicated-writes.ts';
import { retainedOf } from '../../state/groups/restarts.ts';
import { acknowledgingCount, activeSyncSet } from '../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../state/state.ts';
import { findMove } from '../../state/tier/history.ts';
import { whyUnread } from './detection/shortfall.ts';
import { keepsTail } from './old-master-tail.ts';

function alertText(context: Context, group: BrokerGroup, { id, endpoints }: Replica, now: Instant): string {
  const report = context.freshReport(group, id, now);
  const keys = report === null || report.loading ? null : keysOf({ replica: id, report });
  const answer = keys === null ? 'answers' : `holds ${keys} keys`;
  const set = activeSyncSet(group);
  const isBlocked = set !== null && acknowledgingCount(set) > set.members.length;
  const finding = judgeRetained(context.state(), group, id, report);
  const degrade = commandFor(group, 'group set', { 'on-shortage': 'degrade' });
  return [
    `${id} (${endpoints.client}) is retained, so it stays fenced and does not replicate.`,
    `It ${report === null ? whyUnread(context, group, id, now) : answer}.`,
    finding.detail,
    ...(finding.state === 'saved' ? [`'${commandFor(group, 'group tail show')}' prints them.`] : []),
    ...(isBlocked
      ? [`Too few slaves are left to acknowledge any write; '${degrade}' lets writes go on meanwhile.`]
      : []),
    `Copy what you need from it, then let it be overwritten: ${commandFor(group, 'server resync', id)}`,
  ].join(' ');
}

/** Raises an alert for each server that stays fenced because it may hold the only copy of some writes. */
export function alertOnRetained(context: Context, group: BrokerGroup, now: Instant): void {
  const retained = retainedOf(group);
  for (const replica of group.replicas) {
    const message = retained.includes(replica.id) ? alertText(context, group, replica, now) : null;
    context.alerts.set('retained', aboutServer(group.key, replica.id), message, now);
  }
}

const isFenced = (group: BrokerGroup, run: GroupRun, { replica, report }: ServerRead): boolean =>
  run.fenced.get(replica) === report.incarnation &&
  report.role === 'slave' &&
  !group.replicas.some(({ endpoints }) => endpoints.replication === report.follows?.address);

/** Whether a retained server still runs as a master, although it has been told to stop. */
export const resistsFence = (context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean =>
  retainedOf(group).includes(id) &&
  context.freshReport(group, id, now)?.role === 'master' &&
  context.alerts.find('brokerRefused', aboutServer(group.key, id)) !== null;

function hasNothingToLose(context: Context, group: BrokerGroup, read: ServerRead): boolean {
  const { lineage, offset } = read.report;
  if (isEmpty(group, read)) return true;
  if (lineage === group.retained?.cutLineage && offset <= group.retained.cut) return true;
  // A master that was cut off keeps pinging its slaves, which advances their offsets without any write.
  const tail = findMove(context.state(), group.key, group.epoch)?.tail ?? null;
  if (tail === null || !tail.complete || tail.lineage !== lineage) return false;
  if (lineage !== group.retained?.cutLineage) return false;
  return tail.writes + tail.perhapsExpiries === 0 && offset <= tail.offset;
}

function driveRetainedServer(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  replica: ReplicaId,
  now: Instant,
): void {
  const report = context.freshReport(group, replica, now);
  if (report === null || report.loading) return;
  if (!isFenced(group, run, { replica, report })) {
    if (!keepsTail(context, group, run, replica, now))
      context.control(group, run, replica, { kind: 'revoke', killClients: true, prepare: false }, now);
    return;
  }
  if (!hasNothingToLose(context, group, { replica, report }) || context.awaitsProposal(run, now)) return;
  const { key, epoch } = group;
  context.propose(
    run,
    { type: 'group.releaseReplica', key, epoch, replica, by: 'pollux', wallMs: now.wallMs },
    now,
  );
}

/**
 * Fences each retained server (see above) that answers again, because it may still be a master with clients. If it has
 * no data that the master lacks, proposes to let it resync.
 */
export function driveRetainedServers(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  alertOnRetained(context, group, now);
  for (const replica of retainedOf(group)) driveRetainedServer(context, group, run, replica, now);
}

/**
 * Supervises a watch-only group, which something else controls, usually Sentinels. Failures are detected as in any
 * other group. Whichever server is seen as the master is committed as such, with the slaves that hold its data as the
 * sync set for predictions. The servers receive nothing but probes.
 */

import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { must } from '../../../primitives/assert.ts';
import { epoch, type ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { ServerRead } from '../../../promotion/coverage.ts';
import { ruleFor } from '../../../promotion/write-rule.ts';
import { activeSyncSet, findReplica } from '../../../state/queries.ts';
import type { BrokerGroup, ReplicaIncarnation } from '../../../state/state.ts';
import { proposeLineage } from '../active.ts';
import type { ServerConfirmations } from '../detection/confirmation.ts';
import { suspicionHistoryOf } from '../detection/records.ts';
import { reachableReads, recordFloor, suspectMaster } from '../detection/suspicion.ts';

/** A member stays in the sync set through an absence shorter than this, so that a flapping link causes no commits. */
const MEMBER_KEPT_MS = 10_000;

export function superviseWatched(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  if (context.awaitsProposal(run, now)) return;
  const reads = reachableReads(context, group, run, now, null);
  if (group.phase.kind !== 'active') {
    // Wait until all servers have had time to answer, because a second server may also claim to be the master.
    if (now.monotonicMs - run.phaseSinceMs < group.detectionMs) return;
    const first = soleMaster(reads.filter(isMaster));
    if (first !== null) observe(context, group, run, first, reads, now);
    return;
  }
  recordFloor(context, group, run);
  const inDoubt = suspectMaster(context, confirmations, group, run, now);
  if (context.awaitsProposal(run, now)) return;
  const successor = successorIn(group, run, reads);
  if (successor !== null) {
    observe(context, group, run, successor, reads, now);
    return;
  }
  if (inDoubt || proposeLineage(context, group, run, now)) return;
  const currentMaster = reads.find((read) => reigns(group, read));
  if (currentMaster !== undefined && hasChanged(context, group, run, currentMaster, reads, now))
    observe(context, group, run, currentMaster, reads, now);
}

const isMaster = ({ report }: ServerRead): boolean => report.role === 'master' && !report.loading;

/** Whether this is the committed master's process, and it still is a master. */
const reigns = (group: BrokerGroup, read: ServerRead): boolean => {
  const epochRecord = group.reigns.at(-1);
  return (
    isMaster(read) &&
    read.replica === epochRecord?.master &&
    read.report.incarnation === epochRecord.incarnation
  );
};

/** The only master, or else the only one that has slaves. */
function soleMaster(masters: readonly ServerRead[]): ServerRead | null {
  const followed = masters.filter(({ report }) => report.connectedSlaves > 0);
  const [only, second] = followed.length > 0 ? followed : masters;
  return only !== undefined && second === undefined ? only : null;
}

/**
 * The server that has replaced the committed master, or null. While the committed master is still a master, any other
 * one is either stale or about to be reconfigured. A restart of the master counts as a new epoch, but only after its
 * death has been judged and recorded.
 */
function successorIn(group: BrokerGroup, run: GroupRun, reads: readonly ServerRead[]): ServerRead | null {
  if (reads.some((read) => reigns(group, read))) return null;
  const masters = reads.filter(isMaster);
  const others = masters.filter(({ replica }) => replica !== group.master);
  const lineage = group.reigns.at(-1)?.lineage;
  const next = soleMaster(
    others.filter(
      ({ report }) =>
        report.connectedSlaves > 0 || report.lineage === lineage || report.secondLineage === lineage,
    ),
  );
  if (next !== null || others.length > 0) return next;
  const isJudged = suspicionHistoryOf(run).note !== null && run.round === null;
  return isJudged ? (masters.find(({ replica }) => replica === group.master) ?? null) : null;
}

/**
 * The slaves that hold the master's data: those that are linked and on its lineage, and members that are only briefly
 * absent.
 */
function membersOf(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: ServerRead,
  reads: readonly ServerRead[],
  now: Instant,
): ReplicaIncarnation[] {
  const kept = group.master === master.replica ? (activeSyncSet(group)?.members ?? []) : [];
  return group.replicas.flatMap(({ id }) => {
    if (id === master.replica) return [];
    const report = reads.find(({ replica }) => replica === id)?.report;
    const follows = report?.follows ?? null;
    if (report !== undefined && follows?.linkUp === true && !follows.syncing && !report.loading) {
      if (report.lineage === master.report.lineage) return [{ replica: id, incarnation: report.incarnation }];
    }
    const member = kept.find(({ replica }) => replica === id);
    if (member === undefined || (report !== undefined && report.incarnation !== member.incarnation))
      return [];
    const linkedMs = context.evidenceStore.of({ group: group.key, replica: id })?.linkedAtMs ?? 0;
    const awayMs = now.monotonicMs - Math.max(linkedMs, run.phaseSinceMs);
    return awayMs < MEMBER_KEPT_MS ? [{ replica: id, incarnation: member.incarnation }] : [];
  });
}

const siteOf = (group: BrokerGroup, id: ReplicaId) =>
  must(findReplica(group, id), `${id} is a replica of ${group.key}`).site;

const ruleOf = (group: BrokerGroup, master: ReplicaId, members: readonly ReplicaIncarnation[]) =>
  ruleFor({
    policy: group.policy,
    onShortage: group.onShortage,
    masterSite: siteOf(group, master),
    declaredSlaves: group.replicas.length - 1,
    members: members.map(({ replica }) => ({ replica, site: siteOf(group, replica) })),
  });

const wordOf = (members: readonly ReplicaIncarnation[], rule: unknown): string =>
  JSON.stringify([members.map(({ replica, incarnation }) => [replica, incarnation]).sort(), rule]);

function hasChanged(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: ServerRead,
  reads: readonly ServerRead[],
  now: Instant,
): boolean {
  const set = activeSyncSet(group);
  const members = membersOf(context, group, run, master, reads, now);
  const { rule } = ruleOf(group, master.replica, members);
  return set === null || wordOf(members, rule) !== wordOf(set.members, set.rule);
}

function observe(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: ServerRead,
  reads: readonly ServerRead[],
  now: Instant,
): void {
  const { replica, report } = master;
  const isKnown = group.phase.kind === 'active' && reigns(group, master);
  const members = membersOf(context, group, run, master, reads, now);
  const { rule, degraded } = ruleOf(group, replica, members);
  const next = group.phase.kind === 'active' ? epoch(group.epoch + 1) : group.phase.epoch;
  const names = members.map((member) => member.replica).join(', ');
  const detail = `${replica} is seen as master at offset ${report.offset}, followed by ${names || 'nobody'}`;
  context.log('info', 'group.observed', { group: group.key, detail });
  context.propose(
    run,
    {
      type: 'group.observe',
      key: group.key,
      epoch: isKnown ? group.epoch : next,
      master: replica,
      incarnation: report.incarnation,
      lineage: report.lineage,
      // The offset at which this master took over from its predecessor, or 0 if it has no predecessor.
      cut: report.secondLineage === null ? 0n : report.secondOffset,
      members,
      rule,
      degraded,
      recordId: context.newRecordId(),
      detail,
      wallMs: now.wallMs,
    },
    now,
  );
}

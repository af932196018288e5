/**
 * Finds the master of a group after pollux's own state was restored from a backup. Nothing is fenced meanwhile, so a
 * running master keeps serving its clients. Once the master is committed, the group is adopted as usual (`fencing.ts`).
 */

import { aboutGroup, aboutServer } from '../../alerts/subject.ts';
import type { ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { statePerReplica } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import { must } from '../../primitives/assert.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { Instant } from '../../primitives/instant.ts';
import { findRestoredMaster, type RankedServer } from '../../promotion/restored-master.ts';
import { highestEpoch } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';

type GrantRead = Pick<ServerReport, 'lineage'> & { readonly syncSetVersion: number | null };

/** For each running master, the version of the sync set that pollux had given it before the state was lost. */
const grantsReadOf = statePerReplica<GrantRead>();

export function seekRestoredMaster(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (context.awaitsProposal(run, now)) return;
  const servers = rankedServers(context, group, run, now);
  const found = findRestoredMaster(group, must(group.restored, 'the group was restored'), servers);
  if (found.kind === 'found') {
    const { replica, report } = found.master;
    const master = { key: group.key, epoch: highestEpoch(group), replica, incarnation: report.incarnation };
    context.alerts.clear('unprovable', aboutGroup(group.key));
    context.propose(run, { type: 'restore.master', ...master, wallMs: now.wallMs }, now);
    return;
  }
  // Raise no alert yet, because probes have only just begun.
  if (now.monotonicMs - run.phaseSinceMs < group.detectionMs) return;
  const seen = servers.map((server) => standingText(group, server)).join('; ') || 'no server answers';
  const force = commandFor(group, 'group failover', { unsafe: true, to: 'SERVER', reason: 'why' });
  const unread = group.replicas
    .map(({ id }) => id)
    .filter((id) => !servers.some(({ replica }) => replica === id));
  const first =
    unread.length === 0
      ? 'Name'
      : `The group waits for ${unread.join(', ')}: see 'pollux status'. Only if waiting cannot help, name`;
  const message =
    `The tier was restored or recovered, and this group's master is not known: ${found.detail}. Seen: ${seen}. ` +
    `${first} the server whose data the group keeps: ${force}`;
  context.alerts.raise('unprovable', aboutGroup(group.key), message, now);
}

/** The servers that answer. A Redis master is included once the version of its sync set has been read. */
function rankedServers(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): RankedServer[] {
  return group.replicas.flatMap(({ id: replica }) => {
    const report = context.freshReport(group, replica, now);
    if (report === null) return [];
    if (report.role === 'slave') return [{ replica, report, rank: null }];
    if (group.kind === 'http') return [{ replica, report, rank: report.epoch }];
    const read = grantsReadOf(run).get(replica);
    if (read?.lineage === report.lineage) return [{ replica, report, rank: read.syncSetVersion }];
    context.control(group, run, replica, { kind: 'inspect', readGrant: true }, now);
    return [];
  });
}

/** Enough of a replication id for a person to tell two apart. */
const LINEAGE_CHARACTERS = 8;

function standingText({ kind }: BrokerGroup, { replica, report, rank }: RankedServer): string {
  const ranked = rank === null ? '' : ` of ${kind === 'http' ? 'epoch' : 'sync set'} ${rank}`;
  const keys = report.holds === undefined ? '' : ` with ${report.holds.keys} keys`;
  const stream = report.lineage.slice(0, LINEAGE_CHARACTERS);
  return `${replica} is a ${report.role}${ranked}${keys}, at offset ${report.offset} of replication id ${stream}`;
}

export function grantRead(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { ref: { replica }, outcome }: ControlDone,
  now: Instant,
): void {
  context.retryLater(run, replica, now);
  if (outcome.kind === 'done' && outcome.report !== null) {
    const { report, syncSetVersion = null } = outcome;
    grantsReadOf(run).set(replica, { lineage: report.lineage, syncSetVersion });
    context.alerts.clear('brokerRefused', aboutServer(group.key, replica));
  }
  if (outcome.kind !== 'failed' || outcome.reason === 'unreachable') return;
  const advice =
    outcome.reason === 'superseded'
      ? 'Another tier has a later term: stop it, and restore into empty nodes with a higher --epoch'
      : `Check redis.steeringSecret. If the group was released since the backup: ${commandFor(group, 'group release')}`;
  const hasAdvice = outcome.detail.startsWith('otherTier:');
  const message = `${replica} cannot be taken back: ${outcome.detail}${hasAdvice ? '' : `. ${advice}`}`;
  context.alerts.raise('brokerRefused', aboutServer(group.key, replica), message, now);
}

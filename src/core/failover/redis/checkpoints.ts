/**
 * Maintains a group's checkpoint: a recent replication offset, with the sizes that the servers' append-only files had
 * then. After a restart, it shows whether a server's disk still holds all data. The leader renews the checkpoint in
 * memory with every probe. It also commits it periodically, because a power cut may stop the nodes together with the
 * servers.
 */

import type { ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import { featureState } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { Instant } from '../../primitives/instant.ts';
import { nextCheckpoint } from '../../promotion/checkpoint.ts';
import type { Checkpoint } from '../../state/groups/restart-state.ts';
import { activeSyncSet } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';

/** The interval between two commits for a group whose data changes. An idle group commits none. */
const COMMIT_EVERY_MS = 1_000;
/** The most checkpoints committed per second, over all groups. With more groups than this, each commits less often. */
const COMMITS_PER_SECOND = 20;

/** The leader's newest checkpoint, the reports that it was computed from, and when one may next be committed. */
type CheckpointRun = { seen: Checkpoint | null; reports: readonly ServerReport[]; dueMs: number };

const checkpointRunOf = featureState<CheckpointRun>({
  create: () => ({ seen: null, reports: [], dueMs: Number.NEGATIVE_INFINITY }),
});

function newestCheckpoint(group: BrokerGroup, run: GroupRun): Checkpoint | undefined {
  const { seen } = checkpointRunOf(run);
  return seen !== null && seen.epoch === activeSyncSet(group)?.epoch ? seen : group.checkpoint;
}

/**
 * The group, with the newest acknowledged offset (floor) and checkpoint that this leader has seen, committed or not.
 */
export const asLastSeen = (group: BrokerGroup, run: GroupRun): BrokerGroup => ({
  ...group,
  ...(run.floor > group.floor ? { floor: run.floor } : {}),
  checkpoint: newestCheckpoint(group, run),
});

/** The parts of a checkpoint that matter after a restart, as a comparable string. Replication pings change none. */
const essenceOf = ({ syncSetVersion, offset, files }: Checkpoint): string =>
  JSON.stringify([
    syncSetVersion,
    String(offset),
    files.map(({ bytes, base, surplus }) => [bytes, base.most, surplus?.least, surplus?.most]),
  ]);

function renewCheckpoint(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const epochRecord = group.reigns.at(-1);
  const set = activeSyncSet(group);
  if (epochRecord === undefined || set === null) return;
  const reads = group.replicas.flatMap(({ id: replica }) => {
    const report = context.freshReport(group, replica, now);
    return report === null ? [] : [{ replica, report }];
  });
  const master = reads.find(({ replica }) => replica === epochRecord.master)?.report;
  if (master?.incarnation !== epochRecord.incarnation || master.role !== 'master' || master.loading) return;
  const kept = checkpointRunOf(run);
  if (kept.seen?.syncSetVersion === set.version && reads.every(({ report }) => kept.reports.includes(report)))
    return;
  kept.reports = reads.map(({ report }) => report);
  const running = { epoch: epochRecord.epoch, syncSetVersion: set.version, master: epochRecord.master };
  kept.seen = nextCheckpoint(newestCheckpoint(group, run), running, reads) ?? null;
}

export function proposeCheckpoint(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (group.phase.kind === 'active') renewCheckpoint(context, group, run, now);
  const checkpoint = newestCheckpoint(group, run);
  if (checkpoint === undefined || now.monotonicMs < checkpointRunOf(run).dueMs) return;
  const everyMs = Math.max(COMMIT_EVERY_MS, (context.state().groups.size * 1_000) / COMMITS_PER_SECOND);
  checkpointRunOf(run).dueMs = now.monotonicMs + everyMs;
  if (group.checkpoint !== undefined && essenceOf(group.checkpoint) === essenceOf(checkpoint)) return;
  // Not through `context.propose`: a failover must not wait for a checkpoint.
  context.emit({
    kind: 'propose',
    command: { type: 'group.noteCheckpoint', key: group.key, checkpoint },
    requester: null,
  });
}

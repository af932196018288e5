/**
 * Keeps a group's checkpoint. The leader renews its own with every probe. It commits that from time to time, because a
 * power cut may end the nodes together with the servers.
 */
import { featureState } from '../context/feature-state.ts';
import type { ServerReport } from '../detection/evidence.ts';
import type { Context } from '../context/context.ts';
import type { GroupRun } from '../context/group-run.ts';
import type { Instant } from '../primitives/instant.ts';
import { nextCheckpoint } from '../promotion/checkpoint.ts';
import { type Checkpoint, RESTARTS_LEVEL } from '../state/groups/restart-state.ts';
import { activeSyncSet } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';

/** Between two commits for a group whose data changes. An idle group commits none. */
const COMMIT_EVERY_MS = 1_000;
/** A tier with more groups than this commits for each less often. */
const COMMITS_PER_SECOND = 20;

/** Whether all nodes know checkpoints and retained servers. */
export const knowsRestarts = (context: Context): boolean => context.state().featureLevel >= RESTARTS_LEVEL;

/** The leader's newest checkpoint, the reports that it was computed from, and when one may next be committed. */
type CheckpointRun = { seen: Checkpoint | null; reports: readonly ServerReport[]; dueMs: number };

const checkpointRunOf = featureState<CheckpointRun>({
  create: () => ({ seen: null, reports: [], dueMs: Number.NEGATIVE_INFINITY }),
});

function newestCheckpoint(group: BrokerGroup, run: GroupRun): Checkpoint | undefined {
  const { seen } = checkpointRunOf(run);
  return seen !== null && seen.epoch === activeSyncSet(group)?.epoch ? seen : group.checkpoint;
}

/** The group with the floor and the checkpoint that this leader has seen, committed or not. */
export const asLastSeen = (group: BrokerGroup, run: GroupRun): BrokerGroup => ({
  ...group,
  ...(run.floor > group.floor ? { floor: run.floor } : {}),
  checkpoint: newestCheckpoint(group, run),
});

/** All that a restart is judged by. Pings change none of it. */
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
  if (!knowsRestarts(context)) return;
  if (group.phase.kind === 'active') renewCheckpoint(context, group, run, now);
  const checkpoint = newestCheckpoint(group, run);
  if (checkpoint === undefined || now.monotonicMs < checkpointRunOf(run).dueMs) return;
  const everyMs = Math.max(COMMIT_EVERY_MS, (context.state().groups.size * 1_000) / COMMITS_PER_SECOND);
  checkpointRunOf(run).dueMs = now.monotonicMs + everyMs;
  if (group.checkpoint !== undefined && essenceOf(group.checkpoint) === essenceOf(checkpoint)) return;
  // No failover waits for this command.
  context.emit({
    kind: 'propose',
    command: { type: 'group.noteCheckpoint', key: group.key, checkpoint },
    requester: null,
  });
}

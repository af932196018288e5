/**
 * Compares the slaves of a running group with their master. Settings come from the periodic check
 * (`settings-watch.ts`), while clocks, versions and `replica-announced` come with every probe. Each difference raises
 * an alert. Differences that matter to a failover are also committed to the replicated state, as "notes" on the server.
 * A new leader keeps a committed note until it has compared the slave and the master itself.
 */

import { aboutServer } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import { counted } from '../../../primitives/figure-text.ts';
import type { Incarnation, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import type { ControlAction, ServerCheck } from '../../../promotion/control.ts';
import { CLOCK_BARRED_MS, CLOCK_NAMED_MS, clockText } from '../../../promotion/eligibility.ts';
import {
  type Difference,
  differencesOf,
  gapOf,
  isCarried,
  START_EMPTY,
  worstCost,
} from '../../../promotion/server-differences.ts';
import { canLoad, type ServerProfile, versionText } from '../../../promotion/server-profile.ts';
import { memoryLimitIn, settingsText } from '../../../promotion/server-settings.ts';
import { missedSettings } from '../../../state/groups/server-notes.ts';
import type { ServerNotes } from '../../../state/groups/server-notes-state.ts';
import { activeSyncSet, findReplica } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { serverWatchesOf } from '../server-watches.ts';
import { ALIGN_ADVICE, recordInheritedDifferences, recordLostSettings } from './lost-settings.ts';
import { watchLostUsers } from './lost-users.ts';

const COMPARE_EVERY_MS = 250;
/**
 * The number of readings that must agree before a clock counts as wrong. One is not enough, because a reply that this
 * node handles late makes the server's clock seem behind.
 */
const CLOCK_READINGS = 3;
/** A note that was proposed and is not applied is proposed again after this time. */
const NOTE_AGAIN_MS = 1_000;
const DIFFERENCES_PER_ALERT = 8;

/** The state of the comparison between the slaves and their master. Each map has at most one entry for each replica. */
type Comparison = {
  /** The epoch in which the slaves were last compared with the master. */
  epoch: number;
  dueMs: number;
  noteDueMs: number;
  readonly profiles: Map<
    ReplicaId,
    { readonly incarnation: Incarnation; readonly profile: ServerProfile; isCompared: boolean }
  >;
  readonly evictedAlone: Map<ReplicaId, Incarnation>;
  readonly clockReadings: Map<ReplicaId, readonly { readonly atMs: number; readonly aheadMs: number }[]>;
  /** Each server's notes according to the latest comparison. They are proposed if the committed ones differ. */
  readonly notes: Map<ReplicaId, ServerNotes>;
};

const comparisonOf = featureState<Comparison>({
  create: () => ({
    epoch: 0,
    dueMs: 0,
    noteDueMs: 0,
    profiles: new Map(),
    evictedAlone: new Map(),
    clockReadings: new Map(),
    notes: new Map(),
  }),
  forgetReplica({ profiles, evictedAlone, clockReadings, notes }, id) {
    for (const entries of [profiles, evictedAlone, clockReadings, notes]) entries.delete(id);
  },
});

type Check = Extract<ControlAction, { kind: 'check' }>;
type Scope = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly run: GroupRun;
  readonly master: ReplicaId;
  readonly now: Instant;
};

/** Forgets the settings that were read from a server (its profile), so that the periodic check reads them again now. */
export function checkAgain(run: GroupRun, id: ReplicaId): void {
  const watch = serverWatchesOf(run).get(id);
  if (comparisonOf(run).profiles.delete(id) && watch !== undefined) watch.dueMs = 0;
}

/**
 * The next slave whose configuration file must be rewritten after `group align`, or null. A slave detaches from its
 * master to write its file, so none is returned unless all members are connected.
 */
export function nextFileToAlign(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): ReplicaId | null {
  const members = activeSyncSet(group)?.members ?? [];
  const next = members.find(
    ({ replica }) =>
      findReplica(group, replica)?.pendingAlignment !== undefined &&
      now.monotonicMs >= (serverWatchesOf(run).get(replica)?.fileDueMs ?? 0),
  );
  if (next === undefined) return null;
  const areLinked = members.every(
    ({ replica }) => context.freshReport(group, replica, now)?.follows?.linkUp === true,
  );
  return areLinked ? next.replica : null;
}

/**
 * Returns `check`, extended by the settings from `group align` that this slave has yet to apply or save. A master's
 * check is unchanged, because the master got any missed settings at its promotion.
 */
export function withAlignment(group: BrokerGroup, id: ReplicaId, check: Check): Check {
  const replica = findReplica(group, id);
  if (replica?.pendingAlignment === undefined || check.master !== null) return check;
  const missed = missedSettings(replica, check.expectedIncarnation);
  return { ...check, alignment: { id: replica.pendingAlignment.id, missed } };
}

/** Records the settings and version (the profile) that a periodic check has read from a server. */
export function profileChecked(
  { context, group, run, now }: Omit<Scope, 'master'>,
  replica: ReplicaId,
  { alignment, expectedIncarnation: incarnation }: Check,
  { profile, fileWritten }: ServerCheck,
): void {
  if (fileWritten && alignment !== undefined && !context.awaitsProposal(run, now))
    context.propose(run, { type: 'group.noteAligned', key: group.key, replica, id: alignment.id }, now);
  if (profile === undefined) return;
  if (replica === group.master) recordLostSettings({ context, group, run, now }, profile);
  const { profiles, evictedAlone } = comparisonOf(run);
  const before = profiles.get(replica)?.profile;
  // The same change may have been made on the other servers since their last check.
  if (before !== undefined && differencesOf(before, profile).length > 0)
    for (const { id } of group.replicas) if (id !== replica) checkAgain(run, id);
  // The check has repaired `replica-ignore-maxmemory`, so later profiles no longer show that the slave has evicted
  // keys.
  if (profile.hasEvictedAlone) evictedAlone.set(replica, incarnation);
  const hasEvictedAlone = evictedAlone.get(replica) === incarnation;
  profiles.set(replica, { incarnation, profile: { ...profile, hasEvictedAlone }, isCompared: false });
  if (replica === group.master) for (const other of profiles.values()) other.isCompared = false;
}

function alert(
  { context, group, now }: Scope,
  { id, endpoints }: Replica,
  name: 'settingsDiffer' | 'incompleteCopy' | 'clockDiffers' | 'cannotLoadSnapshot',
  text: string | null,
): void {
  const message = text === null ? null : `${id} (${endpoints.client}): ${text}`;
  context.alerts.set(name, aboutServer(group.key, id), message, now);
}

function driftText({ group }: Scope, differences: readonly Difference[], own: ServerProfile): string | null {
  if (differences.length === 0) return null;
  const lines = differences
    .slice(0, DIFFERENCES_PER_ALERT)
    .map(({ message, remedy }) => (remedy === null ? message : `${message}; ${remedy}`));
  if (differences.length > lines.length) lines.push(`${differences.length - lines.length} more differ`);
  if (differences.some(isCarried)) lines.push(`${ALIGN_ADVICE}: ${commandFor(group, 'group align')}`);
  // A setting that is rolled out through the servers' template reaches the slaves first, and copying the master's would undo it.
  const set = differences
    .filter((one) => isCarried(one) && one.code === 'settingDiffers')
    .map(({ what }) => `${what}=${own.settings[what]}`);
  if (set.length > 0)
    lines.push(
      `If this slave has the values that you intend, give them to all servers instead: ${commandFor(group, 'group align', { set })}`,
    );
  return lines.join('. ');
}

/** Compares a slave's settings with the master's, and returns its updated notes. Runs only if one was newly read. */
function compareSettings(scope: Scope, slave: Replica, notes: ServerNotes): ServerNotes {
  const { profiles } = comparisonOf(scope.run);
  const model = profiles.get(scope.master);
  const own = profiles.get(slave.id);
  if (model === undefined || own === undefined || own.isCompared) return notes;
  own.isCompared = true;
  const differences = differencesOf(model.profile, own.profile).filter(({ cost }) => cost !== 'none');
  alert(scope, slave, 'settingsDiffer', driftText(scope, differences, own.profile));
  const drift = worstCost(differences);
  const why = gapOf(model.profile, own.profile)?.slice(0, LIMITS.serverSettingCharacters);
  // Fixing the cause does not bring lost keys back, so a gap in the data lasts until the process restarts.
  const gap = notes.gap ?? (why === undefined ? undefined : { incarnation: own.incarnation, why });
  return { ...notes, drift, gap };
}

/** The server's wall time now, extrapolated from its newest answer. Null if that answer is too old or was too slow. */
function clockOf({ context, group, now }: Scope, replica: ReplicaId) {
  const { answered, reportAtMs } = context.evidenceStore.of({ group: group.key, replica }) ?? {};
  if (answered?.report.traits === undefined) return null;
  const ageMs = now.monotonicMs - answered.atMs;
  const isExact =
    now.monotonicMs - (reportAtMs ?? 0) < group.detectionMs && answered.answerMs < CLOCK_NAMED_MS / 2;
  return isExact ? { timeMs: answered.report.traits.clockMs + ageMs, readAtMs: answered.atMs } : null;
}

function compareClock(scope: Scope, { id }: Replica, noted: ServerNotes['clock']): ServerNotes['clock'] {
  const { clockReadings } = comparisonOf(scope.run);
  const model = clockOf(scope, scope.master);
  const own = clockOf(scope, id);
  if (model === null || own === null) return noted;
  const earlier = clockReadings.get(id) ?? [];
  const atMs = Math.min(model.readAtMs, own.readAtMs);
  if (earlier.at(-1)?.atMs === atMs) return noted;
  const aheadMs = Math.round(own.timeMs - model.timeMs);
  const readings = [...earlier, { atMs, aheadMs }].slice(-CLOCK_READINGS);
  clockReadings.set(id, readings);
  const isNear = (oneMs: number, otherMs: number): boolean => Math.abs(oneMs - otherMs) < CLOCK_NAMED_MS / 2;
  if (readings.filter((reading) => isNear(reading.aheadMs, aheadMs)).length < CLOCK_READINGS) {
    // The probes of a steady slave are seconds apart, and a failover must not come before the confirming readings.
    if (Math.abs(aheadMs - (noted?.aheadMs ?? 0)) >= CLOCK_NAMED_MS)
      scope.context.closeWatch.doubt(scope.group.key, scope.now);
    return noted;
  }
  const aheadOfNodeMs = Math.round(own.timeMs - scope.now.wallMs);
  if (noted !== undefined && isNear(noted.aheadMs, aheadMs) && isNear(noted.aheadOfNodeMs, aheadOfNodeMs))
    return noted;
  return Math.abs(aheadMs) < CLOCK_NAMED_MS ? undefined : { aheadMs, aheadOfNodeMs };
}

type ClockNote = NonNullable<ServerNotes['clock']>;

/**
 * How far the master's clock is ahead of this node's. Of a master and a slave whose clocks differ, the one further from
 * the nodes' time is taken to be wrong.
 */
const masterAheadMs = ({ aheadMs, aheadOfNodeMs }: ClockNote): number => aheadOfNodeMs - aheadMs;
const isMasterOdd = (clock: ClockNote): boolean =>
  Math.abs(masterAheadMs(clock)) > Math.abs(clock.aheadOfNodeMs);

function slaveClockText({ master }: Scope, clock: ServerNotes['clock']): string | null {
  if (clock === undefined || isMasterOdd(clock)) return null;
  const bar = clock.aheadMs >= CLOCK_BARRED_MS ? ' It is not promoted while it holds keys that expire.' : '';
  return `${clockText(clock.aheadMs)}.${bar} Synchronise the clocks of its host and of ${master}'s.`;
}

function masterClockText({ group, run }: Scope): string | null {
  const clocks = group.replicas
    .flatMap(({ id }) => comparisonOf(run).notes.get(id)?.clock ?? [])
    .filter(isMasterOdd);
  if (clocks[0] === undefined) return null;
  const aheadMs = masterAheadMs(clocks[0]);
  const bar = clocks.some((clock) => clock.aheadMs >= CLOCK_BARRED_MS)
    ? ' Slaves with a later time are not promoted while they hold keys that expire.'
    : '';
  return `the master's clock is ${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} the nodes' time, and differs from that of ${counted(clocks.length, 'slave')}.${bar} Synchronise the clock of its host.`;
}

/**
 * Why a slave cannot load the master's snapshot, or null. Also null for a member that shares the master's replication
 * id, as a partial resync may be enough for it.
 */
function snapshotText({ context, group, master, now }: Scope, { id }: Replica): string | null {
  const model = context.freshReport(group, master, now);
  const own = context.freshReport(group, id, now);
  if (model?.traits === undefined || own?.traits === undefined || own.follows?.linkUp === true) return null;
  const isMember = activeSyncSet(group)?.members.some(({ replica }) => replica === id) === true;
  const isOfStream = own.lineage === model.lineage || own.lineage === model.secondLineage;
  if ((isMember && isOfStream) || canLoad(own.traits.version, model.traits.version)) return null;
  const found = versionText(own.traits.version);
  const needed = versionText(model.traits.version);
  return `its version, ${found}, cannot load the snapshot of master ${master}, so no full resync succeeds. Restart it as ${needed}.`;
}

function slaveNotes(scope: Scope, slave: Replica, before: ServerNotes): ServerNotes {
  const report = scope.context.freshReport(scope.group, slave.id, scope.now);
  const isRestarted = report !== null && report.incarnation !== before.gap?.incarnation;
  return compareSettings(scope, slave, {
    ...before,
    isHidden:
      report?.role === 'slave' && report.traits !== undefined ? report.traits.isHidden : before.isHidden,
    gap: isRestarted ? undefined : before.gap,
    clock: compareClock(scope, slave, before.clock),
  });
}

function compareServer(scope: Scope, replica: Replica): ServerNotes {
  const { notes: seen } = comparisonOf(scope.run);
  const before = seen.get(replica.id) ?? replica.notes ?? {};
  const isMaster = replica.id === scope.master;
  const notes = isMaster ? { isHidden: before.isHidden } : slaveNotes(scope, replica, before);
  seen.set(replica.id, notes);
  if (isMaster) recordInheritedDifferences(scope, replica.id);
  const gap = notes.gap && `${notes.gap.why}. It will not be promoted. Fix the cause, and ${START_EMPTY}.`;
  alert(scope, replica, 'incompleteCopy', gap ?? null);
  if (!isMaster) alert(scope, replica, 'clockDiffers', slaveClockText(scope, notes.clock));
  alert(scope, replica, 'cannotLoadSnapshot', isMaster ? null : snapshotText(scope, replica));
  return notes;
}

const areSame = (one: ServerNotes, other: ServerNotes): boolean =>
  one.isHidden === other.isHidden &&
  one.drift === other.drift &&
  one.gap?.incarnation === other.gap?.incarnation &&
  one.clock?.aheadMs === other.clock?.aheadMs &&
  one.clock?.aheadOfNodeMs === other.clock?.aheadOfNodeMs;

/** Forgets the settings read from servers that have since been promoted or restarted, as they may have changed. */
function forgetOutdated({ context, group, run, master }: Scope): void {
  const comparison = comparisonOf(run);
  if (comparison.epoch !== group.epoch) {
    comparison.epoch = group.epoch;
    comparison.clockReadings.clear();
    checkAgain(run, master);
  }
  for (const [id, { incarnation }] of comparison.profiles)
    if (context.seenIncarnation(group.key, id) !== incarnation) checkAgain(run, id);
}

export function proposeDriftNotes(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const comparison = comparisonOf(run);
  if (group.kind !== 'redis' || group.master === null || now.monotonicMs < comparison.dueMs) return;
  comparison.dueMs = now.monotonicMs + COMPARE_EVERY_MS;
  const scope = { context, group, run, master: group.master, now };
  forgetOutdated(scope);
  const servers = group.replicas.flatMap((replica) => {
    const notes = compareServer(scope, replica);
    if (areSame(notes, replica.notes ?? {})) return [];
    const present = Object.entries(notes).filter(([, value]) => value !== undefined);
    return [{ replica: replica.id, notes: Object.fromEntries(present) }];
  });
  const master = group.replicas.find(({ id }) => id === group.master);
  if (master !== undefined) alert(scope, master, 'clockDiffers', masterClockText(scope));
  const profile = comparison.profiles.get(group.master)?.profile;
  watchLostUsers(context, group, run, profile, now);
  const settings = profile?.settings;
  const memoryLimit = settings === undefined ? null : memoryLimitIn(settings);
  const isLimitNew =
    memoryLimit !== null && settingsText(memoryLimit) !== settingsText(group.memoryLimit ?? {});
  if (servers.length === 0 && !isLimitNew) comparison.noteDueMs = 0;
  else if (now.monotonicMs >= comparison.noteDueMs) {
    comparison.noteDueMs = now.monotonicMs + NOTE_AGAIN_MS;
    // Not through `context.propose`: a failover must not wait for a note.
    const command = { type: 'group.noteServers', key: group.key, memoryLimit, servers } as const;
    context.emit({ kind: 'propose', command, requester: null });
  }
}

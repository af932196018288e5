/**
 * The periodic check of the settings and users that lossless failover depends on (`src/redis/actions/check.ts`).
 * Servers are checked one at a time, and only while the group has nothing more urgent to do. A finding raises an alert
 * until a later check no longer sees it. Repairs are recorded in the epoch's history.
 *
 * Two findings are changes since this leader's first check of a process, so earlier ones go unnoticed: a configuration
 * file that somebody else has rewritten, and a new administrator. pollux repairs such a file only on a slave, where
 * that is safe.
 */

import { aboutGroup } from '../../alerts/subject.ts';
import type { Observation } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { Incarnation, ReplicaId } from '../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { ControlAction, ServerCheck, SettingDeviation } from '../../promotion/control.ts';
import { OWN_ACCOUNTS, withOlderFiles } from '../../state/groups/accounts.ts';
import { progressOf, recordOf } from '../../state/groups/user-record.ts';
import { activeSyncSet, findReplica, masterOf } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { nextFileToAlign, profileChecked, withAlignment } from './alignment/drift.ts';
import { addStep, recordOfFailover } from './detection/records.ts';
import { followsNow } from './move-readiness.ts';
import { type ServerWatch, serverWatchesOf } from './server-watches.ts';
import { usersChecked, usersRunOf, watchUsers } from './users-watch.ts';

/** The shortest interval between two checks of one server. */
const LOOK_EVERY_MS = 10_000;
/**
 * A check costs as much as dozens of probes. So beyond this many groups, each further one lengthens the interval. A master's
 * grows more slowly, because a failover carries over the settings and users of its last check.
 */
const LONGER_LOOKS_FROM_GROUPS = 10;
const LONGER_LOOKS = {
  ofMaster: { msPerGroup: 1_000, longestMs: 600_000 },
  ofSlave: { msPerGroup: 6_000, longestMs: 1_800_000 },
} as const;
/**
 * In a large tier, a check that installs nothing counts several times towards `checksPerSecond`. A new leader's first
 * checks would otherwise take much of its thread for minutes.
 */
const PLAIN_CHECK_WEIGHT = 3;
/** The pause after a failure to write a file. Each further failure doubles it. */
const FILE_RETRY_MS = { first: 20_000, longest: 640_000 } as const;
/** The pause between two slaves' file rewrites. By then, probes show whether the first follows its master again. */
const NEXT_FILE_AFTER_MS = 500;
/** The wait before the first check in a new epoch. By then the slaves have attached to the new master. */
const FIRST_LOOK_AFTER_MS = 1_000;

type Check = Extract<ControlAction, { kind: 'check' }>;

/**
 * Whether a planned move is open, or writers wait for the slaves of a new epoch to attach. No check begins then,
 * because a check takes a dozen round trips, and later actions on the server queue behind it.
 */
function areWritersWaiting(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  if (run.move !== null) return true;
  if (now.monotonicMs - run.phaseSinceMs >= FIRST_LOOK_AFTER_MS) return false;
  const master = masterOf(group);
  return (activeSyncSet(group)?.members ?? []).some(({ replica }) => {
    const report = context.freshReport(group, replica, now);
    return master === null || report === null || !followsNow(report, master);
  });
}

function checkIntervalMs(context: Context, isMaster: boolean): number {
  const { msPerGroup, longestMs } = LONGER_LOOKS[isMaster ? 'ofMaster' : 'ofSlave'];
  const furtherGroups = Math.max(0, context.state().groups.size - LONGER_LOOKS_FROM_GROUPS);
  return Math.min(longestMs, LOOK_EVERY_MS + msPerGroup * furtherGroups);
}

/** Brings a server's next check forward if a probe shows that a setting or user was changed since the last one. */
export function noticeChanges(context: Context, { ref, outcome }: Observation): void {
  if (outcome.kind !== 'answered' || outcome.report.changeCount === undefined) return;
  const run = context.runs.get(ref.group);
  const watch = run && serverWatchesOf(run).get(ref.replica);
  if (watch?.changeCount !== undefined && watch.changeCount !== outcome.report.changeCount)
    watch.dueMs = Math.min(watch.dueMs, watch.recheckMs);
}

/** Checks the next server of the group that is due, if any. */
export function watchServers(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (group.kind !== 'redis' || run.granted === null) return;
  const members = activeSyncSet(group)?.members ?? [];
  const usersRevision = group.users?.revision ?? 0;
  watchUsers(context, group, run, now);
  if (areWritersWaiting(context, group, run, now)) return;
  const outdated = nextFileToRenew(context, group, run, now) ?? nextFileToAlign(context, group, run, now);
  for (const id of [group.master, ...members.map(({ replica }) => replica)]) {
    const incarnation = id === null ? null : context.seenIncarnation(group.key, id);
    if (id === null || incarnation === null) continue;
    const watch = watchOf(run, id, incarnation);
    const renewsFile = id === outdated;
    // A check also installs the group's users in memory, so a change of them makes all checks due.
    const isAsked = watch.askedUsersRevision === usersRevision;
    if (now.monotonicMs < watch.dueMs && isAsked && !renewsFile) continue;
    // A new leader finds all checks due at once. One that a probe has asked for does not wait for them.
    if (watch.dueMs !== 0 && !context.checks.hasRoom(now)) return;
    const check = withAlignment(group, id, checkOf(group, run, id, watch, now));
    if (!context.control(group, run, id, renewsFile ? { ...check, writeFile: true } : check, now)) continue;
    const isPlain = isAsked && !renewsFile && context.state().groups.size > LIMITS.groupsOfSmallTier;
    context.checks.count(isPlain ? PLAIN_CHECK_WEIGHT : 1);
    watch.askedUsersRevision = usersRevision;
    // A check that installs users is repeated soon, because it may fail, and with many groups the next regular one is
    // minutes away.
    const bringsUsers = progressOf(recordOf(group), id).revision < usersRevision;
    watch.recheckMs = now.monotonicMs + LOOK_EVERY_MS;
    watch.dueMs = bringsUsers
      ? watch.recheckMs
      : now.monotonicMs + checkIntervalMs(context, id === group.master);
    return;
  }
}

/**
 * The next slave whose file needs new accounts or users. A slave detaches from its master to write its file. So the
 * master must already accept the new password, and all members must be linked.
 */
function nextFileToRenew(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): ReplicaId | null {
  const older = withOlderFiles(group)
    .map(({ id }) => id)
    .concat(usersRunOf(run).unsaved)
    .filter((id) => id !== group.master);
  if (older.length === 0 || group.master === null) return null;
  // Every check installs the current accounts in memory.
  const isRenewed = (id: ReplicaId): boolean => (serverWatchesOf(run).get(id)?.first ?? null) !== null;
  const members = (activeSyncSet(group)?.members ?? []).map(({ replica }) => replica);
  const areLinked = members.every((id) => context.freshReport(group, id, now)?.follows?.linkUp === true);
  if (!areLinked || !isRenewed(group.master)) return null;
  const isDue = (id: ReplicaId): boolean => now.monotonicMs >= (serverWatchesOf(run).get(id)?.fileDueMs ?? 0);
  return older.find((id) => members.includes(id) && isRenewed(id) && isDue(id)) ?? null;
}

function watchOf(run: GroupRun, id: ReplicaId, incarnation: Incarnation): ServerWatch {
  const known = serverWatchesOf(run).get(id);
  if (known?.incarnation === incarnation) return known;
  const dueMs = Math.max(
    Math.min(known?.dueMs ?? 0, known?.recheckMs ?? 0),
    run.phaseSinceMs + FIRST_LOOK_AFTER_MS,
  );
  const fresh: ServerWatch = {
    dueMs,
    incarnation,
    first: null,
    isFileSuspect: false,
    recheckMs: dueMs,
    askedUsersRevision: 0,
    fileFailures: 0,
    fileDueMs: 0,
    findings: [],
  };
  serverWatchesOf(run).set(id, fresh);
  return fresh;
}

function checkOf(group: BrokerGroup, run: GroupRun, id: ReplicaId, watch: ServerWatch, now: Instant): Check {
  const { granted } = run;
  const expectedIncarnation = watch.incarnation;
  if (id !== group.master || granted === null)
    return {
      kind: 'check',
      expectedIncarnation,
      master: null,
      writeFile: watch.isFileSuspect && now.monotonicMs >= watch.fileDueMs,
    };
  const producer = { syncSetVersion: granted.version, timeFence: granted.timeFence };
  const master = { members: granted.inbound, producer };
  return { kind: 'check', expectedIncarnation, master, writeFile: false };
}

/**
 * Records an attempt to write a slave's file. Even a failed attempt detaches the slave from its master and drops its
 * grants, so failures back off exponentially.
 */
function fileAttempted(
  run: GroupRun,
  replica: ReplicaId,
  { expectedIncarnation, writeFile }: Check,
  isWritten: boolean,
  now: Instant,
): void {
  const watch = serverWatchesOf(run).get(replica);
  if (!writeFile || watch?.incarnation !== expectedIncarnation) return;
  run.chainGrants.delete(replica);
  watch.fileFailures = isWritten ? 0 : watch.fileFailures + 1;
  const waitMs = isWritten ? 0 : pauseMs(FILE_RETRY_MS, watch.fileFailures);
  watch.fileDueMs = now.monotonicMs + waitMs;
  for (const one of serverWatchesOf(run).values())
    one.fileDueMs = Math.max(one.fileDueMs, now.monotonicMs + NEXT_FILE_AFTER_MS);
}

/** Repeats a failed check at the shortest interval, because with many groups the next regular one is minutes away. */
export function checkFailed(run: GroupRun, replica: ReplicaId, action: Check, now: Instant): void {
  fileAttempted(run, replica, action, false, now);
  const watch = serverWatchesOf(run).get(replica);
  if (watch !== undefined) watch.dueMs = Math.min(watch.dueMs, watch.recheckMs);
}

/** Handles the result of a check. It is ignored if the server has restarted since. */
export function serverChecked(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  replica: ReplicaId,
  action: Check,
  check: ServerCheck,
  now: Instant,
): void {
  const watch = serverWatchesOf(run).get(replica);
  if (watch?.incarnation !== action.expectedIncarnation) return;
  fileAttempted(run, replica, action, check.fileWritten, now);
  const isOlder = withOlderFiles(group).some(({ id }) => id === replica);
  // If another command is pending, this note is skipped, and the file is written once more later.
  if (check.fileWritten && isOlder && !context.awaitsProposal(run, now))
    context.propose(run, { type: 'group.noteAccounts', key: group.key, replica, version: OWN_ACCOUNTS }, now);
  profileChecked({ context, group, run, now }, replica, action, check);
  usersChecked(run, replica, action.expectedIncarnation, check);
  const isRepaired = check.fileWritten && watch.isFileSuspect;
  const { administrators, fileWrites } = check;
  // A count below the baseline means that somebody has reset the server's statistics.
  if (watch.first === null || check.fileWritten || fileWrites < watch.first.fileWrites)
    watch.first = { administrators: watch.first?.administrators ?? administrators, fileWrites };
  watch.isFileSuspect = fileWrites > watch.first.fileWrites;
  const known = watch.first.administrators;
  const newOnes = administrators.filter((name) => !known.includes(name));
  watch.findings = [
    ...check.findings,
    ...(isRepaired ? [fileRepaired] : []),
    ...(watch.isFileSuspect ? [fileFinding(group, replica)] : []),
    ...newOnes.map(administratorFinding),
  ];
  show(context, group, run, now);
  // Only the next check can clear the alert.
  if (watch.findings.length > 0) watch.dueMs = Math.min(watch.dueMs, watch.recheckMs);
  watch.changeCount = check.changeCount;
  for (const finding of watch.findings) {
    if (!finding.mended) continue;
    const line = { step: 'putRight', detail: lineOf(group, replica, finding), measuredLossBytes: null };
    // Each distinct line is added once, so a setting that keeps being changed back cannot fill the record.
    addStep(context, recordOfFailover(context, group), line, now, 'line');
  }
}

const fileRepaired: SettingDeviation = {
  what: 'configuration file',
  expected: 'written by pollux alone',
  found: 'written by somebody else',
  mended: true,
  advice: 'find out who ran CONFIG REWRITE or ACL SAVE',
};

/**
 * The finding that somebody else has rewritten a server's file. pollux cannot repair the file of a running master,
 * because rewriting it would remove the `replicaof` line which makes the server boot fenced.
 */
const fileFinding = (group: BrokerGroup, replica: ReplicaId): SettingDeviation => ({
  ...fileRepaired,
  found: 'written by somebody else, so that it may not boot fenced any more',
  mended: false,
  advice:
    replica === group.master
      ? `do not restart it; pollux repairs its file once it is a slave: ${commandFor(group, 'group switchover')}`
      : 'do not restart it until pollux has repaired its file',
});

const administratorFinding = (name: string): SettingDeviation => ({
  what: `user ${name}`,
  expected: 'no further administrator',
  found: 'a new administrator',
  mended: false,
  advice: `if you did not intend that: ACL DELUSER ${name}`,
});

function lineOf(group: BrokerGroup, replica: ReplicaId, finding: SettingDeviation): string {
  const address = findReplica(group, replica)?.endpoints.client ?? '';
  const { what, expected, found, mended, advice } = finding;
  return `${replica} (${address}): ${what} is ${found}, expected ${expected}; ${mended ? 'put right; ' : ''}${advice}`;
}

function show(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const lines = [...serverWatchesOf(run)].flatMap(([replica, { findings }]) =>
    findings.map((finding) => lineOf(group, replica, finding)),
  );
  context.alerts.set(
    'serverAltered',
    aboutGroup(group.key),
    lines.length === 0 ? null : lines.join('. '),
    now,
  );
}

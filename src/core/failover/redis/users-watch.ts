/**
 * Keeps a group's record of ACL users, in the replicated state, in step with its servers. The checks of
 * `settings-watch.ts` install the record on each server and report the server's users. From those reports the leader
 * copies changes that were made by hand into the record ("learns" them), commits which revision each server has, and
 * expires former passwords.
 *
 * A change is learnt only once the master and all members have it. No failover or planned move waits for these
 * commands.
 */

import { aboutGroup } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { featureState } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { GroupPlan } from '../../leader/requests.ts';
import type { Incarnation, ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { ServerCheck } from '../../promotion/control.ts';
import type { Command } from '../../state/command.ts';
import { checkCommand } from '../../state/command-codec.ts';
import {
  areSamePasswords,
  firstRecord,
  isSameUser,
  NO_USER,
  progressOf,
  recordOf,
  type ServerUser,
  type UserRecord,
  userNamed,
} from '../../state/groups/user-record.ts';
import { activeSyncSet } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { serverWatchesOf } from './server-watches.ts';

/** A command that is not applied within this time is proposed again. */
const PROPOSE_AGAIN_MS = 2_000;
/**
 * If a change of users is still not in the record after `attempts` proposals, the replicated state is assumed to be
 * full, and the next proposal waits for `againAfterRefusalMs`.
 */
const LEARNING = { attempts: 3, againAfterRefusalMs: 600_000 } as const;
/**
 * The time for which an old password stays valid is counted down in committed steps. A change of leader prolongs it by
 * one step at most.
 */
const COUNTDOWN = { steps: 16, shortestStepMs: 1_000, longestStepMs: 600_000 } as const;

/** The result of the last check of one server process. */
type UsersLook = {
  readonly replica: ReplicaId;
  readonly incarnation: Incarnation;
  /**
   * The revision of the user record that the server has in memory, and the one that this leader had written into its
   * file.
   */
  readonly revision: number;
  readonly fileRevision: number;
  /** Null if the server has more users than pollux can record. */
  readonly users: readonly ServerUser[] | null;
  /** The server's users have changed since this leader first checked it, or last had its file written. */
  readonly isUnsaved: boolean;
  /** Another server's users have changed since this check, so this server's may have changed too. */
  isStale: boolean;
  /** The server has just restarted, and may have lost a change that the record does not have yet. */
  isJustRestarted: boolean;
};

type UsersRun = {
  readonly looks: Map<ReplicaId, UsersLook>;
  /** When former passwords end, by user. */
  readonly countdowns: Map<string, { readonly passwordsRevision: number; readonly endsMs: number }>;
  /** The record that the fields below belong to. */
  record: UserRecord | undefined;
  dueMs: number;
  proposedUntilMs: number;
  /**
   * How often the leader has proposed to add the servers' changes to the record, and when it may try again after a
   * refusal.
   */
  learning: { readonly attempts: number; readonly againMs: number };
  /** The slaves whose configuration files lack a change of users. */
  unsaved: readonly ReplicaId[];
};

export const usersRunOf = featureState<UsersRun>({
  create: () => ({
    looks: new Map(),
    countdowns: new Map(),
    record: undefined,
    dueMs: 0,
    proposedUntilMs: 0,
    learning: { attempts: 0, againMs: 0 },
    unsaved: [],
  }),
  forgetReplica: ({ looks }, id) => looks.delete(id),
});

/**
 * Adds the first master's ACL users to the command that adopts a group, so that even a change before the first periodic
 * check is noticed.
 */
export function withFirstUsers({ servers, master }: GroupPlan, command: Command): Command {
  const users = servers.find(({ replica }) => replica === master)?.inspection?.profile?.users;
  const isAdoption = command.type === 'group.add' || command.type === 'group.take';
  if (!isAdoption || !users) return command;
  const withUsers = { ...command, users: firstRecord(users) };
  return checkCommand(withUsers).ok ? withUsers : command;
}

const areSameUsers = (one: UsersLook['users'], other: UsersLook['users']): boolean =>
  one === null || other === null
    ? one === other
    : one.length === other.length && one.every((user) => isSameUser(user, userNamed(other, user.name)));

/** Records the users that a check has found. After a change on one server, the others are checked at once. */
export function usersChecked(
  run: GroupRun,
  replica: ReplicaId,
  incarnation: Incarnation,
  check: ServerCheck,
): void {
  const { usersRevision: revision, fileWritten } = check;
  if (revision === undefined) return;
  const users = check.profile?.users ?? null;
  const { looks } = usersRunOf(run);
  const last = looks.get(replica);
  const before = last?.incarnation === incarnation ? last : undefined;
  const hasChanged = before !== undefined && !areSameUsers(before.users, users);
  const hasRestarted = last !== before;
  if (hasRestarted || (hasChanged && before.revision === revision)) {
    for (const other of looks.values()) {
      const watch = serverWatchesOf(run).get(other.replica);
      if (other.replica === replica || watch === undefined) continue;
      other.isStale = true;
      watch.dueMs = 0;
    }
  }
  looks.set(replica, {
    replica,
    incarnation,
    revision,
    users,
    fileRevision: fileWritten ? revision : (before?.fileRevision ?? 0),
    isUnsaved: !fileWritten && (hasChanged || before?.isUnsaved === true),
    isStale: false,
    isJustRestarted: before?.isJustRestarted ?? hasRestarted,
  });
  usersRunOf(run).dueMs = 0;
  usersRunOf(run).unsaved = [];
}

/**
 * The newest checks of the master and all members, the master's first. Null while one of them is missing or out of
 * date.
 */
function currentLooks(
  context: Context,
  group: BrokerGroup,
  { looks }: UsersRun,
): readonly UsersLook[] | null {
  const ids = [group.master, ...(activeSyncSet(group)?.members ?? []).map(({ replica }) => replica)];
  const current = ids
    .flatMap((id) => (id === null ? [] : (looks.get(id) ?? [])))
    .filter(({ isStale, revision }) => !isStale && revision === recordOf(group).revision)
    .filter(({ replica, incarnation }) => incarnation === context.seenIncarnation(group.key, replica));
  return current.length === ids.length ? current : null;
}

/**
 * The users that differ from the record in the same way on all these servers. Rights and passwords are compared
 * separately.
 */
function agreedChanges(
  record: UserRecord,
  servers: readonly (readonly ServerUser[])[],
): readonly ServerUser[] {
  const [master = []] = servers;
  const names = new Set([...record.users, ...master].map(({ name }) => name));
  return [...names].flatMap((name) => {
    const known = userNamed(record.users, name);
    const found = userNamed(master, name);
    const all = servers.map((users) => userNamed(users, name));
    const agreeOnRights = all.every(({ rights }) => rights === found.rights);
    const agreeOnPasswords = all.every(({ passwords }) => areSamePasswords(passwords, found.passwords));
    const isMadeOrDeleted = known.rights === NO_USER || found.rights === NO_USER;
    if (isMadeOrDeleted && !(agreeOnRights && agreeOnPasswords)) return [];
    const { rules, rights } = agreeOnRights ? found : known;
    const agreed = { name, rules, rights, passwords: (agreeOnPasswords ? found : known).passwords };
    return isSameUser(agreed, known) ? [] : [agreed];
  });
}

const foundAt = (group: BrokerGroup, { wallMs }: Instant) => ({
  key: group.key,
  expectedRevision: recordOf(group).revision,
  wallMs,
});

function learnCommand(group: BrokerGroup, looks: readonly UsersLook[], now: Instant): Command | null {
  if (looks.some(({ users }) => users === null)) return null;
  const record = recordOf(group);
  const recorded = record.users.filter(({ rights }) => rights !== NO_USER);
  const witnesses = looks.filter(
    ({ replica, isJustRestarted, users }) =>
      replica === group.master || !isJustRestarted || !areSameUsers(users, recorded),
  );
  const users = agreedChanges(
    record,
    witnesses.map((look) => look.users ?? []),
  );
  const servers = witnesses.map(({ replica, incarnation }) => ({ replica, incarnation }));
  return users.length === 0 ? null : { type: 'group.learnUsers', ...foundAt(group, now), users, servers };
}

function progressCommand(group: BrokerGroup, { looks }: UsersRun, now: Instant): Command | null {
  const record = recordOf(group);
  const servers = [...looks.values()].flatMap(({ replica, incarnation, revision, fileRevision }) => {
    const noted = progressOf(record, replica);
    const isNoted =
      noted.incarnation === incarnation && noted.revision === revision && noted.fileRevision >= fileRevision;
    if (isNoted || revision === 0 || revision !== record.revision) return [];
    return [{ replica, incarnation, revision, fileRevision: Math.max(fileRevision, noted.fileRevision) }];
  });
  return servers.length === 0
    ? null
    : { type: 'group.noteUsers', ...foundAt(group, now), servers, overlaps: [] };
}

/**
 * Counts down the time in which both an old and a new password are valid. The countdown starts when the master accepts
 * the new password, because no application can switch earlier.
 */
function countdownCommand(group: BrokerGroup, { countdowns }: UsersRun, now: Instant): Command | null {
  const record = recordOf(group);
  const masterRevision = group.master === null ? 0 : progressOf(record, group.master).revision;
  for (const { name: user, change, passwordsRevision } of record.users) {
    const overlap = change?.overlap ?? null;
    if (countdowns.get(user)?.passwordsRevision !== passwordsRevision) countdowns.delete(user);
    if (overlap === null || masterRevision < passwordsRevision) continue;
    const endsMs = countdowns.get(user)?.endsMs ?? now.monotonicMs + overlap.leftMs;
    countdowns.set(user, { passwordsRevision, endsMs });
    const leftMs = Math.ceil(endsMs - now.monotonicMs);
    if (leftMs <= 0) return { type: 'group.finishPassword', ...foundAt(group, now), user, by: 'pollux' };
    const stepMs = Math.min(
      COUNTDOWN.longestStepMs,
      Math.max(COUNTDOWN.shortestStepMs, overlap.totalMs / COUNTDOWN.steps),
    );
    if (overlap.leftMs - leftMs >= stepMs)
      return { type: 'group.noteUsers', ...foundAt(group, now), servers: [], overlaps: [{ user, leftMs }] };
  }
  return null;
}

/**
 * The slaves whose files lack their current ACL users. A change that was made by hand counts only once all these
 * servers have the same users.
 */
function unsavedSlaves(record: UserRecord, [master, ...slaves]: readonly UsersLook[]): readonly ReplicaId[] {
  const areAlike = slaves.every(({ users }) => areSameUsers(users, master?.users ?? null));
  const lacks = ({ replica, isUnsaved }: UsersLook): boolean =>
    progressOf(record, replica).fileRevision < record.revision || (isUnsaved && areAlike);
  return slaves.filter(lacks).map(({ replica }) => replica);
}

const NOT_KEPT =
  `pollux cannot keep the ACL users of this group, so a restart may undo changes made by hand. It keeps at most ${LIMITS.usersPerGroup} ` +
  `users and ${LIMITS.usersBytes} bytes a group, within groupBytes of the tier. Delete unused users (ACL DELUSER), or release unused groups`;

/**
 * The command that copies the next change of users from the servers into the record. If there is none, this notes which
 * slaves' files need rewriting, and returns null.
 */
function compareWithRecord(
  context: Context,
  group: BrokerGroup,
  run: UsersRun,
  now: Instant,
): Command | null {
  const looks = currentLooks(context, group, run);
  if (looks === null) return null;
  const command = learnCommand(group, looks, now);
  if (command === null) run.learning = { attempts: 0, againMs: 0 };
  const { attempts, againMs } = run.learning;
  const isRefused = attempts >= LEARNING.attempts;
  const isKept = !isRefused && looks.every(({ users }) => users !== null);
  context.alerts.set('usersNotKept', aboutGroup(group.key), isKept ? null : NOT_KEPT, now);
  if (command !== null && (!isRefused || now.monotonicMs >= againMs)) {
    run.learning = { attempts: attempts + 1, againMs: now.monotonicMs + LEARNING.againAfterRefusalMs };
    return command;
  }
  for (const look of looks) look.isJustRestarted = false;
  run.unsaved = unsavedSlaves(recordOf(group), looks);
  return null;
}

/**
 * Proposes the next command, if any. It does work only after a check, after a change of the record, or during a
 * countdown.
 */
export function watchUsers(context: Context, group: BrokerGroup, groupRun: GroupRun, now: Instant): void {
  const run = usersRunOf(groupRun);
  if (run.record === group.users && now.monotonicMs < Math.max(run.dueMs, run.proposedUntilMs)) return;
  if (run.record?.revision !== group.users?.revision) run.learning = { attempts: 0, againMs: 0 };
  run.record = group.users;
  run.unsaved = [];
  const command =
    countdownCommand(group, run, now) ??
    progressCommand(group, run, now) ??
    compareWithRecord(context, group, run, now);
  const isIdle = command === null && run.countdowns.size === 0;
  run.dueMs = isIdle ? Number.POSITIVE_INFINITY : now.monotonicMs + COUNTDOWN.shortestStepMs;
  run.proposedUntilMs = command === null ? 0 : now.monotonicMs + PROPOSE_AGAIN_MS;
  // The command's size depends on the servers' users, and a command that is too large for the log would crash the
  // leader.
  if (command !== null && checkCommand(command).ok)
    context.emit({ kind: 'propose', command, requester: null });
}

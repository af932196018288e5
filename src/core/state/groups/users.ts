/**
 * The commands that update a group's record of ACL users, for operators' password changes and for what the leader
 * finds on the servers.
 */

import { z } from 'zod';
import { commandFor } from '../../primitives/command-line.ts';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import {
  type BrokerGroup,
  type MetadataState,
  type MutableMetadata,
  replicaIncarnationSchema,
} from '../state.ts';
import { countSchema, groupKeySchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { withChangedPassword } from './access-state.ts';
import { refuseStale, refuseWatchOnly, requireGroup } from './group-changes.ts';
import { NOTE_LOST_USERS } from './lost-users.ts';
import {
  addPasswords,
  areSamePasswords,
  asFirstRecorded,
  NO_USER,
  progressOf,
  type RecordedUser,
  recordOf,
  type ServerUser,
  sealedPasswordSchema,
  serverUsersSchema,
  type UserProgress,
  type UserRecord,
  userNamed,
  userProgressSchema,
} from './user-record.ts';

type Author = { readonly by: string; readonly wallMs: number };

/**
 * Appends to a user's bounded list of former rights or passwords. The first one is always kept, because
 * configuration management may restore the file from before the adoption.
 */
const remember = <Value>(former: readonly Value[], value: Value): readonly Value[] =>
  former.length < LIMITS.formerValuesPerUser ? [...former, value] : [...former.toSpliced(1, 1), value];

const withPasswords = (user: RecordedUser, passwords: readonly string[], revision: number): RecordedUser => ({
  ...user,
  passwords,
  passwordsRevision: revision,
  formerPasswords: areSamePasswords(user.passwords, passwords)
    ? user.formerPasswords
    : remember(user.formerPasswords, user.passwords),
});

const withProgress = (record: UserRecord, servers: readonly UserProgress[]): UserRecord => ({
  ...record,
  servers: [
    ...record.servers.filter((one) => !servers.some(({ replica }) => replica === one.replica)),
    ...servers,
  ],
});

/** The next revision of the record. Where it is full, the users that were deleted first are forgotten. */
function revised(record: UserRecord, changed: readonly RecordedUser[]): UserRecord {
  const users = [...record.users.filter((one) => !changed.some(({ name }) => name === one.name)), ...changed];
  const forgotten = users.filter(({ rights }) => rights === NO_USER).slice(0, -LIMITS.deletedUsersPerGroup);
  return {
    ...record,
    revision: record.revision + 1,
    users: users.filter((user) => !forgotten.includes(user)),
  };
}

function keep(
  store: MutableMetadata,
  group: BrokerGroup,
  users: UserRecord,
  { by, wallMs }: Author,
  detail: string,
): Result<null> {
  store.groups.set(group.key, { ...group, users });
  // A group's first record of users is not a change, and is left out of the history: thousands of groups
  // would fill it.
  if (group.users !== undefined)
    addChange(store, { scope: { kind: 'group', group: group.key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

function requireRevision(state: MetadataState, key: GroupKey, expected: number | null): Result<BrokerGroup> {
  const found = requireGroup(state, key);
  if (!found.ok) return found;
  const { revision } = recordOf(found.value);
  return expected === null || expected === revision
    ? found
    : refuseStale(found.value, `users of revision ${expected}`, `revision ${revision}`);
}

function requireUser(group: BrokerGroup, name: string): Result<RecordedUser> {
  if (group.watchOnly) return refuseWatchOnly(group);
  if (group.kind !== 'redis')
    return refused('invalidRequest', `${group.key} is not a group of Redis servers.`);
  if (group.users === undefined) {
    const show = commandFor(group, 'group show');
    return refused(
      'notActive',
      `The users of ${group.key} have not been read yet. Try again once \`${show}\` shows it active and without alerts.`,
    );
  }
  const users = group.users.users.filter(({ rights }) => rights !== NO_USER);
  const user = users.find((one) => one.name === name);
  if (user !== undefined) return accepted(user);
  return refused(
    'invalidRequest',
    `The servers of ${group.key} have no such user in common. A new user counts about ten seconds after all of them have it; \`${commandFor(group, 'group align')}\` copies it from the master.`,
    { field: 'user', expected: users.map((one) => one.name).join(', ') },
  );
}

const orderShape = { key: groupKeySchema, user: textSchema, by: textSchema, wallMs: wallMsSchema };

/**
 * Gives a user a new password. All its other passwords expire after `keepOldMs`, including those of an
 * unfinished change.
 */
const changePasswordSchema = z.strictObject({
  type: z.literal('group.changePassword'),
  ...orderShape,
  password: sealedPasswordSchema,
  keepOldMs: countSchema,
});

function changePassword(
  store: MutableMetadata,
  command: Replicated<typeof changePasswordSchema>,
): Result<null> {
  const group = requireGroup(store, command.key);
  if (!group.ok) return group;
  const user = requireUser(group.value, command.user);
  if (!user.ok) return user;
  const { password, keepOldMs, wallMs } = command;
  const record = recordOf(group.value);
  const overlap = keepOldMs === 0 ? null : { totalMs: keepOldMs, leftMs: keepOldMs, notedWallMs: wallMs };
  const passwords = addPasswords(overlap === null ? [] : user.value.passwords, [password.hash]);
  if (passwords.length > LIMITS.passwordsPerUser) {
    const finish = commandFor(group.value, 'group password finish');
    return refused(
      'limitReached',
      `A user has at most ${LIMITS.passwordsPerUser} passwords. End the former ones first: ${finish}`,
    );
  }
  const changed = {
    ...withPasswords(user.value, passwords, record.revision + 1),
    change: { password, overlap },
  };
  const detail = `user ${changed.name} gets a new password; the former ones end after ${keepOldMs / 1_000} s`;
  const { access } = group.value;
  const login = access && { access: withChangedPassword(access, changed.name, password.text) };
  return keep(store, { ...group.value, ...login }, revised(record, [changed]), command, detail);
}

/**
 * Expires a user's former passwords. When their time has run out, the leader sends this with `expectedRevision`, so
 * that it cannot affect a newer password change. An operator's request has null there.
 */
const finishPasswordSchema = z.strictObject({
  type: z.literal('group.finishPassword'),
  ...orderShape,
  expectedRevision: countSchema.nullable(),
});

function finishPassword(
  store: MutableMetadata,
  command: Replicated<typeof finishPasswordSchema>,
): Result<null> {
  const group = requireRevision(store, command.key, command.expectedRevision);
  if (!group.ok) return group;
  const user = requireUser(group.value, command.user);
  if (!user.ok) return user;
  const { change, name } = user.value;
  if (change === null) {
    const list = commandFor(group.value, 'group password list');
    return refused('invalidRequest', `The password of ${name} is not being changed; see \`${list}\`.`, {
      field: 'user',
    });
  }
  if (change.overlap === null) return accepted(null);
  const record = recordOf(group.value);
  const ended = withPasswords(user.value, [change.password.hash], record.revision + 1);
  const users = revised(record, [{ ...ended, change: { ...change, overlap: null } }]);
  return keep(store, group.value, users, command, `the former passwords of user ${name} end`);
}

const findingShape = { key: groupKeySchema, expectedRevision: countSchema, wallMs: wallMsSchema };

/** Records users that an operator changed identically on the running `servers`. */
const learnUsersSchema = z.strictObject({
  type: z.literal('group.learnUsers'),
  ...findingShape,
  users: serverUsersSchema,
  servers: z.array(replicaIncarnationSchema).max(LIMITS.replicasPerGroup),
});

function learnt(record: UserRecord, { name, rules, rights, passwords }: ServerUser): RecordedUser {
  const revision = record.revision + 1;
  const known = record.users.find((one) => one.name === name) ?? asFirstRecorded(userNamed([], name));
  const formerRights = remember(known.formerRights, known.rights);
  const user =
    rights === known.rights ? known : { ...known, rules, rights, rightsRevision: revision, formerRights };
  if (areSamePasswords(passwords, user.passwords)) return user;
  const change = user.change !== null && passwords.includes(user.change.password.hash) ? user.change : null;
  return { ...withPasswords(user, passwords, revision), change };
}

function learnUsers(store: MutableMetadata, command: Replicated<typeof learnUsersSchema>): Result<null> {
  const group = requireRevision(store, command.key, command.expectedRevision);
  if (!group.ok) return group;
  const before = recordOf(group.value);
  const record = revised(
    before,
    command.users.map((user) => learnt(before, user)),
  );
  if (JSON.stringify(record).length > LIMITS.userRecordCharacters)
    return refused(
      'limitReached',
      `The users of a group take at most ${LIMITS.userRecordCharacters} characters.`,
    );
  const { revision } = record;
  const servers = command.servers.map((server) => ({
    ...progressOf(record, server.replica),
    ...server,
    revision,
  }));
  const detail = `users were changed on the servers: ${command.users.map(({ name }) => name).join(', ')}`;
  return keep(
    store,
    group.value,
    withProgress(record, servers),
    { by: 'pollux', wallMs: command.wallMs },
    detail,
  );
}

/**
 * Records the revision of users that each server has, and how much longer former passwords stay valid, so that the
 * next leader can continue.
 */
const noteUsersSchema = z.strictObject({
  type: z.literal('group.noteUsers'),
  ...findingShape,
  servers: z.array(userProgressSchema).max(LIMITS.replicasPerGroup),
  overlaps: z.array(z.strictObject({ user: textSchema, leftMs: countSchema })),
});

function noteUsers(store: MutableMetadata, command: Replicated<typeof noteUsersSchema>): Result<null> {
  const group = requireRevision(store, command.key, command.expectedRevision);
  if (!group.ok) return group;
  const record = withProgress(recordOf(group.value), command.servers);
  const users = record.users.map((user) => {
    const noted = command.overlaps.find((one) => one.user === user.name);
    if (noted === undefined || user.change?.overlap == null) return user;
    const overlap = { ...user.change.overlap, leftMs: noted.leftMs, notedWallMs: command.wallMs };
    return { ...user, change: { ...user.change, overlap } };
  });
  store.groups.set(command.key, { ...group.value, users: { ...record, users } });
  return accepted(null);
}

export const USER_COMMANDS = [
  groupCommandRule(changePasswordSchema, changePassword, 'nothing'),
  groupCommandRule(finishPasswordSchema, finishPassword, 'nothing'),
  groupCommandRule(learnUsersSchema, learnUsers, 'nothing'),
  groupCommandRule(noteUsersSchema, noteUsers, 'nothing'),
  NOTE_LOST_USERS,
] as const;

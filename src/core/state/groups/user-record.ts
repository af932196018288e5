/**
 * pollux's replicated record of the operator's ACL users in one group. Redis does not replicate users, and the file
 * of a running master is never written. So this record gives a restarted server what its file lacks.
 *
 * Passwords and their hashes are sealed (encrypted) with `steeringSecret`. Sealing is deterministic, so `core` can
 * compare them.
 */
import { z } from 'zod';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import {
  countSchema,
  incarnationSchema,
  type Replicated,
  replicaIdSchema,
  wallMsSchema,
} from '../state-parts.ts';

/** Stands in place of the hashes of a user that accepts every password. */
export const ANY_PASSWORD = 'nopass';
/** Stands in place of the rights of a user that does not exist. */
export const NO_USER = 'absent';

/** A user's password hashes, encrypted and sorted. */
const passwordsSchema = z.array(z.string());

const serverUserSchema = z.strictObject({
  name: z.string(),
  /** The user's line of `ACL LIST`, without name and passwords. */
  rules: z.string(),
  /** A digest of the permissions that `rules` grant. */
  rights: z.string(),
  passwords: passwordsSchema,
});
export type ServerUser = Replicated<typeof serverUserSchema>;
export const serverUsersSchema = z.array(serverUserSchema).max(LIMITS.usersPerGroup);

/**
 * A password, encrypted both as hash and as text. Servers get the hash. The text is needed when pollux releases the
 * group, because slaves then log in with it.
 */
export const sealedPasswordSchema = z.strictObject({ hash: z.string(), text: z.string() });
export type SealedPassword = Replicated<typeof sealedPasswordSchema>;

/**
 * The overlap during which former passwords stay valid. Leaders count it down in elapsed time, so a wrong
 * clock cannot end it early.
 */
const overlapSchema = z.strictObject({
  totalMs: countSchema,
  leftMs: countSchema,
  notedWallMs: wallMsSchema,
});

const recordedUserSchema = serverUserSchema.extend({
  /** The record's revisions at which the rights and the passwords last changed. 0 if unchanged since the adoption. */
  rightsRevision: countSchema,
  passwordsRevision: countSchema,
  /**
   * Earlier values of the user's rights and passwords. A server that starts with one of them has an outdated file,
   * not one that an operator edited.
   */
  formerRights: z.array(z.string()),
  formerPasswords: z.array(passwordsSchema),
  /** The operator's last `group password change`, for as long as the user has that password. */
  change: z.strictObject({ password: sealedPasswordSchema, overlap: overlapSchema.nullable() }).nullable(),
});
export type RecordedUser = Replicated<typeof recordedUserSchema>;

/** The revision of the group's ACL users that a server has in memory, and the one in its configuration file. */
export const userProgressSchema = z.strictObject({
  replica: replicaIdSchema,
  incarnation: incarnationSchema.nullable(),
  revision: countSchema,
  fileRevision: countSchema,
});
export type UserProgress = Replicated<typeof userProgressSchema>;

export const userRecordSchema = z.strictObject({
  revision: countSchema,
  users: z.array(recordedUserSchema),
  servers: z.array(userProgressSchema),
});
export type UserRecord = Replicated<typeof userRecordSchema>;

export const asFirstRecorded = (user: ServerUser): RecordedUser => ({
  ...user,
  rightsRevision: 0,
  passwordsRevision: 0,
  formerRights: [],
  formerPasswords: [],
  change: null,
});

/** The first record of a group's ACL users. The adoption writes these users into every server's file. */
export const firstRecord = (users: readonly ServerUser[]): UserRecord => ({
  revision: 0,
  users: users.map(asFirstRecorded),
  servers: [],
});

/** A group's record of ACL users. It starts empty if the group was restored, or adopted by an older release. */
export const recordOf = (holder: { readonly users?: UserRecord | undefined }): UserRecord =>
  holder.users ?? firstRecord([]);

export const userNamed = (users: readonly ServerUser[], name: string): ServerUser =>
  users.find((user) => user.name === name) ?? { name, rules: '', rights: NO_USER, passwords: [] };

export const progressOf = ({ servers }: UserRecord, replica: ReplicaId): UserProgress =>
  servers.find((one) => one.replica === replica) ?? {
    replica,
    incarnation: null,
    revision: 0,
    fileRevision: 0,
  };

export const areSamePasswords = (one: readonly string[], other: readonly string[]): boolean =>
  one.join() === other.join();

export const isSameUser = (one: ServerUser, other: ServerUser): boolean =>
  one.rights === other.rights && areSamePasswords(one.passwords, other.passwords);

/** Adds passwords without invalidating any. A user that accepts every password continues to do so. */
export const addPasswords = (passwords: readonly string[], added: readonly string[]): readonly string[] =>
  passwords.includes(ANY_PASSWORD)
    ? passwords
    : [...new Set([...passwords, ...added.filter((hash) => hash !== ANY_PASSWORD)])].sort();

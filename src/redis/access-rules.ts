/**
 * The ACL users of a managed server, and their rights. Two permanent users, the keeper (which administers the ACL)
 * and the probe user, are in the server's configuration file and can neither replicate nor configure. Every user
 * that grants something (`ns-`, `repl-`, `w-`) exists in memory only, so a restart revokes it.
 */

import { createHash, createHmac } from 'node:crypto';
import type { ReplicaRef } from '../core/detection/evidence.ts';
import { type ReplicaId, type Term, term } from '../core/primitives/identifiers.ts';
import { type AccountsVersion, SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { EXPORTER_USER_PREFIX, READER_USER_PREFIX } from '../core/state/groups/readers.ts';

/** What a derived password is valid for: one server, under one version of the scheme that derives passwords. */
export type AccountScope = ReplicaRef & { readonly version: AccountsVersion };

/**
 * The password of a user that pollux creates: 64 hexadecimal characters, an HMAC-SHA256 under the steering
 * secret. No password therefore has to be stored, replicated or sent between nodes. The HMAC covers the
 * version, the server that checks the password, and the user's name, so the password is valid for no other
 * server or user. It does not cover the tier's id, so that a tier restored from a backup can still log in.
 */
export function derivePassword(
  steeringSecret: string,
  { version, group, replica }: AccountScope,
  userName: string,
): string {
  const subject = version === SHARED_ACCOUNTS ? userName : `${version} ${group} ${replica} ${userName}`;
  return createHmac('sha256', steeringSecret).update(`pollux-redis-user:${subject}`).digest('hex');
}

/** A password as `ACL SETUSER` and `ACL LIST` write its hash. Users are always declared by hash. */
export const passwordHashRule = (password: string): string =>
  `#${createHash('sha256').update(password).digest('hex')}`;

/**
 * Permanent user that administers the ACL. It creates the control user of each term, and probes log in with
 * it while the probe user is missing.
 */
export const KEEPER_USER = 'pollux-keeper';
/**
 * Permanent user that runs PING and INFO. Its presence also shows that pollux has rewritten the server's
 * configuration file, so that the server boots read-only.
 */
export const PROBE_USER = 'pollux-probe';
/**
 * Temporary user that runs `CONFIG REWRITE` when pollux prepares a server for management. It disables itself in the
 * same transaction, because `CONFIG REWRITE` persists every existing user. The line that stays in the file has no
 * password and is off.
 */
export const WRITER_USER = 'pollux-writer';
/**
 * Name prefix under which pollux saves a copy of a user that an `include`d configuration file may also declare
 * (`server-file.ts`).
 */
export const SAVED_USER_PREFIX = 'pollux-saved:';
export const isSavedUser = (userName: string): boolean => userName.startsWith(SAVED_USER_PREFIX);
/** Temporary user for inspecting a server without ending the control connection that a leader has there. */
export const VISITOR_USER = 'pollux-visitor';
/** The administrator of a server that had only `default` (`administrator.ts`). */
export const ROOT_USER = 'pollux-root';
/** The user with which pollux trims and reads the Streams on a master (`streams/`). */
export const STREAMS_USER = 'pollux-streams';
/**
 * Name prefix of the disabled user that shows which pollux installation (tier) manages a server. The tier's id
 * follows the prefix.
 */
export const TIER_MARK_PREFIX = 'pollux-tier-';
/** Prefix of the disabled user that records a temporarily raised `maxclients` (`actions/room.ts`). */
export const ROOM_MARK_PREFIX = 'pollux-room-';

/**
 * Orders control connections. The higher Raft term wins, and within a term the higher path number. A path is
 * a route from the leader to the server, direct or through another node.
 */
export type SessionOrder = { readonly term: Term; readonly path: number };

export const controlUser = ({ term, path }: SessionOrder): string =>
  path === 0 ? `ns-${term}` : `ns-${term}-${path}`;
export const replicationUser = (replica: ReplicaId): string => `repl-${replica}`;
export const producerUser = (syncSetVersion: number): string => `w-${syncSetVersion}`;

/** The term and path in a control user's name; null for any other name. */
export function sessionOrderOf(userName: string): SessionOrder | null {
  const match = /^ns-(\d{1,15})(?:-(\d{1,15}))?$/.exec(userName);
  return match === null ? null : { term: term(Number(match[1])), path: Number(match[2] ?? 0) };
}

/** The sync set version in the name of a producers' user; null for any other name. */
export function syncSetVersionOf(userName: string): number | null {
  const match = /^w-(\d{1,15})$/.exec(userName);
  return match === null ? null : Number(match[1]);
}

export const isNewerSession = (one: SessionOrder, other: SessionOrder): boolean =>
  one.term === other.term ? one.path > other.path : one.term > other.term;

export const isReplicationUser = (userName: string): boolean => userName.startsWith('repl-');
export const isReaderUser = (userName: string): boolean => userName.startsWith(READER_USER_PREFIX);
export const isExporterUser = (userName: string): boolean => userName.startsWith(EXPORTER_USER_PREFIX);
const isProducerUser = (userName: string): boolean => /^w-\d+$/.test(userName);
/** Users that replicate from this server or write to it. Deleting them stops acknowledgements. */
export const isGrant = (userName: string): boolean =>
  isReplicationUser(userName) || isProducerUser(userName) || isReaderUser(userName);
/** True for the users that are deleted when a server is fenced. They must never be saved in its configuration file. */
export const endsWithFence = (userName: string): boolean => isGrant(userName) || userName === STREAMS_USER;
export const isPolluxUser = (userName: string): boolean =>
  userName === KEEPER_USER ||
  userName === PROBE_USER ||
  userName === WRITER_USER ||
  userName === VISITOR_USER ||
  userName === ROOT_USER ||
  userName.startsWith(TIER_MARK_PREFIX) ||
  userName.startsWith(ROOM_MARK_PREFIX) ||
  sessionOrderOf(userName) !== null ||
  isSavedUser(userName) ||
  isExporterUser(userName) ||
  endsWithFence(userName);

/** Commands that change who replicates from whom, or that undo a fence. Most of them are in `@admin`. */
export const DANGEROUS_TO_REPLICATION: readonly string[] = [
  '-@admin',
  '-psync',
  '-sync',
  '-replconf',
  '-replicaof',
  '-slaveof',
  '-failover',
  '-acl',
  '-config',
  '-debug',
  '-shutdown',
  '-module',
  '-monitor',
  '-cluster',
  '-client|kill',
  '-client|pause',
  '-client|unpause',
];

/**
 * ACL rules that forbid replication. Every user that does not belong to pollux gets them, even the administrator.
 * Any client that replicates from a master counts towards its WAIT, so only members may replicate.
 */
export const MAY_NOT_REPLICATE: readonly string[] = ['-psync', '-sync', '-replconf'];

/** The commands that forbid replication to every user that does not belong to pollux. They are idempotent. */
export const closeOtherAccounts = (users: readonly string[]): readonly (readonly string[])[] =>
  users.filter((name) => !isPolluxUser(name)).map((name) => ['ACL', 'SETUSER', name, ...MAY_NOT_REPLICATE]);

/**
 * Harmless members of `@admin` that applications, BullMQ, Sentinel clients and exporters need. A user keeps only
 * those that it had.
 */
export const HARMLESS_ADMIN_COMMANDS: readonly (readonly string[])[] = [
  ['acl', 'whoami'],
  ['client', 'list'],
  ['client', 'unblock'],
  ['client', 'no-evict'],
  ['cluster', 'info'],
  ['lastsave'],
  ['latency', 'latest'],
  ['latency', 'histogram'],
  ['role'],
  ['slowlog', 'get'],
  ['slowlog', 'len'],
];

const allow = (command: readonly string[]): string => `+${command.join('|')}`;

/**
 * The rules that pollux adds to `default`. Its keys, channels and passwords stay as the operator set them.
 * `kept` are the {@link HARMLESS_ADMIN_COMMANDS} that it could run before.
 */
export const restrictedRules = (kept: readonly (readonly string[])[]): readonly string[] => [
  ...DANGEROUS_TO_REPLICATION,
  ...kept.map(allow),
];

const fresh = (password: string, ...rules: readonly string[]): readonly string[] => [
  'reset',
  'on',
  passwordHashRule(password),
  ...rules,
];

export const keeperRules = (password: string, version: AccountsVersion): readonly string[] =>
  fresh(
    password,
    '+acl|setuser',
    '+acl|deluser',
    '+acl|users',
    '+acl|list',
    '+acl|getuser',
    '+acl|whoami',
    '+ping',
    '+client|setname',
    ...(version === SHARED_ACCOUNTS ? [] : ['+info']),
  );

export const probeRules = (password: string): readonly string[] => fresh(password, '+ping', '+info');

export const controlRules = (password: string): readonly string[] =>
  fresh(
    password,
    '+acl|setuser',
    '+acl|deluser',
    '+acl|users',
    '+acl|list',
    '+acl|cat',
    '+acl|dryrun',
    '+command|info',
    '+config|get',
    '+config|set',
    '+client|kill',
    '+client|list',
    '+client|pause',
    '+client|unpause',
    '+function|list',
    '+function|load',
    '+function|delete',
    '+function|kill',
    '+script|kill',
    '+replicaof',
    '+multi',
    '+exec',
    '+discard',
    '+info',
    '+ping',
    '+pubsub|numsub',
    '+wait',
    '&*',
  );

export const writerRules = (password: string): readonly string[] =>
  fresh(
    password,
    '+acl|setuser',
    '+acl|deluser',
    '+acl|users',
    '+acl|save',
    '+client|pause',
    '+client|unpause',
    '+config|rewrite',
    '+config|set',
    '+replicaof',
    '+multi',
    '+exec',
    '+discard',
  );

/** The channel on which a master passes the inspection's probe messages to its slaves. */
export const PROBE_CHANNEL = 'pollux:probe';

export const streamsRules = (password: string): readonly string[] =>
  fresh(
    password,
    '~pollux:*',
    '+info',
    '+time',
    '+wait',
    '+eval',
    '+exists',
    '+del',
    '+rename',
    '+scan',
    '+memory|usage',
    '+@stream',
    '+@hash',
    '+@sortedset',
    '+publish',
    `&${PROBE_CHANNEL}`,
  );

/** Valkey's dual-channel replication fetches its snapshot with `SYNC`. */
export const replicationRules = (password: string): readonly string[] =>
  fresh(password, '+psync', '+sync', '+replconf', '+ping');

/**
 * The ACL rules of the user that producers write as. It has the rights of a restricted `default`. `passwordRules`
 * are hashes, or `nopass`.
 */
export const producerRules = (passwordRules: readonly string[]): readonly string[] => [
  'reset',
  'on',
  ...passwordRules,
  '~*',
  '&*',
  '+@all',
  ...restrictedRules(HARMLESS_ADMIN_COMMANDS),
];

/** One line of `ACL LIST`. */
export type AccessEntry = { readonly name: string; readonly rules: readonly string[] };

export function parseAccessEntry(line: string): AccessEntry | null {
  const [word, name, ...rules] = line.split(' ');
  return word === 'user' && name !== undefined ? { name, rules } : null;
}

/** True if the user is enabled and accepts exactly this password. */
export const takesPassword = (entry: AccessEntry, password: string): boolean =>
  entry.rules.includes('on') && entry.rules.includes(passwordHashRule(password));

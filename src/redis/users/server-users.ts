/** Reads and sets the operator's users of a server. Password hashes leave this folder only encrypted (sealed). */

import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import {
  ANY_PASSWORD,
  areSamePasswords,
  NO_USER,
  type SealedPassword,
  type ServerUser,
  userNamed,
} from '../../core/state/groups/user-record.ts';
import {
  type AccessEntry,
  isPolluxUser,
  KEEPER_USER,
  parseAccessEntry,
  passwordHashRule,
  ROOT_USER,
} from '../access-rules.ts';
import type { RedisCommand } from '../connections.ts';
import type { ControlConnection } from '../control-connection.ts';
import { type ActionStep, stop, taken } from '../outcome.ts';
import { openSealedText, sealText } from '../sealed-text.ts';
import { digestRights, rightsArguments } from './rights.ts';

/**
 * The part of an action's context that sealing needs. Text that is sealed for one group cannot be decrypted
 * for another.
 */
export type Sealing = {
  readonly settings: { readonly steeringSecret: string };
  readonly target: { readonly group: GroupKey };
};

/** Encryption reveals a text's length, so shorter passwords are padded to this length with line breaks. */
const PADDED_PASSWORD_CHARACTERS = 64;

const seal = ({ settings, target }: Sealing, text: string): string =>
  sealText(settings.steeringSecret, `passwords of ${target.group}`, text);
const open = ({ settings, target }: Sealing, sealed: string): string | null =>
  openSealedText(settings.steeringSecret, `passwords of ${target.group}`, sealed);

export const sealPassword = (sealing: Sealing, password: string): SealedPassword => ({
  hash: seal(sealing, passwordHashRule(password)),
  text: seal(sealing, password.padEnd(PADDED_PASSWORD_CHARACTERS, '\n')),
});

/** Decrypts a password; null if a node with another steering secret encrypted it. */
export const openPassword = (sealing: Sealing, { text }: Pick<SealedPassword, 'text'>): string | null =>
  open(sealing, text)?.replace(/\n+$/, '') ?? null;

export const isPasswordRule = (word: string): boolean => word === ANY_PASSWORD || word.startsWith('#');

/** Decrypts password hashes into arguments for `ACL SETUSER`. */
export const passwordRules = (sealing: Sealing, passwords: readonly string[]): readonly string[] =>
  passwords.flatMap((sealed) => (sealed === ANY_PASSWORD ? sealed : (open(sealing, sealed) ?? [])));

export async function readAccessList(
  session: ControlConnection,
): Promise<ActionStep<readonly AccessEntry[]>> {
  const lines = await session.askForStrings(['ACL', 'LIST']);
  return lines.ok ? taken(lines.value.flatMap((line) => parseAccessEntry(line) ?? [])) : lines;
}

export function serverUser(sealing: Sealing, { name, rules: words }: AccessEntry): ServerUser {
  // `alldbs` is the default of the servers that know it, and an error on all others.
  const rules = words.filter((word) => !isPasswordRule(word) && word !== 'alldbs').join(' ');
  const passwords = words
    .filter(isPasswordRule)
    .map((word) => (word === ANY_PASSWORD ? word : seal(sealing, word)));
  return { name, rules, rights: digestRights(name, rules), passwords: passwords.sort() };
}

export function userAmong(sealing: Sealing, entries: readonly AccessEntry[], name: string): ServerUser {
  const entry = entries.find((one) => one.name === name);
  return entry === undefined ? userNamed([], name) : serverUser(sealing, entry);
}

/**
 * The operator's users on a server; null if there are more of them, or longer rules, than pollux compares and
 * stores.
 */
export function serverUsers(sealing: Sealing, entries: readonly AccessEntry[]): readonly ServerUser[] | null {
  const own = entries.filter(({ name }) => !isPolluxUser(name));
  const isTooLong = (value: unknown): boolean => Buffer.byteLength(JSON.stringify(value)) > LIMITS.usersBytes;
  if (own.length > LIMITS.usersPerGroup || isTooLong(own)) return null;
  const users = own.map((entry) => serverUser(sealing, entry));
  return isTooLong(users) ? null : users;
}

/**
 * The commands that turn `found` into `wanted` without closing the user's connections. Passwords have their
 * own command, so that they are set even on a server that refuses a rule of a later Redis version.
 */
export function userCommands(
  sealing: Sealing,
  found: ServerUser,
  wanted: ServerUser,
  isManaged: boolean,
): readonly RedisCommand[] {
  const { name } = wanted;
  if (wanted.rights === NO_USER) return found.rights === NO_USER ? [] : [['ACL', 'DELUSER', name]];
  const passwords = passwordRules(sealing, wanted.passwords);
  const commands: RedisCommand[] = [];
  if (found.rights !== NO_USER && !areSamePasswords(found.passwords, wanted.passwords))
    commands.push(['ACL', 'SETUSER', name, 'resetpass', ...passwords]);
  if (found.rights !== wanted.rights)
    commands.push(['ACL', 'SETUSER', name, ...rightsArguments(name, wanted.rules, isManaged), ...passwords]);
  return commands;
}

/** Copies these users of the master to a server, in memory only. */
export async function carryUsers(
  sealing: Sealing,
  session: ControlConnection,
  users: readonly ServerUser[],
): Promise<ActionStep<unknown>> {
  if (users.length === 0) return taken(null);
  if (users.some(({ passwords }) => passwordRules(sealing, passwords).length < passwords.length))
    return stop('refused', 'otherSecret', 'the node that read the master has another redis.steeringSecret');
  const entries = await readAccessList(session);
  if (!entries.ok) return entries;
  const isManaged = entries.value.some(({ name }) => name === KEEPER_USER);
  const commands = users.flatMap((user) =>
    userCommands(sealing, userAmong(sealing, entries.value, user.name), user, isManaged),
  );
  const carried = users.find(({ name }) => name === 'default');
  if (carried !== undefined)
    commands.push(...renewingAdministrator(sealing, entries.value, carried.passwords));
  const answers = await Promise.all(commands.map((command) => session.ask(command)));
  return answers.find(({ ok }) => !ok) ?? taken(null);
}

/** The command that gives `pollux-root` the passwords of `default`, if it exists and has others. It never gets none. */
export function renewingAdministrator(
  sealing: Sealing,
  entries: readonly AccessEntry[],
  ofDefault: readonly string[],
): readonly RedisCommand[] {
  const found = entries.find(({ name }) => name === ROOT_USER)?.rules.filter(isPasswordRule);
  const wanted = passwordRules(sealing, ofDefault);
  if (
    found === undefined ||
    wanted.includes(ANY_PASSWORD) ||
    found.toSorted().join() === wanted.toSorted().join()
  )
    return [];
  return [['ACL', 'SETUSER', ROOT_USER, 'resetpass', ...wanted]];
}

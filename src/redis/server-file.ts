/**
 * Makes a server rewrite its configuration and ACL files. Nothing else in pollux sends `CONFIG REWRITE`.
 *
 * That command puts every user in memory into the main file, and Redis does not start with a user that an
 * included file declares too. No command shows where a user is declared. So a user that may be included is
 * deleted for the moment of writing, and the file gets a saved copy under a reserved name. After a restart
 * the copy restores a user that is missing.
 */

import { type IncludedUsers, includedUsersSchema } from '../core/state/groups/as-found.ts';
import {
  type AccessEntry,
  closeOtherAccounts,
  endsWithFence,
  isPolluxUser,
  isSavedUser,
  KEEPER_USER,
  PROBE_USER,
  parseAccessEntry,
  SAVED_USER_PREFIX,
  sessionOrderOf,
  WRITER_USER,
} from './access-rules.ts';
import type { ActionContext } from './actions/context.ts';
import type { RedisCommand } from './connections.ts';
import { accountCommands, type ControlConnection, upstreamLogin, withWriter } from './control-connection.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from './limits.ts';
import { MANAGED_SETTINGS, setCommand } from './managed-settings.ts';
import { type ActionStep, stop, taken } from './outcome.ts';
import { upstreamEndpoint } from './upstream-addresses.ts';

/** Disables the writer, so that the line which it leaves in the file allows no login. */
export const DISABLE_WRITER: RedisCommand = ['ACL', 'SETUSER', WRITER_USER, 'off', 'resetpass'];

export const deleteUsers = (names: readonly string[]): readonly RedisCommand[] =>
  names.length === 0 ? [] : [['ACL', 'DELUSER', ...names]];

export const createUsers = (users: readonly AccessEntry[]): readonly RedisCommand[] =>
  users.map(({ name, rules }) => ['ACL', 'SETUSER', name, ...rules]);

export const namesOf = (users: readonly AccessEntry[]): readonly string[] => users.map(({ name }) => name);

/**
 * True for the operator's users other than `default`. Only they can be left out of the main file, because `default`
 * cannot be deleted.
 */
export const isNamedUser = ({ name }: AccessEntry): boolean => name !== 'default' && !isPolluxUser(name);

const savedCopyOf = ({ name, rules }: AccessEntry): AccessEntry => ({
  name: SAVED_USER_PREFIX + name,
  rules,
});

export async function readUsers(session: ControlConnection): Promise<ActionStep<readonly AccessEntry[]>> {
  const lines = await session.askForStrings(['ACL', 'LIST']);
  return lines.ok ? taken(lines.value.flatMap((line) => parseAccessEntry(line) ?? [])) : lines;
}

/**
 * Restores users from their saved copies, and deletes the copies. Returns the users that existed already,
 * which an included file must have declared; null if there was no copy.
 */
export async function restoreSavedUsers(
  session: ControlConnection,
): Promise<ActionStep<IncludedUsers | null>> {
  const users = await readUsers(session);
  if (!users.ok) return users;
  const copies = users.value.filter(({ name }) => isSavedUser(name));
  if (copies.length === 0) return taken(null);
  const included = namesOf(users.value.filter(isNamedUser));
  const missing = copies
    .map(({ name, rules }) => ({ name: name.slice(SAVED_USER_PREFIX.length), rules }))
    .filter((user) => isNamedUser(user) && !included.includes(user.name));
  // One transaction, because after a partial restore the next try would take restored users for included
  // ones.
  const restored = await session.transact([
    ...createUsers(missing),
    ...closeOtherAccounts(included),
    ...deleteUsers(namesOf(copies)),
  ]);
  return restored.ok ? taken(includedUsersSchema.safeParse(included).data ?? 'all') : restored;
}

export type FileWrite = {
  /**
   * The commands that write the files, to be run in one transaction. Afterwards the users in memory are the same as
   * before.
   */
  readonly commands: readonly RedisCommand[];
  /** Users that are deleted during the write, which closes their connections. */
  readonly leftOut: readonly AccessEntry[];
};

/** The commands that write the server's files without the users for which `isIncluded` holds. */
export async function planFileWrite(
  session: ControlConnection,
  isIncluded: (name: string) => boolean,
): Promise<ActionStep<FileWrite>> {
  const [setting, users] = await Promise.all([
    session.askForStrings(['CONFIG', 'GET', 'aclfile']),
    readUsers(session),
  ]);
  if (!setting.ok) return setting;
  if (!users.ok) return users;
  const rewrite = ['CONFIG', 'REWRITE'];
  const [, accessFile = ''] = setting.value;
  if (accessFile !== '') return taken({ commands: [rewrite, ['ACL', 'SAVE']], leftOut: [] });
  const leftOut = users.value.filter((user) => isNamedUser(user) && isIncluded(user.name));
  if (leftOut.length === 0) return taken({ commands: [rewrite], leftOut });
  // Redis continues a transaction after an error. So test first that it accepts each user's rules, or a
  // deleted user might not be recreated.
  const copies = leftOut.map(savedCopyOf);
  const tried = await session.transact([...createUsers(copies), ...deleteUsers(namesOf(copies))]);
  if (!tried.ok) return tried;
  return taken({ commands: [...deleteUsers(namesOf(leftOut)), rewrite, ...createUsers(leftOut)], leftOut });
}

const WRITE_ADVICE: readonly (readonly [error: RegExp, advice: string])[] = [
  [/^ACL SAVE/, 'Redis has to replace its aclfile: put that file into a directory that Redis may write'],
  [/resource busy/i, 'Redis cannot replace a file that is mounted by itself: mount its directory instead'],
  [/read-only file system/i, 'Copy the file to a writable volume before Redis starts'],
  [/permission denied|not permitted/i, 'The user that runs Redis has to write the file and its directory'],
];

/** Maps the error of a file write to a specific code, and adds advice. */
export function explainWrite(written: ActionStep<unknown>): ActionStep<null> {
  if (written.ok) return taken(null);
  const { code, detail } = written;
  if (code !== 'answeredError') return written;
  if (detail.includes('without a config file')) return stop('refused', 'noConfigFile', detail);
  const advice = WRITE_ADVICE.find(([error]) => error.test(detail))?.[1];
  return stop('refused', 'notWritable', advice === undefined ? detail : `${detail}. ${advice}`);
}

/**
 * Writes the file of a managed server that is not a master, so that it boots fenced. If it is a slave, `followed`
 * is its master's address. The slave is detached and reattached within one transaction, so it needs only a partial
 * resync. Closes `session`, because the control user must not get into the file.
 *
 * Without `followed` the server has to be fenced already. The presence of the probe user means that the server
 * boots fenced, so that user is deleted again if the `first` write fails.
 */
export async function writeServerFile(
  { settings, target }: ActionContext,
  session: ControlConnection,
  { followed, first = false }: { readonly followed?: string; readonly first?: boolean },
): Promise<ActionStep<null>> {
  const followAgain: RedisCommand[] = [];
  if (followed !== undefined) {
    const master = upstreamEndpoint(target, followed);
    if (master === null) return stop('mismatch', 'badAddress', `${followed} is not host:port`);
    followAgain.push(upstreamLogin(settings, target, followed), [
      'REPLICAOF',
      master.host,
      String(master.port),
    ]);
  }
  const restored = await restoreSavedUsers(session);
  if (!restored.ok) return restored;
  const write = await planFileWrite(session, () => savesUsers(target));
  if (!write.ok) return write;
  session.close();
  const copies = write.value.leftOut.map(savedCopyOf);
  const written = await withWriter(settings, target, async (writer, users) => {
    const sessions = users.filter((name) => sessionOrderOf(name) !== null);
    const answer = await writer.transact([
      ...deleteUsers([...sessions, ...users.filter(endsWithFence)]),
      ...accountCommands(settings, target, [KEEPER_USER, PROBE_USER]),
      DISABLE_WRITER,
      setCommand([
        ...MANAGED_SETTINGS,
        ['min-replicas-to-write', MIN_REPLICAS_OUT_OF_REACH],
        ['masteruser', ''],
        ['masterauth', ''],
      ]),
      // Sent even to a server that is already fenced: somebody may have attached it by hand a moment ago.
      ['REPLICAOF', settings.blackhole.host, String(settings.blackhole.port)],
      ...createUsers(copies),
      ...write.value.commands,
      ...deleteUsers(namesOf(copies)),
      // Recreate the control users, disabled: a deposed leader stops only if it sees a newer user's name.
      ...createUsers(sessions.map((name) => ({ name, rules: ['off'] }))),
      ...followAgain,
    ]);
    if (!answer.ok && first) await writer.ask(['ACL', 'DELUSER', PROBE_USER]);
    return answer;
  });
  return explainWrite(written);
}

/** True if the operator's users are written to the file as copies under reserved names. */
export const savesUsers = ({ usersIn }: ActionContext['target']): boolean => usersIn !== 'main-file';

/**
 * Prepares a server for management by rewriting its configuration file. From then on it boots as a read-only
 * replica of nobody, keeps its data, and knows only the permanent users (keeper and probe). The file never holds
 * users that may replicate or produce (grants), so a restart deletes them.
 *
 * The file is written while the server follows the blackhole (an address that refuses connections) and no grant is
 * in memory. The file of a running master in a prepared group is never written, because that would remove the lines
 * that make it boot read-only.
 */

import { z } from 'zod';
import { SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import {
  derivePassword,
  HARMLESS_ADMIN_COMMANDS,
  isPolluxUser,
  KEEPER_USER,
  PROBE_USER,
  parseAccessEntry,
  takesPassword,
  WRITER_USER,
  writerRules,
} from './access-rules.ts';
import type { ActionContext } from './actions/context.ts';
import { blackholeAddress } from './actions/context.ts';
import { ADMINISTRATOR_CHANGE, creatingAdministrator } from './administrator.ts';
import type { RedisCommand } from './connections.ts';
import { type ControlConnection, createKeeper, openOwner, openSession } from './control-connection.ts';
import { isAsManaged, MANAGED_SETTINGS } from './managed-settings.ts';
import { type ActionStep, stop, taken } from './outcome.ts';
import {
  DISABLE_WRITER,
  explainWrite,
  namesOf,
  planFileWrite,
  savesUsers,
  writeServerFile,
} from './server-file.ts';

const configSchema = z.array(z.string());

/** `CONFIG GET` as a map. The server answers names and values in turn. */
export async function readSettings(
  session: ControlConnection,
  names: readonly string[],
): Promise<ActionStep<ReadonlyMap<string, string>>> {
  const answer = await session.ask(['CONFIG', 'GET', ...names]);
  if (!answer.ok) return answer;
  const parsed = configSchema.safeParse(answer.value);
  if (!parsed.success) return stop('refused', 'answeredError', 'CONFIG GET: names and values were expected');
  const settings = new Map<string, string>();
  for (let index = 0; index + 1 < parsed.data.length; index += 2) {
    settings.set(parsed.data[index] ?? '', parsed.data[index + 1] ?? '');
  }
  return taken(settings);
}

/** True if the user could run the command. The server answers OK, a sentence, or that the command is renamed. */
export const mayRun = async (
  session: ControlConnection,
  user: string,
  command: RedisCommand,
): Promise<ActionStep<boolean>> => {
  const answer = await session.ask(['ACL', 'DRYRUN', user, ...command]);
  if (!answer.ok && /Command '\w+' not found/.test(answer.detail)) return taken(false);
  return answer.ok ? taken(answer.value === 'OK') : answer;
};

/** Pipelines all dry runs, because a server may have hundreds of users and be in another IDC. */
async function allowedAmong<Item>(
  items: readonly Item[],
  ask: (item: Item) => Promise<ActionStep<boolean>>,
): Promise<ActionStep<readonly Item[]>> {
  const allowed: Item[] = [];
  for (const [item, answer] of await Promise.all(items.map(async (one) => [one, await ask(one)] as const))) {
    if (!answer.ok) return answer;
    if (answer.value) allowed.push(item);
  }
  return taken(allowed);
}

/** Which harmless administrative commands `default` has now, so that restricting it grants nothing new. */
export const keptCommands = (session: ControlConnection): Promise<ActionStep<readonly RedisCommand[]>> =>
  allowedAmong(HARMLESS_ADMIN_COMMANDS, (command) => mayRun(session, 'default', dryRunForm(command)));

/** Adds placeholder arguments to a command, because `ACL DRYRUN` also checks the number of arguments. */
function dryRunForm(command: RedisCommand): RedisCommand {
  switch (command.join(' ')) {
    case 'client unblock':
      return [...command, '0'];
    case 'client no-evict':
      return [...command, 'off'];
    default:
      return command;
  }
}

/** The rights that preparing the server would take from the operator's users, one line each. */
async function openAccounts(
  session: ControlConnection,
  users: readonly string[],
): Promise<ActionStep<readonly string[]>> {
  const [replicating, configures] = await Promise.all([
    allowedAmong(
      users.filter((name) => !isPolluxUser(name)),
      (name) => mayRun(session, name, ['PSYNC', '?', '-1']),
    ),
    mayRun(session, 'default', ['CONFIG', 'REWRITE']),
  ]);
  if (!replicating.ok) return replicating;
  const open = replicating.value.map((name) => `take replication from user ${name}`);
  if (!configures.ok) return configures;
  if (configures.value) open.push('take administrative commands from user default');
  return taken(open);
}

/**
 * Makes an unprepared server rewrite its file with its current settings. That proves that the file is
 * writable before anything is changed.
 */
export async function proveWritable(
  context: ActionContext,
  owner: ControlConnection,
): Promise<ActionStep<null>> {
  const users = await owner.listUsers();
  if (!users.ok) return users;
  // A managed server may be a running master. A rewrite would remove the lines that make it boot read-only.
  if (users.value.includes(KEEPER_USER)) return taken(null);
  const { settings, target } = context;
  // If preflight then refuses the group, pollux would never restore users that this rewrite leaves out. So they are
  // left out only if the operator has said that an included file declares them.
  const write = await planFileWrite(owner, () => savesUsers(target) && target.usersIn !== 'unknown');
  if (!write.ok) return write;
  const { commands, leftOut } = write.value;
  if (namesOf(leftOut).includes(settings.adminUsername ?? 'default'))
    return writeInOwnersPlace(context, owner, commands);
  if (leftOut.length > 0) return explainWrite(await owner.transact(commands));
  for (const command of commands) {
    const written = await owner.ask(command);
    if (!written.ok) return explainWrite(written);
  }
  return taken(null);
}

/**
 * Writes the file as a temporary user, because the operator's own user has to be deleted during the write,
 * and a user that deletes itself cannot finish its transaction.
 */
async function writeInOwnersPlace(
  { settings, target }: ActionContext,
  owner: ControlConnection,
  commands: readonly RedisCommand[],
): Promise<ActionStep<null>> {
  const password = derivePassword(settings.steeringSecret, target, WRITER_USER);
  const created = await owner.ask(['ACL', 'SETUSER', WRITER_USER, ...writerRules(password)]);
  if (!created.ok) return created;
  const writer = await openOwner({ ...settings, owner: { username: WRITER_USER, password } }, target);
  const written = writer.ok ? await writer.value.transact([DISABLE_WRITER, ...commands]) : writer;
  await (writer.ok ? writer.value : owner).ask(['ACL', 'DELUSER', WRITER_USER]);
  if (writer.ok) writer.value.close();
  return explainWrite(written);
}

/**
 * Creates `pollux-keeper` on a server that does not accept this installation's login yet. The server is refused
 * unchanged if another pollux manages it, if its users have names that belong to pollux, or if its file cannot be
 * written.
 */
export async function adoptServer(context: ActionContext): Promise<ActionStep<null>> {
  const { settings, target } = context;
  const adopted = await adoptAsOwner(context);
  if (adopted.ok || !['otherSecret', 'missingPermission', 'wrongPassword'].includes(adopted.code))
    return adopted;
  if (!target.isRequested) {
    const advice =
      "The operator's login is sent only while a group is being added: remove the group and add it again";
    return { ...adopted, detail: `${adopted.detail}. ${advice}` };
  }
  // The first pollux release used the same passwords on all servers. An installation of that release may have prepared
  // this server and then been lost, so try those passwords.
  const renewed = await openSession(settings, { ...target, fileVersion: SHARED_ACCOUNTS });
  if (!renewed.ok) return adopted;
  renewed.value.close();
  return taken(null);
}

async function adoptAsOwner(context: ActionContext): Promise<ActionStep<null>> {
  const owner = await openOwner(context.settings, context.target);
  if (!owner.ok) return owner;
  try {
    const users = await owner.value.listUsers();
    if (!users.ok) return users;
    const foreign = foreignUsers(users.value);
    if (foreign !== null) return foreign;
    // Preflight has already tested the file. A second rewrite could declare an included user twice.
    const writable = savesUsers(context.target) ? taken(null) : await proveWritable(context, owner.value);
    if (!writable.ok) return writable;
    const created = await createKeeper(owner.value, context.settings, context.target);
    return created.ok ? taken(null) : created;
  } finally {
    owner.value.close();
  }
}

/** Why the users of an unprepared server prevent its adoption; null if they do not. */
export function foreignUsers(users: readonly string[]) {
  if (users.includes(KEEPER_USER)) {
    return stop(
      'refused',
      'otherSecret',
      'the server is managed with another steering secret, or under another group name or replica id; declare it as it was, or release it there first',
    );
  }
  const reserved = users.filter((name) => isPolluxUser(name) && name !== WRITER_USER);
  if (reserved.length === 0) return null;
  return stop('refused', 'reservedUserNames', `these users' names are reserved: ${reserved.join(', ')}`);
}

/**
 * Rewrites a fenced server's configuration file for the first time, so that it boots read-only, and checks the
 * result. Closes `session`.
 */
export async function makeFileSafe(
  context: ActionContext,
  session: ControlConnection,
): Promise<ActionStep<null>> {
  const written = await writeServerFile(context, session, { first: true });
  return written.ok ? verifyPrepared(context) : written;
}

/**
 * Verifies the preparation. Redis cannot show its file, so this reads the in-memory state that was written.
 */
async function verifyPrepared(context: ActionContext): Promise<ActionStep<null>> {
  const session = await context.session();
  if (!session.ok) return session;
  const [state, follows] = await Promise.all([
    readPreparation(session.value, context),
    readSettings(session.value, ['replicaof']),
  ]);
  if (!state.ok) return state;
  if (!follows.ok) return follows;
  const { host, port } = context.settings.blackhole;
  if (follows.value.get('replicaof') !== `${host} ${port}`) {
    return stop(
      'mismatch',
      'notVerified',
      `the server no longer follows ${blackholeAddress({ host, port })}`,
    );
  }
  return state.value.prepared
    ? taken(null)
    : stop('mismatch', 'notVerified', `still to do: ${state.value.missing.join('; ')}`);
}

export type Preparation = {
  readonly prepared: boolean;
  /** True if `pollux-keeper` exists and accepts the password derived from this installation's steering secret. */
  readonly knowsKeeper: boolean;
  readonly missing: readonly string[];
};

/** What preparing would still change, a line each. Empty for a prepared server. */
export async function readPreparation(
  session: ControlConnection,
  context: ActionContext,
): Promise<ActionStep<Preparation>> {
  const { steeringSecret } = context.settings;
  const missing: string[] = [];
  const [list, settings, administrator] = await Promise.all([
    session.askForStrings(['ACL', 'LIST']),
    readSettings(
      session,
      MANAGED_SETTINGS.map(([name]) => name),
    ),
    creatingAdministrator(context, session),
  ]);
  if (!list.ok) return list;
  const entries = list.value.map(parseAccessEntry);
  const knows = (name: string, version = context.target.version): boolean => {
    const entry = entries.find((candidate) => candidate?.name === name) ?? null;
    return (
      entry !== null &&
      takesPassword(entry, derivePassword(steeringSecret, { ...context.target, version }, name))
    );
  };
  const knowsKeeper = knows(KEEPER_USER) || knows(KEEPER_USER, SHARED_ACCOUNTS);
  if (!knows(KEEPER_USER))
    missing.push(`create user ${KEEPER_USER}: it may create the control user of a term, no more`);
  if (!knows(PROBE_USER)) missing.push(`create user ${PROBE_USER}: PING and INFO, no more`);
  const open = await openAccounts(
    session,
    entries.flatMap((entry) => (entry === null ? [] : [entry.name])),
  );
  if (!open.ok) return open;
  if (!administrator.ok) return administrator;
  missing.push(...open.value, ...administrator.value.map(() => ADMINISTRATOR_CHANGE));
  if (!settings.ok) return settings;
  for (const [name, value] of MANAGED_SETTINGS) {
    const now = settings.value.get(name);
    if (!isAsManaged(name, value, now)) missing.push(`set ${name} ${value} (is ${now ?? 'unknown'})`);
  }
  return taken({ prepared: missing.length === 0, knowsKeeper, missing });
}

/**
 * Extends an inspection with a record of the server's original settings and users, from which a release
 * restores them, and with warnings about included configuration files.
 */

import { firstNames } from '../core/primitives/lists.ts';
import type { ServerInspection } from '../core/promotion/control.ts';
import { AS_FOUND_BYTES, type ServerAsFound, serverAsFoundSchema } from '../core/state/groups/as-found.ts';
import {
  type AccessEntry,
  isPolluxUser,
  isReplicationUser,
  KEEPER_USER,
  passwordHashRule,
} from './access-rules.ts';
import { type ActionContext, blackholeAddress } from './actions/context.ts';
import { commandRulesOf, concernReplication } from './command-rules.ts';
import type { ControlConnection } from './control-connection.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from './limits.ts';
import { MANAGED_SETTINGS } from './managed-settings.ts';
import { type ActionStep, taken } from './outcome.ts';
import { readSettings } from './prepare.ts';
import { sealLogin } from './replication-login.ts';
import { isNamedUser, namesOf, readUsers } from './server-file.ts';

type Finding = ServerInspection['problems'][number];
type Server = { readonly users: readonly AccessEntry[]; readonly settings: ReadonlyMap<string, string> };

const CHANGED_SETTINGS = ['min-replicas-to-write', ...MANAGED_SETTINGS.map(([name]) => name)];
const USERS_NAMED = 5;
/** What `ACL LIST` shows of a `default` that no file declares, apart from its password. */
const BUILT_IN_RULES = ['on', 'nopass', 'sanitize-payload', '~*', '&*', 'alldbs', '+@all'];
/** These modules are compiled into the server, so no `loadmodule` line loads them. */
const BUILT_IN_MODULES = ['vectorset', 'lua'];

const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** The users to record, sorted by importance, because the record has a size limit and may drop users from the end. */
function recordedUsers(users: readonly AccessEntry[]): ServerAsFound['users'] {
  const rank = (user: AccessEntry): number =>
    Number(user.name === 'default') * 2 + Number(concernReplication(commandRulesOf(user)));
  return users
    .toSorted((one, other) => rank(other) - rank(one))
    .map((user) => ({
      name: user.name,
      ...(rank(user) > 0 ? { commands: commandRulesOf(user).join(' ') } : {}),
    }));
}

/**
 * The record of the server's state before adoption; null if its settings do not fit the record's size limit or
 * schema.
 */
function recordOf(
  context: ActionContext,
  { report }: ServerInspection,
  { users, settings }: Server,
): ServerAsFound | null {
  const login = { user: settings.get('masteruser') ?? '', password: settings.get('masterauth') ?? '' };
  const hasLogin = login.user + login.password !== '' && !isReplicationUser(login.user);
  const follows = report.follows?.address ?? null;
  const record = {
    replica: context.replica,
    incarnation: report.incarnation,
    follows,
    wasFenced: follows === blackholeAddress(context.settings.blackhole),
    settings: CHANGED_SETTINGS.map((name) => {
      const value = settings.get(name);
      // Never record the unreachable `min-replicas-to-write` of a fenced server: a master that got it back on release
      // would refuse all writes.
      return [name, name === 'min-replicas-to-write' && value === MIN_REPLICAS_OUT_OF_REACH ? '0' : value];
    }),
    login: hasLogin ? sealLogin(context.settings.steeringSecret, login) : null,
    mayIncludeUsers: !settings.get('aclfile') && users.some(isNamedUser),
    users: [],
  };
  let roomBytes = AS_FOUND_BYTES - jsonBytes(record);
  if (roomBytes < 0) return null;
  const fitting = recordedUsers(users).filter((user) => {
    roomBytes -= jsonBytes(user) + ','.length;
    return roomBytes >= 0;
  });
  return serverAsFoundSchema.safeParse({ ...record, users: fitting }).data ?? null;
}

function namedUserWarnings({ target }: ActionContext, { users }: Server): Finding[] {
  const names = namesOf(users.filter(isNamedUser));
  if (names.length === 0 || target.usersIn !== 'unknown') return [];
  const consequence =
    'pollux keeps them in the main file as saved copies, and restores them after a restart. They reconnect whenever that file is written. If no included file declares them, add --users-in main-file.';
  const message = `Redis does not say which file declares these users: ${firstNames(names, USERS_NAMED)}. ${consequence}`;
  return [{ code: 'usersMayBeIncluded', message }];
}

function defaultFindings({ users, settings }: Server): Finding[] {
  const builtIn = [...BUILT_IN_RULES, passwordHashRule(settings.get('requirepass') ?? '')];
  const rules = users.find(({ name }) => name === 'default')?.rules ?? [];
  if (rules.every((rule) => builtIn.includes(rule))) return [];
  const message =
    'Redis always writes `user default` into the main file. If an included file or the command line declares it too, the server will not start again. ' +
    'Make sure that only the main file has that line, and confirm it with --users-in main-file or --users-in include-except-default';
  return [{ code: 'defaultMayBeIncluded', message }];
}

function moduleWarnings(info: string): Finding[] {
  const names = [...info.matchAll(/^module:name=([^,]*)/gm)].map(([, name = '']) => name);
  if (names.every((name) => BUILT_IN_MODULES.includes(name))) return [];
  const message =
    'Redis writes a loadmodule line for each module into the main file. If an included file or the command line loads a module too, the server will not start again. Move those lines into the main file first.';
  return [{ code: 'modulesMayBeIncluded', message }];
}

function recordWarnings(record: ServerAsFound | null, { users }: Server): Finding[] {
  const losing = recordedUsers(users).filter(({ commands }) => commands !== undefined);
  if (record !== null && record.users.length >= losing.length) return [];
  const message = `Its rules take more than the ${AS_FOUND_BYTES} bytes that pollux remembers of a server. Keep a copy of ACL LIST: a release will not give everything back.`;
  return [{ code: 'recordIncomplete', message }];
}

export async function withAsFound(
  context: ActionContext,
  session: ControlConnection,
  inspection: ServerInspection,
): Promise<ActionStep<ServerInspection>> {
  if (inspection.problems.some(({ code }) => code === 'versionTooOld')) return taken(inspection);
  const [users, settings, modules] = await Promise.all([
    readUsers(session),
    readSettings(session, [...CHANGED_SETTINGS, 'masteruser', 'masterauth', 'requirepass', 'aclfile']),
    session.ask(['INFO', 'modules']),
  ]);
  if (!users.ok) return users;
  if (!settings.ok) return settings;
  if (!modules.ok) return modules;
  // A server that is already prepared shows pollux's changes, so its original state cannot be recorded.
  if (namesOf(users.value).includes(KEEPER_USER)) return taken(inspection);
  const server = { users: users.value.filter(({ name }) => !isPolluxUser(name)), settings: settings.value };
  const { usersIn } = context.target;
  const problems = [...inspection.problems];
  const warnings = [...(inspection.warnings ?? []), ...moduleWarnings(String(modules.value))];
  if (!settings.value.get('aclfile')) {
    warnings.push(...namedUserWarnings(context, server));
    if (usersIn === 'include') problems.push(...defaultFindings(server));
    if (usersIn === 'unknown') warnings.push(...defaultFindings(server));
  }
  const asFound = recordOf(context, inspection, server);
  warnings.push(...recordWarnings(asFound, server));
  return taken({
    ...inspection,
    problems,
    ...(warnings.length === 0 ? {} : { warnings }),
    ...(asFound === null ? {} : { asFound }),
  });
}

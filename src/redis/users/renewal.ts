/**
 * Applies the group's ACL user changes to a server that has missed them, or has lost them in a restart. This
 * happens before it is attached or promoted, and at every check. A manual change on this server alone is left in
 * place, and the leader reports it.
 */

import type { Incarnation } from '../../core/primitives/identifiers.ts';
import type { SettingDeviation } from '../../core/promotion/control.ts';
import {
  ANY_PASSWORD,
  addPasswords,
  areSamePasswords,
  progressOf,
  type RecordedUser,
  recordOf,
  type ServerUser,
  type UserProgress,
  type UserRecord,
} from '../../core/state/groups/user-record.ts';
import { type AccessEntry, syncSetVersionOf } from '../access-rules.ts';
import type { RedisCommand } from '../connections.ts';
import type { ControlConnection, SessionTarget } from '../control-connection.ts';
import { type ActionStep, taken } from '../outcome.ts';
import {
  isPasswordRule,
  openPassword,
  passwordRules,
  readAccessList,
  renewingAdministrator,
  type Sealing,
  sealPassword,
  userAmong,
  userCommands,
} from './server-users.ts';

/** The part of an action's context that is used here. */
type Renewing = Sealing & {
  readonly settings: { readonly applicationPassword: string | null };
  readonly target: Pick<SessionTarget, 'replica' | 'users' | 'access'>;
};

type Server = UserProgress & { readonly isRestarted: boolean };

function wantedPasswords(user: RecordedUser, found: readonly string[], server: Server): readonly string[] {
  const { change, passwords, passwordsRevision } = user;
  const isFormer = user.formerPasswords.some((former) => areSamePasswords(former, found));
  // `ACL LOAD` can revert a new password without a restart.
  const lacksNew = change !== null && !found.includes(change.password.hash);
  if (isFormer && (server.isRestarted || lacksNew)) return passwords;
  const heldRevision = server.isRestarted && change !== null ? server.fileRevision : server.revision;
  if (heldRevision >= passwordsRevision) return found;
  // Somebody may have set a password by hand since the last check. Keep it while old and new passwords are both valid,
  // so that its applications get the same time to switch as all others.
  return change?.overlap == null ? passwords : addPasswords(found, [...passwords, change.password.hash]);
}

function wantedUser(user: RecordedUser, found: ServerUser, server: Server): ServerUser {
  const areRightsOutdated =
    server.revision < user.rightsRevision || (server.isRestarted && user.formerRights.includes(found.rights));
  return { ...(areRightsOutdated ? user : found), passwords: wantedPasswords(user, found.passwords, server) };
}

/**
 * True if this node can decrypt the user's new password. It cannot if the node that took the operator's request has
 * another steering secret. Such a change is applied to no server.
 */
const isReadable = (sealing: Sealing, { change }: RecordedUser): boolean =>
  change === null || openPassword(sealing, change.password) !== null;

function producerPasswords(context: Renewing): readonly string[] {
  const { applicationPassword } = context.settings;
  const configured =
    applicationPassword === null ? ANY_PASSWORD : sealPassword(context, applicationPassword).hash;
  const user = context.target.users?.users.find(({ name }) => name === 'default');
  const { access } = context.target;
  // A group with only an administrator's login must not get a producers' user without a password.
  if (access?.admin !== undefined && access.password === undefined)
    return user?.passwords.filter((password) => password !== ANY_PASSWORD) ?? [];
  if (user === undefined || user.passwords.length === 0 || !isReadable(context, user)) return [configured];
  const { passwords, formerPasswords, change } = user;
  const isShared = [passwords, ...formerPasswords].flat().includes(configured);
  if (isShared && !passwords.includes(ANY_PASSWORD)) return passwords;
  if (change === null) return [configured];
  return addPasswords(change.overlap === null ? [] : [configured], [change.password.hash]);
}

/**
 * The password rules of the producers' user, which normally has the passwords of `default`. Where `default` never
 * had the nodes' `applicationPassword`, it may be a public account with few rights. Producers then keep the
 * configured password until an operator changes it.
 */
export const producerPasswordRules = (context: Renewing): readonly string[] =>
  passwordRules(context, producerPasswords(context));

function producerCommands(context: Renewing, entries: readonly AccessEntry[]): readonly RedisCommand[] {
  const wanted = producerPasswordRules(context).toSorted();
  return entries
    .filter(({ name }) => syncSetVersionOf(name) !== null)
    .filter(({ rules }) => !areSamePasswords(rules.filter(isPasswordRule).sort(), wanted))
    .map(({ name }) => ['ACL', 'SETUSER', name, 'resetpass', ...wanted]);
}

function serverOf(record: UserRecord, { target }: Renewing, incarnation: Incarnation): Server {
  const progress = progressOf(record, target.replica);
  return { ...progress, isRestarted: progress.incarnation !== incarnation };
}

const isUpToDate = (record: UserRecord, server: Server): boolean =>
  !server.isRestarted && server.revision === record.revision;

const notSet = (name: string, advice: string): SettingDeviation => ({
  what: `user ${name}`,
  expected: 'the rights and passwords that it has in its group',
  found: 'outdated',
  mended: false,
  advice,
});

const OTHER_SECRET =
  'a node with another redis.steeringSecret took the new password: give all nodes the same, and change the password again';
const WENT_BACK =
  'ACL LOAD or a manual change restored a former password; to return to that password, use pollux group password change';

/**
 * `revision` is the version of the group's recorded users that the server now has; null if they could not be
 * applied.
 */
type Renewed = { readonly revision: number | null; readonly findings: readonly SettingDeviation[] };

/**
 * Brings the server's users up to date. If the server rejects a user's rules, that is reported as a finding and
 * does not fail the action, because it must not hold up a failover.
 */
export async function renewUsers(
  context: Renewing,
  session: ControlConnection,
  incarnation: Incarnation,
): Promise<ActionStep<Renewed>> {
  const record = recordOf(context.target);
  if (record.revision === 0) return taken({ revision: 0, findings: [] });
  const entries = await readAccessList(session);
  if (!entries.ok) return entries;
  const server = serverOf(record, context, incarnation);
  const unreadable = record.users.filter((user) => !isReadable(context, user));
  const findings = unreadable.map(({ name }) => notSet(name, OTHER_SECRET));
  const commands = unreadable.length === 0 ? [...producerCommands(context, entries.value)] : [];
  let { passwords: ofDefault } = userAmong(context, entries.value, 'default');
  for (const user of record.users) {
    if (unreadable.includes(user) || user.rightsRevision + user.passwordsRevision === 0) continue;
    const found = userAmong(context, entries.value, user.name);
    const wanted = wantedUser(user, found, server);
    if (user.name === 'default') ofDefault = wanted.passwords;
    const needed = userCommands(context, found, wanted, true);
    if (needed.length > 0 && isUpToDate(record, server))
      findings.push({ ...notSet(user.name, WENT_BACK), mended: true });
    commands.push(...needed);
  }
  commands.push(...renewingAdministrator(context, entries.value, ofDefault));
  const answers = await Promise.all(commands.map((command) => session.ask(command)));
  for (const [position, answer] of answers.entries()) {
    if (answer.ok) continue;
    if (answer.code !== 'answeredError') return answer;
    findings.push(notSet(commands[position]?.[2] ?? '', `the server refuses it: ${answer.detail}`));
  }
  return taken({ revision: unreadable.length === 0 ? record.revision : null, findings });
}

/**
 * Renews the users of a server that is about to get clients. It costs no round trip if the process is known
 * to be up to date.
 */
export async function renewUsersIfBehind(
  context: Renewing,
  session: ControlConnection,
  incarnation: Incarnation,
): Promise<ActionStep<unknown>> {
  const record = recordOf(context.target);
  return isUpToDate(record, serverOf(record, context, incarnation))
    ? taken(null)
    : renewUsers(context, session, incarnation);
}

/**
 * Ends pollux's management of a server. It restores the commands that pollux took from the server's users and the
 * original settings, and sets a login with which the server can follow its master. Passwords, keys and channels of
 * users are never touched, so changes to them stay.
 *
 * The server then writes its file without the users of pollux. If that fails the user `pollux-keeper` stays, so
 * that the release can be retried.
 */

import type { ControlOutcome } from '../../core/promotion/control.ts';
import type { IncludedUsers, ServerAsFound } from '../../core/state/groups/as-found.ts';
import type { FileAction, ReleaseOrder } from '../../core/state/groups/control-by-file.ts';
import {
  type AccessEntry,
  isGrant,
  isPolluxUser,
  KEEPER_USER,
  replicationRules,
  sessionOrderOf,
  syncSetVersionOf,
  WRITER_USER,
} from '../access-rules.ts';
import {
  type CommandRules,
  commandRulesOf,
  mayReplicate,
  readCategories,
  rulesGivenBack,
} from '../command-rules.ts';
import { parseAddress, type RedisCommand } from '../connections.ts';
import {
  type ControlConnection,
  openOwner,
  replicationTransport,
  reportFrom,
  withWriter,
} from '../control-connection.ts';
import { countKeys } from '../info-report.ts';
import { setCommand } from '../managed-settings.ts';
import { type ActionStep, failed, stop, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import {
  FALLBACK_USER,
  fallbackLogin,
  NO_LOGIN,
  openLogin,
  type ReplicationLogin,
  sealLogin,
  workingLogin,
} from '../replication-login.ts';
import {
  createUsers,
  DISABLE_WRITER,
  deleteUsers,
  explainWrite,
  namesOf,
  planFileWrite,
  readUsers,
  restoreSavedUsers,
} from '../server-file.ts';
import { changedPassword, settleUsersForRelease } from '../users/changed-logins.ts';
import { type ActionContext, blackholeAddress } from './context.ts';
import { transactEvenIfFull } from './fence.ts';
import { closeRoomLeftOpen } from './room.ts';

/** The default for a request without a `ReleaseOrder`, as for a removal that an early release has left in the log. */
const WITHOUT_ORDER: ReleaseOrder = {
  asFound: null,
  login: null,
  includedUsers: [],
  role: { kind: 'unchanged' },
};

const NOTES = {
  fallback: `No known login may replicate, so the slaves log in as the new user ${FALLBACK_USER}. Give them your own masteruser and masterauth, then delete that user.`,
  fenced:
    'It follows nobody, because it may hold data that no other server has. Check its data, then run REPLICAOF and CONFIG REWRITE there.',
  writerLine: `Its file keeps the line of the disabled user ${WRITER_USER}. You can delete that line.`,
  noKeeper:
    'It takes no login of pollux, so nothing was changed. It was released before, was never prepared, or was started with another configuration file.',
} as const;

type Accounts = {
  readonly grants: readonly string[];
  /** The operator's users, each with its rules after the release. */
  readonly users: readonly (AccessEntry & { readonly givenBack: CommandRules })[];
  /** A login that this server will accept from a slave. */
  loginFor(former: readonly ReplicationLogin[]): ReplicationLogin;
};

async function readAccounts(
  context: ActionContext,
  session: ControlConnection,
  asFound: ServerAsFound | null,
): Promise<ActionStep<Accounts>> {
  const { settings, group } = context;
  const [all, current] = await Promise.all([readUsers(session), readSettings(session, ['requirepass'])]);
  if (!all.ok) return all;
  if (!current.ok) return current;
  const recorded = new Map(asFound?.users.map(({ name, commands }) => [name, commands?.split(' ')]));
  const own = all.value.filter(({ name }) => !isPolluxUser(name));
  const rules = own.flatMap((user) => [...commandRulesOf(user), ...(recorded.get(user.name) ?? [])]);
  const categories = await readCategories(session, rules);
  if (!categories.ok) return categories;
  const users = own.map((user) => ({
    ...user,
    givenBack: rulesGivenBack(user, recorded.get(user.name) ?? null, categories.value),
  }));
  const replicating = users.filter(({ givenBack }) => mayReplicate(givenBack));
  const known = [
    ...own.map(({ name }) => changedPassword(context, name)),
    current.value.get('requirepass'),
    settings.applicationPassword,
    settings.owner?.password,
  ];
  const passwords = known.flatMap((password) => password || []);
  return taken({
    grants: namesOf(all.value).filter(isGrant),
    users,
    loginFor: (former) =>
      workingLogin(replicating, former, passwords) ?? fallbackLogin(settings.steeringSecret, group),
  });
}

export async function chooseLogins(
  context: ActionContext,
  { asFound, formerLogins }: Extract<FileAction, { kind: 'chooseLogins' }>,
): Promise<ControlOutcome> {
  const session = await context.session();
  const accounts = session.ok ? await readAccounts(context, session.value, asFound) : session;
  if (!accounts.ok) return failed(accounts);
  const { steeringSecret } = context.settings;
  const former = formerLogins.map((sealed) => openLogin(steeringSecret, sealed));
  const others = former.filter((login) => login !== null);
  const logins = former.map((own) =>
    sealLogin(steeringSecret, accounts.value.loginFor([own ?? NO_LOGIN, ...others])),
  );
  return { kind: 'done', report: null, logins };
}

/** The server's upstream before and after its release; null for a master. */
type RoleChange = { readonly before: string | null; readonly after: string | null };

/**
 * Decides whom the server follows after the release. The choice never overwrites data that may be the only copy,
 * and never leaves a second master writable.
 */
async function planRole(
  context: ActionContext,
  session: ControlConnection,
  { role }: ReleaseOrder,
  { grants }: Accounts,
): Promise<ActionStep<RoleChange>> {
  // Read the master's address as INFO has it, without translating an IP address into the declared host name. A slave that
  // pollux has pointed at an IP address then differs from the declaration, and is pointed at the host name again.
  const fields = await session.reportFields();
  if (!fields.ok) return fields;
  const report = reportFrom(fields.value);
  if (!report.ok) return report;
  const { follows, incarnation, lineage } = report.value;
  const before = follows?.address ?? null;
  if (role.kind === 'unchanged') return taken({ before, after: before });
  if (role.kind === 'asFound')
    return taken({ before, after: incarnation === role.incarnation ? role.follows : before });
  if (before === null) {
    // A master without a producers' user was promoted by hand, on purpose, so it stays a master.
    const isDeposed = grants.some((name) => syncSetVersionOf(name) !== null);
    return taken({ before, after: isDeposed ? blackholeAddress(context.settings.blackhole) : null });
  }
  const losesNothing = lineage === role.lineage || countKeys(fields.value) === 0n;
  return taken({ before, after: losesNothing ? role.masterAddress : before });
}

function roleCommands({ before, after }: RoleChange): readonly RedisCommand[] {
  if (after === before) return [];
  if (after === null) return [['REPLICAOF', 'NO', 'ONE']];
  const master = parseAddress(after);
  return master === null ? [] : [['REPLICAOF', master.host, String(master.port)]];
}

function loginOf(
  { settings }: ActionContext,
  order: ReleaseOrder,
  accounts: Accounts,
  role: RoleChange,
): ReplicationLogin {
  const ordered = openLogin(settings.steeringSecret, order.login);
  // A master needs a login only to create the user that its slaves were given.
  if (role.after === null && order.asFound?.login === null && ordered?.user !== FALLBACK_USER)
    return NO_LOGIN;
  return ordered ?? accounts.loginFor([]);
}

/** Restores users, settings and role in memory. Returns the notes for the operator. */
async function giveBackInMemory(
  context: ActionContext,
  session: ControlConnection,
  order: ReleaseOrder,
): Promise<ActionStep<readonly string[]>> {
  const accounts = await readAccounts(context, session, order.asFound);
  if (!accounts.ok) return accounts;
  const role = await planRole(context, session, order, accounts.value);
  if (!role.ok) return role;
  const login = loginOf(context, order, accounts.value, role.value);
  const isFallback = login.user === FALLBACK_USER;
  const changed = accounts.value.users.filter(
    (user) => user.givenBack.join() !== commandRulesOf(user).join(),
  );
  const given = await session.transact([
    ...changed.map(({ name, givenBack }) => ['ACL', 'SETUSER', name, '-@all', ...givenBack]),
    ...createUsers(isFallback ? [{ name: FALLBACK_USER, rules: replicationRules(login.password) }] : []),
    ...deleteUsers(accounts.value.grants),
    setCommand([
      ...(order.asFound?.settings ?? [['min-replicas-to-write', '0']]),
      ['masteruser', login.user],
      ['masterauth', login.password],
      ...replicationTransport(context.target),
    ]),
    ...roleCommands(role.value),
    ['CLIENT', 'UNPAUSE'],
  ]);
  if (!given.ok) return given;
  const isFenced = role.value.after === blackholeAddress(context.settings.blackhole);
  return taken([...(isFallback ? [NOTES.fallback] : []), ...(isFenced ? [NOTES.fenced] : [])]);
}

/** Deletes the users of pollux and writes the file. Returns the notes for the operator. */
async function writeLastFile(
  { settings, target }: ActionContext,
  session: ControlConnection,
  included: IncludedUsers,
): Promise<ActionStep<readonly string[]>> {
  const isIncluded = (name: string): boolean =>
    included === 'all' ? name !== FALLBACK_USER : included.includes(name);
  const write = await planFileWrite(session, isIncluded);
  if (!write.ok) return write;
  const users = await readUsers(session);
  if (!users.ok) return users;
  session.close();
  const ours = users.value.filter(({ name }) => isPolluxUser(name) && name !== WRITER_USER);
  const writeAs = async (
    writer: ControlConnection,
    first: readonly RedisCommand[],
  ): Promise<ActionStep<null>> => {
    const written = explainWrite(
      await transactEvenIfFull(writer, [...first, ...deleteUsers(namesOf(ours)), ...write.value.commands]),
    );
    if (!written.ok && written.code === 'notWritable')
      await transactEvenIfFull(writer, createUsers(ours.filter(({ name }) => sessionOrderOf(name) === null)));
    return written;
  };
  // CONFIG REWRITE saves the user that runs it. So only the operator's account leaves no pollux user in the
  // file.
  if (!namesOf(write.value.leftOut).includes(settings.adminUsername ?? 'default')) {
    const owner = await openOwner(settings, { ...target, isRequested: true });
    const written = owner.ok ? await writeAs(owner.value, []).finally(() => owner.value.close()) : owner;
    if (written.ok) return taken([]);
    if (written.code !== 'wrongPassword' && written.code !== 'missingPermission') return written;
  }
  return withWriter(settings, target, async (writer) => {
    const written = await writeAs(writer, [DISABLE_WRITER]);
    await writer.ask(['ACL', 'DELUSER', WRITER_USER]);
    return written.ok ? taken([NOTES.writerLine]) : written;
  });
}

/**
 * Handles the release of a server that rejects the login of `pollux-keeper`, and changes nothing there. The address
 * may belong to another server by now, so the operator's login is sent only if it could also be sent without an
 * operator's request.
 */
async function withoutKeeper({ settings, target }: ActionContext): Promise<ControlOutcome> {
  const opened = await openOwner(settings, { ...target, isRequested: false });
  if (!opened.ok)
    return opened.reason === 'refused'
      ? { kind: 'done', report: null, notes: [NOTES.noKeeper] }
      : failed(opened);
  const [users, report] = await Promise.all([opened.value.listUsers(), opened.value.report()]);
  opened.value.close();
  if (users.ok && users.value.includes(KEEPER_USER))
    return failed(stop('refused', 'otherSecret', 'the server is managed with another steering secret'));
  return { kind: 'done', report: report.ok ? report.value : null, notes: [NOTES.noKeeper] };
}

export async function release(context: ActionContext, order = WITHOUT_ORDER): Promise<ControlOutcome> {
  const opened = await context.session();
  if (!opened.ok) return opened.code === 'notPrepared' ? withoutKeeper(context) : failed(opened);
  const session = opened.value;
  const before = await session.report();
  if (!before.ok) return failed(before);
  // The server's role after the release depends on its data, so wait until that is loaded.
  if (before.value.loading && order !== WITHOUT_ORDER)
    return failed(stop('refused', 'loading', 'the server is loading its data set'));
  const lowered = await closeRoomLeftOpen(session);
  if (!lowered.ok) return failed(lowered);
  const shownByRestart = await restoreSavedUsers(session);
  if (!shownByRestart.ok) return failed(shownByRestart);
  const settled = await settleUsersForRelease(context, session);
  if (!settled.ok) return failed(settled);
  const given = await giveBackInMemory(context, session, order);
  if (!given.ok) return failed(given);
  const report = await session.report();
  if (!report.ok) return failed(report);
  const written = await writeLastFile(context, session, shownByRestart.value ?? order.includedUsers);
  return written.ok
    ? { kind: 'done', report: report.value, notes: [...given.value, ...written.value] }
    : failed(written);
}

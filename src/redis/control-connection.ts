/**
 * The control connection to a server. Redis knows nothing of terms or epochs, so its ACL has to stop the
 * delayed commands of an old leader. Each term, and within a term each path to the server, logs in as its own
 * user. A newer control connection deletes the older users, which makes Redis close their connections. A
 * reopened connection first deletes its own user, so that delayed commands from its predecessor cannot run
 * among its own.
 *
 * Two control connections may be opened at once. Each first creates its user and then lists the others. At
 * least the one that lists second sees both users, and the older of the two gives way.
 */

import type { ConnectionOptions } from 'node:tls';
import { z } from 'zod';
import type { ReplicaRef, ServerReport } from '../core/detection/evidence.ts';
import { type AccountsVersion, type ServerAccounts, SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { succeeds } from '../core/state/tier/succession.ts';
import {
  controlRules,
  controlUser,
  derivePassword,
  isNewerSession,
  isReplicationUser,
  KEEPER_USER,
  keeperRules,
  PROBE_USER,
  probeRules,
  replicationRules,
  replicationUser,
  SAVED_USER_PREFIX,
  type SessionOrder,
  sessionOrderOf,
  VISITOR_USER,
  WRITER_USER,
  writerRules,
} from './access-rules.ts';
import type {
  Credentials,
  OpenConnection,
  RedisCommand,
  RedisConnection,
  RedisReply,
} from './connections.ts';
import { type InfoFields, parseInfo, REPORT_SECTIONS, serverReport } from './info-report.ts';
import { REDIS_LIMITS } from './limits.ts';
import { type ActionStep, stop, stopFrom, taken } from './outcome.ts';
import {
  isInherited,
  otherTierMarks,
  ownMarks,
  provenRanks,
  refuseLivingTier,
  tierMark,
  tierOfMark,
} from './tier-mark.ts';
import { withDeclaredUpstream } from './upstream-addresses.ts';

const stringsSchema = z.array(z.string());

/** One logged-in connection to one server, for the commands of an action. */
export type ControlConnection = {
  ask(command: RedisCommand): Promise<ActionStep<RedisReply>>;
  askForStrings(command: RedisCommand): Promise<ActionStep<readonly string[]>>;
  /** The names of the server's ACL users. */
  listUsers(): Promise<ActionStep<readonly string[]>>;
  /** The last answer of `listUsers` on this connection, or null. The users may have changed since. */
  lastListedUsers(): readonly string[] | null;
  transact(commands: readonly RedisCommand[]): Promise<ActionStep<readonly RedisReply[]>>;
  info(sections: readonly string[]): Promise<ActionStep<InfoFields>>;
  /** The INFO fields from which a report is built. */
  reportFields(): Promise<ActionStep<InfoFields>>;
  report(): Promise<ActionStep<ServerReport>>;
  isOpen(): boolean;
  close(): void;
};

export type ControlConnectionSettings = {
  readonly steeringSecret: string;
  readonly tls: ConnectionOptions | null;
  /** The operator's account, used on servers that have no pollux users yet. */
  readonly owner: Credentials;
  /** True if the operator allows the password of `owner` to be sent to any declared address. */
  readonly trustAddresses?: boolean;
};

/** The server, the path to it, and whether the caller's term is still the newest that this node knows. */
export type SessionTarget = SessionOrder &
  ReplicaRef &
  Omit<ServerAccounts, 'requestedUntilWallMs'> & {
    /** An operator has requested this action, so the operator's own login may be sent to the server. */
    readonly isRequested: boolean;
    /**
     * The action only inspects a server that another pollux installation may control, and must not end that
     * installation's control connection.
     */
    readonly isVisit?: boolean;
    readonly address: string;
    readonly openConnection: OpenConnection;
    /**
     * Borrows the spare connection that this node keeps open to the server (`standing-connection.ts`). If absent, a
     * new connection is opened.
     */
    readonly openStanding?: OpenConnection;
    readonly addressIndex?: number;
    isCurrent(): boolean;
  };

const superseded = (target: SessionTarget) =>
  stop(
    'superseded',
    'superseded',
    `a newer control connection than that of term ${target.term} controls ${target.address}`,
  );

export function reportFrom(fields: InfoFields): ActionStep<ServerReport> {
  const report = serverReport(fields);
  return report === null
    ? stop('refused', 'notADataServer', 'INFO is not that of a master or a slave')
    : taken(report);
}

/** The server's report, in which its upstream has the declared address. */
export function reportFor(target: SessionTarget, fields: ActionStep<InfoFields>): ActionStep<ServerReport> {
  const report = fields.ok ? reportFrom(fields.value) : fields;
  return report.ok ? taken(withDeclaredUpstream(target, report.value)) : report;
}

function sessionOn(connection: RedisConnection, target: SessionTarget): ControlConnection {
  const timeoutMs = REDIS_LIMITS.controlCommandTimeoutMs;
  const ask = async (command: RedisCommand): Promise<ActionStep<RedisReply>> => {
    if (!target.isCurrent()) return superseded(target);
    const answer = await connection.call(command, timeoutMs);
    return answer.ok ? answer : stopFrom(answer);
  };
  const info = async (sections: readonly string[]): Promise<ActionStep<InfoFields>> => {
    const answer = await ask(['INFO', ...sections]);
    return answer.ok ? taken(parseInfo(String(answer.value))) : answer;
  };
  const reportFields = (): Promise<ActionStep<InfoFields>> => info(REPORT_SECTIONS);
  const askForStrings = async (command: RedisCommand): Promise<ActionStep<readonly string[]>> => {
    const answer = await ask(command);
    if (!answer.ok) return answer;
    const parsed = stringsSchema.safeParse(answer.value);
    return parsed.success
      ? taken(parsed.data)
      : stop('refused', 'answeredError', `${command[0]}: a list of texts was expected`);
  };
  let listedUsers: readonly string[] | null = null;
  return {
    ask,
    info,
    askForStrings,
    listUsers: async () => {
      const users = await askForStrings(['ACL', 'USERS']);
      if (users.ok) listedUsers = users.value;
      return users;
    },
    lastListedUsers: () => listedUsers,
    transact: async (commands) => {
      if (!target.isCurrent()) return superseded(target);
      const answer = await connection.transaction(commands, timeoutMs);
      return answer.ok ? answer : stopFrom(answer);
    },
    reportFields,
    report: async () => reportFor(target, await reportFields()),
    isOpen: () => connection.isOpen(),
    close: () => connection.close(),
  };
}

export async function openAs(
  settings: ControlConnectionSettings,
  target: SessionTarget,
  credentials: Credentials,
): Promise<ActionStep<ControlConnection>> {
  if (!target.isCurrent()) return superseded(target);
  const opened = await target.openConnection({
    address: target.address,
    credentials,
    tls: settings.tls,
    addressIndex: target.addressIndex,
    timeoutMs: REDIS_LIMITS.controlConnectTimeoutMs,
  });
  return opened.ok ? taken(sessionOn(opened.value, target)) : stopFrom(opened);
}

const derived = (settings: ControlConnectionSettings, target: SessionTarget, username: string) => ({
  username,
  password: derivePassword(settings.steeringSecret, target, username),
});

/**
 * True if TLS authenticates the server. Without the name check, any client certificate of the same authority
 * would pass as the server's.
 */
const provesServer = (tls: ConnectionOptions | null): boolean =>
  tls !== null && tls.rejectUnauthorized !== false && tls.checkServerIdentity === undefined;

/**
 * The operator's login, or null where sending it is unsafe: it is valid on other servers too. It is sent only
 * during an operator's request, to a server with a verified certificate, or with `trustAddresses`.
 */
export const ownerLogin = (
  { owner, tls, trustAddresses }: ControlConnectionSettings,
  isRequested: boolean,
): Credentials => (isRequested || trustAddresses === true || provesServer(tls) ? owner : null);

/**
 * Connects to a server that has no pollux users yet: with the operator's login where {@link ownerLogin}
 * allows it, otherwise without a login.
 */
export const openOwner = (
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<ControlConnection>> =>
  openAs(settings, target, ownerLogin(settings, target.isRequested));

/** Like {@link openOwner}, for a server of unknown origin whose file may lack the operator's account. */
export async function openUnprepared(
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<ControlConnection>> {
  const owner = await openOwner(settings, target);
  if (owner.ok || owner.code !== 'wrongPassword') return owner;
  // A server that booted at another address has not had its users restored, so try the saved copy of the operator's
  // user (`server-file.ts`).
  const login = ownerLogin(settings, target.isRequested);
  const saved =
    login === null || login.username === 'default'
      ? owner
      : await openAs(settings, target, { ...login, username: SAVED_USER_PREFIX + login.username });
  return saved.ok || saved.code !== 'wrongPassword' ? saved : openAs(settings, target, null);
}

/**
 * The command that sets `masteruser` and `masterauth` for following `address`. The server sends that login to
 * whatever listens there, so the password is valid only at that one upstream. For an address outside the
 * group the login is cleared.
 */
export function upstreamLogin(
  settings: ControlConnectionSettings,
  target: SessionTarget,
  address: string,
): RedisCommand {
  const upstream =
    target.version === SHARED_ACCOUNTS ? target : target.upstreams.find((one) => one.address === address);
  if (upstream === undefined) return ['CONFIG', 'SET', 'masteruser', '', 'masterauth', ''];
  const login = derived(settings, { ...target, replica: upstream.replica }, replicationUser(target.replica));
  return [
    'CONFIG',
    'SET',
    'masteruser',
    login.username,
    'masterauth',
    login.password,
    ...replicationTransport(target).flat(),
  ];
}

/** The `tls-replication` setting of a group that was moved to other ports; empty for any other group. */
export const replicationTransport = ({ access }: SessionTarget): (readonly [string, string])[] =>
  access?.replicatesByTls === undefined ? [] : [['tls-replication', access.replicatesByTls ? 'yes' : 'no']];

/**
 * Commands that reset the keeper, probe and replication users among `users` to the passwords and rights of
 * the target's accounts version.
 */
export const accountCommands = (
  settings: ControlConnectionSettings,
  target: SessionTarget,
  users: readonly string[],
): readonly RedisCommand[] =>
  users.flatMap((name) => {
    const set = (rules: typeof keeperRules): RedisCommand[] => [
      ['ACL', 'SETUSER', name, ...rules(derived(settings, target, name).password, target.version)],
    ];
    if (name === KEEPER_USER) return set(keeperRules);
    if (name === PROBE_USER) return set(probeRules);
    return isReplicationUser(name) ? set(replicationRules) : [];
  });

/**
 * Gives all of pollux's in-memory users the passwords of the current derivation scheme, in one transaction.
 * Replication links and probes stay connected; clients logged in as the keeper are disconnected.
 */
async function renewAccounts(
  session: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<unknown>> {
  const [users, report] = await Promise.all([session.listUsers(), session.report()]);
  if (!users.ok) return users;
  if (!report.ok) return report;
  return session.transact([
    ...accountCommands(settings, target, users.value),
    upstreamLogin(settings, target, report.value.follows?.address ?? ''),
    ['CLIENT', 'KILL', 'USER', KEEPER_USER],
  ]);
}

/** Logs in as an existing replication user. It serves only to make a master create its backlog. */
export const openReplica = (
  settings: ControlConnectionSettings,
  target: SessionTarget,
  username: string,
): Promise<ActionStep<ControlConnection>> => openAs(settings, target, derived(settings, target, username));

export async function openKeeper(
  settings: ControlConnectionSettings,
  target: SessionTarget,
  version: AccountsVersion = target.version,
): Promise<ActionStep<ControlConnection>> {
  const keeper = await openAs(settings, target, derived(settings, { ...target, version }, KEEPER_USER));
  if (keeper.ok || keeper.code !== 'wrongPassword') return keeper;
  return stop(
    'refused',
    'notPrepared',
    `${target.address} does not know ${KEEPER_USER} of this steering secret as ${target.replica} of ${target.group}`,
  );
}

function knowsNewerSession(users: readonly string[], target: SessionTarget): boolean {
  const sessions = users.flatMap((name) => sessionOrderOf(name) ?? []);
  return sessions.some((session) => isNewerSession(session, target));
}

/**
 * Opens a connection as the visitor user, which takes no part in the ordering of terms. The user is disabled
 * right after the login, and deleted when the connection is closed.
 */
async function openVisitor(
  keeper: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<ControlConnection>> {
  const own = derived(settings, target, VISITOR_USER);
  const leave = ['ACL', 'DELUSER', VISITOR_USER];
  const [, created] = await Promise.all([
    keeper.ask(leave),
    keeper.ask(['ACL', 'SETUSER', VISITOR_USER, ...controlRules(own.password)]),
  ]);
  if (!created.ok) return created;
  const opened = await openAs(settings, target, own);
  if (!opened.ok) return opened;
  const visitor = opened.value;
  void visitor.ask(['ACL', 'SETUSER', VISITOR_USER, 'off', 'resetpass']);
  return taken({ ...visitor, close: () => void visitor.ask(leave).then(visitor.close) });
}

/**
 * The commands that create the disabled user `pollux-tier-<id>`, which marks the server as managed by this pollux
 * installation (tier). Refuses if another tier that is still running manages the server.
 */
async function markCommands(
  keeper: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<readonly RedisCommand[]>> {
  const { tier } = target;
  if (tier === undefined) return taken([]);
  const users = await keeper.listUsers();
  if (!users.ok) return users;
  const marks = otherTierMarks(users.value, tier.id);
  const missing = ownMarks(settings.steeringSecret, target, tier).filter(
    (name) => !users.value.includes(name),
  );
  const marking = missing.map((name) => ['ACL', 'SETUSER', name, 'off']);
  const [otherMark] = marks;
  if (otherMark === undefined && (tier.claim === null || users.value.includes(tierMark(tier.id))))
    return taken(marking);
  const inherits = isInherited(settings.steeringSecret, target, tier, users.value);
  if (otherMark !== undefined && tier.claim === null && !inherits)
    return stop(
      'refused',
      'otherTier',
      `${target.address} carries the mark of tier ${tierOfMark(otherMark)}`,
    );
  const sessions = users.value.filter((name) => sessionOrderOf(name) !== null);
  // The group has its new master, so a predecessor that still runs must lose this server, or there would be two.
  const evicts = inherits && tier.succession?.wasAway === true;
  if (!evicts && (sessions.length > 0 || tier.succession !== undefined)) {
    const visitor = await openVisitor(keeper, settings, target);
    if (!visitor.ok) return visitor;
    const free = await checkTakeover(visitor.value, settings, target, users.value).finally(
      visitor.value.close,
    );
    if (!free.ok) return free;
  }
  // Raft terms of different tiers are not comparable, so delete the former tier's control users along with its marker
  // user. The new marks come first, because the former tier would take a server without any for its own.
  const former = [...marks, ...sessions];
  return taken(former.length === 0 ? marking : [...marking, ['ACL', 'DELUSER', ...former]]);
}

/** Refuses a server that another tier still probes, and in a restore one that a later tier has controlled. */
export async function checkTakeover(
  visitor: ControlConnection,
  { steeringSecret }: ControlConnectionSettings,
  target: SessionTarget,
  users: readonly string[],
): Promise<ActionStep<null>> {
  const { tier } = target;
  if (tier === undefined) return taken(null);
  const clients = await visitor.ask(['CLIENT', 'LIST']);
  if (!clients.ok) return clients;
  const living = refuseLivingTier(String(clients.value), tier.id);
  if (living !== null) return living;
  if (tier.claim !== 'restore') return taken(null);
  // After a restore from backup, clients must see higher epochs than any before. A higher term or rank on the server
  // shows that the restored nodes started too low.
  const own = tier.succession?.rank;
  const ranks = provenRanks(steeringSecret, target, otherTierMarks(users, tier.id));
  const isOutranked = own !== undefined && ranks.some((rank) => succeeds(rank, own));
  return isOutranked || knowsNewerSession(users, target) ? superseded(target) : taken(null);
}

/**
 * Creates the control user of this term and path, and deletes its earlier connection and all older control
 * users.
 */
async function takeOver(
  keeper: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<null>> {
  const own = derived(settings, target, controlUser(target));
  const marking = await markCommands(keeper, settings, target);
  if (!marking.ok) return marking;
  const [marked, dropped, created, users] = await Promise.all([
    Promise.all(marking.value.map(keeper.ask)),
    // Delete the writer too: if it has already listed the users, it would write the new one into the file.
    keeper.ask(['ACL', 'DELUSER', own.username, WRITER_USER]),
    keeper.ask(['ACL', 'SETUSER', own.username, ...controlRules(own.password)]),
    keeper.listUsers(),
  ]);
  for (const step of [...marked, dropped, created]) if (!step.ok) return step;
  if (!users.ok) return users;
  const others = users.value.filter((name) => name !== own.username && sessionOrderOf(name) !== null);
  if (knowsNewerSession(others, target)) {
    await keeper.ask(['ACL', 'DELUSER', own.username]);
    return superseded(target);
  }
  const leftovers = [...others, ...users.value.filter((name) => name === WRITER_USER)];
  if (users.value.includes(VISITOR_USER)) leftovers.push(VISITOR_USER);
  if (leftovers.length === 0) return taken(null);
  const deleted = await keeper.ask(['ACL', 'DELUSER', ...leftovers]);
  return deleted.ok ? taken(null) : deleted;
}

/**
 * Switches a connection from the keeper's login to the control user's, so that controlling a server needs only one
 * client slot.
 */
async function becomeSession(
  keeper: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<ControlConnection>> {
  const inPlace = await takeOver(keeper, settings, target);
  if (!inPlace.ok) return inPlace;
  const { username, password } = derived(settings, target, controlUser(target));
  const login = await keeper.ask(['AUTH', username, password]);
  if (login.ok) return taken(keeper);
  // The user existed a moment ago, and only a newer control connection deletes it.
  return login.code === 'wrongPassword' ? superseded(target) : login;
}

/**
 * Opens the control connection. Fails with `notPrepared` if the server has no keeper with the password
 * derived from this secret.
 */
export async function openSession(
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<ControlConnection>> {
  // An inspection has to learn which server answers at the address now, and only a new connection shows that.
  const standing = target.isVisit === true ? undefined : target.openStanding;
  const path = { ...target, openConnection: standing ?? target.openConnection };
  const current = await openKeeper(settings, path);
  // An impostor could refuse the password to provoke a downgrade. So fall back only to the accounts version
  // that the replicated state records for the server's file.
  const isOlder = !current.ok && current.code === 'notPrepared' && target.fileVersion < target.version;
  const keeper = isOlder ? await openKeeper(settings, path, target.fileVersion) : current;
  if (!keeper.ok) return keeper;
  if (target.isVisit === true) return openVisitor(keeper.value, settings, target).finally(keeper.value.close);
  const session = await becomeSession(keeper.value, settings, target);
  if (!session.ok) {
    keeper.value.close();
    return session;
  }
  if (!isOlder) return session;
  const renewed = await renewAccounts(session.value, settings, target);
  if (renewed.ok) return session;
  session.value.close();
  return renewed;
}

/** Creates the keeper user on a server that lacks it, using the operator's account. */
export const createKeeper = (
  owner: ControlConnection,
  settings: ControlConnectionSettings,
  target: SessionTarget,
): Promise<ActionStep<RedisReply>> =>
  owner.ask([
    'ACL',
    'SETUSER',
    KEEPER_USER,
    ...keeperRules(derived(settings, target, KEEPER_USER).password, target.version),
  ]);

/**
 * Runs `work` as the user that may write the server's file. Like a control connection, it creates its user
 * first and then lists the others. So either it sees a newer control user and stops, or the newer control
 * connection deletes the writer, which closes this connection.
 */
export async function withWriter<Value>(
  settings: ControlConnectionSettings,
  target: SessionTarget,
  work: (writer: ControlConnection, users: readonly string[]) => Promise<ActionStep<Value>>,
): Promise<ActionStep<Value>> {
  const keeper = await openKeeper(settings, target);
  if (!keeper.ok) return keeper;
  const own = derived(settings, target, WRITER_USER);
  try {
    const created = await keeper.value.ask(['ACL', 'SETUSER', own.username, ...writerRules(own.password)]);
    if (!created.ok) return created;
    const writer = await openAs(settings, target, own);
    if (!writer.ok) return writer;
    try {
      const users = await writer.value.listUsers();
      if (!users.ok) return users;
      if (knowsNewerSession(users.value, target)) return superseded(target);
      return await work(writer.value, users.value);
    } finally {
      writer.value.close();
    }
  } finally {
    await keeper.value.ask(['ACL', 'DELUSER', own.username]);
    keeper.value.close();
  }
}

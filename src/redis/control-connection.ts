/**
 * The control connection of a server. Redis compares no epochs, so its access list has to stop delayed commands. Every
 * term, and within a term every path to a server, controls as a user of its own. A later session deletes the earlier
 * users, which resets their connections. A session that is opened again also deletes its own user first, so that
 * commands on its earlier connection never arrive among later ones.
 *
 * The order protects against two sessions that arrive at once. A session first creates its user, then looks for
 * others. The one that looks second sees the other, and the older one gives way.
 */

import type { ConnectionOptions } from 'node:tls';
import { z } from 'zod';
import type { ReplicaRef, ServerReport } from '../core/detection/evidence.ts';
import { type AccountsVersion, type ServerAccounts, SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import {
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
  controlRules,
  controlUser,
  VISITOR_USER,
  WRITER_USER,
  writerRules,
} from './access-rules.ts';
import type { Command, Connection, Credentials, OpenConnection, Reply } from './connections.ts';
import { type InfoFields, parseInfo, REPORT_SECTIONS, serverReport } from './info-report.ts';
import { REDIS_LIMITS } from './limits.ts';
import { type Step, stop, stopFrom, taken } from './outcome.ts';
import { otherTierMarks, refuseLivingTier, tierMark, tierOfMark } from './tier-mark.ts';

const stringsSchema = z.array(z.string());

/** One logged-in connection to one server, for the commands of an action. */
export type ControlConnection = {
  ask(command: Command): Promise<Step<Reply>>;
  askForStrings(command: Command): Promise<Step<readonly string[]>>;
  transact(commands: readonly Command[]): Promise<Step<readonly Reply[]>>;
  info(sections: readonly string[]): Promise<Step<InfoFields>>;
  /** The answer that a report is made from. */
  reportFields(): Promise<Step<InfoFields>>;
  report(): Promise<Step<ServerReport>>;
  isOpen(): boolean;
  close(): void;
};

export type SessionSettings = {
  readonly steeringSecret: string;
  readonly tls: ConnectionOptions | null;
  /** The account for servers that are not prepared yet. */
  readonly owner: Credentials;
  /** The operator allows that account to go to any declared address. */
  readonly trustAddresses?: boolean;
};

/** The server, the path to it, and whether the session's term is still the newest that this node knows. */
export type SessionTarget = SessionOrder &
  ReplicaRef &
  Omit<ServerAccounts, 'requestedUntilWallMs'> & {
    /** An operator has asked for this action, so the operator's own login may go out. */
    readonly isRequested: boolean;
    /** The action only looks at a server that another tier may control, so it leaves that tier's session alone. */
    readonly isVisit?: boolean;
    readonly address: string;
    readonly openConnection: OpenConnection;
    /** Gives the connection that this node keeps to the server. Without it a session opens a new one. */
    readonly openStanding?: OpenConnection;
    readonly addressIndex?: number;
    isCurrent(): boolean;
  };

const superseded = (target: SessionTarget) =>
  stop(
    'superseded',
    'superseded',
    `a newer session than that of term ${target.term} controls ${target.address}`,
  );

export function reportFrom(fields: InfoFields): Step<ServerReport> {
  const report = serverReport(fields);
  return report === null
    ? stop('refused', 'notADataServer', 'INFO is not that of a master or a slave')
    : taken(report);
}

function sessionOn(connection: Connection, target: SessionTarget): ControlConnection {
  const timeoutMs = REDIS_LIMITS.controlCommandTimeoutMs;
  const ask = async (command: Command): Promise<Step<Reply>> => {
    if (!target.isCurrent()) return superseded(target);
    const answer = await connection.call(command, timeoutMs);
    return answer.ok ? answer : stopFrom(answer);
  };
  const info = async (sections: readonly string[]): Promise<Step<InfoFields>> => {
    const answer = await ask(['INFO', ...sections]);
    return answer.ok ? taken(parseInfo(String(answer.value))) : answer;
  };
  const reportFields = (): Promise<Step<InfoFields>> => info(REPORT_SECTIONS);
  return {
    ask,
    info,
    askForStrings: async (command) => {
      const answer = await ask(command);
      if (!answer.ok) return answer;
      const parsed = stringsSchema.safeParse(answer.value);
      return parsed.success
        ? taken(parsed.data)
        : stop('refused', 'answeredError', `${command[0]}: a list of texts was expected`);
    },
    transact: async (commands) => {
      if (!target.isCurrent()) return superseded(target);
      const answer = await connection.transaction(commands, timeoutMs);
      return answer.ok ? answer : stopFrom(answer);
    },
    reportFields,
    report: async () => {
      const fields = await reportFields();
      return fields.ok ? reportFrom(fields.value) : fields;
    },
    isOpen: () => connection.isOpen(),
    close: () => connection.close(),
  };
}

export async function openAs(
  settings: SessionSettings,
  target: SessionTarget,
  credentials: Credentials,
): Promise<Step<ControlConnection>> {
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

const derived = (settings: SessionSettings, target: SessionTarget, username: string) => ({
  username,
  password: derivePassword(settings.steeringSecret, target, username),
});

/** Without the check of its name, any client's certificate would pass for a server's. */
const provesServer = (tls: ConnectionOptions | null): boolean =>
  tls !== null && tls.rejectUnauthorized !== false && tls.checkServerIdentity === undefined;

/** The operator's account opens other servers too. It goes out during a request, behind a verified certificate, or by a setting. */
export const ownerLogin = (
  { owner, tls, trustAddresses }: SessionSettings,
  isRequested: boolean,
): Credentials => (isRequested || trustAddresses === true || provesServer(tls) ? owner : null);

/** Uses the operator's account, or none where it may not go out, for servers without the standing users. */
export const openOwner = (settings: SessionSettings, target: SessionTarget): Promise<Step<ControlConnection>> =>
  openAs(settings, target, ownerLogin(settings, target.isRequested));

/** The same for a server of unknown origin, whose file may lack the operator's account. */
export async function openUnprepared(
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<ControlConnection>> {
  const owner = await openOwner(settings, target);
  if (owner.ok || owner.code !== 'wrongPassword') return owner;
  // Nobody has restored the saved users of a server that booted at another address.
  const login = ownerLogin(settings, target.isRequested);
  const saved =
    login === null || login.username === 'default'
      ? owner
      : await openAs(settings, target, { ...login, username: SAVED_USER_PREFIX + login.username });
  return saved.ok || saved.code !== 'wrongPassword' ? saved : openAs(settings, target, null);
}

/**
 * Sets the login of this server at the one that it follows. It sends that login to whoever listens at `address`, so the
 * password opens no other member. An address outside of the group gets none.
 */
export function upstreamLogin(settings: SessionSettings, target: SessionTarget, address: string): Command {
  const upstream =
    target.version === SHARED_ACCOUNTS ? target : target.upstreams.find((one) => one.address === address);
  if (upstream === undefined) return ['CONFIG', 'SET', 'masteruser', '', 'masterauth', ''];
  const login = derived(settings, { ...target, replica: upstream.replica }, replicationUser(target.replica));
  return ['CONFIG', 'SET', 'masteruser', login.username, 'masterauth', login.password];
}

/** Gives those of `users` that outlive a session the passwords and rights of the target's version, and no others. */
export const accountCommands = (
  settings: SessionSettings,
  target: SessionTarget,
  users: readonly string[],
): readonly Command[] =>
  users.flatMap((name) => {
    const set = (rules: typeof keeperRules): Command[] => [
      ['ACL', 'SETUSER', name, ...rules(derived(settings, target, name).password, target.version)],
    ];
    if (name === KEEPER_USER) return set(keeperRules);
    if (name === PROBE_USER) return set(probeRules);
    return isReplicationUser(name) ? set(replicationRules) : [];
  });

/** Renews all accounts in memory in one transaction. Links and probes go on; whoever is logged in as keeper is cut off. */
async function renewAccounts(
  session: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<unknown>> {
  const [users, report] = await Promise.all([session.askForStrings(['ACL', 'USERS']), session.report()]);
  if (!users.ok) return users;
  if (!report.ok) return report;
  return session.transact([
    ...accountCommands(settings, target, users.value),
    upstreamLogin(settings, target, report.value.follows?.address ?? ''),
    ['CLIENT', 'KILL', 'USER', KEEPER_USER],
  ]);
}

/** Uses an existing replication user; only to start a stream, never to hold data. */
export const openReplica = (
  settings: SessionSettings,
  target: SessionTarget,
  username: string,
): Promise<Step<ControlConnection>> => openAs(settings, target, derived(settings, target, username));

export async function openKeeper(
  settings: SessionSettings,
  target: SessionTarget,
  version: AccountsVersion = target.version,
): Promise<Step<ControlConnection>> {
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

/** A session outside of the order of terms. Its user takes no second login, and is deleted when it closes. */
async function openVisitor(
  keeper: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<ControlConnection>> {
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

/** The commands that give the server this tier's mark. It changes nothing on the server of a tier that lives. */
async function markCommands(
  keeper: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<readonly Command[]>> {
  const { tier } = target;
  if (tier === undefined) return taken([]);
  const users = await keeper.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  const marks = otherTierMarks(users.value, tier.id);
  const [otherMark] = marks;
  if (otherMark === undefined && users.value.includes(tierMark(tier.id))) return taken([]);
  const mark = ['ACL', 'SETUSER', tierMark(tier.id), 'off'];
  if (tier.claim === null) {
    if (otherMark === undefined) return taken([mark]);
    return stop(
      'refused',
      'otherTier',
      `${target.address} carries the mark of tier ${tierOfMark(otherMark)}`,
    );
  }
  const sessions = users.value.filter((name) => sessionOrderOf(name) !== null);
  if (sessions.length > 0) {
    const visitor = await openVisitor(keeper, settings, target);
    const clients = visitor.ok
      ? await visitor.value.ask(['CLIENT', 'LIST']).finally(visitor.value.close)
      : visitor;
    if (!clients.ok) return clients;
    const living = refuseLivingTier(String(clients.value), tier.id);
    if (living !== null) return living;
  }
  // A restore promises clients higher epochs than any before. A later term on a server shows that it began too low.
  if (tier.claim === 'restore' && knowsNewerSession(sessions, target)) return superseded(target);
  // Terms of different tiers do not compare, so the sessions of the lost tier go with its mark.
  const former = [...marks, ...sessions];
  return taken(former.length === 0 ? [mark] : [['ACL', 'DELUSER', ...former], mark]);
}

/** Creates this session's user, and deletes its earlier connection and all older users. */
async function takeOver(
  keeper: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<null>> {
  const own = derived(settings, target, controlUser(target));
  const marking = await markCommands(keeper, settings, target);
  if (!marking.ok) return marking;
  const [marked, dropped, created, users] = await Promise.all([
    Promise.all(marking.value.map(keeper.ask)),
    // A writer that has looked already would put the new user into the file.
    keeper.ask(['ACL', 'DELUSER', own.username, WRITER_USER]),
    keeper.ask(['ACL', 'SETUSER', own.username, ...controlRules(own.password)]),
    keeper.askForStrings(['ACL', 'USERS']),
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

/** Turns the keeper's connection into that of the session, so that control needs one place at the server. */
async function becomeSession(
  keeper: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<ControlConnection>> {
  const inPlace = await takeOver(keeper, settings, target);
  if (!inPlace.ok) return inPlace;
  const { username, password } = derived(settings, target, controlUser(target));
  const login = await keeper.ask(['AUTH', username, password]);
  if (login.ok) return taken(keeper);
  // The user existed a moment ago, and only a newer session deletes it.
  return login.code === 'wrongPassword' ? superseded(target) : login;
}

/** Opens the control connection of a session. `notPrepared` if the server has no standing users of this secret. */
export async function openSession(
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<ControlConnection>> {
  // A visitor asks who answers at the address now, which only a new connection shows.
  const standing = target.isVisit === true ? undefined : target.openStanding;
  const path = { ...target, openConnection: standing ?? target.openConnection };
  const current = await openKeeper(settings, path);
  // Anybody can refuse a password. Only the committed version of the file allows an older one.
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

/** Creates the standing keeper with the operator's account, on a server that does not know it. */
export const createKeeper = (
  owner: ControlConnection,
  settings: SessionSettings,
  target: SessionTarget,
): Promise<Step<Reply>> =>
  owner.ask([
    'ACL',
    'SETUSER',
    KEEPER_USER,
    ...keeperRules(derived(settings, target, KEEPER_USER).password, target.version),
  ]);

/**
 * Runs `work` as the user that may write the server's file. It creates that user first and then looks for others, as
 * a session does. So it sees a newer session, or that one deletes this user with its connection.
 */
export async function withWriter<Value>(
  settings: SessionSettings,
  target: SessionTarget,
  work: (writer: ControlConnection, users: readonly string[]) => Promise<Step<Value>>,
): Promise<Step<Value>> {
  const keeper = await openKeeper(settings, target);
  if (!keeper.ok) return keeper;
  const own = derived(settings, target, WRITER_USER);
  try {
    const created = await keeper.value.ask(['ACL', 'SETUSER', own.username, ...writerRules(own.password)]);
    if (!created.ok) return created;
    const writer = await openAs(settings, target, own);
    if (!writer.ok) return writer;
    try {
      const users = await writer.value.askForStrings(['ACL', 'USERS']);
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

/** One full probe of a server: the logins that a new connection tries, and the `INFO` that makes a report. */

import type { ConnectionOptions } from 'node:tls';
import { LOCKED_OUT, type ProbeOutcome } from '../core/detection/evidence.ts';
import type { ClockPort } from '../core/node/ports.ts';
import type { ControlTarget } from '../core/promotion/control.ts';
import { type AccountsVersion, OWN_ACCOUNTS, SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { derivePassword, KEEPER_USER, PROBE_USER } from './access-rules.ts';
import type { ConnectionSettings, Credentials, OpenConnection, RedisConnection } from './connections.ts';
import { ownerLogin } from './control-connection.ts';
import { settingsFor } from './group-access.ts';
import {
  changeCountOf,
  detached,
  failedFile,
  parseProbedInfo,
  REPORT_COMMAND,
  serverReport,
} from './info-report.ts';
import { type CallFailure, isAuthenticationError } from './outcome.ts';
import { nameProbe } from './tier-mark.ts';
import { withDeclaredUpstream } from './upstream-addresses.ts';

export type ProbeSettings = {
  readonly steeringSecret: string;
  readonly tls: ConnectionOptions | null;
  /** The operator's login. It is used for watch-only groups, and where {@link ownerLogin} allows it. */
  readonly owner: Credentials;
};

export type ProbePorts = { readonly clock: ClockPort; readonly openConnection: OpenConnection };
type Login = NonNullable<Credentials>;
type Asked = { readonly outcome: ProbeOutcome; readonly configFile?: string | undefined };
type Probed = Asked & { readonly connection: RedisConnection | null };

/** Longer than any probe timeout, so that a silent server is detected by a probe and not by this command. */
const NAMING_TIMEOUT_MS = 30_000;

export function outcomeOf(failure: CallFailure, elapsedMs: number): ProbeOutcome {
  switch (failure.kind) {
    case 'connectionRefused':
      return { kind: 'refused', error: failure.detail };
    case 'silent':
      return { kind: 'silent', waitedMs: elapsedMs };
    case 'disconnected':
      return { kind: 'disconnected', error: failure.detail };
    case 'answeredError':
      return { kind: 'answeredError', answerMs: elapsedMs, error: failure.detail };
  }
}

/** `commandstats` has a line for every command that was ever used, so only one probe in this time asks for it. */
const COUNT_CHANGES_EVERY_MS = 20_000;
const countedMs = new WeakMap<RedisConnection, number>();

function isCountDue(connection: RedisConnection, nowMs: number): boolean {
  const lastMs = countedMs.get(connection);
  if (lastMs !== undefined && nowMs - lastMs < COUNT_CHANGES_EVERY_MS) return false;
  countedMs.set(connection, nowMs);
  return lastMs !== undefined;
}

/** The connections whose last answer was a master's. `stats` is long, and only a master's rejected connections count. */
const toMasters = new WeakSet<RedisConnection>();

export async function ask(
  connection: RedisConnection,
  timeoutMs: number,
  clock: ClockPort,
  target?: ControlTarget,
): Promise<Asked> {
  const askedMs = clock.now().monotonicMs;
  const counts = isCountDue(connection, askedMs);
  const command = [...REPORT_COMMAND];
  if (toMasters.has(connection)) command.push('stats');
  if (counts) command.push('commandstats');
  const answer = await connection.call(command, timeoutMs);
  const answerMs = clock.now().monotonicMs - askedMs;
  if (!answer.ok) return { outcome: outcomeOf(answer, answerMs) };
  const fields = parseProbedInfo(String(answer.value));
  const found = serverReport(fields);
  const read = found === null ? null : withDeclaredUpstream(target?.accounts, found);
  const report = counts && read !== null ? { ...read, changeCount: changeCountOf(fields) } : read;
  if (report === null)
    return { outcome: { kind: 'answeredError', answerMs, error: 'INFO is not that of a master or a slave' } };
  if (report.role === 'master') toMasters.add(connection);
  else toMasters.delete(connection);
  const path = fields.get('config_file');
  const configFile = path && detached(path);
  const diskFailure = failedFile(fields);
  if (diskFailure === null) return { outcome: { kind: 'answered', answerMs, report }, configFile };
  // Redis answers PING with MISCONF exactly when a disk error makes it refuse writes.
  const ping = await connection.call(['PING'], timeoutMs);
  const bothMs = clock.now().monotonicMs - askedMs;
  if (!ping.ok && ping.kind !== 'answeredError') return { outcome: outcomeOf(ping, bothMs) };
  const shown = !ping.ok && ping.detail.includes('MISCONF') ? { ...report, diskFailure } : report;
  return { outcome: { kind: 'answered', answerMs: bothMs, report: shown }, configFile };
}

/**
 * Switches a connection's login from the operator's account to the probe user as soon as the server knows that
 * user. Fencing a server closes the connections of the operator's account, and an ended probe looks like a dead
 * server.
 */
function movingToProbeUser(connection: RedisConnection, { username, password }: Login): RedisConnection {
  let login: 'due' | 'done' = 'due';
  // From Redis 7.2 on, a refused login gets no answer while other answers are pending.
  let unanswered = 0;
  return {
    ...connection,
    call: (command, timeoutMs) => {
      if (login === 'done') return connection.call(command, timeoutMs);
      if (unanswered === 0) {
        // The probe has the shorter timeout, so a silent server shows as a probe timeout, not as a closed
        // connection.
        void connection.call(['AUTH', username, password], 2 * timeoutMs).then(({ ok }) => {
          if (ok) login = 'done';
        });
      }
      unanswered += 1;
      return connection.call(command, timeoutMs).finally(() => {
        unanswered -= 1;
      });
    },
  };
}

/**
 * True once the group's adoption is complete. From then on, a probe counts only if the server accepts the passwords
 * that were derived for it.
 */
const needsOwnLogin = ({ accounts }: ControlTarget): boolean =>
  accounts?.tier !== undefined && accounts.tier.claim !== 'adoption';

/**
 * True if a login error cannot come from a managed server. Such a server answers a login with no error other than a
 * wrong password or `maxclients`. Any other error comes from another program or an old Redis.
 */
const isStrangeLoginError = (error: string): boolean =>
  error.includes('ERR unknown command') ||
  (error.startsWith('AUTH') && !error.includes('max number of clients'));

/**
 * The logins to try, in order. An impostor could refuse each one just to collect them all. So none of them is
 * valid on another server, unless the committed state allows such a login.
 */
function loginsFor(
  settings: ProbeSettings,
  target: ControlTarget,
  wallMs: number,
): readonly [Login, ...Credentials[]] {
  const {
    version = OWN_ACCOUNTS,
    fileVersion = SHARED_ACCOUNTS,
    requestedUntilWallMs,
  } = target.accounts ?? {};
  const login = (username: string, of: AccountsVersion): Login => ({
    username,
    password: derivePassword(settings.steeringSecret, { ...target, version: of }, username),
  });
  return [
    login(PROBE_USER, version),
    ...(fileVersion === version ? [] : [login(PROBE_USER, fileVersion)]),
    ...(needsOwnLogin(target) ? [] : [ownerLogin(settings, wallMs < (requestedUntilWallMs ?? 0))]),
    login(KEEPER_USER, OWN_ACCOUNTS),
  ];
}

/**
 * Connects, tries each login in turn, and probes once. A group that pollux only watches has no probe user, and
 * trying that user would fill the server's ACL LOG. A managed server that accepts none of the logins counts as
 * refusing connections: an unknown server at a dead master's address must not make that master look alive.
 */
export async function probeOnNewConnection(
  ports: ProbePorts,
  ofNodes: ProbeSettings,
  target: ControlTarget & { readonly watchOnly?: boolean },
  timeoutMs: number,
): Promise<Probed> {
  const { address } = target;
  const settings = settingsFor(ofNodes, target);
  const { tls } = settings;
  if (target.watchOnly === true)
    return probeAs(ports, { address, tls, timeoutMs, credentials: settings.owner });
  const started = ports.clock.now();
  const logins = loginsFor(settings, target, started.wallMs);
  const elapsedMs = (): number => ports.clock.now().monotonicMs - started.monotonicMs;
  for (const credentials of logins) {
    const leftMs = Math.max(1, Math.round(timeoutMs - elapsedMs()));
    const login = { address, tls, credentials, timeoutMs: leftMs };
    const { outcome, connection, configFile } = await probeAs(ports, login, target);
    if (
      outcome.kind === 'answeredError' &&
      (isAuthenticationError(outcome.error) || outcome.error.includes('NOPERM'))
    )
      continue;
    if (outcome.kind === 'answeredError' && needsOwnLogin(target) && isStrangeLoginError(outcome.error))
      return { outcome: { kind: 'refused', error: `${LOCKED_OUT} (${outcome.error})` }, connection };
    if (outcome.kind === 'silent') return { outcome: { ...outcome, waitedMs: elapsedMs() }, connection };
    const isBorrowed = connection !== null && credentials?.username !== PROBE_USER;
    return {
      outcome,
      configFile,
      connection: isBorrowed ? movingToProbeUser(connection, logins[0]) : connection,
    };
  }
  return { outcome: { kind: 'refused', error: `${LOCKED_OUT} (WRONGPASS)` }, connection: null };
}

const namedConnections = new WeakSet<RedisConnection>();

/**
 * Puts this pollux installation's id into the connection's name before the first probe, so that the nodes never
 * mistake their own probes for another installation's.
 */
export function nameAfterTier(connection: RedisConnection, { accounts }: ControlTarget): void {
  if (accounts?.tier === undefined || namedConnections.has(connection)) return;
  namedConnections.add(connection);
  void connection.call(nameProbe(accounts.tier.id), NAMING_TIMEOUT_MS);
}

async function probeAs(
  ports: ProbePorts,
  settings: ConnectionSettings,
  managed?: ControlTarget,
): Promise<Probed> {
  const { timeoutMs } = settings;
  const { clock } = ports;
  const startedMs = clock.now().monotonicMs;
  const elapsedMs = (): number => clock.now().monotonicMs - startedMs;
  const opened = await ports.openConnection(settings);
  if (!opened.ok) return { outcome: outcomeOf(opened, elapsedMs()), connection: null };
  const connection = opened.value;
  if (managed !== undefined && settings.credentials?.username === PROBE_USER)
    nameAfterTier(connection, managed);
  const { outcome, configFile } = await ask(connection, Math.max(1, timeoutMs - elapsedMs()), clock, managed);
  if (outcome.kind === 'answered') return { outcome, connection, configFile };
  connection.close();
  // A connection that ended before its first answer was never established, because the server refused it.
  return outcome.kind === 'disconnected'
    ? { outcome: { kind: 'refused', error: outcome.error }, connection: null }
    : { outcome, connection: null };
}

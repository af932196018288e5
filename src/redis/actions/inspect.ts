/**
 * Checks whether a server can be adopted, and what that would change. It only reads. Whether its configuration file
 * is writable is tested before anything else on the server is changed.
 */

import type { ControlOutcome, DeclaredServer, ServerInspection } from '../../core/promotion/control.ts';
import type { Carry } from '../../core/promotion/server-profile.ts';
import { SHARED_ACCOUNTS } from '../../core/state/groups/accounts.ts';
import { syncSetVersionOf } from '../access-rules.ts';
import { withAsFound } from '../as-found.ts';
import { type ControlConnection, checkTakeover, openOwner, openSession } from '../control-connection.ts';
import { isTurnedAway } from '../dial-failures.ts';
import { countKeys, type InfoFields, majorVersion, serverReport, versionOf } from '../info-report.ts';
import { lackProblem, tryCommands, unknownCommandIn, WATCH_ADVICE } from '../needed-commands.ts';
import { type ActionStep, failed, type Stop, stop, taken } from '../outcome.ts';
import { foreignUsers, type Preparation, proveWritable, readPreparation, readSettings } from '../prepare.ts';
import { applyCarry, readProfile } from './align.ts';
import { type ActionContext, blackholeAddress } from './context.ts';
import { withReach } from './reach.ts';
import { readAudience } from './readers.ts';

type Problem = ServerInspection['problems'][number];

const OLDEST_MAJOR_VERSION = 7;

const RIGHTS_ADVICE = `Name an administrator with --admin-user and --admin-password-file, or give the nodes one as redis.admin. ${WATCH_ADVICE}. If pollux has prepared this server, it obeys only under the group name and replica id that it had then`;
const PASSWORD_ADVICE =
  "Give the server's password with --password-file, or an administrator with --admin-user and --admin-password-file. The defaults are redis.applicationPassword and redis.admin of the nodes";

/** The obstacles to adoption that can be seen in the answer to `INFO`, without any other command. */
export function infoProblems(fields: InfoFields): readonly Problem[] {
  const problems: Problem[] = [];
  const add = (code: string, message: string): void => {
    problems.push({ code, message });
  };
  if (majorVersion(fields) < OLDEST_MAJOR_VERSION) {
    add(
      'versionTooOld',
      `Redis ${fields.get('redis_version') ?? '(unknown)'} runs here, 7.0 or newer is needed.`,
    );
  }
  if ((fields.get('redis_mode') ?? fields.get('server_mode')) === 'cluster') {
    add(
      'clusterMode',
      'The server runs in cluster mode, which has its own failover; set cluster-enabled no.',
    );
  }
  if (!fields.get('config_file')) {
    add(
      'noConfigFile',
      'The server was started without a configuration file, so it could not stay read-only after a restart.',
    );
  }
  if (fields.get('loading') === '1')
    add('loading', 'The server is loading its data set; try again when it is done.');
  if (fields.get('role') === 'slave' && Number(fields.get('connected_slaves') ?? '0') > 0) {
    add('chained', 'The server is a replica and has replicas of its own; let all of them follow one master.');
  }
  return problems;
}

function persistenceOf(settings: ReadonlyMap<string, string>): ServerInspection['persistence'] {
  const rdb = (settings.get('save') ?? '') !== '';
  const aof = settings.get('appendonly') === 'yes';
  if (rdb && aof) return 'both';
  if (rdb) return 'rdb';
  return aof ? 'aof' : 'none';
}

/**
 * True if a Sentinel watches the server. Sentinels subscribe to their channel on every server that they watch, and
 * name their connections.
 */
export async function watchedBySentinel(session: ControlConnection): Promise<ActionStep<boolean>> {
  const subscribers = await session.ask(['PUBSUB', 'NUMSUB', '__sentinel__:hello']);
  if (!subscribers.ok && subscribers.reason !== 'refused') return subscribers;
  const clients = await session.ask(['CLIENT', 'LIST']);
  if (!clients.ok) return clients;
  const counted = subscribers.ok && Array.isArray(subscribers.value) ? Number(subscribers.value[1]) : 0;
  return taken(counted > 0 || / name=sentinel-[0-9a-f]+-/.test(String(clients.value)));
}

function changesFor(
  context: ActionContext,
  preparation: Preparation,
  configFile: string,
  accessFile: string,
) {
  if (preparation.prepared) return [];
  const { host, port } = context.settings.blackhole;
  return [
    ...preparation.missing,
    `follow ${blackholeAddress({ host, port })} (nobody) while its file is written; writes are refused meanwhile`,
    `write ${configFile}: replicaof ${host} ${port}, so that it boots as a fenced replica with its data`,
    ...(accessFile === '' ? [] : [`write ${accessFile}: the users`]),
  ];
}

type Looking = {
  readonly session: ControlConnection;
  /** True if the inspection opened the connection, and has to close it. */
  readonly owned: boolean;
  /** The operator's user name, if the connection is logged in with it. */
  readonly owner: string | null;
};

/**
 * Connects for an inspection: with the operator's account, or as a pollux user if that account has already
 * lost its rights.
 */
async function openForLooking(context: ActionContext): Promise<ActionStep<Looking>> {
  const owner = await openOwner(context.settings, context.target);
  const allowed = owner.ok ? await owner.value.ask(['CONFIG', 'GET', 'save']) : owner;
  if (owner.ok && (allowed.ok || allowed.code === 'commandMissing'))
    return taken({ session: owner.value, owned: true, owner: context.settings.adminUsername ?? 'default' });
  if (owner.ok) owner.value.close();
  if (
    !allowed.ok &&
    allowed.reason === 'unreachable' &&
    context.settings.tls === null &&
    isTurnedAway(allowed.detail)
  )
    return {
      ...allowed,
      detail: `${allowed.detail}. If this port speaks TLS, add --tls, or set redis.tls on every node`,
    };
  if (!allowed.ok && allowed.code !== 'missingPermission' && allowed.code !== 'wrongPassword') return allowed;
  const session = await context.session();
  if (session.ok) return taken({ session: session.value, owned: false, owner: null });
  if (session.code !== 'notPrepared' || allowed.ok) return session;
  // The first pollux release used the same passwords on all servers. An installation of that release may have prepared
  // this server and then been lost, so try those passwords. An inspection does not replace them.
  const older = await openSession(context.settings, { ...context.target, version: SHARED_ACCOUNTS });
  if (older.ok) return taken({ session: older.value, owned: true, owner: null });
  const advice = allowed.code === 'wrongPassword' ? PASSWORD_ADVICE : RIGHTS_ADVICE;
  return { ...allowed, detail: `${allowed.detail}. ${advice}` };
}

/** Inspects the server. If it is too old or lacks commands, the inspection holds only what `INFO` shows. */
async function look(
  context: ActionContext,
  { session, owner }: Looking,
): Promise<ActionStep<ServerInspection>> {
  const fields = await session.info([]);
  if (!fields.ok) return fields;
  if (fields.value.has('sentinel_masters'))
    return stop(
      'refused',
      'notADataServer',
      'it is a Sentinel; name the data server, or use `pollux group adopt`',
    );
  const report = serverReport(fields.value);
  if (report === null) return stop('refused', 'notADataServer', 'INFO is not that of a master or a slave');
  const known: ServerInspection = {
    report,
    version: versionOf(fields.value),
    configFile: fields.value.get('config_file') || null,
    keys: countKeys(fields.value),
    prepared: false,
    persistence: 'none',
    watchedBySentinel: false,
    problems: infoProblems(fields.value),
    changes: [],
  };
  if (majorVersion(fields.value) < OLDEST_MAJOR_VERSION) return taken(known);
  const tried = await tryCommands(session, owner);
  if (!tried.ok) return tried;
  const { problems, warnings } = tried.value;
  if (problems.length > 0) return taken({ ...known, problems: [...problems, ...known.problems] });
  const seen = await lookCloser(context, session, { ...known, ...(warnings.length > 0 && { warnings }) });
  return seen.ok ? withAsFound(context, session, seen.value) : seen;
}

async function lookCloser(
  context: ActionContext,
  session: ControlConnection,
  known: ServerInspection,
): Promise<ActionStep<ServerInspection>> {
  const problems = [...known.problems];
  const [preparation, users, settings, reading, audience, watched] = await Promise.all([
    readPreparation(session, context),
    session.listUsers(),
    readSettings(session, ['save', 'appendonly', 'aclfile']),
    readProfile(context, session),
    readAudience(session),
    watchedBySentinel(session),
  ]);
  if (!preparation.ok) return preparation;
  if (!users.ok) return users;
  if (!settings.ok) return settings;
  if (!reading.ok) return reading;
  if (!audience.ok) return audience;
  if (!watched.ok) return watched;
  const foreign = preparation.value.knowsKeeper ? null : foreignUsers(users.value);
  if (foreign !== null) problems.push({ code: foreign.code, message: foreign.detail });
  if (watched.value) {
    problems.push({
      code: 'watchedBySentinel',
      message: 'A Sentinel watches the server; two coordinators would fight. Remove it there first.',
    });
  }
  const changes = changesFor(
    context,
    preparation.value,
    known.configFile ?? '',
    settings.value.get('aclfile') ?? '',
  );
  return taken({
    ...known,
    profile: reading.value.profile,
    prepared: preparation.value.prepared,
    audience: audience.value,
    persistence: persistenceOf(settings.value),
    watchedBySentinel: watched.value,
    problems,
    changes,
  });
}

/**
 * Adds a problem if the server's configuration file is not writable. Such a server would not stay fenced over a
 * restart, so it must not join a group.
 */
async function withWritableFile(
  context: ActionContext,
  session: ControlConnection,
  inspection: ServerInspection,
): Promise<ActionStep<ServerInspection>> {
  // A Sentinel is no reason to skip the test, because Sentinels make servers rewrite their files anyway.
  const others = inspection.problems.filter(({ code }) => code !== 'watchedBySentinel');
  if (inspection.prepared || others.length > 0) return taken(inspection);
  const written = await proveWritable(context, session);
  if (written.ok) return taken(inspection);
  if (written.code !== 'notWritable' && written.code !== 'noConfigFile') return written;
  const message = `The configuration file ${inspection.configFile ?? ''} cannot be written, so the server could not stay read-only after a restart: ${written.detail}`;
  return taken({ ...inspection, problems: [...inspection.problems, { code: written.code, message }] });
}

/**
 * A server of another group refuses the logins derived from this group's name. Add its run id to the failure,
 * so that the leader can tell which group it belongs to.
 */
async function withProcess(
  { settings, target }: ActionContext,
  stopped: Extract<ActionStep<never>, { ok: false }>,
): Promise<ControlOutcome> {
  const outcome = failed(stopped);
  if (stopped.code !== 'missingPermission') return outcome;
  const owner = await openOwner(settings, target);
  const report = owner.ok ? await owner.value.report().finally(() => owner.value.close()) : owner;
  return report.ok && outcome.kind === 'failed'
    ? { ...outcome, incarnation: report.value.incarnation }
    : outcome;
}

/** If `AUTH` or `INFO` is renamed, the inspection fails before the dry runs, so explain that failure here. */
function explained(stopped: Stop): Stop {
  const name = unknownCommandIn(stopped.detail);
  return name === null ? stopped : stop('refused', 'commandMissing', lackProblem([name]).message);
}

export async function inspect(
  context: ActionContext,
  mayWrite: boolean,
  carry?: Carry,
  servers: readonly DeclaredServer[] = [],
): Promise<ControlOutcome> {
  const opened = await openForLooking(context);
  if (!opened.ok) return withProcess(context, explained(opened));
  const { session, owned } = opened.value;
  try {
    const carried = carry === undefined ? taken(null) : await applyCarry(context, session, carry);
    if (!carried.ok)
      return failed({ ...carried, detail: `copying the master's settings failed: ${carried.detail}` });
    const found = await look(context, opened.value);
    const reach = { servers, mayTry: owned && mayWrite };
    const looked = found.ok ? await withReach(context, session, found.value, reach) : found;
    const inspection =
      looked.ok && owned && mayWrite ? await withWritableFile(context, session, looked.value) : looked;
    return inspection.ok
      ? { kind: 'inspected', inspection: inspection.value }
      : failed(explained(inspection));
  } finally {
    if (owned) session.close();
  }
}

/**
 * Reads the newest sync set version from the server's `w-<version>` users. A restore from backup needs it: of two
 * servers that run as masters, the one with the higher version was promoted later.
 */
export async function readGrant(context: ActionContext): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const users = await session.value.listUsers();
  if (!users.ok) return failed(users);
  const free = await checkTakeover(session.value, context.settings, context.target, users.value);
  if (!free.ok) return failed(free);
  const report = await session.value.report();
  if (!report.ok) return failed(report);
  const [syncSetVersion] = users.value
    .flatMap((name) => syncSetVersionOf(name) ?? [])
    .sort((one, other) => other - one);
  return { kind: 'done', report: report.value, syncSetVersion };
}

/**
 * Manages readers: outside replicas, backups and exporters that use a group without being members. This file sets
 * their ACL users on the group's servers, and chooses which slave an outside replica follows.
 *
 * Invariant: no reader has a user on a master that may replicate. Any client that replicates from a master counts
 * for `WAIT` and `min-replicas-to-write`. So only slaves get such users, and fencing or promoting a server deletes
 * them.
 */

import type { ServerReport } from '../../core/detection/evidence.ts';
import { isReceiving } from '../../core/detection/suspicion.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import type { Audience, MaintenanceTask } from '../../core/promotion/maintenance.ts';
import { POINTER_USER, readerPurpose, readerUser } from '../../core/state/groups/readers.ts';
import type { DeclaredReader } from '../../core/state/state.ts';
import { addressSchema } from '../../core/state/state-parts.ts';
import {
  derivePassword,
  isExporterUser,
  isReaderUser,
  isReplicationUser,
  passwordHashRule,
} from '../access-rules.ts';
import { listClients, replicasIn } from '../client-list.ts';
import { parseAddress, type RedisCommand } from '../connections.ts';
import { type ControlConnection, openAs } from '../control-connection.ts';
import { type ActionStep, done, failed, stop, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { openSealedText, sealText } from '../sealed-text.ts';
import { type ActionContext, blackholeAddress, transactAndReport } from './context.ts';

const REPLICATES = ['+psync', '+sync', '+replconf', '+ping'];
const LOOKS = ['+info', '+role', '+lastsave', '+select', '+dbsize', '+client|setname'];

/**
 * The ACL rules for each kind of reader. None gets `CONFIG GET`: Redis cannot limit it to some settings, and it
 * shows `masterauth` and `requirepass`.
 */
const RIGHTS: Readonly<Record<DeclaredReader['role'], readonly string[]>> = {
  replica: REPLICATES,
  stream: [...REPLICATES, ...LOOKS, '+bgsave'],
  exporter: [
    ...LOOKS,
    '+ping',
    '+time',
    '+client|list',
    '+slowlog|get',
    '+slowlog|len',
    '+latency|latest',
    '+latency|histogram',
    // The names and sizes of keys.
    '%R~*',
    '+scan',
    '+type',
    '+memory|usage',
    '+strlen',
    '+llen',
    '+scard',
    '+zcard',
    '+hlen',
    '+xlen',
    '+xinfo',
  ],
};

function unseal({ settings, group }: ActionContext, sealed: string): ActionStep<string> {
  const text = openSealedText(settings.steeringSecret, readerPurpose(group), sealed);
  return text === null
    ? stop(
        'refused',
        'otherSecret',
        "a reader's password was stored under another steering secret; add the reader again",
      )
    : taken(text);
}

/**
 * The password of a reader's user on this server; null if the reader has none yet. An outside replica gets a
 * different derived password on each slave, as members do.
 */
function passwordOf(context: ActionContext, reader: DeclaredReader): ActionStep<string> | null {
  if (reader.role === 'replica')
    return taken(derivePassword(context.settings.steeringSecret, context.target, readerUser(reader)));
  return reader.sealedPassword === null ? null : unseal(context, reader.sealedPassword);
}

/** Makes the users of readers on this server exactly those of `readers`. Readers that remain keep their connections. */
export async function admitReaders(
  context: ActionContext,
  session: ControlConnection,
  readers: readonly DeclaredReader[],
): Promise<ControlOutcome> {
  const [report, users] = await Promise.all([session.report(), session.listUsers()]);
  if (!report.ok) return failed(report);
  if (!users.ok) return failed(users);
  const accounts = readers
    .filter(({ role }) => role === 'exporter' || report.value.role === 'slave')
    .map((reader) => ({
      user: readerUser(reader),
      rights: RIGHTS[reader.role],
      password: passwordOf(context, reader),
    }));
  const stale = users.value.filter(
    (name) => (isReaderUser(name) || isExporterUser(name)) && !accounts.some(({ user }) => user === name),
  );
  const changed = await session.transact([
    ...stale.map((name) => ['ACL', 'DELUSER', name]),
    ...accounts.flatMap(({ user, rights, password }) =>
      password?.ok === true
        ? [['ACL', 'SETUSER', user, 'reset', 'on', passwordHashRule(password.value), ...rights]]
        : [],
    ),
  ]);
  const failure = [changed, ...accounts.map(({ password }) => password)].find((step) => step?.ok === false);
  return failure === undefined ? done(null) : failed(failure);
}

/** The address that a replica follows, and its login there. */
type Upstream = { readonly address: string; readonly username: string; readonly password: string };

type OutsideReplica = {
  readonly session: ControlConnection;
  readonly report: ServerReport;
  readonly upstream: Upstream;
  /** The replica's upstream before pollux first repointed it; null until it is recorded in the replicated state. */
  readonly origin: Upstream | null;
};

/** Logs in at an outside replica, with the password that was declared for it or with none, and reads it. */
async function withOutsideReplica(
  context: ActionContext,
  { sealedPassword, sealedOrigin }: DeclaredReader,
  work: (replica: OutsideReplica) => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const password = sealedPassword === null ? null : unseal(context, sealedPassword);
  if (password?.ok === false) return failed(password);
  const originText = sealedOrigin === null ? null : unseal(context, sealedOrigin);
  if (originText?.ok === false) return failed(originText);
  const login = password === null ? null : { username: POINTER_USER.name, password: password.value };
  const opened = await openAs(context.settings, context.target, login);
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  try {
    const report = await session.report();
    if (!report.ok) return failed(report);
    const found = await readSettings(session, ['masteruser', 'masterauth']);
    if (!found.ok) return failed(found);
    const upstream = {
      address: report.value.follows?.address ?? '',
      username: found.value.get('masteruser') ?? '',
      password: found.value.get('masterauth') ?? '',
    };
    const origin = originText === null ? null : parseOrigin(originText.value);
    return await work({ session, report: report.value, upstream, origin });
  } finally {
    session.close();
  }
}

function parseOrigin(text: string): Upstream {
  const fields = new URLSearchParams(text);
  return {
    address: fields.get('address') ?? '',
    username: fields.get('username') ?? '',
    password: fields.get('password') ?? '',
  };
}

async function follow(
  { settings }: ActionContext,
  { session, report }: OutsideReplica,
  next: Upstream,
): Promise<ControlOutcome> {
  const endpoint = parseAddress(next.address);
  if (endpoint === null) return failed(stop('refused', 'badAddress', `${next.address} is not host:port`));
  const hangUp: RedisCommand = ['REPLICAOF', settings.blackhole.host, String(settings.blackhole.port)];
  const after = await transactAndReport(session, [
    ...(report.follows?.linkUp === true ? [hangUp] : []),
    ['CONFIG', 'SET', 'masteruser', next.username, 'masterauth', next.password],
    ['REPLICAOF', endpoint.host, String(endpoint.port)],
  ]);
  return after.ok ? done(after.value) : failed(after);
}

/**
 * Why the server must not be repointed; null if it is a replica of this group. Addresses get reused, and a
 * new upstream overwrites a server's data.
 */
function whyUnknownServer(
  { settings }: ActionContext,
  { report, upstream, origin }: OutsideReplica,
  task: MaintenanceTask<'pointReader'>,
): string | null {
  if (report.role === 'master') return 'it is a master';
  if (isReplicationUser(upstream.username) || upstream.address === blackholeAddress(settings.blackhole))
    return 'it is a member of a managed group';
  if (task.lineages.includes(report.lineage)) return null;
  const followsGroup = task.groupAddresses.includes(upstream.address) || upstream.address === origin?.address;
  return followsGroup && !isReceiving(report)
    ? null
    : `it follows ${upstream.address} and holds no data of this group`;
}

function noteOrigin({ settings, group }: ActionContext, upstream: Upstream): ControlOutcome {
  // A reader that was removed and added again still has a pollux login, which is invalid after a release.
  const origin = isReaderUser(upstream.username) ? { ...upstream, username: '', password: '' } : upstream;
  const sealedOrigin = sealText(
    settings.steeringSecret,
    readerPurpose(group),
    String(new URLSearchParams(origin)),
  );
  return sealedOrigin.length <= LIMITS.sealedReaderCharacters
    ? { kind: 'originRead', sealedOrigin }
    : failed(stop('refused', 'answeredError', 'its masterauth is too long to be remembered'));
}

/**
 * Points an outside replica at a slave, unless it is already replicating. Its current upstream is preferred
 * if that is among the sources.
 */
export const pointReader = (
  context: ActionContext,
  task: MaintenanceTask<'pointReader'>,
): Promise<ControlOutcome> =>
  withOutsideReplica(context, task.reader, async (replica) => {
    const { report, upstream } = replica;
    const whyUnknown = whyUnknownServer(context, replica, task);
    if (whyUnknown !== null) return failed(stop('mismatch', 'notVerified', whyUnknown));
    if (replica.origin === null) return noteOrigin(context, upstream);
    const current = task.sources.find(({ address }) => address === upstream.address);
    const source = current ?? task.sources[0];
    const isResyncing = report.loading || (current !== undefined && report.follows?.syncing === true);
    if (source === undefined || isReceiving(report) || isResyncing) return done(report);
    const username = readerUser(task.reader);
    const scope = { ...context.target, replica: source.replica };
    const password = derivePassword(context.settings.steeringSecret, scope, username);
    return follow(context, replica, { address: source.address, username, password });
  });

/**
 * When pollux stops managing a group, points an outside replica at the master, with the login that it had
 * originally.
 */
export const releaseReader = (
  context: ActionContext,
  task: MaintenanceTask<'releaseReader'>,
): Promise<ControlOutcome> =>
  withOutsideReplica(context, task.reader, async (replica) => {
    const { origin, upstream, report } = replica;
    if (origin === null || report.role === 'master' || upstream.username !== readerUser(task.reader))
      return done(report);
    return follow(context, replica, { ...origin, address: task.masterAddress });
  });

/** Null if host and port do not form a valid address. */
function addressOf(host: string, port: string): string | null {
  return addressSchema.safeParse(`${host.includes(':') ? `[${host}]` : host}:${port}`).data ?? null;
}

/**
 * For preflight: the replicas, exporters and backups that use this server. Exporters and backups connect only
 * briefly, so they are detected from the command statistics.
 */
export async function readAudience(session: ControlConnection): Promise<ActionStep<Audience>> {
  const [info, clients, announced] = await Promise.all([
    session.info(['server', 'replication', 'commandstats']),
    listClients(session),
    readSettings(session, ['replica-announce-ip', 'replica-announce-port']),
  ]);
  if (!info.ok) return info;
  if (!clients.ok) return clients;
  if (!announced.ok) return announced;
  const hasRun = (...commands: readonly string[]): boolean =>
    commands.some((name) => /^calls=[1-9]/.test(info.value.get(`cmdstat_${name}`) ?? ''));
  const link = clients.value.find(({ flags }) => flags.includes('M'));
  const host = announced.value.get('replica-announce-ip') || parseAddress(link?.localAddress ?? '')?.host;
  const port = Number(announced.value.get('replica-announce-port')) || info.value.get('tcp_port');
  return taken({
    announcedAs: addressOf(host ?? '', String(port)),
    followers: replicasIn(info.value)
      .flatMap((one) => addressOf(one.host, one.port) ?? [])
      .slice(0, LIMITS.slavesPerMaster),
    isBackedUp: hasRun('sync', 'bgsave', 'save'),
    isMonitored:
      hasRun('slowlog|get', 'slowlog|len', 'latency|latest') ||
      clients.value.some(({ name }) => /exporter/i.test(name)),
  });
}

/**
 * Reads and repairs the link between a slave and its upstream. Nothing here gives anybody the right to replicate or
 * write.
 */

import { isReceiving } from '../../core/detection/suspicion.ts';
import type { ReplicaId } from '../../core/primitives/identifiers.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import type { LinkEnd, MaintenanceTask } from '../../core/promotion/maintenance.ts';
import { derivePassword, parseAccessEntry, replicationUser, takesPassword } from '../access-rules.ts';
import { type ClientEntry, killCommand, listClients, replicasIn } from '../client-list.ts';
import { parseAddress } from '../connections.ts';
import { type ControlConnection, type SessionTarget, upstreamLogin } from '../control-connection.ts';
import { integerField } from '../info-report.ts';
import { type ActionStep, done, failed, stop, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { upstreamEndpoint } from '../upstream-addresses.ts';
import { type ActionContext, expectIncarnation, pause } from './context.ts';
import { withRoom } from './room.ts';

/** A slave tries to connect once a second, so `maxclients` stays raised for a little longer than that. */
const ROOM_OPEN = { checks: 12, intervalMs: 100 } as const;

/** Parses a non-negative integer. Anything else becomes 0, so that other nodes can still parse the action's outcome. */
const countOf = (text: string | undefined): number => (/^\d{1,15}$/.test(text ?? '') ? Number(text) : 0);

async function connectionsOf(
  session: ControlConnection,
  slave: ReplicaId,
): Promise<ActionStep<readonly ClientEntry[]>> {
  const replicas = await listClients(session, 'replica');
  return replicas.ok ? taken(replicas.value.filter(({ user }) => user === replicationUser(slave))) : replicas;
}

function loginOf(
  { settings, target }: ActionContext,
  accessList: readonly string[],
  slave: ReplicaId,
): LinkEnd['login'] {
  const name = replicationUser(slave);
  const entry = accessList.map(parseAccessEntry).find((one) => one?.name === name) ?? null;
  if (entry === null) return 'missing';
  return takesPassword(entry, derivePassword(settings.steeringSecret, target, name)) ? 'valid' : 'changed';
}

function outputLimitOf(setting = ''): LinkEnd['outputLimit'] {
  const [, hard, soft, seconds] = /(?:slave|replica) (\d+) (\d+) (\d+)/.exec(setting) ?? [];
  return { hardBytes: countOf(hard), softBytes: countOf(soft), softSeconds: countOf(seconds) };
}

export async function readLink(
  context: ActionContext,
  session: ControlConnection,
  slave: ReplicaId,
): Promise<ControlOutcome> {
  const [info, settings, connections, accessList] = await Promise.all([
    session.info(['clients', 'persistence', 'stats', 'replication']),
    readSettings(session, ['repl-timeout', 'maxclients', 'client-output-buffer-limit']),
    connectionsOf(session, slave),
    session.askForStrings(['ACL', 'LIST']),
  ]);
  if (!info.ok) return failed(info);
  if (!settings.ok) return failed(settings);
  if (!connections.ok) return failed(connections);
  if (!accessList.ok) return failed(accessList);
  const count = (name: string): number => countOf(info.value.get(name));
  const end: LinkEnd = {
    timeoutSeconds: countOf(settings.value.get('repl-timeout')),
    cannotSave: info.value.get('rdb_last_bgsave_status') === 'err',
    receivedBytes: count('total_net_repl_input_bytes'),
    snapshotIdleSeconds:
      count('loading') + count('async_loading') > 0 ? 0 : count('master_sync_last_io_seconds_ago'),
    login: loginOf(context, accessList.value, slave),
    connectionId: connections.value.at(-1)?.id ?? null,
    servesSnapshot: replicasIn(info.value).some(({ state }) => state !== 'online'),
    fullResyncs: count('sync_full'),
    offset: integerField(info.value, 'master_repl_offset') ?? 0n,
    clients: count('connected_clients') + count('connected_slaves'),
    maxClients: countOf(settings.value.get('maxclients')),
    rejectedConnections: count('rejected_connections'),
    backlogBytes: count('repl_backlog_size'),
    outputLimit: outputLimitOf(settings.value.get('client-output-buffer-limit')),
  };
  return { kind: 'linkRead', end };
}

export async function dropLink(session: ControlConnection, slave: ReplicaId): Promise<ControlOutcome> {
  const connections = await connectionsOf(session, slave);
  if (!connections.ok) return failed(connections);
  const dropped = await session.transact(connections.value.map(killCommand));
  return dropped.ok ? done(null) : failed(dropped);
}

/**
 * Where a slave connects next. If it gets no link to its upstream's IP address, it tries the declared name, which it may
 * resolve differently. If it gets no link to the name, DNS may be down, so it tries the IP address again.
 */
async function endpointToRetry(
  target: SessionTarget,
  session: ControlConnection,
  upstreamAddress: string,
): Promise<ReturnType<typeof parseAddress>> {
  const declared = parseAddress(upstreamAddress);
  const resolved = upstreamEndpoint(target, upstreamAddress);
  if (resolved?.host === declared?.host) return declared;
  const fields = await session.info(['replication']);
  if (!fields.ok || fields.value.get('master_link_status') === 'up') return resolved;
  return fields.value.get('master_host') === resolved?.host ? declared : resolved;
}

/**
 * Makes a slave reconnect to its upstream. Redis ignores `REPLICAOF` for the server that it follows already. So the
 * same transaction first points the slave at an address that refuses connections (the blackhole). That aborts a
 * link, a handshake or a transfer, and keeps the offset for a partial resync.
 */
export async function reconnect(
  { settings, target }: ActionContext,
  session: ControlConnection,
  { expectedIncarnation, upstreamAddress }: MaintenanceTask<'reconnect'>,
): Promise<ControlOutcome> {
  const report = await expectIncarnation(session, expectedIncarnation);
  if (!report.ok) return failed(report);
  const upstream = await endpointToRetry(target, session, upstreamAddress);
  // A server that was fenced meanwhile has to stay fenced.
  if (upstream === null || report.value.follows?.address !== upstreamAddress)
    return failed(stop('mismatch', 'notVerified', `it does not follow ${upstreamAddress}`));
  if (isReceiving(report.value) || report.value.loading) return done(null);
  const ordered = await session.transact([
    ['REPLICAOF', settings.blackhole.host, String(settings.blackhole.port)],
    upstreamLogin(settings, target, upstreamAddress),
    ['REPLICAOF', upstream.host, String(upstream.port)],
  ]);
  return ordered.ok ? done(null) : failed(ordered);
}

async function waitForSlave(
  { timers }: ActionContext,
  session: ControlConnection,
  slave: ReplicaId,
): Promise<void> {
  for (let check = 0; check < ROOM_OPEN.checks; check += 1) {
    await pause(timers, ROOM_OPEN.intervalMs);
    const connections = await connectionsOf(session, slave);
    if (!connections.ok || connections.value.length > 0) return;
  }
}

/**
 * Raises `maxclients` on a full server until the slave has connected. Nodes without a connection can connect
 * meanwhile, too.
 */
export async function makeRoom(
  context: ActionContext,
  session: ControlConnection,
  slave: ReplicaId,
): Promise<ControlOutcome> {
  const made = await withRoom(context, session, () => waitForSlave(context, session, slave));
  return made.ok ? done(null) : failed(made);
}

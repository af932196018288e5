/**
 * Reads the IP addresses of a server's replication links, and makes a slave follow its master's IP address instead of
 * the master's host name.
 */

import { isIP } from 'node:net';
import { isReceiving } from '../../core/detection/suspicion.ts';
import { isHostName, splitAddress } from '../../core/primitives/address.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import type { AddressReading, MaintenanceTask } from '../../core/promotion/maintenance.ts';
import { resolver } from '../../net/outbound/resolver.ts';
import { replicationUser } from '../access-rules.ts';
import { type ClientEntry, listClients } from '../client-list.ts';
import { type ControlConnection, reportFrom, upstreamLogin } from '../control-connection.ts';
import { done, failed, stop } from '../outcome.ts';
import { upstreamEndpoint } from '../upstream-addresses.ts';
import { type ActionContext, expectIncarnation } from './context.ts';

/**
 * How long the master pauses writes while a slave reconnects. At a round trip of up to about 20 ms, that covers the
 * leader's command to the slave and the slave's handshake.
 */
const HOLD_WRITES_MS = 250;

function peerIpOf(connection: ClientEntry | undefined): string | null {
  const { host } = splitAddress(connection?.address ?? '');
  // An IPv6 address with a zone is valid only on one host.
  return isIP(host) === 0 || host.includes('%') ? null : host;
}

export async function readAddresses(
  { target }: ActionContext,
  session: ControlConnection,
): Promise<ControlOutcome> {
  const [fields, masters, replicas] = await Promise.all([
    session.reportFields(),
    listClients(session, 'master'),
    listClients(session, 'replica'),
  ]);
  // `session.report()` would replace the address that the server follows by the declared one.
  const report = fields.ok ? reportFrom(fields.value) : fields;
  if (!report.ok) return failed(report);
  if (!masters.ok) return failed(masters);
  if (!replicas.ok) return failed(replicas);
  const { incarnation, follows } = report.value;
  const reading: AddressReading = {
    incarnation,
    dialledIp: resolver.workingAddress(splitAddress(target.address).host),
    upstreamIp: peerIpOf(masters.value[0]),
    followsName: follows !== null && isHostName(follows.address),
    slaves: target.upstreams.flatMap(({ replica }) => {
      const ip = peerIpOf(replicas.value.findLast(({ user }) => user === replicationUser(replica)));
      return ip === null ? [] : [{ replica, ip }];
    }),
  };
  return { kind: 'addressesRead', reading };
}

/**
 * Makes writers wait while a slave reconnects. Otherwise a master with too few other slaves would refuse their writes.
 * The pause ends by itself, because `CLIENT UNPAUSE` would also end the pause of a planned move.
 */
export async function holdWrites(session: ControlConnection): Promise<ControlOutcome> {
  const paused = await session.ask(['CLIENT', 'PAUSE', String(HOLD_WRITES_MS), 'WRITE']);
  return paused.ok ? done(null) : failed(paused);
}

export async function followIp(
  { settings, target }: ActionContext,
  session: ControlConnection,
  { expectedIncarnation, upstreamAddress }: MaintenanceTask<'followIp'>,
): Promise<ControlOutcome> {
  const report = await expectIncarnation(session, expectedIncarnation);
  if (!report.ok) return failed(report);
  const upstream = upstreamEndpoint(target, upstreamAddress);
  // A server that was fenced meanwhile has to stay fenced, and a resync must not be restarted.
  if (upstream === null || report.value.follows?.address !== upstreamAddress || !isReceiving(report.value))
    return failed(stop('mismatch', 'notVerified', `it has no link to ${upstreamAddress}`));
  const ordered = await session.transact([
    upstreamLogin(settings, target, upstreamAddress),
    ['REPLICAOF', upstream.host, String(upstream.port)],
  ]);
  return ordered.ok ? done(null) : failed(ordered);
}

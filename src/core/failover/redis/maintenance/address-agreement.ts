/**
 * Decides whether the servers of a group can reach each other at the IP addresses that the nodes have resolved. They
 * cannot if they resolve names differently, for example behind NAT or on a separate network for replication. The running
 * replication links are the evidence: each end of each link has to see the other end at the address that a node uses.
 */

import { isHostName } from '../../../primitives/address.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { AddressReading } from '../../../promotion/maintenance.ts';
import { currentIpOf, type NotedAddress } from '../../../state/groups/resolved-addresses.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

type Readings = ReadonlyMap<ReplicaId, AddressReading>;

/** The IP addresses at which the other ends of its replication links see a server. Null stands for a missing link. */
function sightingsOf(id: ReplicaId, master: ReplicaId, readings: Readings): readonly (string | null)[] {
  if (id !== master)
    return [readings.get(master)?.slaves.findLast(({ replica }) => replica === id)?.ip ?? null];
  return [...readings].filter(([reader]) => reader !== master).map(([, { upstreamIp }]) => upstreamIp);
}

/**
 * Marks the servers' recorded IP addresses as withdrawn, so that no slave is told to follow them any more. The
 * addresses stay in the state, because slaves with a running link still report them.
 */
const withdrawnAddresses = (replicas: readonly Replica[]): NotedAddress[] =>
  replicas.flatMap((server) => {
    const ip = currentIpOf(server);
    return ip === null ? [] : [{ replica: server.id, resolved: { ip, incarnation: null } }];
  });

/**
 * The changes to the group's recorded addresses. `readings` come from the master and from the slaves that are linked to
 * it. Returns null if a link broke or a server restarted while they were read.
 */
export function addressChanges(
  { master, replicas }: Pick<BrokerGroup, 'master' | 'replicas'>,
  readings: Readings,
): readonly NotedAddress[] | null {
  if (master === null) return null;
  const changes: NotedAddress[] = [];
  for (const server of replicas) {
    const reading = readings.get(server.id);
    if (reading === undefined) continue;
    const { incarnation, dialledIp } = reading;
    const sightings = sightingsOf(server.id, master, readings);
    const ip = sightings[0] ?? null;
    if (ip === null || sightings.includes(null) || incarnation !== server.incarnation) return null;
    // An IP address that an earlier leader has recorded stays valid even if this leader dials another one. The witness,
    // for example, may reach the server through NAT.
    const isRecorded = ip === currentIpOf(server);
    const isAgreed = sightings.every((seen) => seen === ip) && (isRecorded || ip === dialledIp);
    // After a failover any server may have to follow any other, so one mismatch withdraws the IP addresses of the whole
    // group.
    if (!isAgreed) return withdrawnAddresses(replicas);
    if (!isRecorded && isHostName(server.endpoints.replication))
      changes.push({ replica: server.id, resolved: { ip, incarnation } });
  }
  return changes;
}

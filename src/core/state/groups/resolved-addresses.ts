/**
 * The IP addresses of Redis servers that are declared by host name. Slaves replicate from these addresses, because a
 * Redis server serves nobody while it resolves a name. They are part of the replicated state, so that every node can
 * tell which server a slave follows, even a node that has started while DNS is down.
 */

import { z } from 'zod';
import { splitAddress } from '../../primitives/address.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { findReplica } from '../queries.ts';
import { type MutableMetadata, type Replica, resolvedAddressSchema } from '../state.ts';
import { groupKeySchema, type Replicated, replicaIdSchema } from '../state-parts.ts';
import { refuseUnknownReplica, requireGroup } from './group-changes.ts';

/**
 * Returns the IP address from which slaves replicate this server. Returns null unless the address was resolved for the
 * server's current process, because a new process, such as a new pod, may have another address.
 */
export function currentIpOf({ resolved, incarnation }: Replica): string | null {
  return incarnation !== null && resolved?.incarnation === incarnation ? resolved.ip : null;
}

const notedAddressSchema = z.strictObject({ replica: replicaIdSchema, resolved: resolvedAddressSchema });
export type NotedAddress = Replicated<typeof notedAddressSchema>;

const noteAddressesSchema = z.strictObject({
  type: z.literal('group.noteAddresses'),
  key: groupKeySchema,
  servers: z.array(notedAddressSchema).max(LIMITS.replicasPerGroup),
});

const portOf = ({ endpoints }: Replica): string => splitAddress(endpoints.replication).port;

function noteAddresses(
  store: MutableMetadata,
  command: Replicated<typeof noteAddressesSchema>,
): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  let { replicas } = group;
  for (const [position, { replica, resolved }] of command.servers.entries()) {
    const noted = findReplica(group, replica);
    if (noted === null) return refuseUnknownReplica(group, replica, `servers.${position}.replica`);
    replicas = replicas.map((server) => {
      if (server.id === replica) return { ...server, resolved };
      // A new pod can get the former address of another pod. One address must never stand for two servers.
      const { resolved: former, ...withoutAddress } = server;
      return former?.ip === resolved.ip && portOf(server) === portOf(noted) ? withoutAddress : server;
    });
  }
  store.groups.set(group.key, { ...group, replicas });
  return accepted(null);
}

export const NOTE_ADDRESSES = groupCommandRule(noteAddressesSchema, noteAddresses, 'nothing');

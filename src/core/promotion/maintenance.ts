/**
 * Maintenance: work on Redis servers that no proof depends on, such as repairing a link or serving a reader. It changes
 * no server's right to acknowledge writes, so the leader drops its result when a failover needs the server.
 */

import { z } from 'zod';
import type { Message } from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import { readerSchema } from '../state/state.ts';
import {
  addressSchema,
  countSchema,
  incarnationSchema,
  ipSchema,
  lineageSchema,
  replicaIdSchema,
} from '../state/state-parts.ts';
import { programsReadSchema } from './programs.ts';

const taskSchema = z.discriminatedUnion('kind', [
  /** Reads one end of the replication link of `slave`: the slave itself, or the server that it follows. */
  z.object({ kind: z.literal('readLink'), slave: replicaIdSchema }),
  /** On an upstream: closes the connections of `slave`. */
  z.object({ kind: z.literal('dropLink'), slave: replicaIdSchema }),
  /** On an upstream that has reached `maxclients`: makes room for `slave` to connect. */
  z.object({ kind: z.literal('makeRoom'), slave: replicaIdSchema }),
  /** On a slave: reconnects, if it still follows that address and receives nothing. */
  z.object({
    kind: z.literal('reconnect'),
    expectedIncarnation: incarnationSchema,
    upstreamAddress: addressSchema,
  }),
  /** Reads the IP addresses of a server's replication links. */
  z.object({ kind: z.literal('readAddresses') }),
  /** On a master: delays writes for the moment that a slave needs to reconnect. */
  z.object({ kind: z.literal('holdWrites') }),
  /** On a slave that has a working link to that address: follows the upstream's IP address instead of its name. */
  z.object({
    kind: z.literal('followIp'),
    expectedIncarnation: incarnationSchema,
    upstreamAddress: addressSchema,
  }),
  /** On a master, before and after a planned move. `withReceivers` also lists its connections, which is expensive. */
  z.object({ kind: z.literal('readPrograms'), withReceivers: z.boolean() }),
  /** On a master that answers BUSY: kills its script or function, unless that has written. */
  z.object({ kind: z.literal('endScript') }),
  /**
   * Leaves the server with ACL users for exactly these readers (outside replicas, backups and exporters). A master
   * admits only exporters.
   */
  z.object({ kind: z.literal('admitReaders'), readers: z.array(readerSchema) }),
  /**
   * On an outside replica: follows one of `sources`, if its upstream or replication id shows that it belongs to the
   * group.
   */
  z.object({
    kind: z.literal('pointReader'),
    reader: readerSchema,
    sources: z.array(z.object({ replica: replicaIdSchema, address: addressSchema })),
    groupAddresses: z.array(addressSchema),
    lineages: z.array(lineageSchema),
  }),
  /** On an outside replica: follows the master with its former login. */
  z.object({ kind: z.literal('releaseReader'), reader: readerSchema, masterAddress: addressSchema }),
]);
export type MaintenanceTask<Kind = string> = Extract<Message<typeof taskSchema>, { readonly kind: Kind }>;

/** `upkeep` is the released name for maintenance. */
export const maintenanceActionSchema = z.object({ kind: z.literal('upkeep'), task: taskSchema });

/** The state of one end of a slave's replication link. Probes leave this out, to stay cheap. */
const linkEndSchema = z.object({
  timeoutSeconds: countSchema,
  /** The server's last attempt to save a snapshot failed. */
  cannotSave: z.boolean(),

  // Fields that describe the slave's end of the link.
  receivedBytes: countSchema,
  /** Time since the last byte of a snapshot that is being transferred; 0 if there is no transfer. */
  snapshotIdleSeconds: countSchema,

  // Fields that describe the upstream's end of the link.
  /** The slave's ACL user. `changed`: the user is disabled, or has another password. */
  login: z.enum(['valid', 'missing', 'changed']),
  /** The id of the slave's newest connection; null if it has none. */
  connectionId: countSchema.nullable(),
  /** Some replica is waiting for a snapshot, or receiving one. */
  servesSnapshot: z.boolean(),
  fullResyncs: countSchema,
  offset: z.bigint(),
  clients: countSchema,
  maxClients: countSchema,
  rejectedConnections: countSchema,
  backlogBytes: countSchema,
  /** `client-output-buffer-limit replica`; 0 bytes mean no limit. */
  outputLimit: z.object({ hardBytes: countSchema, softBytes: countSchema, softSeconds: countSchema }),
});
export type LinkEnd = Message<typeof linkEndSchema>;

const addressReadingSchema = z.object({
  incarnation: incarnationSchema,
  /** The IP address at which the node that read the server has reached it. */
  dialledIp: z.string().nullable(),
  /** The IP address at which a slave is connected to its upstream. Null if it has no link. */
  upstreamIp: ipSchema.nullable(),
  /** Whether the slave would resolve a host name to connect again. */
  followsName: z.boolean(),
  /** The IP addresses from which the server's slaves are connected. */
  slaves: z.array(z.object({ replica: replicaIdSchema, ip: ipSchema })).max(LIMITS.replicasPerGroup),
});
export type AddressReading = Message<typeof addressReadingSchema>;

export const MAINTENANCE_OUTCOME_SCHEMAS = [
  z.object({ kind: z.literal('addressesRead'), reading: addressReadingSchema }),
  programsReadSchema,
  z.object({ kind: z.literal('linkRead'), end: linkEndSchema }),
  /** The first contact with an outside replica: its original settings were read, and nothing was changed. */
  z.object({ kind: z.literal('originRead'), sealedOrigin: readerSchema.shape.sealedOrigin.unwrap() }),
] as const;

/** The programs that read from a server, as far as preflight can tell. */
export const audienceSchema = z.object({
  /** The address under which the server's own upstream lists it; null if that is unknown. */
  announcedAs: addressSchema.nullable(),
  /** The server's replicas, by the addresses that they announce. */
  followers: z.array(addressSchema),
  isBackedUp: z.boolean(),
  isMonitored: z.boolean(),
});
export type Audience = Message<typeof audienceSchema>;

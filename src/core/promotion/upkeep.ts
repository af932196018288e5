/**
 * Upkeep: work on Redis servers that no proof depends on, such as repairing a link or serving a reader. It changes nobody's right to
 * acknowledge, so a failover never waits for its result. Peers parse these values with the same schemas.
 */
import { z } from 'zod';
import { readerSchema } from '../state/state.ts';
import {
  addressSchema,
  countSchema,
  incarnationSchema,
  lineageSchema,
  type Replicated,
  replicaIdSchema,
} from '../state/state-parts.ts';

/** Nodes of lower feature levels do not know the action. */
export const UPKEEP_LEVEL = 3;

const taskSchema = z.discriminatedUnion('kind', [
  /** Reads one end of the link of `slave`: the slave itself, or the server that it follows. */
  z.object({ kind: z.literal('readLink'), slave: replicaIdSchema }),
  /** On an upstream: ends the connections of `slave`. */
  z.object({ kind: z.literal('dropLink'), slave: replicaIdSchema }),
  /** On an upstream at `maxclients`: lets `slave` in. */
  z.object({ kind: z.literal('makeRoom'), slave: replicaIdSchema }),
  /** On a slave: connects again, if it still follows that address and receives nothing. */
  z.object({
    kind: z.literal('reconnect'),
    expectedIncarnation: incarnationSchema,
    upstreamAddress: addressSchema,
  }),
  /** The users of readers become exactly these. A master takes only exporters. */
  z.object({ kind: z.literal('admitReaders'), readers: z.array(readerSchema) }),
  /** On an outside replica: follows one of `sources`, if its upstream or its lineage shows that it is the group's. */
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

export const upkeepActionSchema = z.object({ kind: z.literal('upkeep'), task: taskSchema });
export type UpkeepAction = Replicated<typeof upkeepActionSchema>;
export type UpkeepTask<Kind = string> = Extract<UpkeepAction['task'], { readonly kind: Kind }>;

const linkEndSchema = z.object({
  timeoutSeconds: countSchema,
  /** Its last attempt to save a snapshot failed. */
  cannotSave: z.boolean(),

  // As a slave.
  receivedBytes: countSchema,
  /** Since the last byte of a snapshot that is under way; 0 without one. */
  snapshotIdleSeconds: countSchema,

  // As an upstream.
  /** The slave's user. `changed`: it is off, or has another password. */
  login: z.enum(['valid', 'missing', 'changed']),
  /** Of the slave's newest connection; null if it has none. */
  connectionId: countSchema.nullable(),
  /** Some replica waits for a snapshot, or gets one. */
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

/** What a server tells about its end of one slave's link. Probes leave this out, to stay cheap. */
export type LinkEnd = Replicated<typeof linkEndSchema>;

export const upkeepOutcomeSchemas = [
  z.object({ kind: z.literal('linkRead'), end: linkEndSchema }),
  /** An outside replica was met for the first time, and is unchanged. */
  z.object({ kind: z.literal('originRead'), sealedOrigin: readerSchema.shape.sealedOrigin.unwrap() }),
] as const;
export type UpkeepOutcome = Replicated<(typeof upkeepOutcomeSchemas)[number]>;

export const audienceSchema = z.object({
  /** The address under which its own upstream lists it; null if that is unknown. */
  announcedAs: addressSchema.nullable(),
  /** Its replicas, as they announce themselves. */
  followers: z.array(addressSchema),
  isBackedUp: z.boolean(),
  isMonitored: z.boolean(),
});

/** Who reads from a server, as far as preflight can tell. */
export type Audience = Replicated<typeof audienceSchema>;

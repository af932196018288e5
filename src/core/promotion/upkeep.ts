/**
 * Upkeep: work on Redis servers that no proof depends on, such as repairing a link. It changes nobody's right to
 * acknowledge, so a failover never waits for its result. Peers parse these values with the same schemas.
 */
import { z } from 'zod';
import {
  addressSchema,
  countSchema,
  incarnationSchema,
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

export const upkeepOutcomeSchemas = [z.object({ kind: z.literal('linkRead'), end: linkEndSchema })] as const;
export type UpkeepOutcome = Replicated<(typeof upkeepOutcomeSchemas)[number]>;

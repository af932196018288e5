/** The tasks and outcomes of maintenance, as they travel between nodes. */
import { z } from 'zod';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { Audience, MaintenanceAction, MaintenanceOutcome } from '../../core/promotion/maintenance.ts';
import { readerSchema } from '../../core/state/state.ts';
import {
  addressSchema,
  countSchema,
  incarnationSchema,
  lineageSchema,
  replicaIdSchema,
} from '../../core/state/state-parts.ts';

const programsReadSchema = z.object({
  kind: z.literal('programsRead'),
  errors: z.record(z.string(), countSchema),
  cachedScripts: countSchema,
  isNearlyFull: z.boolean(),
  receivers: z
    .array(z.object({ id: countSchema, address: z.string(), takesData: z.boolean() }))
    .max(LIMITS.receiversPerMove),
});

const taskSchema = z.discriminatedUnion('kind', [
  z.looseObject({ kind: z.literal('readLink'), slave: replicaIdSchema }),
  z.looseObject({ kind: z.literal('dropLink'), slave: replicaIdSchema }),
  z.looseObject({ kind: z.literal('makeRoom'), slave: replicaIdSchema }),
  z.looseObject({
    kind: z.literal('reconnect'),
    expectedIncarnation: incarnationSchema,
    upstreamAddress: addressSchema,
  }),
  z.looseObject({ kind: z.literal('readPrograms'), withReceivers: z.boolean() }),
  z.looseObject({ kind: z.literal('endScript') }),
  z.looseObject({ kind: z.literal('admitReaders'), readers: z.array(readerSchema) }),
  z.looseObject({
    kind: z.literal('pointReader'),
    reader: readerSchema,
    sources: z.array(z.looseObject({ replica: replicaIdSchema, address: addressSchema })),
    groupAddresses: z.array(addressSchema),
    lineages: z.array(lineageSchema),
  }),
  z.looseObject({ kind: z.literal('releaseReader'), reader: readerSchema, masterAddress: addressSchema }),
]);

export const maintenanceActionSchema = z.looseObject({
  kind: z.literal('upkeep'),
  task: taskSchema,
}) satisfies z.ZodType<MaintenanceAction>;

const linkEndSchema = z.looseObject({
  timeoutSeconds: countSchema,
  cannotSave: z.boolean(),
  receivedBytes: countSchema,
  snapshotIdleSeconds: countSchema,
  login: z.enum(['valid', 'missing', 'changed']),
  connectionId: countSchema.nullable(),
  servesSnapshot: z.boolean(),
  fullResyncs: countSchema,
  offset: z.bigint(),
  clients: countSchema,
  maxClients: countSchema,
  rejectedConnections: countSchema,
  backlogBytes: countSchema,
  outputLimit: z.looseObject({ hardBytes: countSchema, softBytes: countSchema, softSeconds: countSchema }),
});

export const maintenanceOutcomeSchemas = [
  programsReadSchema,
  z.looseObject({ kind: z.literal('linkRead'), end: linkEndSchema }),
  z.looseObject({ kind: z.literal('originRead'), sealedOrigin: readerSchema.shape.sealedOrigin.unwrap() }),
] as const satisfies readonly z.ZodType<MaintenanceOutcome>[];

export const audienceSchema = z.looseObject({
  announcedAs: addressSchema.nullable(),
  followers: z.array(addressSchema),
  isBackedUp: z.boolean(),
  isMonitored: z.boolean(),
}) satisfies z.ZodType<Audience>;

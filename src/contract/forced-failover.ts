/**
 * The plan of a forced failover, and the resync of a server that such a failover has retained: kept detached, because
 * it may hold the only copy of some writes.
 */
import { z } from 'zod';
import { type EndpointEntry, read, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, committedSchema, countSchema, knownNameSchema, nameSchema } from './scalars.ts';
import { writesFindingSchema } from './tails.ts';

const serverSchema = z.object({
  replica: knownNameSchema,
  site: knownNameSchema,
  /**
   * In words: whether the server was the last master, was in the last sync set, or is being kept detached to preserve
   * its data.
   */
  membership: z.string(),
  /** The data that the server holds; null if it did not answer. */
  holds: z
    .object({
      /** True if the server has restarted: its run id differs from the one that pollux has recorded. */
      restarted: z.boolean(),
      offset: z.string(),
      keys: countSchema.nullable(),
      /** The size of the server's append-only file; null if it has none. */
      appendOnlyBytes: countSchema.nullable(),
      /** The server's last save to disk. Null if it has not saved since its start, or does not report it. */
      lastSave: z.string().nullable(),
    })
    .nullable(),
  /** What the group would lose with this server as its master. */
  cost: z.string(),
});

const failoverPlanSchema = z.object({
  kind: z.literal('failoverPlan'),
  /** The server that would be promoted; null if none would. */
  chosen: knownNameSchema.nullable(),
  /** Which writes may be lost, or why no server would be promoted. */
  detail: z.string(),
  /** Servers that would stay detached, with their data, until `pollux server resync`. */
  retained: z.array(knownNameSchema),
  /** Too few slaves would be left to acknowledge a write. */
  blocked: z.boolean(),
  servers: z.array(serverSchema),
});
export type FailoverPlanAnswer = z.infer<typeof failoverPlanSchema>;

export const forcedFailoverEndpoints = {
  failoverPlan: {
    ...read('plan'),
    method: 'POST',
    path: '/v1/groups/:group/failover-plan',
    summary:
      'Show which data each server of a group holds, which server a forced failover would promote, and what would be lost',
    parameters: z.strictObject({ group: nameSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({ to: nameSchema.optional(), unsafe: z.boolean().default(false) }),
    answer: failoverPlanSchema,
  },
  replicaRelease: {
    ...write('operate'),
    path: '/v1/groups/:group/replicas/:replica/release',
    summary:
      "Make a server that a failover left detached replicate from the master again, which overwrites the server's data",
    parameters: z.strictObject({ group: nameSchema, replica: nameSchema }),
    query: clusterQuerySchema.extend({
      /** Confirms the loss of writes that a replaced tier has acknowledged, and that could not be saved. */
      unsafe: z.enum(['true', 'false']).default('false'),
    }),
    body: null,
    /** `finding` says which writes the server loses. */
    answer: committedSchema.extend({ finding: writesFindingSchema }),
  },
} as const satisfies Record<string, EndpointEntry>;

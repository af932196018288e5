/** The plan of a forced failover, and the release of a server that such a failover has retained. */
import { z } from 'zod';
import { type EndpointShape, read, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, committedSchema, countSchema, knownNameSchema, nameSchema } from './scalars.ts';

const serverSchema = z.object({
  replica: knownNameSchema,
  site: knownNameSchema,
  /** In words: whether the server was the last master, was in the last sync set, or is retained. */
  membership: z.string(),
  /** Null if the server did not answer. */
  holds: z
    .object({
      /** The server's run id differs from the committed one. */
      restarted: z.boolean(),
      offset: z.string(),
      keys: countSchema.nullable(),
      /** Null without an append-only file. */
      appendOnlyBytes: countSchema.nullable(),
      /** Null if the server has not saved since its start, or does not report it. */
      lastSave: z.string().nullable(),
    })
    .nullable(),
  /** What the group would lose with this server as its master. */
  cost: z.string(),
});

const failoverPlanSchema = z.object({
  kind: z.literal('failoverPlan'),
  /** Null where nobody would be promoted. */
  chosen: knownNameSchema.nullable(),
  /** What may be lost, or why nobody is chosen. */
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
    ...read,
    method: 'POST',
    needsToken: true,
    path: '/v1/groups/:group/failover-plan',
    summary: 'What each server holds, and what a forced failover would choose and cost; changes nothing',
    parameters: z.strictObject({ group: nameSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({ to: nameSchema.optional(), unsafe: z.boolean().default(false) }),
    answer: failoverPlanSchema,
  },
  replicaRelease: {
    ...write,
    path: '/v1/groups/:group/replicas/:replica/release',
    summary: 'Let a retained server follow the master again, which overwrites its data',
    parameters: z.strictObject({ group: nameSchema, replica: nameSchema }),
    query: clusterQuerySchema,
    body: null,
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointShape>;

/** `server take`: start managing the server that now answers at a replica's address. */
import { z } from 'zod';
import { type EndpointEntry, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, nameSchema } from './scalars.ts';

const replicaPlanSchema = z.object({
  kind: z.literal('replicaPlan'),
  address: z.string(),
  role: z.enum(['master', 'slave']),
  keys: z.number(),
  /** The evidence that the server belongs to the group, or against it. */
  finding: z.string(),
  /** True if pollux was already managing this server, so that there was nothing to do. */
  managed: z.boolean(),
  /** The server holds keys that are not proven to be the group's. */
  needsUnsafe: z.boolean(),
  taken: z.boolean(),
});
export type ReplicaPlan = z.infer<typeof replicaPlanSchema>;

export const replicaTakeEndpoints = {
  replicaTake: {
    ...write('operate'),
    parameters: z.strictObject({ group: nameSchema, replica: nameSchema }),
    query: clusterQuerySchema,
    path: '/v1/groups/:group/replicas/:replica/take',
    summary:
      'Fence and prepare the server that runs at a replica\'s address. With "plan": true, only show which data the server holds',
    body: z.strictObject({
      plan: z.boolean().default(false),
      /** Accept the loss of keys that are not proven to be the group's. */
      unsafe: z.boolean().default(false),
    }),
    answer: replicaPlanSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

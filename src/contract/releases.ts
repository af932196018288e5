/** What the release of a group of Redis servers gives back, and how far it is. `groupRemove` begins it. */
import { z } from 'zod';
import { type EndpointShape, read, remove, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, committedSchema, knownNameSchema, nameSchema } from './scalars.ts';

const releaseAnswerSchema = z.object({
  /** False while the group is declared. The answer is then a plan. */
  begun: z.boolean(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      address: z.string(),
      changes: z.array(z.string()),
      /** What is unknown or assumed, and what is left for the operator to do. */
      warnings: z.array(z.string()),
      done: z.boolean(),
      /** Why it is not given back; null until a try has failed. */
      problem: z.string().nullable(),
    }),
  ),
});

const ofRelease = {
  path: '/v1/groups/:group/release',
  parameters: z.strictObject({ group: nameSchema }),
  query: clusterQuerySchema,
} as const;

export const releaseEndpoints = {
  releaseGet: {
    ...read,
    ...ofRelease,
    summary: 'What a release gives back to each Redis server, and which servers are left',
    answer: releaseAnswerSchema,
  },
  releaseRetry: {
    ...write,
    ...ofRelease,
    summary: 'Try again to give back the servers that a release has left',
    body: null,
    answer: committedSchema,
  },
  releaseForget: {
    ...remove,
    ...ofRelease,
    summary: 'Forget the servers that a release has left, and how they were found',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointShape>;

export type ReleaseAnswer = z.infer<typeof releaseAnswerSchema>;

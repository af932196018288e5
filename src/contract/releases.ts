/** The plan and progress of releasing a Redis group, which undoes pollux's changes. `groupRemove` starts it. */
import { z } from 'zod';
import { type EndpointEntry, read, remove, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, committedSchema, knownNameSchema, nameSchema } from './scalars.ts';

const releaseAnswerSchema = z.object({
  /** Whether the release has begun. While it is false, the group is still declared and the answer is only a plan. */
  begun: z.boolean(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      address: z.string(),
      changes: z.array(z.string()),
      /** What is unknown or assumed, and what is left for the operator to do. */
      warnings: z.array(z.string()),
      done: z.boolean(),
      /** Why the server has not been restored; null until an attempt has failed. */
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
    ...read('read'),
    ...ofRelease,
    summary:
      'Show what the release of a group restores on each Redis server, and which servers are not restored yet',
    answer: releaseAnswerSchema,
  },
  releaseRetry: {
    ...write('operate'),
    ...ofRelease,
    summary: 'Try again to restore the servers that could not be restored when their group was released',
    body: null,
    answer: committedSchema,
  },
  releaseForget: {
    ...remove('operate'),
    ...ofRelease,
    summary:
      'Give up on the servers of a released group that could not be restored, and forget their original settings',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

export type ReleaseAnswer = z.infer<typeof releaseAnswerSchema>;

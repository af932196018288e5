/** Which release runs on each node, and the end of an upgrade. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointShape, read, write } from './endpoint-shapes.ts';
import { committedSchema, countSchema, knownNameSchema } from './scalars.ts';

const memberReleaseSchema = z.object({
  name: knownNameSchema,
  /** Version of pollux there; null for a release that does not say it, or where the node was never heard. */
  release: z.string().nullable(),
  /** What the release knows; null where the node was never heard. */
  featureLevel: countSchema.nullable(),
  /** With the node that answers. */
  connected: z.boolean(),
});

const upgradeAnswerSchema = z.object({
  /** What the tier uses. A node whose release does not know it is refused by the others. */
  featureLevel: countSchema,
  /** False while some node knows more than the tier uses. Until then each node can go back to its former release. */
  finished: z.boolean(),
  nextStep: z.string(),
  members: z.array(memberReleaseSchema),
});

export const upgradeEndpoints = {
  upgrade: {
    ...read,
    ...bare,
    path: '/v1/upgrade',
    summary: 'The release of each node, and the next step of an upgrade',
    answer: upgradeAnswerSchema,
  },
  upgradeFinish: {
    ...write,
    ...bare,
    path: '/v1/upgrade/finish',
    summary: 'Use what the new release brings, once it runs on all nodes; none can go back after that',
    query: z.strictObject({
      /** Set for every topic that exists, in the same step in which the tier begins to trim. */
      keepAcknowledgedMs: z
        .string()
        .regex(/^\d+$/, { error: 'a whole number of milliseconds' })
        .transform(Number)
        .pipe(z.number().max(LIMITS.longestRetentionMs))
        .optional(),
    }),
    body: null,
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointShape>;

export type UpgradeAnswer = z.infer<typeof upgradeAnswerSchema>;

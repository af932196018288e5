/** Which release runs on each node, and the end of an upgrade. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointShape, read, write } from './endpoint-shapes.ts';
import { committedSchema, countSchema, knownNameSchema } from './scalars.ts';

const memberReleaseSchema = z.object({
  name: knownNameSchema,
  /** The node's version of pollux; null if its release does not report one, or the node was never reached. */
  release: z.string().nullable(),
  /** The highest feature level that the node's release supports; null if the node was never reached. */
  featureLevel: countSchema.nullable(),
  /** Whether the node is connected to the answering node. */
  connected: z.boolean(),
});

const upgradeAnswerSchema = z.object({
  /** The feature level that the tier uses. The other nodes refuse a node whose release does not support it. */
  featureLevel: countSchema,
  /** False while some node supports a higher level than the tier uses. Until then, every node can be downgraded. */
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
    summary:
      'Enable the features of the new release once all nodes run it; no node can be downgraded after that',
    query: z.strictObject({
      /** Applied to every existing topic, in the same command that makes the tier begin to trim. */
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

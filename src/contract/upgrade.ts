/** Endpoints that show the release of each node, and that finish a rolling upgrade. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, read, write } from './endpoint-shapes.ts';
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
  /**
   * The feature level in use: the number that says which features all nodes may use. The nodes refuse a node whose
   * release does not support it.
   */
  featureLevel: countSchema,
  /**
   * Whether the upgrade is finished. False while some node supports a higher feature level than the one in use. As long
   * as it is false, every node can be downgraded.
   */
  finished: z.boolean(),
  nextStep: z.string(),
  members: z.array(memberReleaseSchema),
});

export const upgradeEndpoints = {
  upgrade: {
    ...read('read'),
    ...bare,
    path: '/v1/upgrade',
    summary: 'The release of each node, and the next step of an upgrade',
    answer: upgradeAnswerSchema,
  },
  upgradeFinish: {
    ...write('administer'),
    ...bare,
    path: '/v1/upgrade/finish',
    summary:
      'Enable the features of the new release once all nodes run it; no node can be downgraded after that',
    query: z.strictObject({
      /**
       * How long all existing topics keep acknowledged messages. Finishing an upgrade from feature level 0 turns on
       * the trimming of such messages, so this retention is set in the same Raft command.
       */
      keepAcknowledgedMs: z
        .string()
        .regex(/^\d+$/, { error: 'a whole number of milliseconds' })
        .transform(Number)
        .pipe(z.number().max(LIMITS.longestRetentionMs))
        .optional(),
    }),
    body: null,
    answer: committedSchema.extend({
      /** Remarks for the operator. Nodes before 0.4.0 send none, and their upgrades are finished with this request too. */
      notes: z.array(z.string()).optional(),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;

export type UpgradeAnswer = z.infer<typeof upgradeAnswerSchema>;

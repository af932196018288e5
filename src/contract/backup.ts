/** Backups of the replicated state, the steps of a restore, and the way back for a tier that one has replaced. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import { errorAnswerSchema } from './errors.ts';

const serverTestSchema = z.object({
  group: z.string(),
  server: z.string(),
  /** `otherPassword`: the server accepts the steering secret, but not the nodes' `redis.applicationPassword` or `redis.admin`. */
  result: z.enum(['accepted', 'otherPassword', 'otherSecret', 'otherTier', 'untested']),
  detail: z.string(),
});
export type ServerTest = z.infer<typeof serverTestSchema>;

export const backupEndpoints = {
  backup: {
    ...read('operate'),
    path: '/v1/backup',
    summary:
      'Download a backup: the replicated state at one log index, as a file that ends with its checksum',
    parameters: none,
    /** With `allowStale`, a node without a majority answers too, and marks the file as stale. */
    query: z.strictObject({ allowStale: z.enum(['true', 'false']).default('false') }),
    answer: z.unknown(),
    answerKind: 'file',
  },
  restore: {
    ...write('administer'),
    ...bare,
    path: '/v1/restore',
    summary:
      'Commit the steps that `pollux tier restore` has planned; their format may change between releases',
    body: z.strictObject({
      /** The id of the tier (the Raft group of pollux nodes) for which the restore was planned. */
      tierId: z.string().max(LIMITS.opaqueCharacters),
      steps: z.array(z.unknown()).min(1).max(LIMITS.restoreStepsAtOnce),
      /** Commits nothing. The node only logs in at the Redis servers of the groups that the steps would add. */
      testOnly: z.literal(true).optional(),
    }),
    /** For each step, why it was refused; null if the step was committed. */
    answer: z.object({
      refusals: z.array(errorAnswerSchema.shape.error.nullable()),
      servers: z.array(serverTestSchema).optional(),
    }),
  },
  tierResume: {
    ...write('administer'),
    ...bare,
    path: '/v1/resume',
    summary: 'Let a tier work again that has stopped for a recovered or restored tier which no longer runs',
    body: z.strictObject({
      /** The id of the tier that the alert `tierReplaced` names. */
      successor: z.string().min(1).max(LIMITS.opaqueCharacters),
      /** Without it, the node only checks whether the tier could be resumed. */
      unsafe: z.boolean().default(false),
    }),
    answer: z.object({
      resumed: z.boolean(),
      /** Always false: resuming does not finish an upgrade. */
      finishesUpgrade: z.boolean(),
      /** How many Redis servers were asked whether the successor probes them, and those that gave no answer. */
      askedServers: z.int(),
      silentServers: z.array(z.string()),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;

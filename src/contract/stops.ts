/** Pauses of automation, which the interface calls stops. Nodes keep probing servers during a stop. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { brokerNameSchema, knownNameSchema, nameSchema, noteSchema, wallMsSchema } from './scalars.ts';

/**
 * What a pause applies to. `group` names a Redis group or a RocketMQ broker set in the cluster that `?cluster=` names.
 */
export const stopScopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('all') }),
  z.strictObject({ kind: z.literal('idc'), site: nameSchema }),
  z.strictObject({ kind: z.literal('group'), group: brokerNameSchema }),
]);

export const stopRequestSchema = z.strictObject({
  scope: stopScopeSchema,
  reason: noteSchema.default(''),
  /** How long automation stays paused. If this is omitted, the pause lasts until an operator resumes automation. */
  forMs: z.int().min(1).max(LIMITS.longestStopMs).optional(),
});
export const resumeRequestSchema = z.strictObject({ scope: stopScopeSchema });

export const shownScopeSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('all') }),
  z.object({ kind: z.literal('idc'), site: knownNameSchema }),
  z.object({ kind: z.literal('group'), cluster: knownNameSchema, group: knownNameSchema }),
]);

export const stopSchema = z.object({
  scope: shownScopeSchema,
  by: z.string(),
  reason: z.string(),
  sinceWallMs: wallMsSchema,
  /** When the pause of automation expires; null if it does not. */
  untilWallMs: wallMsSchema.nullable(),
});

export const stopListAnswerSchema = z.object({ stops: z.array(stopSchema) });

export type StopScopeRequest = z.input<typeof stopScopeSchema>;
export type StopAnswer = z.infer<typeof stopSchema>;

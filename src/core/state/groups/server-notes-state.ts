/**
 * Replicated notes on how a group's Redis servers differ from their master. They are replicated because the
 * master may die together with the leader that compared them, and the next leader must still know which
 * slaves can be promoted.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, type Replicated, recordIdSchema } from '../state-parts.ts';

const valueSchema = z.string().max(LIMITS.serverSettingCharacters);

/** Values of `CONFIG SET` by name. No setting with a password is ever among them. */
export const settingValuesSchema = z
  .record(valueSchema.regex(/^[a-z][\w-]*$/), valueSchema)
  .refine((values) => Object.keys(values).length <= LIMITS.serverSettings);
export type SettingValues = Replicated<typeof settingValuesSchema>;

export const memoryLimitSchema = z.strictObject({ maxmemory: valueSchema, 'maxmemory-policy': valueSchema });
export type MemoryLimit = Replicated<typeof memoryLimitSchema>;

/** How one server differs from its master. A server without differences has no notes. */
export const serverNotesSchema = z.strictObject({
  /** True if the server has `replica-announced no`. */
  isHidden: z.literal(true).optional(),
  /** The worst effect of the settings in which the server differs from the master. */
  drift: z.enum(['behaviour', 'data']).optional(),
  /** Set if this run of the server lacks some of the master's data, whatever its offset says. */
  gap: z.strictObject({ incarnation: incarnationSchema, why: valueSchema }).optional(),
  /** How far the server's clock was ahead of the master's, and of the pollux leader's. Negative means behind. */
  clock: z.strictObject({ aheadMs: z.int(), aheadOfNodeMs: z.int() }).optional(),
});
export type ServerNotes = Replicated<typeof serverNotesSchema>;

/** Settings from `pollux group align` that are not yet written to the server's configuration file. */
export const pendingAlignmentSchema = z.strictObject({
  id: recordIdSchema,
  settings: settingValuesSchema,
  /** The process that has the settings in memory. A restarted process has lost them. */
  heldBy: incarnationSchema.nullable(),
});

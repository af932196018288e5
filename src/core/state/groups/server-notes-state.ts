/**
 * What the tier remembers of a group's Redis servers beside their data. A master may die together with the leader that had
 * looked at it, and the next leader still has to know which slaves can take its place.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, type Replicated, recordIdSchema } from '../state-parts.ts';

export const SERVER_NOTES_LEVEL = 3;

const valueSchema = z.string().max(LIMITS.serverSettingCharacters);

/** Values of `CONFIG SET` by name. No setting with a password is ever among them. */
export const settingValuesSchema = z
  .record(valueSchema.regex(/^[a-z][\w-]*$/), valueSchema)
  .refine((values) => Object.keys(values).length <= LIMITS.serverSettings);
export type SettingValues = Replicated<typeof settingValuesSchema>;

export const memoryLimitSchema = z.strictObject({ maxmemory: valueSchema, 'maxmemory-policy': valueSchema });
export type MemoryLimit = Replicated<typeof memoryLimitSchema>;

/** A server that is like its master has no notes. */
export const serverNotesSchema = z.strictObject({
  /** It has `replica-announced no`. */
  isHidden: z.literal(true).optional(),
  /** The worst cost among its differences from the master. */
  drift: z.enum(['behaviour', 'data']).optional(),
  /** This process lacks data of the master, whatever its offset says. */
  gap: z.strictObject({ incarnation: incarnationSchema, why: valueSchema }).optional(),
  /** How far its clock was ahead of the master's, and of the leading node's. Negative is behind. */
  clock: z.strictObject({ aheadMs: z.int(), aheadOfNodeMs: z.int() }).optional(),
});
export type ServerNotes = Replicated<typeof serverNotesSchema>;

/** An alignment that is not in the server's file yet. */
export const pendingAlignmentSchema = z.strictObject({
  id: recordIdSchema,
  settings: settingValuesSchema,
  /** The process that has the settings in memory. Any other one has booted without them. */
  heldBy: incarnationSchema.nullable(),
});

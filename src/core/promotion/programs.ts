/** What a master tells of the programs that use it. A planned move reads it before its fence, and afterwards. */
import { z } from 'zod';
import { LIMITS } from '../primitives/limits.ts';
import { countSchema } from '../state/state-parts.ts';

/** Nodes of lower feature levels do not know the task. */
export const PROGRAMS_LEVEL = 4;

/** Errors that come from what a server does not replicate: its scripts, its memory and its users. */
export const PROGRAM_ERRORS = ['NOSCRIPT', 'OOM', 'NOPERM'] as const;
export type ProgramError = (typeof PROGRAM_ERRORS)[number];

/** A connection whose replies do not fit into its socket yet. */
const receiverSchema = z.object({
  id: countSchema,
  address: z.string(),
  /** Its reply may be the only copy of something, such as a job that was taken off a list. */
  takesData: z.boolean(),
});
export type Receiver = z.infer<typeof receiverSchema>;

export const programsReadSchema = z.object({
  kind: z.literal('programsRead'),
  /** Since the server's start, by code. */
  errors: z.record(z.string(), countSchema),
  cachedScripts: countSchema,
  isNearlyFull: z.boolean(),
  receivers: z.array(receiverSchema).max(LIMITS.receiversPerMove),
});
export type ProgramsRead = z.infer<typeof programsReadSchema>;

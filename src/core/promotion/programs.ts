/** A master's statistics about its client programs. A planned move reads them before its fence, and again afterwards. */
import { z } from 'zod';
import type { Message } from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import { countSchema } from '../state/state-parts.ts';

/** Nodes of lower feature levels do not know the task. */
export const PROGRAMS_LEVEL = 4;

/** Errors that come from what a server does not replicate: its scripts, its memory and its users. */
export const PROGRAM_ERRORS = ['NOSCRIPT', 'OOM', 'NOPERM'] as const;
export type ProgramError = (typeof PROGRAM_ERRORS)[number];

/** Steps in the history record of a move: errors that began with it, and errors that the old master answered too. */
export const PROGRAM_STEPS = { after: 'programErrors', before: 'errorsBeforeMove' } as const;

/** A client connection with replies that are still in the server's output buffer. */
const receiverSchema = z.object({
  id: countSchema,
  address: z.string(),
  /** The reply may be the only copy of something, such as a job that was popped from a list. */
  takesData: z.boolean(),
});
export type Receiver = Message<typeof receiverSchema>;

export const programsReadSchema = z.object({
  kind: z.literal('programsRead'),
  /** Error replies since the server started, by error code. */
  errors: z.record(z.string(), countSchema),
  cachedScripts: countSchema,
  isNearlyFull: z.boolean(),
  receivers: z.array(receiverSchema).max(LIMITS.receiversPerMove),
});
export type ProgramsRead = Message<typeof programsReadSchema>;

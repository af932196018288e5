/**
 * A master's statistics about the applications that use it. A switchover reads them before it fences the old master,
 * and again after the move.
 */
import { z } from 'zod';
import type { Message } from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import { countSchema } from '../state/state-parts.ts';

/**
 * Errors that applications may get from a new master, because Redis does not replicate scripts, memory limits or users.
 */
export const PROGRAM_ERRORS = ['NOSCRIPT', 'OOM', 'NOPERM'] as const;
export type ProgramError = (typeof PROGRAM_ERRORS)[number];

/**
 * The errors that the stored `detail` of a history step or of a drill's row names. They have no field of their own, so
 * such a text must name each by Redis' code, as a word. The other words are free.
 */
export function programErrorsIn(detail: string): ProgramError[] {
  const words = detail.match(/[\w-]+/g);
  return PROGRAM_ERRORS.filter((code) => words?.includes(code));
}

/**
 * Names of two steps in a switchover's history record: for errors that began with the switchover, and for errors that
 * the old master returned too.
 */
export const PROGRAM_STEPS = { after: 'programErrors', before: 'errorsBeforeMove' } as const;

/** A client connection with replies that are still in the server's output buffer. */
const receiverSchema = z.object({
  id: countSchema,
  address: z.string(),
  /** The reply may be the only copy of something, such as a job that was popped from a list. */
  takesData: z.boolean(),
});
export type ReplyReceiver = Message<typeof receiverSchema>;

/** A server's counters of denied commands. Redis counts them by error and by command, but not by both. */
const denialsSchema = z.object({
  noPermission: countSchema,
  noLogin: countSchema,
  /** Handshakes and pollux's own checks, denied with either error. */
  harmless: countSchema,
});
type Denials = Message<typeof denialsSchema>;

const NO_DENIALS: Denials = { noPermission: 0, noLogin: 0, harmless: 0 };

/**
 * The NOPERM errors that programs got between two readings. A harmless command that was refused with NOAUTH did not add to
 * NOPERM, so it is not subtracted. Only differences are compared, so that old NOAUTH errors cannot stand for new denials.
 */
export function deniedToPrograms(after: Denials, before = NO_DENIALS): number {
  const growth = (name: keyof Denials): number => after[name] - before[name];
  const harmless = Math.max(0, growth('harmless') - growth('noLogin'));
  return Math.max(0, growth('noPermission') - harmless);
}

export const programsReadSchema = z.object({
  kind: z.literal('programsRead'),
  /** Error replies since the server started, by error code. */
  errors: z.record(z.string(), countSchema),
  denials: denialsSchema,
  cachedScripts: countSchema,
  isNearlyFull: z.boolean(),
  receivers: z.array(receiverSchema).max(LIMITS.receiversPerMove),
});
export type ProgramsRead = Message<typeof programsReadSchema>;

/**
 * Commands as bytes of the log. Every node must always be able to decode what was committed, so only valid commands get
 * into the log. `checkCommand` refuses invalid requests. `encodeCommand` ends the process on an invalid command, because that
 * command would otherwise end every node of the tier when it is applied.
 */
import type { z } from 'zod';
import { InvariantError } from '../primitives/assert.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { type Command, commandSchema } from './command.ts';
import { frameJson, taggedJson, unframeJson } from './tagged-json.ts';

/** The first byte of every encoded command. A format that older nodes cannot read needs a new value. */
const COMMAND_FORMAT = 1;
/** The first byte of `member.change`. Raft has to recognise that command in every append, without decoding the others. */
const MEMBER_CHANGE_FORMAT = 2;

export const isMemberChange = (encoded: Uint8Array): boolean => encoded[0] === MEMBER_CHANGE_FORMAT;

const framed = (command: Command): Uint8Array =>
  frameJson(command.type === 'member.change' ? MEMBER_CHANGE_FORMAT : COMMAND_FORMAT, taggedJson(command));

const describe = (issue: z.core.$ZodIssue): string => `${issue.path.join('.')}: ${issue.message}`;

/**
 * Caches the encoding of commands that passed the check. Commands are immutable, so they need not be checked
 * again.
 */
const CHECKED = new WeakMap<Command, Uint8Array>();

/**
 * Validates a command's shape and text lengths before it is proposed. Counts and references are checked when
 * it is applied.
 */
export function checkCommand(command: Command): Result<null> {
  const parsed = commandSchema.safeParse(command);
  if (!parsed.success) {
    const [issue] = parsed.error.issues;
    const field = issue?.path.join('.') ?? '';
    const code = issue?.code === 'too_big' ? 'limitReached' : 'invalidRequest';
    return refused(code, `${field}: ${issue?.message ?? 'not a command'}.`, { field });
  }
  const encoded = framed(command);
  if (encoded.length > LIMITS.commandBytes) {
    return refused(
      'limitReached',
      `The command takes ${encoded.length} bytes; at most ${LIMITS.commandBytes} are carried.`,
    );
  }
  CHECKED.set(command, encoded);
  return accepted(null);
}

/** Throws InvariantError for a command that `checkCommand` would refuse. */
export function encodeCommand(command: Command): Uint8Array {
  const { type } = command;
  const checked = CHECKED.get(command);
  if (checked !== undefined) return checked;
  const parsed = commandSchema.safeParse(command);
  if (!parsed.success) {
    throw new InvariantError(
      `${type} is not fit for the log: ${parsed.error.issues.map(describe).join('; ')}`,
    );
  }
  const encoded = framed(command);
  if (encoded.length > LIMITS.commandBytes) {
    throw new InvariantError(`${type} takes ${encoded.length} bytes, more than ${LIMITS.commandBytes}`);
  }
  return encoded;
}

/** Throws InvariantError, naming the log index where it is given: a node that cannot read its log must stop. */
export function decodeCommand(encoded: Uint8Array, index: number | null = null): Command {
  const what = index === null ? 'the command' : `the command at log index ${index}`;
  const format = isMemberChange(encoded) ? MEMBER_CHANGE_FORMAT : COMMAND_FORMAT;
  const parsed = commandSchema.safeParse(unframeJson(format, encoded, what));
  if (parsed.success) return parsed.data;
  throw new InvariantError(
    `${what} is not one of this release, and may be of a newer one: ${parsed.error.issues.map(describe).join('; ')}`,
  );
}

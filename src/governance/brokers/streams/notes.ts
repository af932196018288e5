/**
 * Notes that the leader stores on a master, as JSON in a hash field. Replication carries them to the next
 * master, where the next leader finds them.
 */
import type { z } from 'zod';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { NotePlace } from '../../../core/streams/keys.ts';
import { WRITE_FIELD_SCRIPT } from '../../../core/streams/trimming.ts';
import { integerReply, type MasterSession, script, textReply } from './master-session.ts';

/** Reads a JSON value that the leader has stored on the master. Returns `absent` if it is missing or unreadable. */
export async function readNote<Value>(
  session: MasterSession,
  { key, field }: NotePlace,
  schema: z.ZodType<Value>,
  absent: Value,
): Promise<Result<Value>> {
  if (!session.hasKeys) return accepted(absent);
  const text = await session.ask(['HGET', key, field], textReply.nullable());
  if (!text.ok) return text;
  try {
    return accepted(text.value === null ? absent : schema.parse(JSON.parse(text.value)));
  } catch {
    return accepted(absent);
  }
}

export const writeNote = (
  session: MasterSession,
  { key, field }: NotePlace,
  value: unknown,
): Promise<Result<unknown>> =>
  session.ask(script(WRITE_FIELD_SCRIPT, [key], ['HSET', field, JSON.stringify(value)]), integerReply);

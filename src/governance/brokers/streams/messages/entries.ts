/**
 * The form in which a search handles a message, whether it was found in a Stream, among the delayed messages or in an
 * old master's saved writes.
 */
import { z } from 'zod';
import { SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { isWanted, type Wanted } from '../../../topics/messages/steps.ts';

/** `fields` alternates names and values, with one character for each byte. The id is empty for a delayed message. */
export const entrySchema = z.object({
  queue: z.int(),
  entryId: z.string(),
  bodyBytes: z.int(),
  fields: z.array(z.string()),
});
export type ParsedStreamEntry = z.output<typeof entrySchema>;

export function bytesOf({ fields }: ParsedStreamEntry, name: string): Buffer | null {
  const value = fields.find((_, at) => at % 2 === 1 && fields[at - 1] === name);
  return value === undefined ? null : Buffer.from(value, 'latin1');
}

export const textOf = (entry: ParsedStreamEntry, name: string): string | null =>
  bytesOf(entry, name)?.toString() ?? null;

export const countOf = (entry: ParsedStreamEntry, name: string): number | null => {
  const text = textOf(entry, name) ?? '';
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
};

/**
 * Returns the entry, with its fields truncated for display, if the search wants it, and otherwise null. It is for
 * complete messages that no script on the server has filtered.
 */
export function wantedEntry(
  wanted: Wanted,
  queue: number,
  entryId: string,
  fields: string[],
): ParsedStreamEntry | null {
  const whole = { queue, entryId, fields, bodyBytes: 0 };
  const [id, key, properties] = ['id', 'key', 'properties'].map((name) => textOf(whole, name) ?? '');
  const bodyIncludes = (text: string): boolean => bytesOf(whole, 'body')?.includes(text) === true;
  if (!isWanted(wanted, { id: id ?? '', keys: [key ?? ''], properties: properties ?? '', bodyIncludes }))
    return null;
  const bodyBytes = bytesOf(whole, 'body')?.length ?? 0;
  return { ...whole, bodyBytes, fields: fields.map((field) => field.slice(0, SEARCH_LIMITS.shownBytes)) };
}

/** Encodes the field `id` as it appears inside a member of the sorted set of delayed messages. */
export const idOfDelayed = (id: string): string => `2:id${Buffer.byteLength(id)}:${id}`;

/** Splits a member of the set of delayed messages (`core/streams/delayed.ts`) into its queue's key and its fields. */
export function partsOfDelayed(member: string): string[] {
  const parts: string[] = [];
  const length = /(\d{1,9}):/y;
  for (let head = length.exec(member); head !== null; head = length.exec(member)) {
    const from = length.lastIndex;
    length.lastIndex += Number(head[1]);
    parts.push(member.slice(from, length.lastIndex));
  }
  return parts;
}

export const contentOf = (entry: ParsedStreamEntry) => ({
  key: textOf(entry, 'key'),
  properties: textOf(entry, 'properties'),
  bodyBytes: entry.bodyBytes,
  bodyBase64: bytesOf(entry, 'body')?.toString('base64') ?? '',
});

/** Looks for messages in the saved unreplicated writes of an old master. It runs at the node that has the file. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { NodeName } from '../../../../core/primitives/identifiers.ts';
import { SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { commandsOfTail } from '../../../../core/promotion/tail-commands.ts';
import { queueOfKey, streamKey } from '../../../../core/streams/keys.ts';
import type { HostNode } from '../../host.ts';
import { idOfDelayed, type ParsedStreamEntry, partsOfDelayed, wantedEntry } from './entries.ts';

export const tailQuerySchema = z.object({
  recordId: z.string(),
  cluster: z.string(),
  topic: z.string(),
  wanted: z
    .object({
      text: z.string(),
      traceId: z.string().nullable(),
      byContent: z.boolean(),
      inBodies: z.boolean().default(false),
    })
    .nullable(),
  fromWallMs: z.number(),
  untilWallMs: z.number(),
});
export type UnreplicatedTailQuery = z.output<typeof tailQuerySchema>;

/**
 * Searches the unreplicated writes that a node has saved from an old master. Returns null if the node does not answer,
 * or no longer has the file.
 */
export type TailFinder = (
  node: NodeName,
  query: UnreplicatedTailQuery,
) => Promise<readonly ParsedStreamEntry[] | null>;

const latin1 = (word: Uint8Array): string =>
  Buffer.from(word.buffer, word.byteOffset, word.length).toString('latin1');

/** A master replicates a send as an XADD with the entry's id, and a delayed one as a ZADD. */
function messageIn(words: readonly Uint8Array[]): readonly string[] {
  const name = latin1(words[0] ?? new Uint8Array()).toUpperCase();
  if (name === 'XADD') return words.slice(1).map(latin1);
  const [key = '', ...fields] =
    name === 'ZADD' && words[3] !== undefined ? partsOfDelayed(latin1(words[3])) : [];
  return [key, '', ...fields];
}

/**
 * A quick test of whether the file can contain a match, to avoid parsing it. For a caller who may not read bodies it
 * looks only for the id field, so that the search's duration reveals nothing about a body.
 */
function mayHold(bytes: Buffer, wanted: UnreplicatedTailQuery['wanted']): boolean {
  if (wanted === null) return true;
  const { text, traceId, byContent } = wanted;
  if (byContent) return bytes.includes(traceId ?? text);
  return bytes.includes(`id\r\n$${Buffer.byteLength(text)}\r\n${text}`) || bytes.includes(idOfDelayed(text));
}

export async function findInOwnTail(
  node: HostNode,
  dataDirectory: string,
  query: UnreplicatedTailQuery,
): Promise<ParsedStreamEntry[] | null> {
  const { cluster, topic, wanted, fromWallMs, untilWallMs } = query;
  const file = await node.tailFile(query.recordId);
  const bytes = file === null ? null : await readFile(join(dataDirectory, file)).catch(() => null);
  if (bytes === null) return null;
  const found: ParsedStreamEntry[] = [];
  if (!bytes.includes(`{${topic}}`) || !mayHold(bytes, wanted)) return found;
  for (const words of commandsOfTail(bytes)) {
    const [key = '', entryId = '', ...fields] = messageIn(words);
    const { queue = -1 } = queueOfKey(key) ?? {};
    const storedMs = Number.parseInt(entryId, 10);
    const isInRange = entryId === '' ? wanted !== null : storedMs >= fromWallMs && storedMs <= untilWallMs;
    const entry =
      isInRange && key === streamKey(cluster, topic, queue)
        ? wantedEntry(wanted, queue, entryId, fields)
        : null;
    if (entry !== null && found.push(entry) >= SEARCH_LIMITS.messagesPerAnswer) break;
  }
  return found;
}

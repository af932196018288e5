/** Finds the oldest archived messages that match, each once. */
import { type ArchivedMessage, archivedMessageOf, MESSAGE_IDENTITY } from '../format/rows.ts';
import { rowsOf } from '../local-files.ts';
import type { ArchiveStore } from '../stores/store.ts';
import { type Sql, withWorkspace } from '../workspace.ts';
import { type ArchiveExtent, type ArchiveScope, IN_RANGE } from './extent.ts';
import { ArchiveScan, READER_THREADS, type ScanVisitor } from './scan.ts';

export type ArchiveSearch = ArchiveScope & {
  /** An id, a key or a trace id, perhaps with spaces around it. Without it, every message in the range matches. */
  readonly text: string | undefined;
  readonly inBodies: boolean;
  readonly limit: number;
};

export type ArchiveHit = ArchivedMessage & { readonly topic: string };

export type ArchiveFindings = ArchiveExtent & {
  readonly messages: readonly ArchiveHit[];
  /** False if more messages match than the limit. */
  readonly isComplete: boolean;
};

const NAME_CONDITIONS = [
  'id = $text',
  'key = $text',
  'trace_id = $text',
  "rocketmq_keys IS NOT NULL AND list_contains(string_split(rocketmq_keys, ' '), $text)",
];

/**
 * DuckDB searches only text, and a body need not be UTF-8, so bodies are searched in hexadecimal. The pattern is slower
 * than `contains`, and only rules out a match that begins in the middle of a byte.
 */
const BODY_CONDITION = `CASE
  WHEN contains(hex(body), hex($text::VARCHAR)) THEN regexp_matches(hex(body), '^(..)*' || hex($text::VARCHAR))
  ELSE false
END`;

/**
 * Each condition gets a scan of its own, which skips row groups by their statistics and reads only the condition's
 * column. One scan with OR would decompress every body.
 */
function queryOf(rows: Sql, search: ArchiveSearch, count: number): Sql {
  const { text: typed, inBodies, fromWallMs, untilWallMs } = search;
  // Spaces around a text usually come from pasting it, but an id or a key may have them too.
  const text = typed?.trim();
  const spaced = typed === undefined || typed === text ? null : { typed };
  const more = [...(spaced ? ['id = $typed', 'key = $typed'] : []), ...(inBodies ? [BODY_CONDITION] : [])];
  const conditions = text === undefined ? ['true'] : [...NAME_CONDITIONS, ...more];
  const scans = conditions.map((condition) => `FROM (${rows.text}) WHERE ${IN_RANGE} AND ${condition}`);
  return {
    text: `
      SELECT *, ${MESSAGE_IDENTITY} AS identity, epoch_us(archived_at) AS archived_us
      FROM (FROM (${scans.join(' UNION ALL ')}) ORDER BY sent_at, archived_at LIMIT $count)`,
    parameters: {
      ...rows.parameters,
      fromWallMs,
      untilWallMs,
      count,
      ...(text !== undefined && { text }),
      ...spaced,
    },
  };
}

type Candidate = {
  readonly identity: string;
  readonly archivedMicroseconds: number;
  readonly hit: ArchiveHit;
};

function oldestDistinct(candidates: readonly Candidate[], count: number): Candidate[] {
  const oldestFirst = candidates.toSorted(
    (one, other) =>
      one.hit.sentWallMs - other.hit.sentWallMs || one.archivedMicroseconds - other.archivedMicroseconds,
  );
  const distinct = new Map<string, Candidate>();
  for (const candidate of oldestFirst)
    if (!distinct.has(candidate.identity)) distinct.set(candidate.identity, candidate);
  return [...distinct.values()].slice(0, count);
}

export function searchArchive(
  store: ArchiveStore,
  search: ArchiveSearch,
  { signal, onProgress }: { readonly signal?: AbortSignal; readonly onProgress: ScanVisitor['onProgress'] },
): Promise<ArchiveFindings> {
  // One message beyond the limit shows that there are more.
  const wanted = search.limit + 1;
  let kept: Candidate[] = [];
  return withWorkspace({ threads: READER_THREADS, signal }, async (workspace) => {
    const visit: ScanVisitor['visit'] = async (topic, files, verify) => {
      // Duplicates count towards the query's limit, so the limit doubles until enough messages are distinct.
      for (let count = 2 * wanted; ; count *= 2) {
        const { text, parameters } = queryOf(rowsOf(files), search, count);
        const rows = await workspace.query(text, parameters);
        if (rows.length === count && new Set(rows.map(({ identity }) => identity)).size < wanted) continue;
        await verify([...new Set(rows.map(({ filename }) => filename))]);
        const found = rows.map((row) => ({
          identity: `${topic} ${row['identity']}`,
          archivedMicroseconds: Number(row['archived_us']),
          hit: { topic, ...archivedMessageOf(row) },
        }));
        kept = oldestDistinct([...kept, ...found], wanted);
        return;
      }
    };
    const extent = await new ArchiveScan(store, workspace, {
      verifiesAll: search.inBodies,
      isWanted: ({ firstSentWallMs }) => firstSentWallMs <= (kept[search.limit]?.hit.sentWallMs ?? Infinity),
      visit,
      onProgress,
    }).run(search);
    const messages = kept.slice(0, search.limit).map(({ hit }) => hit);
    return { ...extent, messages, isComplete: kept.length < wanted };
  });
}

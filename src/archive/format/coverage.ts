/**
 * A topic's coverage is the period for which the archive has all messages, and the gaps in that period. Each archiver
 * writes a coverage file of its own, and a reader merges the files, so archivers need no lock.
 */
import { z } from 'zod';
import { sortedBy } from '../../core/primitives/lists.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { ArchiveStore, StoredFile } from '../stores/store.ts';
import { ARCHIVE_FORMAT } from './paths.ts';

/** The upper bound is that of JavaScript's dates. */
const wallMsSchema = z.number().min(0).max(8.64e15);

/** Messages that the brokers stored in this period may be missing. */
const gapSchema = z.object({
  fromWallMs: wallMsSchema,
  untilWallMs: wallMsSchema,
  /** Overlapping gaps with the same cause are one gap. */
  cause: z.string(),
  /** The first report of the gap. */
  detail: z.string(),
});

const coverageSchema = z.object({
  format: z.literal(ARCHIVE_FORMAT),
  /** When the topic's first archiver started. */
  startedWallMs: wallMsSchema,
  /** The messages that were archived before this time have expired. */
  expiredWallMs: wallMsSchema,
  /** The tier has confirmed that the consumer group has acknowledged all messages from before this time. */
  confirmedWallMs: wallMsSchema,
  gaps: z.array(gapSchema),
});

export type ArchiveGap = Readonly<z.infer<typeof gapSchema>>;
export type ArchiveCoverage = Readonly<z.infer<typeof coverageSchema>>;

export const newCoverage = (startedWallMs: number): ArchiveCoverage => ({
  format: ARCHIVE_FORMAT,
  startedWallMs,
  expiredWallMs: 0,
  confirmedWallMs: 0,
  gaps: [],
});

const extended = (gap: ArchiveGap, later: ArchiveGap): ArchiveGap => ({
  ...gap,
  untilWallMs: Math.max(gap.untilWallMs, later.untilWallMs),
});

function mergeGaps(gaps: readonly ArchiveGap[]): ArchiveGap[] {
  const merged: ArchiveGap[] = [];
  for (const gap of sortedBy(gaps, ({ fromWallMs }) => fromWallMs)) {
    const index = merged.findLastIndex(({ cause }) => cause === gap.cause);
    const earlier = merged[index];
    if (earlier !== undefined && gap.fromWallMs <= earlier.untilWallMs)
      merged[index] = extended(earlier, gap);
    else merged.push(gap);
  }
  if (merged.length <= ARCHIVE_LIMITS.gaps) return merged;
  const oldest = merged.splice(0, merged.length - ARCHIVE_LIMITS.gaps + 1).reduce(extended);
  return [{ ...oldest, cause: 'several', detail: 'The period has too many gaps to list.' }, ...merged];
}

export function mergeCoverage(one: ArchiveCoverage, other: ArchiveCoverage): ArchiveCoverage {
  const expiredWallMs = Math.max(one.expiredWallMs, other.expiredWallMs);
  return {
    format: ARCHIVE_FORMAT,
    startedWallMs: Math.min(one.startedWallMs, other.startedWallMs),
    expiredWallMs,
    confirmedWallMs: Math.max(one.confirmedWallMs, other.confirmedWallMs),
    gaps: mergeGaps([...one.gaps, ...other.gaps]).filter(({ untilWallMs }) => untilWallMs >= expiredWallMs),
  };
}

function parseCoverage(content: Buffer): ArchiveCoverage | null {
  try {
    return coverageSchema.parse(JSON.parse(decodeText(content)));
  } catch {
    return null;
  }
}

type MergedCoverage = {
  /** Null if no file could be read. */
  readonly coverage: ArchiveCoverage | null;
  /** The files that are damaged, or have a later format. */
  readonly unreadable: readonly StoredFile[];
};

export async function readCoverage(
  store: ArchiveStore,
  files: readonly StoredFile[],
): Promise<MergedCoverage> {
  const parts: ArchiveCoverage[] = [];
  const unreadable: StoredFile[] = [];
  // An archiver copies an old file's content into its own file before it removes the old one, so old files come first.
  for (const file of sortedBy(files, ({ modifiedWallMs }) => modifiedWallMs)) {
    const content = await store.read(file.path);
    if (content === null) continue;
    const part = parseCoverage(content);
    if (part === null) unreadable.push(file);
    else parts.push(part);
  }
  return { coverage: parts.length === 0 ? null : parts.reduce(mergeCoverage), unreadable };
}

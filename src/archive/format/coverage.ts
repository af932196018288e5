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
import { type SpanMap, spanMapSchema, spansFrom, unionOf } from './spans.ts';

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

/** The end of each queue at one moment. */
const checkpointSchema = z.object({
  /** The ends include all messages that were stored before this time. */
  wallMs: wallMsSchema,
  /** They include none that was stored after this time. */
  askedWallMs: wallMsSchema,
  ends: z.record(z.string(), z.number()).readonly(),
  /** The last ends of queues that the topic no longer has. Such a queue can return, and keeps counting. */
  retired: z.record(z.string(), z.number()).readonly(),
  /** The master of each broker group. */
  masters: z.record(z.string(), z.string()).readonly(),
});

const proofSchema = z.object({
  /** From this time up to the checkpoint, the files fill every position, except in the gaps. */
  fromWallMs: wallMsSchema,
  checkpoint: checkpointSchema,
  /** The longest that a message may have waited for its archiving. It bounds the period of a missing file. */
  lagMs: z.number(),
});

const coverageSchema = z.object({
  format: z.literal(ARCHIVE_FORMAT),
  /** When the topic's first archiver started. */
  startedWallMs: wallMsSchema,
  /** The messages that were archived before this time have expired. */
  expiredWallMs: wallMsSchema,
  /** The time of the checkpoint, for release 0.5.0. That release has inferred this time from backlogs and alerts. */
  confirmedWallMs: wallMsSchema,
  gaps: z.array(gapSchema),
  // Release 0.5.0 has written none of the further fields.
  /** The consumer groups with which the topic was archived. */
  consumerGroups: z.array(z.string()).optional(),
  /** The highest `confirmedWallMs` of release 0.5.0. */
  unprovenUntilWallMs: wallMsSchema.optional(),
  proof: proofSchema.nullable().default(null),
  /** For each queue, the positions beyond the checkpoint that files fill. */
  filled: spanMapSchema.default({}),
  /** When a queue was last seen to start over. Positions that were filled before then belong to the former queue. */
  startedOverWallMs: wallMsSchema.default(0),
  /** For each archiver, the links of the files on which the proof rests. */
  files: spanMapSchema.default({}),
});

export type ArchiveGap = Readonly<z.infer<typeof gapSchema>>;
export type QueueEnds = Readonly<z.infer<typeof checkpointSchema>>;
type Proof = Readonly<z.infer<typeof proofSchema>>;
export type ArchiveCoverage = Readonly<
  Omit<z.infer<typeof coverageSchema>, 'filled' | 'files'> & { filled: SpanMap; files: SpanMap }
>;

export const newCoverage = (consumerGroup: string, startedWallMs: number): ArchiveCoverage => ({
  format: ARCHIVE_FORMAT,
  startedWallMs,
  expiredWallMs: 0,
  confirmedWallMs: 0,
  gaps: [],
  consumerGroups: [consumerGroup],
  proof: null,
  filled: {},
  startedOverWallMs: 0,
  files: {},
});

export const unprovenUntil = ({
  consumerGroups,
  confirmedWallMs,
  unprovenUntilWallMs,
}: ArchiveCoverage): number => (consumerGroups === undefined ? confirmedWallMs : (unprovenUntilWallMs ?? 0));

const extended = (gap: ArchiveGap, later: ArchiveGap): ArchiveGap => ({
  ...gap,
  untilWallMs: Math.max(gap.untilWallMs, later.untilWallMs),
});

export function mergeGaps(gaps: readonly ArchiveGap[]): ArchiveGap[] {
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

/** Two archivers that start together each begin a proof. Only the one whose checkpoint is kept may say where it begins. */
function mergeProofs(one: Proof | null, other: Proof | null): Proof | null {
  if (one === null || other === null) return one ?? other;
  const [earlier, later] = other.checkpoint.wallMs >= one.checkpoint.wallMs ? [one, other] : [other, one];
  const isContinued = earlier.checkpoint.askedWallMs >= later.fromWallMs;
  return {
    fromWallMs: isContinued ? Math.min(earlier.fromWallMs, later.fromWallMs) : later.fromWallMs,
    checkpoint: later.checkpoint,
    lagMs: Math.max(one.lagMs, other.lagMs),
  };
}

export function mergeCoverage(one: ArchiveCoverage, other: ArchiveCoverage): ArchiveCoverage {
  const groups = [...new Set([...(one.consumerGroups ?? []), ...(other.consumerGroups ?? [])])];
  const expiredWallMs = Math.max(one.expiredWallMs, other.expiredWallMs);
  const startedOverWallMs = Math.max(one.startedOverWallMs, other.startedOverWallMs);
  const ofPresentQueues = [one, other].filter((coverage) => coverage.startedOverWallMs === startedOverWallMs);
  return {
    format: ARCHIVE_FORMAT,
    startedWallMs: Math.min(one.startedWallMs, other.startedWallMs),
    expiredWallMs,
    confirmedWallMs: Math.max(one.confirmedWallMs, other.confirmedWallMs),
    gaps: mergeGaps([...one.gaps, ...other.gaps]).filter(({ untilWallMs }) => untilWallMs >= expiredWallMs),
    ...(groups.length > 0 && { consumerGroups: groups }),
    unprovenUntilWallMs: Math.max(unprovenUntil(one), unprovenUntil(other)),
    proof: mergeProofs(one.proof, other.proof),
    filled: unionOf(ofPresentQueues.map(({ filled }) => filled)),
    startedOverWallMs,
    files: spansFrom(unionOf([one.files, other.files]), () => expiredWallMs),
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

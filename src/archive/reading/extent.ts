/** What an answer from the archive covers: each topic's complete period, its gaps, and the files that were not read. */
import { groupBy } from '../../core/primitives/lists.ts';
import { ArchiveError } from '../archive-error.ts';
import {
  type ArchiveCoverage,
  type ArchiveGap,
  mergeGaps,
  readCoverage,
  unprovenUntil,
} from '../format/coverage.ts';
import { type Erasures, readErasures } from '../format/erasures.ts';
import {
  chainOf,
  clusterFolder,
  type DataFile,
  dataFileOf,
  dayOf,
  isCoveragePath,
  topicFolder,
  topicOf,
} from '../format/paths.ts';
import { holesIn, namedSpans } from '../format/spans.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { ArchiveStore, StoredFile } from '../stores/store.ts';

/** Both ends are included. */
export type TimeRange = { readonly fromWallMs: number; readonly untilWallMs: number };

/** The range refers to the times at which messages were sent. */
export type ArchiveScope = TimeRange & { readonly cluster: string; readonly topic: string | undefined };

export type FileProblem = { readonly path: string; readonly message: string };

export type TopicExtent = Erasures & {
  readonly topic: string;
  /** The period for which the archive has every message, except in gaps. Null if none is proven. */
  readonly complete: TimeRange | null;
  /** The period that release 0.5.0 has called complete, without proof. */
  readonly unproven: TimeRange | null;
  readonly gaps: readonly ArchiveGap[];
};

export type ArchiveExtent = {
  readonly topics: readonly TopicExtent[];
  readonly problems: readonly FileProblem[];
};

/** The condition in SQL for a scope's range, with the parameters `$fromWallMs` and `$untilWallMs`. */
export const IN_RANGE = `sent_at BETWEEN make_timestamptz($fromWallMs::BIGINT * 1000)
  AND make_timestamptz($untilWallMs::BIGINT * 1000)`;

export async function listScope(
  store: ArchiveStore,
  { cluster, topic }: ArchiveScope,
): Promise<StoredFile[]> {
  const files = await store.list(topic === undefined ? clusterFolder(cluster) : topicFolder(cluster, topic));
  const ofTopics = files.filter(({ path }) => topicOf(path) !== null);
  if (ofTopics.length > 0) return ofTopics;
  throw new ArchiveError(
    `${store.name} has no archive of ${topic === undefined ? 'any topic' : `topic ${topic}`} of cluster ${cluster}. Name the folder that contains \`${clusterFolder(cluster)}\`, and check the names.`,
  );
}

const periodOf = (fromWallMs: number, untilWallMs: number): TimeRange | null =>
  untilWallMs > fromWallMs ? { fromWallMs, untilWallMs } : null;

/** The files that the coverage names, and that none of the listed files stands for. */
function missingFiles({ files: named, proof }: ArchiveCoverage, listed: readonly DataFile[]): ArchiveGap[] {
  const present = chainOf(listed);
  return namedSpans(named)
    .flatMap(([writer, span]) => holesIn(span, present[writer]))
    .map(([fromWallMs, untilWallMs]) => ({
      fromWallMs: Math.max(
        proof?.fromWallMs ?? 0,
        fromWallMs - (proof?.lagMs ?? 0) - ARCHIVE_LIMITS.lossReportMs,
      ),
      untilWallMs,
      cause: 'missingFile',
      detail: `Files are missing from the archive, first from its day ${dayOf(fromWallMs)}.`,
    }))
    .filter(({ fromWallMs, untilWallMs }) => fromWallMs <= untilWallMs);
}

type TopicRecords = { readonly coverage: ArchiveCoverage | null; readonly erasures: Erasures };

function topicExtent(
  topic: string,
  { coverage, erasures }: TopicRecords,
  files: readonly StoredFile[],
): TopicExtent {
  if (coverage === null) return { topic, complete: null, unproven: null, gaps: [], ...erasures };
  const { proof, startedWallMs, expiredWallMs } = coverage;
  const listed = files.flatMap((file) => dataFileOf(file) ?? []);
  return {
    topic,
    complete: proof && periodOf(Math.max(proof.fromWallMs, expiredWallMs), proof.checkpoint.wallMs),
    unproven: periodOf(
      Math.max(startedWallMs, expiredWallMs),
      Math.min(unprovenUntil(coverage), proof?.fromWallMs ?? Number.POSITIVE_INFINITY),
    ),
    gaps: mergeGaps([...coverage.gaps, ...missingFiles(coverage, listed)]),
    ...erasures,
  };
}

/** The topics' coverage, as it was before the search began. */
export type ScopeCoverage = {
  readonly byTopic: ReadonlyMap<string, TopicRecords>;
  readonly problems: readonly FileProblem[];
};

export async function readScopeCoverage(
  store: ArchiveStore,
  listing: readonly StoredFile[],
): Promise<ScopeCoverage> {
  const byTopic = new Map<string, TopicRecords>();
  const problems: FileProblem[] = [];
  for (const [topic, files] of groupBy(listing, ({ path }) => topicOf(path) ?? '')) {
    const { coverage, unreadable } = await readCoverage(
      store,
      files.filter(({ path }) => isCoveragePath(path)),
    );
    for (const { path } of unreadable)
      problems.push({ path, message: 'It is damaged or from a later release, and may record further gaps.' });
    byTopic.set(topic, { coverage, erasures: await readErasures(store, files) });
  }
  return { byTopic, problems };
}

/** `listed` has to include a listing that began after the coverage was read, or new files would seem to be missing. */
export function extentOf({ byTopic }: ScopeCoverage, listed: readonly StoredFile[]): TopicExtent[] {
  const ofTopics = groupBy(listed, ({ path }) => topicOf(path) ?? '');
  return [...byTopic].map(([topic, records]) => topicExtent(topic, records, ofTopics.get(topic) ?? []));
}

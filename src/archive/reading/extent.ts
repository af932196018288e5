/** What an answer from the archive covers: each topic's complete period, its gaps, and the files that were not read. */
import { groupBy } from '../../core/primitives/lists.ts';
import { ArchiveError } from '../archive-error.ts';
import { type ArchiveCoverage, type ArchiveGap, readCoverage } from '../format/coverage.ts';
import { clusterFolder, isCoveragePath, topicFolder, topicOf } from '../format/paths.ts';
import type { ArchiveStore, StoredFile } from '../stores/store.ts';

/** Both ends are included. */
export type TimeRange = { readonly fromWallMs: number; readonly untilWallMs: number };

/** The range refers to the times at which messages were sent. */
export type ArchiveScope = TimeRange & { readonly cluster: string; readonly topic: string | undefined };

export type FileProblem = { readonly path: string; readonly message: string };

export type TopicExtent = {
  readonly topic: string;
  /** The period for which the archive has every message, except in gaps. Null if the tier has confirmed none. */
  readonly complete: TimeRange | null;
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

function completePeriod({
  startedWallMs,
  expiredWallMs,
  confirmedWallMs,
}: ArchiveCoverage): TimeRange | null {
  const fromWallMs = Math.max(startedWallMs, expiredWallMs);
  return confirmedWallMs > fromWallMs ? { fromWallMs, untilWallMs: confirmedWallMs } : null;
}

export async function readExtent(
  store: ArchiveStore,
  listing: readonly StoredFile[],
): Promise<ArchiveExtent> {
  const topics: TopicExtent[] = [];
  const problems: FileProblem[] = [];
  for (const [topic, files] of groupBy(listing, ({ path }) => topicOf(path) ?? '')) {
    const { coverage, unreadable } = await readCoverage(
      store,
      files.filter(({ path }) => isCoveragePath(path)),
    );
    for (const { path } of unreadable)
      problems.push({ path, message: 'It is damaged or from a later release, and may record further gaps.' });
    topics.push({ topic, complete: coverage && completePeriod(coverage), gaps: coverage?.gaps ?? [] });
  }
  return { topics, problems };
}

/** Makes an archive's files readable for DuckDB, whose own access to S3 is an extension that it would have to download. */
import { writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import pLimit from 'p-limit';
import { checksumOf, type DataFile } from './format/paths.ts';
import { PARQUET_ROWS, SEGMENT_ROWS } from './format/rows.ts';
import { ARCHIVE_LIMITS } from './limits.ts';
import type { ArchiveStore } from './stores/store.ts';
import { type Sql, temporaryFolderError } from './workspace.ts';

export type LocalFile = DataFile & { readonly localPath: string };

export type VerifiedFiles = {
  readonly intact: LocalFile[];
  /** The files whose content does not match the checksum in their names. */
  readonly damaged: DataFile[];
  /** The files that a compaction or an expiry has removed since they were listed. */
  readonly gone: DataFile[];
};

/** Compares the files with their checksums. Those in a bucket are downloaded into `folder`. */
export async function verifyFiles(
  store: ArchiveStore,
  files: readonly DataFile[],
  folder: string,
): Promise<VerifiedFiles> {
  const verified: VerifiedFiles = { intact: [], damaged: [], gone: [] };
  const save = async ({ path }: DataFile, content: Buffer): Promise<string> => {
    const copy = join(folder, basename(path));
    await writeFile(copy, content).catch((error) => Promise.reject(temporaryFolderError(error)));
    return copy;
  };
  const limit = pLimit(ARCHIVE_LIMITS.s3.concurrentRequests);
  try {
    await limit.map(files, async (file) => {
      const content = await store.read(file.path);
      if (content === null) verified.gone.push(file);
      else if (checksumOf(content) !== file.checksum) verified.damaged.push(file);
      else {
        const localPath = store.localPath(file.path) ?? (await save(file, content));
        verified.intact.push({ ...file, localPath });
      }
    });
  } finally {
    limit.clearQueue();
  }
  return verified;
}

/** DuckDB takes every path as a glob pattern. */
export const patternOf = (localPath: string): string => localPath.replace(/[*?[]/g, '[$&]');

const patternsOf = (files: readonly LocalFile[]): string[] =>
  files.map(({ localPath }) => patternOf(localPath));

/** A query for all rows of at least one file. Besides the archive's columns, it has each row's `filename`. */
export function rowsOf(files: readonly LocalFile[]): Sql {
  const segments = files.filter(({ kind }) => kind === 'segment');
  const parquetFiles = files.filter(({ kind }) => kind === 'parquet');
  const parts: Sql[] = [];
  if (segments.length > 0) {
    const segmentBytes = Math.max(...segments.map(({ bytes }) => bytes));
    parts.push({ text: SEGMENT_ROWS, parameters: { segments: patternsOf(segments), segmentBytes } });
  }
  if (parquetFiles.length > 0)
    parts.push({ text: PARQUET_ROWS, parameters: { parquetFiles: patternsOf(parquetFiles) } });
  return {
    text: parts.map(({ text }) => text).join(' UNION ALL '),
    parameters: Object.assign({}, ...parts.map(({ parameters }) => parameters)),
  };
}

/** Returns the first files, up to and including the one with which they reach a limit. */
export function firstFiles(
  files: readonly DataFile[],
  limit: { readonly count: number; readonly bytes: number },
): DataFile[] {
  const first: DataFile[] = [];
  let bytes = 0;
  for (const file of files) {
    if (first.length >= limit.count || bytes >= limit.bytes) break;
    first.push(file);
    bytes += file.bytes;
  }
  return first;
}

/** The names of an archive's files. They are a stored format, which docs/reference/archive-format.md describes. */
import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { StoredFile } from '../stores/store.ts';

export const ARCHIVE_FORMAT = 1;

export const clusterFolder = (cluster: string): string => `cluster=${cluster}`;

export const topicFolder = (cluster: string, topic: string): string =>
  `${clusterFolder(cluster)}/topic=${topic}`;

export const topicOf = (path: string): string | null => /^[^/]+\/topic=([^/]+)\//.exec(path)?.[1] ?? null;

/** Hive, Spark and Trino skip folders whose names begin with an underscore. */
export const coverageFolder = (ofTopic: string): string => `${ofTopic}/_coverage`;

export const coveragePath = (ofTopic: string, archiver: string): string =>
  `${coverageFolder(ofTopic)}/${archiver}.json`;

export const isCoveragePath = (path: string): boolean => /\/_coverage\/[^/.][^/]*\.json$/.test(path);

/** The day in UTC, such as `2027-03-01`. */
export const dayOf = (wallMs: number): string => new Date(wallMs).toISOString().slice(0, 10);

/** A file with messages. Its path says enough to skip the file, or to check it, without an index. */
export type DataFile = StoredFile & {
  /** A segment holds the messages of one write, until a compaction puts them into a Parquet file. */
  readonly kind: 'segment' | 'parquet';
  /** The day on which the messages were archived. */
  readonly day: string;
  readonly firstSentWallMs: number;
  readonly lastSentWallMs: number;
  readonly checksum: string;
};

export const checksumOf = (content: Buffer): string => crc32(content).toString(16).padStart(8, '0');

export function newDataFile(
  ofTopic: string,
  about: Pick<DataFile, 'kind' | 'day' | 'firstSentWallMs' | 'lastSentWallMs'>,
  content: Buffer,
): DataFile {
  const { kind, day, firstSentWallMs, lastSentWallMs } = about;
  const checksum = checksumOf(content);
  const unique = randomBytes(8).toString('hex');
  const name = `v${ARCHIVE_FORMAT}-${firstSentWallMs}-${lastSentWallMs}-${unique}-${checksum}`;
  const path = kind === 'parquet' ? `day=${day}/${name}.parquet` : `_segments/day=${day}/${name}.jsonl`;
  return {
    ...about,
    path: `${ofTopic}/${path}`,
    bytes: content.length,
    modifiedWallMs: Date.now(),
    checksum,
  };
}

const DATA_PATH = new RegExp(
  `/day=(\\d{4}-\\d\\d-\\d\\d)/v${ARCHIVE_FORMAT}-(\\d{1,15})-(\\d{1,15})-[\\da-f]+-([\\da-f]{8})\\.(parquet|jsonl)$`,
);

/** Returns null unless the file has messages in this format. */
export function dataFileOf(file: StoredFile): DataFile | null {
  const [, day, first, last, checksum, extension] = DATA_PATH.exec(file.path) ?? [];
  if (day === undefined || checksum === undefined) return null;
  const kind = extension === 'parquet' ? 'parquet' : 'segment';
  return { ...file, kind, day, firstSentWallMs: Number(first), lastSentWallMs: Number(last), checksum };
}

/** Whether the file may hold messages, although a later format or another program has named it. */
export const isForeignData = (file: StoredFile): boolean =>
  /\/(v\d+-[^/]*|[^/._][^/]*\.parquet)$/.test(file.path) &&
  !isCoveragePath(file.path) &&
  dataFileOf(file) === null;

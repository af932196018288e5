/** The names of an archive's files. They are a stored format, which docs/reference/archive-format.md describes. */
import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { StoredFile } from '../stores/store.ts';
import { type Span, type SpanMap, spanMapOf } from './spans.ts';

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

export const newErasurePath = (ofTopic: string, wallMs: number): string =>
  `${ofTopic}/_erasures/${wallMs}-${randomBytes(4).toString('hex')}.json`;

/** When the erasure began whose record has this path, or null for any other file. */
export function erasureWallMsOf(path: string): number | null {
  const [, digits] = /\/_erasures\/(\d{1,15})-[\da-f]+\.json$/.exec(path) ?? [];
  return digits === undefined ? null : Number(digits);
}

/** The day in UTC, such as `2027-03-01`. */
export const dayOf = (wallMs: number): string => new Date(wallMs).toISOString().slice(0, 10);

/**
 * A file's place in the chain of one archiver's files. The span is the time in which the messages were archived, in
 * milliseconds. Each file's span begins where the previous file's ends, so the names alone show a missing file.
 */
export type Link = { readonly writer: string; readonly span: Span };

const WRITER_BYTES = 4;
const TIME_DIGITS = 11;
const LINK = new RegExp(
  `^([\\da-f]{${2 * WRITER_BYTES}})([\\da-f]{${TIME_DIGITS}})([\\da-f]{${TIME_DIGITS}})[\\da-f]{8}$`,
);

export const newWriter = (): string => randomBytes(WRITER_BYTES).toString('hex');

/** Two compactions of the same inputs must not write the same path, because each may remove its own output. */
function uniquePartOf(link: Link | null): string {
  if (link === null) return randomBytes(8).toString('hex');
  const times = link.span.map((wallMs) => wallMs.toString(16).padStart(TIME_DIGITS, '0'));
  return [link.writer, ...times, randomBytes(4).toString('hex')].join('');
}

function linkOf(uniquePart: string): Link | null {
  const [, writer, from = '', until = ''] = LINK.exec(uniquePart) ?? [];
  return writer === undefined
    ? null
    : { writer, span: [Number.parseInt(from, 16), Number.parseInt(until, 16)] };
}

export const chainOf = (files: readonly DataFile[]): SpanMap =>
  spanMapOf(files.flatMap(({ link }) => (link === null ? [] : [[link.writer, link.span] as const])));

/** A file with messages. Its path says enough to skip the file, or to check it, without an index. */
export type DataFile = StoredFile & {
  /** A segment holds the messages of one write, until a compaction puts them into a Parquet file. */
  readonly kind: 'segment' | 'parquet';
  /** The day on which the messages were archived. */
  readonly day: string;
  readonly firstSentWallMs: number;
  readonly lastSentWallMs: number;
  readonly checksum: string;
  /** Null for a file of release 0.5.0. */
  readonly link: Link | null;
};

export const checksumOf = (content: Buffer): string => crc32(content).toString(16).padStart(8, '0');

export function newDataFile(
  ofTopic: string,
  about: Pick<DataFile, 'kind' | 'day' | 'firstSentWallMs' | 'lastSentWallMs' | 'link'>,
  content: Buffer,
): DataFile {
  const { kind, day, firstSentWallMs, lastSentWallMs, link } = about;
  const checksum = checksumOf(content);
  const unique = uniquePartOf(link);
  const name = `v${ARCHIVE_FORMAT}-${firstSentWallMs}-${lastSentWallMs}-${unique}-${checksum}`;
  const path = kind === 'parquet' ? `day=${day}/${name}.parquet` : `_segments/day=${day}/${name}.jsonl`;
  return {
    kind,
    day,
    firstSentWallMs,
    lastSentWallMs,
    path: `${ofTopic}/${path}`,
    bytes: content.length,
    modifiedWallMs: Date.now(),
    checksum,
    link,
  };
}

const DATA_PATH = new RegExp(
  `/day=(\\d{4}-\\d\\d-\\d\\d)/v${ARCHIVE_FORMAT}-(\\d{1,15})-(\\d{1,15})-([\\da-f]+)-([\\da-f]{8})\\.(parquet|jsonl)$`,
);

/** The day of a file with messages, or null for any other file. */
export const dayOfPath = (path: string): string | null => DATA_PATH.exec(path)?.[1] ?? null;

/** Returns null unless the file has messages in this format. */
export function dataFileOf(file: StoredFile): DataFile | null {
  const [, day, first, last, unique = '', checksum, extension] = DATA_PATH.exec(file.path) ?? [];
  if (day === undefined || checksum === undefined) return null;
  const kind = extension === 'parquet' ? 'parquet' : 'segment';
  const sent = { firstSentWallMs: Number(first), lastSentWallMs: Number(last) };
  return { ...file, kind, day, ...sent, checksum, link: linkOf(unique) };
}

/** Whether the file may hold messages, although a later format or another program has named it. */
export const isForeignData = (file: StoredFile): boolean =>
  /\/(v\d+-[^/]*|[^/._][^/]*\.parquet)$/.test(file.path) &&
  !isCoveragePath(file.path) &&
  dataFileOf(file) === null;

/**
 * Turns one topic's segments into Parquet files. An input is removed only after the output is durable. So a crash, or
 * two archivers that compact the same orphan, can leave a message in two files, but never in none.
 */
import { dirname } from 'node:path/posix';
import { counted } from '../../core/primitives/figure-text.ts';
import { sortedBy, sum } from '../../core/primitives/lists.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { chainOf, type DataFile, type Link, newDataFile } from '../format/paths.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { firstFiles, type LocalFile, verifyFiles } from '../local-files.ts';
import { encodeParquet } from '../parquet-file.ts';
import { type Workspace, withWorkspace } from '../workspace.ts';
import type { TopicContext } from './topic-context.ts';

const { compaction, uncompactedSegments, smallFileBytes } = ARCHIVE_LIMITS;

type SmallFile = { readonly file: DataFile; readonly segmentBytes: number };

const bytesOf = (files: readonly DataFile[]): number => sum(files.map(({ bytes }) => bytes));

/**
 * The oldest of one archiver's files, up to the first break in their chain. A Parquet file's link spans those of its
 * inputs, so it would hide a missing one.
 */
function unbrokenStart<File extends DataFile>(files: readonly File[]): File[] {
  const sorted = sortedBy(files, ({ link }) => link?.span[0] ?? 0);
  const [[, end] = [0, Number.POSITIVE_INFINITY]] = Object.values(chainOf(sorted))[0] ?? [];
  return sorted.filter(({ link }) => (link?.span[0] ?? 0) < end);
}

/** The link of files whose chain has no break. */
function joinedLink(files: readonly DataFile[]): Link | null {
  const [writer, [span] = []] = Object.entries(chainOf(files))[0] ?? [];
  return writer === undefined || span === undefined ? null : { writer, span };
}

export class Compactor {
  readonly #context: TopicContext;
  /** The segments that wait for compaction, by their paths. */
  readonly #segments = new Map<string, DataFile>();
  /** This archiver's last Parquet file if it is small, with the size that its messages had as segments. */
  #smallFile: SmallFile | null = null;
  /** The inputs of the last compaction, or the output of one that was given up, until they are removed. */
  #replaced: readonly string[] = [];

  constructor(context: TopicContext) {
    this.#context = context;
  }

  /** A segment beyond the limit stays in the archive, where the search for orphans finds it later. */
  add(segment: DataFile): void {
    if (this.#segments.size < uncompactedSegments && !this.#replaced.includes(segment.path))
      this.#segments.set(segment.path, segment);
  }

  get hasWork(): boolean {
    return this.#segments.size + this.#replaced.length > 0;
  }

  get isDue(): boolean {
    const isOld = ({ modifiedWallMs }: DataFile): boolean => Date.now() - modifiedWallMs >= compaction.ageMs;
    const segments = [...this.#segments.values()];
    const areEnough = segments.length >= compaction.count || bytesOf(segments) >= compaction.bytes;
    return this.#replaced.length > 0 || areEnough || segments.some(isOld);
  }

  /** Writes at most one Parquet file. After a rejection, the next call goes on where this one has failed. */
  async compact(): Promise<void> {
    await this.#removeReplaced();
    const [first] = this.#segments.values();
    if (first === undefined) return;
    const alike = [...this.#segments.values()].filter(
      ({ day, link }) => day === first.day && link?.writer === first.link?.writer,
    );
    await withWorkspace({ threads: 1 }, (workspace) =>
      this.#merge(workspace, first.day, firstFiles(unbrokenStart(alike), compaction)),
    );
    await this.#removeReplaced();
  }

  async #removeReplaced(): Promise<void> {
    if (this.#replaced.length > 0) await this.#context.store.remove(this.#replaced);
    this.#replaced = [];
  }

  async #merge(workspace: Workspace, day: string, segments: readonly DataFile[]): Promise<void> {
    const { store, log } = this.#context;
    const small = this.#smallFileBefore(segments);
    const inputs = small === null ? segments : [small.file, ...segments];
    const { intact, damaged, gone } = await verifyFiles(store, inputs, workspace.folder);
    for (const { path } of damaged)
      log.warn('damage', `${store.name}/${path} is damaged. It stays as it is, and searches name it.`);
    const merged = unbrokenStart(intact);
    if (merged.length > 0) {
      const file = await this.#writeParquet(workspace, day, merged);
      if (file === null) return;
      const segmentBytes = (small?.segmentBytes ?? 0) + bytesOf(segments);
      this.#smallFile = segmentBytes < smallFileBytes ? { file, segmentBytes } : null;
    }
    this.#replaced = merged.map(({ path }) => path);
    for (const { path } of [...merged, ...damaged, ...gone]) this.#segments.delete(path);
  }

  /** Returns the small file if the segments continue it. */
  #smallFileBefore(segments: readonly DataFile[]): SmallFile | null {
    const small = this.#smallFile;
    const [first] = segments;
    if (small === null || first?.day !== small.file.day || first.link?.writer !== small.file.link?.writer)
      return null;
    return unbrokenStart([small.file, ...segments]).length > segments.length ? small : null;
  }

  /**
   * Returns null if an input has gone meanwhile. An erasure may have replaced it, and the output must not bring the
   * erased messages back.
   */
  async #writeParquet(
    workspace: Workspace,
    day: string,
    inputs: readonly LocalFile[],
  ): Promise<DataFile | null> {
    const { store, folder, log } = this.#context;
    const { content, count } = await encodeParquet(workspace, inputs);
    const about = {
      kind: 'parquet',
      day,
      link: joinedLink(inputs),
      firstSentWallMs: Math.min(...inputs.map(({ firstSentWallMs }) => firstSentWallMs)),
      lastSentWallMs: Math.max(...inputs.map(({ lastSentWallMs }) => lastSentWallMs)),
    } as const;
    const file = newDataFile(folder, about, content);
    if (!(await this.#allExist(inputs))) return null;
    // Until the second check has passed, it is the output that has to go, also if its write only seems to fail.
    this.#replaced = [file.path];
    await store.write(file.path, content);
    if (!(await this.#allExist(inputs))) return null;
    log.info(`wrote ${counted(count, 'message')} (${sizeText(file.bytes)}) to ${file.path}`);
    return file;
  }

  async #allExist(files: readonly DataFile[]): Promise<boolean> {
    const paths = new Set<string>();
    for (const folder of new Set(files.map(({ path }) => dirname(path))))
      for (const { path } of await this.#context.store.list(folder)) paths.add(path);
    return files.every(({ path }) => paths.has(path));
  }
}

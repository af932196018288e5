/**
 * Turns one topic's segments into Parquet files. An input is removed only after the output is durable. So a crash, or
 * two archivers that compact the same orphan, can leave a message in two files, but never in none.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { counted } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { ARCHIVE_FORMAT, type DataFile, newDataFile } from '../format/paths.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { firstFiles, type LocalFile, rowsOf, verifyFiles } from '../local-files.ts';
import { type Workspace, withWorkspace } from '../workspace.ts';
import type { TopicContext } from './topic-context.ts';

const { compaction, uncompacted, smallFileBytes, rowGroupRows } = ARCHIVE_LIMITS;

const bytesOf = (files: readonly DataFile[]): number => sum(files.map(({ bytes }) => bytes));

export class Compactor {
  readonly #context: TopicContext;
  /** The segments that wait for compaction, by their paths. */
  readonly #segments = new Map<string, DataFile>();
  /** This archiver's last Parquet file if it is small, with the size that its messages had as segments. */
  #smallFile: { readonly file: DataFile; readonly segmentBytes: number } | null = null;
  /** The inputs of the last compaction, until they are removed. */
  #replaced: readonly string[] = [];

  constructor(context: TopicContext) {
    this.#context = context;
  }

  add(segment: DataFile): void {
    if (!this.#replaced.includes(segment.path)) this.#segments.set(segment.path, segment);
  }

  get hasWork(): boolean {
    return this.#segments.size + this.#replaced.length > 0;
  }

  get isDue(): boolean {
    const isOld = ({ modifiedWallMs }: DataFile): boolean => Date.now() - modifiedWallMs >= compaction.ageMs;
    return this.#replaced.length > 0 || this.#reaches(compaction) || [...this.#segments.values()].some(isOld);
  }

  get isOverloaded(): boolean {
    return this.#reaches(uncompacted);
  }

  /** Writes at most one Parquet file. After a rejection, the next call goes on where this one has failed. */
  async compact(): Promise<void> {
    const all = [...this.#segments.values()];
    const day = all[0]?.day;
    if (day !== undefined && this.#replaced.length === 0) {
      const ofDay = all.filter((segment) => segment.day === day);
      await withWorkspace({ threads: 1 }, (workspace) =>
        this.#merge(workspace, day, firstFiles(ofDay, compaction)),
      );
    }
    await this.#context.store.remove(this.#replaced);
    this.#replaced = [];
  }

  #reaches(limit: { readonly count: number; readonly bytes: number }): boolean {
    return this.#segments.size >= limit.count || bytesOf([...this.#segments.values()]) >= limit.bytes;
  }

  async #merge(workspace: Workspace, day: string, segments: readonly DataFile[]): Promise<void> {
    const { store, log } = this.#context;
    const small = this.#smallFile?.file.day === day ? this.#smallFile : null;
    const inputs = small === null ? segments : [small.file, ...segments];
    const { intact, damaged } = await verifyFiles(store, inputs, workspace.folder);
    for (const { path } of damaged)
      log.warn('damage', `${store.name}/${path} is damaged. It stays as it is, and searches name it.`);
    if (intact.length > 0) {
      const file = await this.#writeParquet(workspace, day, intact);
      const segmentBytes = (small?.segmentBytes ?? 0) + bytesOf(segments);
      this.#smallFile = segmentBytes < smallFileBytes ? { file, segmentBytes } : null;
    }
    this.#replaced = intact.map(({ path }) => path);
    for (const { path } of segments) this.#segments.delete(path);
  }

  async #writeParquet(workspace: Workspace, day: string, inputs: readonly LocalFile[]): Promise<DataFile> {
    const { store, folder, log } = this.#context;
    const rows = rowsOf(inputs);
    const output = join(workspace.folder, 'output.parquet');
    const [written] = await workspace.query(
      `COPY (SELECT * EXCLUDE (filename) FROM (${rows.text})) TO $output (
        FORMAT parquet,
        COMPRESSION zstd,
        ROW_GROUP_SIZE ${rowGroupRows},
        KV_METADATA { pollux_archive_format: '${ARCHIVE_FORMAT}' }
      )`,
      { ...rows.parameters, output },
    );
    const content = await readFile(output);
    const about = {
      kind: 'parquet',
      day,
      firstSentWallMs: Math.min(...inputs.map(({ firstSentWallMs }) => firstSentWallMs)),
      lastSentWallMs: Math.max(...inputs.map(({ lastSentWallMs }) => lastSentWallMs)),
    } as const;
    const file = newDataFile(folder, about, content);
    await store.write(file.path, content);
    log.info(
      `wrote ${counted(Number(written?.['Count']), 'message')} (${sizeText(file.bytes)}) to ${file.path}`,
    );
    return file;
  }
}

/** Runs a query over an archive's files, a few at a time, while archivers add, replace and remove files. */
import { rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { groupBy, sortedBy, sum } from '../../core/primitives/lists.ts';
import { ArchiveError } from '../archive-error.ts';
import { type DataFile, dataFileOf, isForeignData, topicOf } from '../format/paths.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { firstFiles, type LocalFile, type VerifiedFiles, verifyFiles } from '../local-files.ts';
import { type ArchiveStore, type StoredFile, TEMPORARY_FOLDER } from '../stores/store.ts';
import { QueryError, type Workspace } from '../workspace.ts';
import {
  type ArchiveExtent,
  type ArchiveScope,
  extentOf,
  type FileProblem,
  listScope,
  readScopeCoverage,
} from './extent.ts';

export const READER_THREADS = Math.min(availableParallelism(), ARCHIVE_LIMITS.queryThreads);

export type ScanVisitor = {
  /**
   * Whether every file is compared with its checksum. Otherwise the files in a folder are compared only if they have
   * hits or make a query fail, because the comparison reads a whole file, and a query only some columns.
   */
  readonly verifiesAll: boolean;
  isWanted(file: DataFile): boolean;
  /**
   * Queries files of one topic. Without `verifiesAll`, it calls `verify` with the files of its hits before it keeps
   * those hits. After a rejection, the intact files are visited again.
   */
  visit(topic: string, files: readonly LocalFile[], verify: VerifyHits): Promise<void>;
  /** Gets the finished part of the work, from 0 to 1. */
  onProgress(part: number): void;
};

export type VerifyHits = (localPaths: readonly unknown[]) => Promise<void>;

export class ArchiveScan {
  readonly #store: ArchiveStore;
  readonly #workspace: Workspace;
  readonly #visitor: ScanVisitor;
  readonly #problems: FileProblem[] = [];
  readonly #listed = new Map<string, StoredFile>();
  #hasMissedFile = false;
  #totalBytes = 0;
  #doneBytes = 0;

  constructor(store: ArchiveStore, workspace: Workspace, visitor: ScanVisitor) {
    this.#store = store;
    this.#workspace = workspace;
    this.#visitor = visitor;
  }

  /**
   * A listing is no snapshot, and can miss both a compaction's inputs and its output. The output exists before the
   * inputs are removed, so the next listing has it.
   */
  async run(scope: ArchiveScope): Promise<ArchiveExtent> {
    const first = await listScope(this.#store, scope);
    const coverage = await readScopeCoverage(this.#store, first);
    await this.#scanNew(first, scope);
    for (let listing = 1; listing < ARCHIVE_LIMITS.listings; listing += 1) {
      this.#hasMissedFile = false;
      await this.#scanNew(await listScope(this.#store, scope), scope);
      const topics = extentOf(coverage, [...this.#listed.values()]);
      // Only the second listing began after the coverage was read, so it takes a third to be sure that a file is missing.
      const isUnsure =
        listing === 1 && topics.some(({ gaps }) => gaps.some(({ cause }) => cause === 'missingFile'));
      if (!this.#hasMissedFile && !isUnsure)
        return { topics, problems: [...coverage.problems, ...this.#problems] };
    }
    throw new ArchiveError(
      'Archivers replace the newest files faster than they can be read. End the time range earlier.',
    );
  }

  async #scanNew(listing: readonly StoredFile[], { fromWallMs, untilWallMs }: ArchiveScope): Promise<void> {
    const unseen = listing.filter(({ path }) => !this.#listed.has(path));
    for (const file of unseen) this.#listed.set(file.path, file);
    for (const { path } of unseen.filter(isForeignData))
      this.#problems.push({ path, message: 'A later release or another program has written it.' });
    const inRange = unseen
      .flatMap((file) => dataFileOf(file) ?? [])
      .filter((file) => file.lastSentWallMs >= fromWallMs && file.firstSentWallMs <= untilWallMs);
    this.#totalBytes += sum(inRange.map(({ bytes }) => bytes));
    const oldestFirst = sortedBy(inRange, ({ firstSentWallMs }) => firstSentWallMs);
    for (const [topic, files] of groupBy(oldestFirst, ({ path }) => topicOf(path) ?? '')) {
      while (files.length > 0) {
        const next = files.splice(0, firstFiles(files, ARCHIVE_LIMITS.filesPerQuery).length);
        await this.#scan(
          topic,
          next.filter((file) => this.#visitor.isWanted(file)),
        );
        this.#doneBytes += sum(next.map(({ bytes }) => bytes));
        this.#visitor.onProgress(this.#doneBytes / Math.max(1, this.#totalBytes));
      }
    }
  }

  /** After a failure, each half of the files is tried by itself, so that one bad file hides no other. */
  async #scan(topic: string, files: readonly DataFile[]): Promise<void> {
    const [first] = files;
    if (first === undefined) return;
    try {
      await this.#visit(topic, files);
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      // If the whole store has failed, this listing ends the scan, instead of one timeout for each file.
      if (!(error instanceof QueryError)) await this.#store.list(TEMPORARY_FOLDER);
      if (files.length === 1) return this.#explain(first, error);
      const half = Math.ceil(files.length / 2);
      await this.#scan(topic, files.slice(0, half));
      await this.#scan(topic, files.slice(half));
    }
  }

  async #visit(topic: string, files: readonly DataFile[]): Promise<void> {
    const inPlace = files.flatMap((file) => {
      const localPath = this.#store.localPath(file.path);
      return localPath === null ? [] : [{ ...file, localPath }];
    });
    if (inPlace.length > 0 && !this.#visitor.verifiesAll) {
      // A Parquet file that was cut short makes its query fail, but a segment that was cut at a line's end does not.
      const verifyHits: VerifyHits = async (localPaths) => {
        const suspects = inPlace.filter(
          (file) => file.kind === 'segment' || localPaths.includes(file.localPath),
        );
        const { intact } = await verifyFiles(this.#store, suspects, this.#workspace.folder);
        if (intact.length < suspects.length) throw new QueryError('The file has changed while it was read.');
      };
      return this.#visitor.visit(topic, inPlace, verifyHits);
    }
    const verified = await verifyFiles(this.#store, files, this.#workspace.folder);
    try {
      if (verified.intact.length > 0)
        await this.#visitor.visit(topic, verified.intact, async () => undefined);
      this.#note(verified);
    } finally {
      const copies = inPlace.length === 0 ? verified.intact : [];
      for (const { localPath } of copies) await rm(localPath, { force: true });
    }
  }

  async #explain(file: DataFile, { message }: ArchiveError): Promise<void> {
    const verified = await verifyFiles(this.#store, [file], this.#workspace.folder).catch(() => null);
    if (verified?.intact.length === 0) this.#note(verified);
    else this.#problems.push({ path: file.path, message });
  }

  #note({ damaged, gone }: VerifiedFiles): void {
    if (gone.length > 0) this.#hasMissedFile = true;
    for (const { path } of gone) this.#listed.delete(path);
    for (const { path } of damaged)
      this.#problems.push({ path, message: 'It is damaged: its content does not match its checksum.' });
  }
}

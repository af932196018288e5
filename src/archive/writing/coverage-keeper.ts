/** Keeps one archiver's coverage file of one topic. */
import pLimit from 'p-limit';
import { type ArchiveCoverage, mergeCoverage, newCoverage, readCoverage } from '../format/coverage.ts';
import { coverageFolder, coveragePath, isCoveragePath } from '../format/paths.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { StoredFile } from '../stores/store.ts';
import type { TopicContext } from './topic-context.ts';

export type GapReport = {
  readonly cause: 'removed' | 'skipped' | 'unreadable' | 'otherConsumer' | 'emptied';
  readonly detail: string;
  /** When the messages were lost, if that is known. */
  readonly wallMs?: number;
};

export class CoverageKeeper {
  readonly #context: TopicContext;
  readonly #path: string;
  readonly #inTurn = pLimit(1);
  #coverage = newCoverage(Date.now());
  #hasUnsavedGap = false;
  /** The confirmations of the last `lossReportMs`. A loss that is reported late may lie before them. */
  #recent: { readonly atMs: number; readonly wallMs: number }[] = [];
  /** The last confirmation before those. A new gap begins here. */
  #settledWallMs = 0;

  constructor(context: TopicContext, archiver: string) {
    this.#context = context;
    this.#path = coveragePath(context.folder, archiver);
  }

  get confirmedWallMs(): number {
    return Math.max(this.#coverage.confirmedWallMs, this.#coverage.startedWallMs);
  }

  /**
   * Merges all coverage files into this archiver's, and removes those of archivers that have ended. The first call
   * makes this archiver known to the others, so it has to come before the consumer starts.
   */
  async mergeOthers(): Promise<void> {
    const { store } = this.#context;
    const files = await this.#list();
    const { coverage, unreadable } = await readCoverage(store, files);
    if (coverage !== null) this.#merge(coverage);
    if (this.#recent.length === 0) this.#settledWallMs = this.#coverage.confirmedWallMs;
    await this.save();
    const orphans = files.filter(
      (file) =>
        file.path !== this.#path &&
        !unreadable.includes(file) &&
        Date.now() - file.modifiedWallMs > ARCHIVE_LIMITS.orphanMs,
    );
    await store.remove(orphans.map(({ path }) => path));
  }

  /** Notes a gap if the archive was emptied, or if one of the group's members writes to no archive or to another one. */
  async checkMembers(members: readonly string[]): Promise<void> {
    const paths = (await this.#list()).map(({ path }) => path);
    const other = members.find((member) => !paths.includes(coveragePath(this.#context.folder, member)));
    if (paths.length === 0)
      this.noteGap({ cause: 'emptied', detail: 'The folder or bucket was emptied or replaced.' });
    else if (other !== undefined) {
      const detail = `The member ${other} of the archive's consumer group takes messages, but does not write them to this archive.`;
      this.noteGap({ cause: 'otherConsumer', detail });
    }
  }

  confirm(wallMs: number): void {
    const nowMs = performance.now();
    this.#merge({ confirmedWallMs: wallMs });
    this.#recent.push({ atMs: nowMs, wallMs: this.#coverage.confirmedWallMs });
    const settled = this.#recent.filter(({ atMs }) => nowMs - atMs >= ARCHIVE_LIMITS.lossReportMs);
    this.#recent = this.#recent.slice(settled.length);
    this.#settledWallMs = settled.at(-1)?.wallMs ?? this.#settledWallMs;
  }

  noteGap({ cause, detail, wallMs = Date.now() }: GapReport): void {
    const fromWallMs = Math.max(this.#coverage.startedWallMs, cause === 'emptied' ? 0 : this.#settledWallMs);
    // The history keeps a skip long after its gap was noted, and may have one from before the archive began.
    if (wallMs < fromWallMs) return;
    this.#merge({ gaps: [{ fromWallMs, untilWallMs: wallMs, cause, detail }] });
    this.#hasUnsavedGap = true;
    this.#context.log.warn(cause, `The archive of topic ${this.#context.topic} has a gap. ${detail}`);
  }

  noteExpiry(expiredWallMs: number): void {
    this.#merge({ expiredWallMs });
  }

  save(): Promise<void> {
    return this.#inTurn(() => this.#write());
  }

  /** Resolves when all gaps are durable. */
  async saveGaps(): Promise<void> {
    if (this.#hasUnsavedGap) await this.#inTurn(() => (this.#hasUnsavedGap ? this.#write() : undefined));
  }

  async #write(): Promise<void> {
    const written = this.#coverage;
    await this.#context.store.write(this.#path, Buffer.from(`${JSON.stringify(written, null, 2)}\n`));
    if (this.#coverage === written) this.#hasUnsavedGap = false;
  }

  #merge(news: Partial<ArchiveCoverage>): void {
    this.#coverage = mergeCoverage(this.#coverage, { ...this.#coverage, gaps: [], ...news });
  }

  async #list(): Promise<StoredFile[]> {
    const files = await this.#context.store.list(coverageFolder(this.#context.folder));
    return files.filter(({ path }) => isCoveragePath(path));
  }
}

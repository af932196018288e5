/** Keeps one archiver's coverage file of one topic, and extends its proof. */
import pLimit from 'p-limit';
import { readPositions } from '../file-positions.ts';
import {
  type ArchiveCoverage,
  type ArchiveGap,
  mergeCoverage,
  newCoverage,
  type QueueEnds,
  readCoverage,
} from '../format/coverage.ts';
import {
  chainOf,
  coverageFolder,
  coveragePath,
  type DataFile,
  dataFileOf,
  isCoveragePath,
} from '../format/paths.ts';
import { holesIn, type SpanMap, spansFrom } from '../format/spans.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { firstFiles, verifyFiles } from '../local-files.ts';
import type { StoredFile } from '../stores/store.ts';
import { withWorkspace } from '../workspace.ts';
import { ChainJudge, type SampledEnds, type Verdict } from './chain-judge.ts';
import type { TopicContext } from './topic-context.ts';

const USUAL_CAUSES =
  'Retention, a deletion, a skip, a moved offset, or another consumer in the group can cause that.';

/** A segment's messages were archived at the end of its link, and those of a Parquet file at any time within its link. */
function isArchivedAfter({ kind, link }: DataFile, wallMs: number): boolean {
  const [fromWallMs, untilWallMs] = link?.span ?? [0, 0];
  return (kind === 'segment' ? untilWallMs : fromWallMs) > wallMs;
}

export class CoverageKeeper {
  readonly #context: TopicContext;
  readonly #path: string;
  readonly #inTurn = pLimit(1);
  readonly #judge = new ChainJudge();
  #coverage: ArchiveCoverage;
  /** What the consumer has last reported about messages that it could not deliver. It explains the next gap. */
  #report: string | null = null;

  constructor(context: TopicContext, archiver: string) {
    this.#context = context;
    this.#path = coveragePath(context.folder, archiver);
    this.#coverage = newCoverage(context.consumerGroup, Date.now());
  }

  /** Takes note of positions that are filled for good, by durable files or because they hold no message. */
  noteFilled(filled: SpanMap, files: readonly DataFile[] = []): void {
    this.#merge({ filled, files: chainOf(files) });
  }

  noteReport(detail: string): void {
    this.#report = detail;
  }

  noteExpiry(expiredWallMs: number): void {
    this.#merge({ expiredWallMs });
  }

  /** The tier has seen that unread messages were deleted. Positions miss that if the new queue has outgrown the old one. */
  noteLoss(detail: string, wallMs: number): void {
    const { proof } = this.#coverage;
    if (proof !== null) this.#noteGap(proof.checkpoint, wallMs, { cause: 'removed', detail });
  }

  /** Extends the complete period as far as the observation allows, and notes the gaps on the way. */
  async prove(observation: SampledEnds): Promise<void> {
    const { proof, filled } = this.#coverage;
    const verdict = this.#judge.observe(proof?.checkpoint ?? null, filled, observation);
    if (verdict !== null) {
      if (verdict.break !== null) this.#merge({ startedOverWallMs: observation.askedWallMs });
      return this.#accept(verdict);
    }
    let hasReadFiles = false;
    for (;;) {
      const overdue = this.#advance(observation);
      if (overdue === null) return;
      // A killed archiver has not noted its last files in its coverage.
      if (hasReadFiles) this.#accept(overdue);
      else await this.#readUnknownFiles();
      hasReadFiles = true;
    }
  }

  /** Merges all coverage files into this archiver's coverage, and returns the other files that it has merged. */
  async mergeOthers(): Promise<StoredFile[]> {
    const { store, folder } = this.#context;
    const files = (await store.list(coverageFolder(folder))).filter(
      ({ path }) => isCoveragePath(path) && path !== this.#path,
    );
    const { coverage, unreadable } = await readCoverage(store, files);
    if (coverage !== null) this.#coverage = mergeCoverage(this.#coverage, coverage);
    return files.filter((file) => !unreadable.includes(file));
  }

  /** Removes the coverage files of archivers that have ended. */
  async removeOrphans(): Promise<void> {
    const merged = await this.mergeOthers();
    await this.save();
    const orphans = merged.filter(
      ({ modifiedWallMs }) => Date.now() - modifiedWallMs > ARCHIVE_LIMITS.orphanMs,
    );
    await this.#context.store.remove(orphans.map(({ path }) => path));
  }

  save(): Promise<void> {
    const content = (): Buffer => Buffer.from(`${JSON.stringify(this.#coverage)}\n`);
    return this.#inTurn(() => this.#context.store.replace(this.#path, content()));
  }

  /** Moves the checkpoint as far as the positions are filled. Returns the break that follows it, if that is overdue. */
  #advance(observation: SampledEnds): Verdict | null {
    const { proof, filled } = this.#coverage;
    if (proof === null) return null;
    const proven = this.#judge.proven(proof.checkpoint, filled);
    if (proven !== null) this.#accept({ checkpoint: proven, break: null });
    return this.#judge.overdue(proven ?? proof.checkpoint, filled, observation);
  }

  #accept({ checkpoint, break: reason }: Verdict): void {
    const { proof } = this.#coverage;
    if (proof !== null && reason !== null) {
      const detail = `${reason} ${this.#report ?? USUAL_CAUSES}`;
      this.#noteGap(proof.checkpoint, checkpoint.askedWallMs, { cause: 'break', detail });
      this.#report = null;
    }
    const lagMs = Date.now() - (proof?.checkpoint ?? checkpoint).wallMs;
    this.#merge({
      confirmedWallMs: checkpoint.wallMs,
      proof: { fromWallMs: proof?.fromWallMs ?? checkpoint.askedWallMs, lagMs, checkpoint },
    });
    const filled = spansFrom(this.#coverage.filled, (name) => checkpoint.ends[name] ?? 0);
    this.#coverage = { ...this.#coverage, filled };
  }

  #noteGap(since: QueueEnds, untilWallMs: number, about: Pick<ArchiveGap, 'cause' | 'detail'>): void {
    const { log, topic } = this.#context;
    const earliestWallMs = this.#coverage.proof?.fromWallMs ?? 0;
    const fromWallMs = Math.max(earliestWallMs, since.wallMs - ARCHIVE_LIMITS.lossReportMs);
    this.#merge({ gaps: [{ fromWallMs, untilWallMs, ...about }] });
    log.warn(`gap of ${topic}`, `The archive of topic ${topic} has a gap. ${about.detail}`);
  }

  /** A compaction can hide a file from one listing, so the files are listed until no new one turns up. */
  async #readUnknownFiles(): Promise<void> {
    const { store, folder } = this.#context;
    const tried = new Set<string>();
    const isUnknown = ({ path, link }: DataFile): boolean =>
      link !== null &&
      !tried.has(path) &&
      link.span[0] >= this.#coverage.expiredWallMs &&
      holesIn(link.span, this.#coverage.files[link.writer]).length > 0;
    for (let listing = 1; listing <= ARCHIVE_LIMITS.listings; listing += 1) {
      const unknown = (await store.list(folder)).flatMap((file) => dataFileOf(file) ?? []).filter(isUnknown);
      if (unknown.length === 0 && listing > 1) return;
      for (const { path } of unknown) tried.add(path);
      while (unknown.length > 0) {
        const files = unknown.splice(0, firstFiles(unknown, ARCHIVE_LIMITS.compaction).length);
        await withWorkspace({ threads: 1 }, async (workspace) => {
          const { intact } = await verifyFiles(store, files, workspace.folder);
          const ofPresentQueues = intact.filter((file) =>
            isArchivedAfter(file, this.#coverage.startedOverWallMs),
          );
          this.noteFilled(await readPositions(workspace, ofPresentQueues), intact);
        });
      }
    }
  }

  #merge(news: Partial<ArchiveCoverage>): void {
    const nothingNew = { ...this.#coverage, gaps: [], filled: {}, files: {} };
    this.#coverage = mergeCoverage(this.#coverage, { ...nothingNew, ...news });
  }
}

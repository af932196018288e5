/** Joins the parts that write one topic, and expires its old days. */
import { counted } from '../../core/primitives/figure-text.ts';
import type { MessagePosition } from '../../sdk/consuming/positions.ts';
import { queueName } from '../file-positions.ts';
import { type DataFile, dataFileOf, dayOf, dayOfPath } from '../format/paths.ts';
import { type Span, spanMapOf } from '../format/spans.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { Compactor } from './compactor.ts';
import { CoverageKeeper } from './coverage-keeper.ts';
import { SegmentWriter } from './segment-writer.ts';
import type { TopicContext } from './topic-context.ts';

export class TopicWriter {
  readonly segments: SegmentWriter;
  readonly compactor: Compactor;
  readonly coverage: CoverageKeeper;
  readonly #context: TopicContext;
  readonly #passed: [queue: string, span: Span][] = [];

  constructor(context: TopicContext, archiver: string, isOrdered: boolean) {
    this.#context = context;
    this.compactor = new Compactor(context);
    this.coverage = new CoverageKeeper(context, archiver);
    this.segments = new SegmentWriter(context, isOrdered, (segment, positions) => {
      this.coverage.noteFilled(positions, [segment]);
      this.compactor.add(segment);
    });
  }

  /** Takes note of positions that hold no message for the archive. One fetch can report thousands, so they are joined first. */
  notePassed(first: MessagePosition, count: number): void {
    if (this.#passed.push([queueName(first), [first.offset, first.offset + count]]) > 1) return;
    queueMicrotask(() => {
      const positions = spanMapOf(this.#passed.splice(0));
      this.coverage.noteFilled(positions);
      this.segments.notePassed(positions);
    });
  }

  /** Removes the days that ended more than `keepMs` ago, and adopts the segments of archivers that have ended. */
  async maintain(keepMs: number | null): Promise<void> {
    const { store, folder } = this.#context;
    const files = (await store.list(folder)).flatMap((file) => dataFileOf(file) ?? []);
    const firstDay = dayOf(keepMs === null ? 0 : Math.max(0, Date.now() - keepMs));
    for (const file of files) {
      const isOrphan = file.kind === 'segment' && Date.now() - file.modifiedWallMs > ARCHIVE_LIMITS.orphanMs;
      if (isOrphan && file.day >= firstDay) this.compactor.add(file);
    }
    const expired = files.filter(({ day }) => day < firstDay);
    if (expired.length > 0) await this.#expire(expired, firstDay);
  }

  async #expire(files: readonly DataFile[], firstDay: string): Promise<void> {
    const { store, folder, topic, log } = this.#context;
    this.coverage.noteExpiry(Date.parse(firstDay));
    // The coverage should shrink first. But on a full disk, only the removal makes room for that write.
    await this.coverage.save().catch(() => undefined);
    await store.remove(files.map(({ path }) => path));
    // A bucket may also have versions of those days from release 0.5.0, or from deletions by other programs.
    await store.removeOldVersions(folder, (path) => (dayOfPath(path) ?? firstDay) < firstDay);
    log.info(`removed ${counted(files.length, 'file')} of topic ${topic} from before ${firstDay}`);
  }
}

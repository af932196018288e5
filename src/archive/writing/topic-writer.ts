/** Joins the parts that write one topic, and expires its old days. */
import { counted } from '../../core/primitives/figure-text.ts';
import { ArchiveError } from '../archive-error.ts';
import { dataFileOf, dayOf } from '../format/paths.ts';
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

  constructor(context: TopicContext, archiver: string, isOrdered: boolean) {
    this.#context = context;
    this.compactor = new Compactor(context);
    this.coverage = new CoverageKeeper(context, archiver);
    this.segments = new SegmentWriter(context, isOrdered, {
      beforeWrite: async () => {
        if (this.compactor.isOverloaded)
          throw new ArchiveError('Too many segments wait for their compaction.');
        // Once the messages after a gap are acknowledged, the brokers no longer show that gap.
        await this.coverage.saveGaps();
      },
      onWritten: (segment) => this.compactor.add(segment),
    });
  }

  /** Removes the days that ended more than `keepMs` ago, and adopts the segments of archivers that have ended. */
  async maintain(keepMs: number | null): Promise<void> {
    const { store, folder, topic, log } = this.#context;
    const files = (await store.list(folder)).flatMap((file) => dataFileOf(file) ?? []);
    const firstDay = dayOf(keepMs === null ? 0 : Math.max(0, Date.now() - keepMs));
    const expired = files.filter(({ day }) => day < firstDay);
    if (expired.length > 0) {
      this.coverage.noteExpiry(Date.parse(firstDay));
      // The coverage should shrink first. But on a full disk, only the removal makes room for that write.
      await this.coverage.save().catch(() => undefined);
      await store.remove(expired.map(({ path }) => path));
      log.info(`removed ${counted(expired.length, 'file')} of topic ${topic} from before ${firstDay}`);
    }
    for (const file of files) {
      const isOrphan = file.kind === 'segment' && Date.now() - file.modifiedWallMs > ARCHIVE_LIMITS.orphanMs;
      if (isOrphan && file.day >= firstDay) this.compactor.add(file);
    }
  }
}

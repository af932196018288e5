/**
 * Erases messages. Each file that has one is written again without it, and is removed only when its successor is durable.
 * So a crash loses no other message, and the same erasure can simply be run again.
 *
 * An archiver may meanwhile copy a message from a segment into a Parquet file. The eraser therefore looks at new files
 * until it finds no further copy. A compaction that ends even later notices that its input is gone, and removes its output.
 */
import { pause } from '../../sdk/limits.ts';
import { ArchiveError } from '../archive-error.ts';
import { erasureRecord } from '../format/erasures.ts';
import { clusterFolder, dayOfPath, newDataFile, newErasurePath, topicFolder } from '../format/paths.ts';
import { MESSAGE_IDENTITY } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { type LocalFile, rowsOf } from '../local-files.ts';
import { encodeParquet } from '../parquet-file.ts';
import type { ArchiveExtent, ArchiveScope, FileProblem } from '../reading/extent.ts';
import { ArchiveScan, type ScanVisitor } from '../reading/scan.ts';
import { type ArchiveStore, TEMPORARY_FOLDER } from '../stores/store.ts';
import type { Sql, Workspace } from '../workspace.ts';
import { conditionOf, type ErasureSelection } from './selection.ts';

export type TopicErasure = {
  readonly topic: string;
  readonly messages: number;
  /** The files that have those messages. */
  readonly files: number;
  /** Whether the topic lacks files, of which a bucket may still have versions. */
  readonly lacksFiles: boolean;
};

export type Erasure = {
  readonly topics: readonly TopicErasure[];
  /** The versions of replaced or deleted files that a bucket keeps. They are removed unread. */
  readonly oldVersions: number;
  /** The files that could not be read or replaced, and so may still have such messages. */
  readonly problems: readonly FileProblem[];
};

type EraserSettings = {
  readonly store: ArchiveStore;
  readonly workspace: Workspace;
  readonly scope: ArchiveScope;
  readonly selection: ErasureSelection;
  readonly onProgress: ScanVisitor['onProgress'];
};

/** An old version of a damaged file may be the only intact copy of other messages. */
const isErasable =
  (problems: readonly FileProblem[]) =>
  (path: string): boolean =>
    dayOfPath(path) !== null && !problems.some((problem) => problem.path === path);

export class Eraser {
  readonly #settings: EraserSettings;
  readonly #condition: Sql;
  /** The files that were read, and have no such message. The erasure does not read them again after the plan. */
  readonly #cleanPaths = new Set<string>();
  /** The path of this erasure's record in each topic. */
  readonly #records = new Map<string, string>();

  constructor(settings: EraserSettings) {
    this.#settings = settings;
    this.#condition = conditionOf(settings.selection);
  }

  /** Counts what `erase` would remove, and changes nothing. */
  async plan(): Promise<Erasure> {
    await this.#forgetMatches();
    const { topics, problems } = await this.#scan(async () => undefined);
    const oldVersions = await this.#settings.store.countOldVersions(this.#folder(), isErasable(problems));
    return { topics: await this.#count(topics, []), oldVersions, problems };
  }

  async erase(): Promise<Erasure> {
    const { store } = this.#settings;
    await store.checkRights();
    // A login that may not delete versions has to fail here, before a rewrite makes more of them.
    await store.removeOldVersions(TEMPORARY_FOLDER, () => true);
    await this.#forgetMatches();
    const unfinished = await store.list(TEMPORARY_FOLDER);
    const { topics, problems } = await this.#rewriteAll();
    // A running archiver has finished these writes by now, so they are those of a killed process.
    await store.remove(unfinished.map(({ path }) => path));
    const oldVersions = await store.removeOldVersions(this.#folder(), isErasable(problems));
    const counted = await this.#count(topics, problems);
    // An erasure can break off after its last rewrite. Its repetition then finds nothing, and still has to record its end.
    const unfinishedTopics = topics.filter((one) => one.hasUnfinishedErasure).map(({ topic }) => topic);
    for (const { topic, messages } of counted)
      if (problems.length === 0 && unfinishedTopics.includes(topic)) await this.#record(topic, messages);
    return { topics: counted, oldVersions, problems };
  }

  /** The whole cluster's folder also has the versions of a topic whose files were all deleted. */
  #folder(): string {
    const { cluster, topic } = this.#settings.scope;
    return topic === undefined ? clusterFolder(cluster) : topicFolder(cluster, topic);
  }

  async #rewriteAll(): Promise<ArchiveExtent> {
    const { erasurePasses, erasureSettleMs } = ARCHIVE_LIMITS;
    for (let pass = 1; pass <= erasurePasses; pass += 1) {
      let hasRewritten = false;
      const extent = await this.#scan(async (topic, file) => {
        await this.#rewrite(topic, file);
        hasRewritten = true;
      });
      if (!hasRewritten && pass > 1) return extent;
      await pause(erasureSettleMs);
    }
    throw new ArchiveError(
      'Such messages keep arriving in the archive. Those that it had are erased. Run the command again when their producer has stopped.',
    );
  }

  #scan(onMatch: (topic: string, file: LocalFile) => Promise<void>): Promise<ArchiveExtent> {
    const { store, workspace, scope, onProgress } = this.#settings;
    const visit: ScanVisitor['visit'] = async (topic, files) => {
      for (const file of files) {
        if (await this.#noteMatches(topic, file)) await onMatch(topic, file);
        else this.#cleanPaths.add(file.path);
      }
    };
    const isWanted: ScanVisitor['isWanted'] = ({ path }) => !this.#cleanPaths.has(path);
    return new ArchiveScan(store, workspace, { verifiesAll: true, isWanted, visit, onProgress }).run(scope);
  }

  async #forgetMatches(): Promise<void> {
    await this.#settings.workspace.query(
      'CREATE OR REPLACE TABLE matches (topic VARCHAR, path VARCHAR, identity VARCHAR)',
    );
  }

  /** Returns whether the file has any message to erase. */
  async #noteMatches(topic: string, file: LocalFile): Promise<boolean> {
    const rows = rowsOf([file]);
    const [inserted] = await this.#settings.workspace.query(
      `INSERT INTO matches SELECT $topic, $path, ${MESSAGE_IDENTITY} FROM (${rows.text}) WHERE ${this.#condition.text}`,
      { ...rows.parameters, ...this.#condition.parameters, topic, path: file.path },
    );
    return Number(inserted?.['Count']) > 0;
  }

  async #rewrite(topic: string, file: LocalFile): Promise<void> {
    const { store, workspace, scope } = this.#settings;
    if (!this.#records.has(topic)) await this.#record(topic, null);
    const kept = { ...this.#condition, text: `NOT ${this.#condition.text}` };
    const { content } = await encodeParquet(workspace, [file], kept);
    const successor = newDataFile(topicFolder(scope.cluster, topic), { ...file, kind: 'parquet' }, content);
    await store.write(successor.path, content);
    await store.remove([file.path]);
    this.#cleanPaths.add(successor.path);
  }

  /** The record comes before the first change, with `messages` null, so that an erasure which broke off has one too. */
  async #record(topic: string, messages: number | null): Promise<void> {
    const { store, scope } = this.#settings;
    const path = this.#records.get(topic) ?? newErasurePath(topicFolder(scope.cluster, topic), Date.now());
    await store.replace(path, erasureRecord(messages));
    this.#records.set(topic, path);
  }

  /** A message does not count while one of the files in `left` still has it. */
  async #count(topics: ArchiveExtent['topics'], left: readonly FileProblem[]): Promise<TopicErasure[]> {
    const counted: TopicErasure[] = [];
    for (const { topic, gaps } of topics) {
      const [row] = await this.#settings.workspace.query(
        `SELECT count(DISTINCT identity) AS messages, count(DISTINCT path) AS files FROM matches
        WHERE topic = $topic
          AND identity NOT IN (SELECT identity FROM matches WHERE list_contains($paths, path))`,
        // DuckDB cannot tell the type of an empty list.
        { topic, paths: ['', ...left.map(({ path }) => path)] },
      );
      const lacksFiles = gaps.some(({ cause }) => cause === 'missingFile');
      counted.push({ topic, messages: Number(row?.['messages']), files: Number(row?.['files']), lacksFiles });
    }
    return counted;
  }
}

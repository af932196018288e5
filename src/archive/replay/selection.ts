/**
 * Copies the messages of a replay into the workspace, drops duplicates, and puts each key's messages in order. The
 * messages themselves go into one temporary Parquet file, a *part*, for each file of the archive. Only a few small
 * columns are sorted, so the memory does not grow with the bodies.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { groupBy } from '../../core/primitives/lists.ts';
import { type ArchivedMessage, archivedMessageOf, HAS_KEY, MESSAGE_IDENTITY } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { type LocalFile, patternOf, rowsOf } from '../local-files.ts';
import { type ArchiveExtent, type ArchiveScope, IN_RANGE } from '../reading/extent.ts';
import { ArchiveScan, type ScanVisitor } from '../reading/scan.ts';
import type { ArchiveStore } from '../stores/store.ts';
import type { Workspace } from '../workspace.ts';

const { pageBytes, rowBytes, runPauseMs, partGroupRows } = ARCHIVE_LIMITS.replay;

/** Without keys, all messages in the range are replayed. */
export type ReplayScope = ArchiveScope & { readonly topic: string; readonly keys: string[] | undefined };

export type ReplaySelection = ArchiveExtent & {
  /** Yields the same messages each time, in the order in which they are to be sent. */
  messages(): AsyncGenerator<ArchivedMessage, void>;
};

const CREATE_SELECTED = `
  CREATE TABLE selected (
    part INTEGER, row_id BIGINT, identity UHUGEINT, key UHUGEINT, broker_group VARCHAR, queue INTEGER,
    major UBIGINT, minor UBIGINT, sent_at TIMESTAMPTZ, archived_at TIMESTAMPTZ, bytes BIGINT
  )`;

/** A key can be long, so its hash stands for it. */
const ADD_PART = `
  INSERT INTO selected
  SELECT
    $part, row_id, md5_number(${MESSAGE_IDENTITY}), md5_number(key), broker_group, queue,
    TRY_CAST(split_part(position, '-', 1) AS UBIGINT), TRY_CAST(split_part(position, '-', 2) AS UBIGINT),
    sent_at, archived_at, octet_length(body) + strlen(properties) + ${rowBytes}
  FROM read_parquet($pattern, hive_partitioning = false)`;

/**
 * The order of archiving is nearly a key's order. It is wrong after a redelivery on an unordered topic, and after a
 * handover between archivers whose clocks differ. Positions are exact, but only within one queue, and a topic that is
 * created again reuses them. So a key's messages are cut into *runs*, at each change of queue and at each long pause.
 * Runs follow the order of archiving, and the messages within a run follow their positions.
 *
 * `due_at` rises along that order, and interleaves the keys as they were archived. The table is sorted, which lets each
 * page skip to its rows.
 */
const ORDER_MESSAGES = `
  CREATE TABLE turns AS
  WITH distinct_rows AS (
    FROM selected WHERE row_id IN (SELECT arg_min(row_id, archived_at) FROM selected GROUP BY identity)
  ), breaks AS (
    SELECT * EXCLUDE (identity, broker_group, queue),
      lag(broker_group) OVER of_key IS DISTINCT FROM broker_group
        OR lag(queue) OVER of_key <> queue
        OR epoch_ms(archived_at) - epoch_ms(lag(archived_at) OVER of_key) > ${runPauseMs} AS is_break
    FROM distinct_rows
    WINDOW of_key AS (PARTITION BY key ORDER BY archived_at, row_id)
  ), runs AS (
    SELECT *, count_if(is_break) OVER (PARTITION BY key ORDER BY archived_at, row_id) AS run
    FROM breaks
  ), in_key_order AS (
    SELECT part, row_id, bytes, max(archived_at) OVER of_key AS due_at, row_number() OVER of_key AS turn_of_key
    FROM runs
    WINDOW of_key AS (PARTITION BY key ORDER BY run, major, minor, sent_at, archived_at, row_id)
  )
  SELECT part, row_id, sum(bytes) OVER (ORDER BY due_at, turn_of_key, row_id)::BIGINT AS end_offset
  FROM in_key_order
  ORDER BY end_offset`;

const IN_PAGE = 'end_offset > $after::BIGINT AND end_offset <= $last::BIGINT';

const partPath = ({ folder }: Workspace, part: unknown): string => join(folder, `part-${part}.parquet`);

class PartWriter {
  readonly #workspace: Workspace;
  readonly #scope: ReplayScope;
  #parts = 0;
  #rows = 0;

  constructor(workspace: Workspace, scope: ReplayScope) {
    this.#workspace = workspace;
    this.#scope = scope;
  }

  /** An archiver limits the size of a file's messages, so a query of one file needs a limited memory. */
  async add(file: LocalFile): Promise<void> {
    const { keys, fromWallMs, untilWallMs } = this.#scope;
    const rows = rowsOf([file]);
    const part = this.#parts;
    const path = partPath(this.#workspace, part);
    const [written] = await this.#workspace.query(
      `COPY (
        SELECT * EXCLUDE (filename), $firstRow::BIGINT + row_number() OVER () AS row_id
        FROM (${rows.text})
        WHERE ${IN_RANGE} AND ${keys === undefined ? 'true' : HAS_KEY}
      ) TO $path (FORMAT parquet, COMPRESSION zstd, COMPRESSION_LEVEL 1, ROW_GROUP_SIZE ${partGroupRows})`,
      {
        ...rows.parameters,
        ...(keys !== undefined && { keys }),
        fromWallMs,
        untilWallMs,
        firstRow: this.#rows,
        path,
      },
    );
    const count = Number(written?.['Count'] ?? 0);
    if (count === 0) return rm(path, { force: true });
    await this.#workspace.query(ADD_PART, { part, pattern: patternOf(path) });
    this.#parts += 1;
    this.#rows += count;
  }
}

/** Reads the messages whose bytes end in a range of the replay. */
async function readPage(workspace: Workspace, after: number, last: number): Promise<unknown[]> {
  const turns = await workspace.query(`SELECT part, row_id FROM turns WHERE ${IN_PAGE} ORDER BY end_offset`, {
    after,
    last,
  });
  const rows = new Map<unknown, unknown>();
  for (const [part, ofPart] of groupBy(turns, ({ part }) => Number(part))) {
    const ids = ofPart.map(({ row_id }) => Number(row_id));
    const found = await workspace.query(
      `FROM read_parquet($pattern, hive_partitioning = false)
      WHERE row_id BETWEEN $lowest::BIGINT AND $highest::BIGINT AND row_id IN (SELECT row_id FROM turns WHERE ${IN_PAGE})`,
      {
        pattern: patternOf(partPath(workspace, part)),
        lowest: Math.min(...ids),
        highest: Math.max(...ids),
        after,
        last,
      },
    );
    for (const row of found) rows.set(row['row_id'], row);
  }
  return turns.map(({ row_id }) => rows.get(row_id));
}

/** Reads pages of a bounded size. DuckDB's own chunks have 2,048 rows, however large the bodies are. */
async function* inPages(workspace: Workspace, totalBytes: number): AsyncGenerator<ArchivedMessage, void> {
  for (let after = 0; after < totalBytes; after += pageBytes)
    for (const row of await readPage(workspace, after, after + pageBytes)) yield archivedMessageOf(row);
}

export async function selectForReplay(
  store: ArchiveStore,
  workspace: Workspace,
  scope: ReplayScope,
  onProgress: ScanVisitor['onProgress'],
): Promise<ReplaySelection> {
  await workspace.query(CREATE_SELECTED);
  const parts = new PartWriter(workspace, scope);
  const visit: ScanVisitor['visit'] = async (_topic, files) => {
    for (const file of files) await parts.add(file);
  };
  const visitor = { verifiesAll: true, isWanted: () => true, visit, onProgress };
  const extent = await new ArchiveScan(store, workspace, visitor).run(scope);
  await workspace.query(ORDER_MESSAGES);
  await workspace.query('DROP TABLE selected');
  const [row] = await workspace.query('SELECT max(end_offset) AS bytes FROM turns');
  return { ...extent, messages: () => inPages(workspace, Number(row?.['bytes'] ?? 0)) };
}

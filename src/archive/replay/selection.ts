/** Copies the messages of a replay into the workspace, drops duplicates, and puts each key's messages in order. */
import { type ArchivedMessage, archivedMessageOf, MESSAGE_IDENTITY } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { rowsOf } from '../local-files.ts';
import { type ArchiveExtent, type ArchiveScope, IN_RANGE } from '../reading/extent.ts';
import { ArchiveScan, type ScanVisitor } from '../reading/scan.ts';
import type { ArchiveStore } from '../stores/store.ts';
import type { Workspace } from '../workspace.ts';

/** Without keys, all messages in the range are replayed. */
export type ReplayScope = ArchiveScope & { readonly topic: string; readonly keys: string[] | undefined };

export type ReplaySelection = ArchiveExtent & {
  /** Yields the same messages each time, in the order in which they are to be sent. */
  messages(): AsyncGenerator<ArchivedMessage, void>;
};

const HAS_KEY = "(list_contains($keys, key) OR list_has_any($keys, string_split(rocketmq_keys, ' ')))";

/**
 * The order of archiving is nearly a key's order. It is wrong after a redelivery on an unordered topic, and after a
 * handover between archivers whose clocks differ. Positions are exact, but only within one queue, and a topic that is
 * created again reuses them. So a key's messages are cut into *runs*, at each change of queue and at each long pause.
 * Runs follow the order of archiving, and the messages within a run follow their positions.
 *
 * `due_at` rises along that order, and interleaves the keys as they were archived.
 */
const ORDER_MESSAGES = `
  CREATE TABLE turns AS
  WITH distinct_rows AS (
    SELECT
      rowid AS row_id, key, broker_group, queue, sent_at, archived_at,
      TRY_CAST(split_part(position, '-', 1) AS UBIGINT) AS major,
      TRY_CAST(split_part(position, '-', 2) AS UBIGINT) AS minor,
      octet_length(body) + strlen(properties) + ${ARCHIVE_LIMITS.replay.rowBytes} AS bytes
    FROM selected
    WHERE rowid IN (SELECT arg_min(rowid, archived_at) FROM selected GROUP BY identity)
  ), breaks AS (
    SELECT *,
      lag(broker_group) OVER of_key IS DISTINCT FROM broker_group
        OR lag(queue) OVER of_key <> queue
        OR epoch_ms(archived_at) - epoch_ms(lag(archived_at) OVER of_key) > ${ARCHIVE_LIMITS.replay.runPauseMs} AS is_break
    FROM distinct_rows
    WINDOW of_key AS (PARTITION BY key ORDER BY archived_at, row_id)
  ), runs AS (
    SELECT *, count_if(is_break) OVER (PARTITION BY key ORDER BY archived_at, row_id) AS run
    FROM breaks
  ), in_key_order AS (
    SELECT row_id, bytes, max(archived_at) OVER of_key AS due_at, row_number() OVER of_key AS turn_of_key
    FROM runs
    WINDOW of_key AS (PARTITION BY key ORDER BY run, major, minor, sent_at, archived_at, row_id)
  )
  SELECT row_id, sum(bytes) OVER (ORDER BY due_at, turn_of_key, row_id)::BIGINT AS end_offset
  FROM in_key_order`;

/** The sorted table lets each page skip to its rows. */
const SORT_MESSAGES = `
  CREATE TABLE replayed AS
  SELECT selected.*, end_offset FROM selected JOIN turns ON selected.rowid = row_id ORDER BY end_offset`;

/** Reads pages of a bounded size. DuckDB's own chunks have 2,048 rows, however large the bodies are. */
async function* inPages(workspace: Workspace, totalBytes: number): AsyncGenerator<ArchivedMessage, void> {
  const { pageBytes } = ARCHIVE_LIMITS.replay;
  for (let after = 0; after < totalBytes; after += pageBytes) {
    const rows = await workspace.query(
      'FROM replayed WHERE end_offset > $after::BIGINT AND end_offset <= $last::BIGINT ORDER BY end_offset',
      { after, last: after + pageBytes },
    );
    for (const row of rows) yield archivedMessageOf(row);
  }
}

export async function selectForReplay(
  store: ArchiveStore,
  workspace: Workspace,
  scope: ReplayScope,
  onProgress: ScanVisitor['onProgress'],
): Promise<ReplaySelection> {
  const { keys, fromWallMs, untilWallMs } = scope;
  let hasTable = false;
  const visit: ScanVisitor['visit'] = async (_topic, files) => {
    const rows = rowsOf(files);
    await workspace.query(
      `${hasTable ? 'INSERT INTO selected' : 'CREATE TABLE selected AS'}
      SELECT * EXCLUDE (filename), ${MESSAGE_IDENTITY} AS identity
      FROM (${rows.text})
      WHERE ${IN_RANGE} AND ${keys === undefined ? 'true' : HAS_KEY}`,
      { ...rows.parameters, fromWallMs, untilWallMs, ...(keys !== undefined && { keys }) },
    );
    hasTable = true;
  };
  const visitor = { verifiesAll: true, isWanted: () => true, visit, onProgress };
  const extent = await new ArchiveScan(store, workspace, visitor).run(scope);
  const totalBytes = hasTable ? await putInOrder(workspace) : 0;
  return { ...extent, messages: () => inPages(workspace, totalBytes) };
}

/** Returns the offset at which the last message ends. */
async function putInOrder(workspace: Workspace): Promise<number> {
  await workspace.query(ORDER_MESSAGES);
  await workspace.query(SORT_MESSAGES);
  await workspace.query('DROP TABLE selected');
  const [row] = await workspace.query('SELECT max(end_offset) AS bytes FROM turns');
  return Number(row?.['bytes'] ?? 0);
}

/** Writes rows of an archive into a new Parquet file. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { POSITIONS_KEY, readPositions } from './file-positions.ts';
import { ARCHIVE_FORMAT } from './format/paths.ts';
import { ARCHIVE_LIMITS } from './limits.ts';
import { type LocalFile, rowsOf } from './local-files.ts';
import type { Sql, Workspace } from './workspace.ts';

/** Takes the rows of the files for which the condition holds, and all their positions. Returns the file's content, and its number of rows. */
export async function encodeParquet(
  workspace: Workspace,
  files: readonly LocalFile[],
  condition: Sql = { text: 'true', parameters: {} },
): Promise<{ readonly content: Buffer; readonly count: number }> {
  const rows = rowsOf(files);
  const positions = JSON.stringify(await readPositions(workspace, files));
  const output = join(workspace.folder, 'output.parquet');
  const [written] = await workspace.query(
    `COPY (SELECT * EXCLUDE (filename) FROM (${rows.text}) WHERE ${condition.text}) TO $output (
      FORMAT parquet,
      COMPRESSION zstd,
      ROW_GROUP_SIZE ${ARCHIVE_LIMITS.rowGroupRows},
      KV_METADATA { pollux_archive_format: '${ARCHIVE_FORMAT}', ${POSITIONS_KEY}: $positions }
    )`,
    { ...rows.parameters, ...condition.parameters, output, positions },
  );
  const content = await readFile(output);
  await rm(output);
  return { content, count: Number(written?.['Count']) };
}

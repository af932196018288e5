/** Each file records the positions in the queues that its messages fill. This file writes and reads that record. */
import { readFile } from 'node:fs/promises';
import { z } from 'zod';
import { messageOf } from '../core/primitives/error-message.ts';
import type { MessagePosition } from '../sdk/consuming/positions.ts';
import { type SpanMap, spanMapSchema, unionOf } from './format/spans.ts';
import { type LocalFile, patternOf } from './local-files.ts';
import { QueryError, type Workspace } from './workspace.ts';

/** The key in a Parquet file's metadata. */
export const POSITIONS_KEY = 'pollux_positions';

export const queueName = ({ group, queue }: Pick<MessagePosition, 'group' | 'queue'>): string =>
  `${group}/${queue}`;

/**
 * A message that arrives without a position can stand in for a missing one, unless the archive has it already. Each
 * archiver numbers such messages as if they came from a queue of this name.
 */
const SUBSTITUTES = 'substitutes:';
export const substitutesName = (writer: string): string => SUBSTITUTES + writer;
export const isSubstitutes = (name: string): boolean => name.startsWith(SUBSTITUTES);

/** Adds the field `positions` to the first line of a segment, whose readers ignore fields that are no columns. */
export const withPositions = (lines: Buffer, positions: SpanMap): Buffer =>
  Buffer.concat([Buffer.from(`{"positions":${JSON.stringify(positions)},`), lines.subarray(1)]);

const firstLineSchema = z.object({ positions: spanMapSchema.default({}) });

async function positionsOfSegment({ localPath }: LocalFile): Promise<SpanMap> {
  const content = await readFile(localPath);
  return firstLineSchema.parse(JSON.parse(content.toString('utf8', 0, content.indexOf('\n')))).positions;
}

async function positionsOfParquet(workspace: Workspace, { localPath }: LocalFile): Promise<SpanMap> {
  const [row] = await workspace.query(
    `SELECT decode(value) AS positions FROM parquet_kv_metadata($pattern) WHERE decode(key) = '${POSITIONS_KEY}'`,
    { pattern: patternOf(localPath) },
  );
  return spanMapSchema.parse(JSON.parse(String(row?.['positions'] ?? '{}')));
}

/** The positions of files whose checksums were verified. A file of release 0.5.0 has none. */
export async function readPositions(workspace: Workspace, files: readonly LocalFile[]): Promise<SpanMap> {
  const maps: SpanMap[] = [];
  for (const file of files.filter(({ link }) => link !== null))
    try {
      maps.push(
        await (file.kind === 'segment' ? positionsOfSegment(file) : positionsOfParquet(workspace, file)),
      );
    } catch (error) {
      throw new QueryError(`The positions in ${file.path} cannot be read: ${messageOf(error)}`);
    }
  return unionOf(maps);
}

/** The record that an erasure leaves in each topic that it changes. It does not say which messages were erased. */
import { z } from 'zod';
import { sortedBy } from '../../core/primitives/lists.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import type { ArchiveStore, StoredFile } from '../stores/store.ts';
import { ARCHIVE_FORMAT, erasureWallMsOf } from './paths.ts';

const finishedSchema = z.object({ messages: z.number() });

/** `messages` is null until the erasure has finished. */
export const erasureRecord = (messages: number | null): Buffer =>
  Buffer.from(`${JSON.stringify({ format: ARCHIVE_FORMAT, wallMs: Date.now(), messages })}\n`);

export type Erasures = {
  /** When erasures began, oldest first. */
  readonly erasuresWallMs: readonly number[];
  /** Whether the last of them still runs, or broke off. */
  readonly hasUnfinishedErasure: boolean;
};

function isFinished(content: Buffer): boolean {
  try {
    return finishedSchema.safeParse(JSON.parse(decodeText(content))).success;
  } catch {
    return false;
  }
}

/** `files` is the listing of one topic. */
export async function readErasures(store: ArchiveStore, files: readonly StoredFile[]): Promise<Erasures> {
  const records = sortedBy(
    files.flatMap(({ path }) => {
      const wallMs = erasureWallMsOf(path);
      return wallMs === null ? [] : { path, wallMs };
    }),
    ({ wallMs }) => wallMs,
  );
  const last = records.at(-1);
  const content = last === undefined ? null : await store.read(last.path);
  return {
    erasuresWallMs: records.map(({ wallMs }) => wallMs),
    hasUnfinishedErasure: content !== null && !isFinished(content),
  };
}

/** An archive in a temporary folder, written by the archiver's own parts and read by the command. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { dataFileOf, topicFolder } from '../../src/archive/format/paths.ts';
import { LAST_WALL_MS } from '../../src/archive/format/rows.ts';
import { type ArchiveSearch, searchArchive } from '../../src/archive/reading/search.ts';
import { FolderStore } from '../../src/archive/stores/folder-store.ts';
import { TopicWriter } from '../../src/archive/writing/topic-writer.ts';
import { POSITION } from '../../src/sdk/consuming/positions.ts';
import { testDelivery } from '../../src/sdk/test-delivery.ts';

export const SCOPE = { cluster: 'default', topic: 'orders', fromWallMs: 0, untilWallMs: LAST_WALL_MS };
export const GROUP = { cluster: SCOPE.cluster, consumerGroup: 'archive' } as const;
export const FOLDER = topicFolder(SCOPE.cluster, SCOPE.topic);
export const SENT_WALL_MS = Date.parse('2026-03-01T12:00Z');

export type Fields = NonNullable<Parameters<typeof testDelivery>[0]>;

export const delivered = (fields: Fields) => testDelivery({ bornWallMs: SENT_WALL_MS, ...fields });

/** A message has a position, unless RocketMQ delivers it again. */
const positioned = (fields: Fields, offset: number) => ({
  ...delivered(fields),
  [POSITION]: { group: 'west', queue: 0, offset },
});

export function archiveFor(t: TestContext, { prefix = "pollux-it's [a] *-", lingerMs = 0 } = {}) {
  // The default name would break a query that took it as SQL or as a pattern.
  const store = new FolderStore(mkdtempSync(join(tmpdir(), prefix)));
  t.after(() => rmSync(store.name, { recursive: true, force: true }));
  const warnings: string[] = [];
  const log = { info: () => undefined, warn: (_: string, message: string) => void warnings.push(message) };
  const newWriter = (name: string) =>
    new TopicWriter({ ...GROUP, store, topic: SCOPE.topic, folder: FOLDER, lingerMs, log }, name, false);
  const writer = newWriter('first');
  const find = (text?: string, more: Partial<ArchiveSearch> = {}) =>
    searchArchive(
      store,
      { ...SCOPE, text, inBodies: false, limit: 20, ...more },
      { onProgress: () => undefined },
    );
  return {
    store,
    warnings,
    writer,
    newWriter,
    find,
    idsOf: async (...search: Parameters<typeof find>) => (await find(...search)).messages.map(({ id }) => id),
    append: (...messages: Fields[]) => writer.segments.append(messages.map(positioned)),
    files: async () => (await store.list(FOLDER)).flatMap((file) => dataFileOf(file) ?? []),
    async addParquetFile(...messages: Fields[]): Promise<void> {
      const other = newWriter('other');
      await other.segments.append(messages.map(positioned));
      await other.compactor.compact();
    },
  };
}

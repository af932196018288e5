/** Searches an archive with the command, within this process, and with DuckDB alone. */
import assert from 'node:assert/strict';
import { DuckDBInstance } from '@duckdb/node-api';
import { LAST_WALL_MS } from '../../../src/archive/format/rows.ts';
import { searchArchive } from '../../../src/archive/reading/search.ts';
import { FolderStore } from '../../../src/archive/stores/folder-store.ts';
import { startPollux } from '../../support/pollux-process.ts';
import { peakMegabytesOf } from '../processes/resident-memory.ts';
import { median } from '../samples.ts';
import { invoiceOf, keyOf } from './orders.ts';

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

async function byCommand(folder: string, ...words: string[]) {
  const command = startPollux(['message', 'find', ...words, '--archive', folder, '--json']);
  const [ms, megabytes] = await Promise.all([timed(() => command.ended), peakMegabytesOf(command)]);
  assert.equal(JSON.parse((await command.ended).stdout).messages.length, 1);
  return { ms, megabytes };
}

const inProcess = (folder: string, text: string): Promise<number> =>
  timed(async () => {
    const scope = { cluster: 'default', topic: undefined, fromWallMs: 0, untilWallMs: LAST_WALL_MS };
    const search = { ...scope, text, inBodies: false, limit: 20 };
    const { messages } = await searchArchive(new FolderStore(folder), search, {
      onProgress: () => undefined,
    });
    assert.equal(messages.length, 1);
  });

async function byDuckDb(folder: string, key: string): Promise<number> {
  const database = await DuckDBInstance.create();
  const connection = await database.connect();
  const files = `${folder}/*/*/day=*/*.parquet`;
  const ms = await timed(async () => {
    const result = await connection.runAndReadAll('FROM read_parquet($files) WHERE key = $key', {
      files,
      key,
    });
    assert.ok(result.currentRowCount > 0);
  });
  connection.closeSync();
  database.closeSync();
  return ms;
}

export async function measureSearches(folder: string, messages: number, rounds: number) {
  const samples = [];
  for (let round = 0; round < rounds; round += 1) {
    const number = Math.floor((messages * (round + 0.5)) / rounds);
    samples.push({
      key: await byCommand(folder, keyOf(number)),
      body: await byCommand(folder, invoiceOf(number), '--in-bodies'),
      queryMs: await inProcess(folder, keyOf(number)),
      duckDbMs: await byDuckDb(folder, keyOf(number)),
    });
  }
  return {
    messages,
    keyCommandMs: median(samples.map(({ key }) => key.ms)),
    keyQueryMs: median(samples.map(({ queryMs }) => queryMs)),
    duckDbMs: median(samples.map(({ duckDbMs }) => duckDbMs)),
    bodyCommandMs: median(samples.map(({ body }) => body.ms)),
    keyMegabytes: Math.max(...samples.map(({ key }) => key.megabytes)),
    bodyMegabytes: Math.max(...samples.map(({ body }) => body.megabytes)),
  };
}

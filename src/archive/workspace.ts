/** A DuckDB database with a private temporary folder, for one compaction, search or replay. */
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DuckDBConnection, DuckDBValue } from '@duckdb/node-api';
import { messageOf } from '../core/primitives/error-message.ts';
import { ArchiveError } from './archive-error.ts';
import { loadDuckDb } from './libraries.ts';
import { ARCHIVE_LIMITS } from './limits.ts';

const FOLDER_PREFIX = 'pollux-archive-work-';

/** Nothing that a user has typed is ever part of the SQL text. */
export type SqlParameters = Readonly<Record<string, string | number | string[]>>;
export type Sql = { readonly text: string; readonly parameters: SqlParameters };
type QueriedRow = Readonly<Record<string, unknown>>;

/** DuckDB has refused a query, for example because a file is damaged or gone. */
export class QueryError extends ArchiveError {}

const queryError = (error: unknown): QueryError =>
  new QueryError(`DuckDB reports: ${messageOf(error).split('\n')[0]}`);

function bound(parameters: SqlParameters): Record<string, DuckDBValue> {
  const converted = (value: SqlParameters[string]): DuckDBValue => {
    if (typeof value === 'number') return BigInt(Math.floor(value));
    return typeof value === 'string' ? value : loadDuckDb().listValue(value);
  };
  return Object.fromEntries(Object.entries(parameters).map(([name, value]) => [name, converted(value)]));
}

export class Workspace {
  readonly folder: string;
  readonly #connection: DuckDBConnection;
  readonly #signal: AbortSignal | undefined;

  constructor(folder: string, connection: DuckDBConnection, signal: AbortSignal | undefined) {
    this.folder = folder;
    this.#connection = connection;
    this.#signal = signal;
  }

  async query(text: string, parameters: SqlParameters = {}): Promise<QueriedRow[]> {
    this.#signal?.throwIfAborted();
    try {
      return (await this.#connection.runAndReadAll(text, bound(parameters))).getRowObjectsJS();
    } catch (error) {
      this.#signal?.throwIfAborted();
      throw queryError(error);
    }
  }
}

/** A killed process leaves its folder behind. The folders of other users cannot be removed, which is no error. */
async function removeAbandonedFolders(): Promise<void> {
  const names = (await readdir(tmpdir())).filter((name) => name.startsWith(FOLDER_PREFIX));
  await Promise.allSettled(
    names.map(async (name) => {
      const folder = join(tmpdir(), name);
      if (Date.now() - (await stat(folder)).mtimeMs > ARCHIVE_LIMITS.abandonedWorkspaceMs)
        await rm(folder, { recursive: true });
    }),
  );
}

async function createFolder(): Promise<string> {
  try {
    await removeAbandonedFolders();
    return await mkdtemp(join(tmpdir(), FOLDER_PREFIX));
  } catch (error) {
    throw temporaryFolderError(error);
  }
}

export const temporaryFolderError = (error: unknown): ArchiveError =>
  new ArchiveError(
    `The temporary folder cannot be written: ${messageOf(error)}. TMPDIR selects another one.`,
  );

/** Runs `work`, and then removes the workspace. Once `signal` is aborted, every query rejects with its reason. */
export async function withWorkspace<Value>(
  { threads, signal }: { readonly threads: number; readonly signal?: AbortSignal | undefined },
  work: (workspace: Workspace) => Promise<Value>,
): Promise<Value> {
  const { DuckDBInstance } = loadDuckDb();
  const folder = await createFolder();
  const database = await DuckDBInstance.create(':memory:', {
    threads: String(threads),
    memory_limit: `${ARCHIVE_LIMITS.queryMemoryBytes} bytes`,
    temp_directory: join(folder, 'spill'),
    // Nothing is downloaded at run time. The package has the extensions for JSON and Parquet built in.
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
    // With this cache, a search would take more memory the more files it reads.
    enable_external_file_cache: 'false',
    preserve_insertion_order: 'false',
  });
  const connection = await database.connect();
  const interrupt = (): void => connection.interrupt();
  signal?.addEventListener('abort', interrupt);
  try {
    return await work(new Workspace(folder, connection, signal));
  } finally {
    signal?.removeEventListener('abort', interrupt);
    connection.closeSync();
    database.closeSync();
    await rm(folder, { recursive: true, force: true });
  }
}

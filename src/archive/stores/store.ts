/** What the archive needs of a folder or a bucket. Paths are relative to the archive, and separated by slashes. */
import { messageOf } from '../../core/primitives/error-message.ts';
import { ArchiveError } from '../archive-error.ts';

export type StoredFile = { readonly path: string; readonly bytes: number; readonly modifiedWallMs: number };

/** The folder for unfinished writes. A killed process can leave files there. */
export const TEMPORARY_FOLDER = '_temporary';

/** Every method rejects with an ArchiveError if the folder or bucket fails. */
export type ArchiveStore = {
  /** The folder's path, or the bucket's URL. */
  readonly name: string;
  /** Lists all files below a folder, at any depth. */
  list(folder: string): Promise<StoredFile[]>;
  /** Returns null if the file does not exist. */
  read(path: string): Promise<Buffer | null>;
  /** Creates or replaces a file atomically, and resolves when the file is durable. */
  write(path: string, content: Buffer): Promise<void>;
  /** Ignores files that do not exist. */
  remove(paths: readonly string[]): Promise<void>;
  /** The path at which DuckDB can read the file, or null if the file has to be downloaded. */
  localPath(path: string): string | null;
};

/** Turns a failure of the file system or of S3 into an ArchiveError that names the archive. */
export async function attempt<Value>(
  { name }: ArchiveStore,
  verb: 'created' | 'read' | 'written',
  work: () => Promise<Value>,
): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    throw new ArchiveError(`The archive ${name} cannot be ${verb}: ${messageOf(error)}`);
  }
}

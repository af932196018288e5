/** What the archive needs of a folder or a bucket. Paths are relative to the archive, and separated by slashes. */
import { randomUUID } from 'node:crypto';
import { messageOf } from '../../core/primitives/error-message.ts';
import { ArchiveError } from '../archive-error.ts';

export type StoredFile = { readonly path: string; readonly bytes: number; readonly modifiedWallMs: number };

/** The folder for unfinished writes. A killed process can leave files there. */
export const TEMPORARY_FOLDER = '_temporary';

export const newTemporaryPath = (): string => `${TEMPORARY_FOLDER}/${randomUUID()}`;

/** Every method rejects with an ArchiveError if the folder or bucket fails. */
export type ArchiveStore = {
  /** The folder's path, or the bucket's URL. */
  readonly name: string;
  /** Lists all files below a folder, at any depth. */
  list(folder: string): Promise<StoredFile[]>;
  /** Returns null if the file does not exist. */
  read(path: string): Promise<Buffer | null>;
  /** Creates a file atomically, and resolves when the file is durable. */
  write(path: string, content: Buffer): Promise<void>;
  /** The same for a file that is written again and again. A bucket keeps no version of its former content. */
  replace(path: string, content: Buffer): Promise<void>;
  /** Removes the files with all their versions, and ignores files that do not exist. */
  remove(paths: readonly string[]): Promise<void>;
  /** Counts the versions that a bucket with versioning keeps of replaced or deleted files, below a folder. */
  countOldVersions(folder: string, isWanted: (path: string) => boolean): Promise<number>;
  /** Removes such versions, and returns their number. It needs an earlier call of `checkRights`. */
  removeOldVersions(folder: string, isWanted: (path: string) => boolean): Promise<number>;
  /** Writes, reads and removes a file. Returns warnings about who else can read the archive's messages. */
  checkRights(): Promise<readonly string[]>;
  /** The names of the archives beside this one that have such a folder, as a hint after a mistyped name. */
  neighboursWith(folder: string): Promise<readonly string[]>;
  /** The path at which DuckDB can read the file, or null if the file has to be downloaded. */
  localPath(path: string): string | null;
};

/** Turns a failure of the file system or of S3 into an ArchiveError that names the archive. */
export async function attempt<Value>(
  { name }: ArchiveStore,
  verb: 'created' | 'read' | 'written' | 'cleared of old files' | 'cleared of old versions',
  work: () => Promise<Value>,
): Promise<Value> {
  try {
    return await work();
  } catch (error) {
    throw new ArchiveError(`The archive ${name} cannot be ${verb}: ${messageOf(error)}`);
  }
}

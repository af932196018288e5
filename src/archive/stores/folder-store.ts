/** An archive in a folder, which several processes may share. */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { syncDirectoryAside } from '../../platform/disk-log/durable-names.ts';
import { type ArchiveStore, attempt, type StoredFile, TEMPORARY_FOLDER } from './store.ts';

/** The folder's permissions are all that guards the messages, so other users get none. */
const ROOT_MODE = 0o750;

/** Returns null if the work fails with the error code. */
async function unless<Value>(code: string, work: Promise<Value>): Promise<Value | null> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === code) return null;
    throw error;
  }
}

export class FolderStore implements ArchiveStore {
  readonly name: string;

  constructor(folder: string) {
    this.name = resolve(folder);
  }

  /**
   * Creates the archive's own folder. No other method does, so that an archiver whose disk is unmounted stops, and
   * does not begin a second archive beneath the mount point.
   */
  create(): Promise<void> {
    return attempt(this, 'created', async () => {
      const made = await unless('EEXIST', mkdir(this.name, { mode: ROOT_MODE }));
      if (made !== null) await syncDirectoryAside(dirname(this.name));
    });
  }

  list(folder: string): Promise<StoredFile[]> {
    return attempt(this, 'read', async () => {
      await stat(this.name);
      return this.#walk(folder);
    });
  }

  read(path: string): Promise<Buffer | null> {
    return attempt(this, 'read', () => unless('ENOENT', readFile(this.localPath(path))));
  }

  write(path: string, content: Buffer): Promise<void> {
    return attempt(this, 'written', async () => {
      const temporary = this.localPath(`${TEMPORARY_FOLDER}/${randomUUID()}`);
      try {
        await this.#inFolder(TEMPORARY_FOLDER, () => writeFile(temporary, content, { flush: true }));
        await this.#inFolder(dirname(path), () => rename(temporary, this.localPath(path)));
      } catch (error) {
        await rm(temporary, { force: true });
        throw error;
      }
      await syncDirectoryAside(this.localPath(dirname(path)));
    });
  }

  remove(paths: readonly string[]): Promise<void> {
    return attempt(this, 'written', async () => {
      for (const path of paths) await rm(this.localPath(path), { force: true });
      // This removes the folder of an expired day, and fails for every folder that still has files.
      for (const folder of new Set(paths.map(dirname)))
        await rmdir(this.localPath(folder)).catch(() => undefined);
    });
  }

  localPath(path: string): string {
    return join(this.name, path);
  }

  /** Runs `work`, and runs it again after creating the folder if that was missing. */
  async #inFolder(folder: string, work: () => Promise<void>): Promise<void> {
    if ((await unless('ENOENT', work())) !== null) return;
    let parent = this.name;
    for (const name of folder.split('/')) {
      await unless('EEXIST', mkdir(join(parent, name)));
      await syncDirectoryAside(parent);
      parent = join(parent, name);
    }
    await work();
  }

  /** An archiver may remove a file or folder at any moment, so a missing one is no error. */
  async #walk(folder: string): Promise<StoredFile[]> {
    const names = (await unless('ENOENT', readdir(this.localPath(folder)))) ?? [];
    const found = names.map(async (name) => {
      const path = `${folder}/${name}`;
      const about = await unless('ENOENT', stat(this.localPath(path)));
      if (about === null) return [];
      return about.isDirectory()
        ? this.#walk(path)
        : [{ path, bytes: about.size, modifiedWallMs: about.mtimeMs }];
    });
    return (await Promise.all(found)).flat();
  }
}

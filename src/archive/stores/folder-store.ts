/** An archive in a folder, which several processes may share. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { syncDirectoryAside } from '../../platform/disk-log/durable-names.ts';
import { clusterFolder } from '../format/paths.ts';
import { type ArchiveStore, attempt, newTemporaryPath, type StoredFile, TEMPORARY_FOLDER } from './store.ts';

/** These permissions are all that guards the messages, so other users get none. The archive's own folder may be open. */
const FOLDER_MODE = 0o750;
const FILE_MODE = 0o640;
const OTHERS_MAY_ENTER = 0o001;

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
      const made = await unless('EEXIST', mkdir(this.name, { mode: FOLDER_MODE }));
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
    return attempt(this, 'read', () => unless('ENOENT', readFile(this.#pathOf(path))));
  }

  write(path: string, content: Buffer): Promise<void> {
    return attempt(this, 'written', async () => {
      const temporary = this.#pathOf(newTemporaryPath());
      try {
        await this.#inFolder(TEMPORARY_FOLDER, () =>
          writeFile(temporary, content, { flush: true, mode: FILE_MODE }),
        );
        await this.#inFolder(dirname(path), () => rename(temporary, this.#pathOf(path)));
      } catch (error) {
        await rm(temporary, { force: true });
        throw error;
      }
      await syncDirectoryAside(this.#pathOf(dirname(path)));
    });
  }

  replace(path: string, content: Buffer): Promise<void> {
    return this.write(path, content);
  }

  remove(paths: readonly string[]): Promise<void> {
    return attempt(this, 'cleared of old files', async () => {
      for (const path of paths) await rm(this.#pathOf(path), { force: true });
      for (const folder of new Set(paths.map(dirname))) {
        // Without this, a power cut could bring back a file whose messages were erased.
        await unless('ENOENT', syncDirectoryAside(this.#pathOf(folder)));
        // This removes the folder of an expired day, and fails for every folder that still has files.
        if (folder !== TEMPORARY_FOLDER) await rmdir(this.#pathOf(folder)).catch(() => undefined);
      }
    });
  }

  readonly countOldVersions = (): Promise<number> => Promise.resolve(0);
  readonly removeOldVersions = (): Promise<number> => Promise.resolve(0);

  async checkRights(): Promise<readonly string[]> {
    const path = newTemporaryPath();
    await this.write(path, Buffer.alloc(0));
    await this.remove([path]);
    const open = await attempt(this, 'read', () => this.#foldersOpenToOthers());
    return open.map(
      (folder) =>
        `Other users of this machine may be able to read the messages in ${folder}. Run 'chmod -R o-rwx' on that folder.`,
    );
  }

  async neighboursWith(folder: string): Promise<readonly string[]> {
    const parent = dirname(this.name);
    const names = await readdir(parent).catch(() => []);
    const others = names.map((name) => join(parent, name)).filter((path) => path !== this.name);
    return others.filter((path) => existsSync(join(path, folder)));
  }

  /** DuckDB takes a backslash in a glob pattern for a separator, and nothing escapes it. */
  localPath(path: string): string | null {
    return this.name.includes('\\') ? null : this.#pathOf(path);
  }

  #pathOf(path: string): string {
    return join(this.name, path);
  }

  /** Release 0.5.0 has left the permissions of the clusters' folders to the umask, and so does a copy. */
  async #foldersOpenToOthers(): Promise<string[]> {
    const isOpen = async (folder: string): Promise<boolean> =>
      ((await stat(folder)).mode & OTHERS_MAY_ENTER) !== 0;
    if (!(await isOpen(this.name))) return [];
    const open: string[] = [];
    for (const name of await readdir(this.name))
      if (name.startsWith(clusterFolder('')) && (await isOpen(this.#pathOf(name))))
        open.push(this.#pathOf(name));
    return open;
  }

  /** Runs `work`, and runs it again after creating the folder if that was missing. */
  async #inFolder(folder: string, work: () => Promise<void>): Promise<void> {
    if ((await unless('ENOENT', work())) !== null) return;
    let parent = this.name;
    for (const name of folder.split('/')) {
      await unless('EEXIST', mkdir(join(parent, name), { mode: FOLDER_MODE }));
      await syncDirectoryAside(parent);
      parent = join(parent, name);
    }
    await work();
  }

  /** An archiver may remove a file or folder at any moment, so a missing one is no error. */
  async #walk(folder: string): Promise<StoredFile[]> {
    const names = (await unless('ENOENT', readdir(this.#pathOf(folder)))) ?? [];
    const found = names.map(async (name) => {
      const path = `${folder}/${name}`;
      const about = await unless('ENOENT', stat(this.#pathOf(path)));
      if (about === null) return [];
      return about.isDirectory()
        ? this.#walk(path)
        : [{ path, bytes: about.size, modifiedWallMs: about.mtimeMs }];
    });
    return (await Promise.all(found)).flat();
  }
}

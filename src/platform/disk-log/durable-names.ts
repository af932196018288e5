/**
 * Makes file names survive a power cut. Syncing a file preserves its content, but POSIX guarantees its name only once
 * the directory is synced, and a file without a name is lost. LevelDB starts a new write-ahead log every few megabytes,
 * and does not sync the directory for it.
 *
 * Like LevelDB, this assumes that changes of names in one directory persist in order, as on ext4, XFS, btrfs and ZFS.
 */
import { closeSync, fsyncSync, openSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';

/** The coarsest resolution of file systems' timestamps. Two changes within it may have the same mtime. */
const CLOCK_TICK_MS = 20;

export function syncDirectory(path: string): void {
  const directory = openSync(path, 'r');
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

/** Like `syncDirectory`, without blocking the event loop. */
export async function syncDirectoryAside(path: string): Promise<void> {
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Returns a function that syncs the directory if any name in it has changed. Otherwise it costs only a `stat`. */
export function nameKeeper(directory: string): () => Promise<void> {
  let settledMs: number | null = null;
  return async () => {
    const changedMs = statSync(directory).mtimeMs;
    if (changedMs === settledMs) return;
    const lookedMs = Date.now();
    await syncDirectoryAside(directory);
    if (Math.abs(lookedMs - changedMs) > CLOCK_TICK_MS) settledMs = changedMs;
  };
}

/** The brokers' disks. Each store is a file system of its own in memory, so that it can really be full. */
import { execFile, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { mountSmallDisk } from '../../../support/disk-fault.ts';
import type { Broker } from '../../rocketmq/broker.ts';
import { LOG_FILE_BYTES } from './layout.ts';

const run = promisify(execFile);

const DISK_MEGABYTES = 640;
const IDENTITY_FILE = 'brokerIdentity';
const EPOCH_FILE = 'epochFileCheckpoint';
const FILLER_FILE = 'filler';
const EXPIRED_DATE = new Date(0);
/** Each record of the commit log begins with its size. */
const SIZE_BYTES = 4;

const copyFolder = (from: string, to: string) => run('cp', ['-a', '--sparse=always', `${from}/.`, to]);

/** Whether a store has a message at or beyond the start of this file of the commit log. A broker creates its next file early. */
function hasLogFrom(storeDirectory: string, fileStart: number): boolean {
  const folder = join(storeDirectory, 'commitlog');
  const beginsWithRecord = (name: string): boolean =>
    readFileSync(join(folder, name)).subarray(0, SIZE_BYTES).some(Boolean);
  return (
    existsSync(folder) &&
    readdirSync(folder).some((name) => Number(name) >= fileStart && beginsWithRecord(name))
  );
}

export class Disks {
  readonly #mounted: string[] = [];
  /** When each broker's store was last copied. */
  readonly #copiedMs = new Map<Broker, number>();

  constructor() {
    // This has to precede the removal of the run's folder, which fails at a mount point.
    process.prependOnceListener('exit', () => this.unmount());
  }

  async mount(path: string): Promise<void> {
    mkdirSync(path);
    await mountSmallDisk(path, DISK_MEGABYTES);
    this.#mounted.push(path);
  }

  /** The brokers may still run. Their file systems then vanish when they end. */
  unmount(): void {
    for (const path of this.#mounted.splice(0)) spawnSync('umount', ['--lazy', path]);
  }

  /** Keeps the stores' files beside the logs. */
  async keep(): Promise<void> {
    // A running broker may delete a file during the copy.
    for (const path of this.#mounted) await copyFolder(path, `${path}-store`).catch(() => undefined);
  }

  /** The broker must be stopped or frozen. */
  async copy(broker: Broker, nowMs: number): Promise<void> {
    const copy = `${broker.storeDirectory}-older`;
    rmSync(copy, { recursive: true, force: true });
    await copyFolder(broker.storeDirectory, copy);
    this.#copiedMs.set(broker, nowMs);
  }

  /** Null if there is no copy. */
  copiedMs(broker: Broker): number | null {
    return this.#copiedMs.get(broker) ?? null;
  }

  async restoreCopy(broker: Broker): Promise<void> {
    this.empty(broker, { keepsIdentity: true });
    await copyFolder(`${broker.storeDirectory}-older`, broker.storeDirectory);
  }

  /** As after a power cut, in which a small file can outlive the end of the log. */
  async restoreCopyButEpochs(broker: Broker): Promise<void> {
    const epochFile = join(broker.storeDirectory, EPOCH_FILE);
    const epochs = existsSync(epochFile) ? readFileSync(epochFile) : null;
    await this.restoreCopy(broker);
    if (epochs !== null) writeFileSync(epochFile, epochs);
  }

  /** A broker without its identity registers with a new id. */
  empty(broker: Broker, { keepsIdentity }: { readonly keepsIdentity: boolean }): void {
    if (broker.isRunning()) throw new Error(`${broker.name} runs`);
    for (const name of readdirSync(broker.storeDirectory))
      if (name !== IDENTITY_FILE || !keepsIdentity)
        rmSync(join(broker.storeDirectory, name), { recursive: true });
    if (!keepsIdentity) this.#copiedMs.delete(broker);
  }

  /** Fills the disk up to this share, and returns the function that frees the space again. */
  async fill({ storeDirectory }: Broker, share: number): Promise<() => void> {
    const filler = join(storeDirectory, FILLER_FILE);
    const { blocks, bfree, bsize } = statfsSync(storeDirectory);
    const bytes = Math.round(Math.min(share, 0.98) * blocks - (blocks - bfree)) * bsize;
    await run('fallocate', ['--length', String(bytes), filler]);
    // The broker writes too, so only a write that fails shows that the last block is taken.
    if (share === 1) await run('sh', ['-c', 'cat /dev/zero >> "$0" || true', filler]);
    return () => rmSync(filler);
  }

  /**
   * Dates back the files of the commit log below the offset, which the broker then deletes by itself. A copy that
   * has only such files is forgotten, because a slave cannot continue a log that ends before its master's begins.
   */
  expire(broker: Broker, belowLogOffset: number): void {
    const folder = join(broker.storeDirectory, 'commitlog');
    for (const name of readdirSync(folder)) {
      if (Number(name) + LOG_FILE_BYTES > belowLogOffset) continue;
      try {
        utimesSync(join(folder, name), EXPIRED_DATE, EXPIRED_DATE);
      } catch (error) {
        // The broker may just have deleted the file.
        if (!String(error).includes('ENOENT')) throw error;
      }
    }
    if (this.#copiedMs.has(broker) && !hasLogFrom(`${broker.storeDirectory}-older`, belowLogOffset))
      this.#copiedMs.delete(broker);
  }
}

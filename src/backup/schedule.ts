/**
 * Periodic backups that a node takes by itself. A file's name holds the tier's id and the node's name, and a node
 * deletes only files that carry both of its own. So nodes may share a directory, and a new, empty tier never deletes
 * the backups from which it is to be restored.
 */

import { mkdir, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeApi } from '../core/node/node-api.ts';
import type { NodeFinding } from '../core/node/node-health.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { backupChunks, storeBackup, UNFINISHED } from './backup-file.ts';

const LOOK_INTERVAL_MS = 250;
const RETRY_MS = 60_000;
const TIER_ID_CHARACTERS = 8;
const STAMPED = /^\d{8}T\d{6}Z\.backup/;

type Schedule = { readonly directory: string; readonly intervalSeconds: number; readonly keep: number };

type SchedulePorts = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'status' | 'isCurrent'>;
  readonly release: string;
  readonly wallMs: () => number;
  /** Receives the time of the newest backup, even one from before the node started, or 0 if there is none. */
  readonly onNewest: (wallMs: number) => void;
  readonly logger: Record<'info' | 'error', (fields: object, message: string) => void>;
};

export class BackupSchedule {
  readonly #schedule: Schedule;
  readonly #ports: SchedulePorts;
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;
  #newestWallMs: number | null = null;
  /** Why the last attempt has failed; null if it has not. */
  #failure: string | null = null;

  constructor(schedule: Schedule, ports: SchedulePorts) {
    this.#schedule = schedule;
    this.#ports = ports;
    ports.onNewest(0);
    this.#running = this.#run();
  }

  /** Stops the schedule. Resolves once a backup in progress is written. */
  close(): Promise<void> {
    this.#closing.abort();
    return this.#running;
  }

  /** The alert about a failed backup. It lasts until a backup is written. */
  findings(): readonly NodeFinding[] {
    if (this.#failure === null) return [];
    const { node } = this.#ports.nodeApi.status();
    const newest = this.#newestWallMs
      ? `Its newest backup is of ${new Date(this.#newestWallMs).toISOString()}`
      : 'It knows of no earlier backup of this tier';
    const message = `${node} cannot write its scheduled backup into ${this.#schedule.directory}: ${this.#failure}. ${newest}. Repair that directory, and meanwhile run: pollux tier backup FILE`;
    return [{ node, name: 'backupFails', message }];
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    const { directory, intervalSeconds } = this.#schedule;
    while (!signal.aborted) {
      let pauseMs = LOOK_INTERVAL_MS;
      try {
        await this.#takeWhenDue();
      } catch (error) {
        this.#failure = messageOf(error);
        const message = `the backup into ${directory} failed: ${this.#failure}`;
        this.#ports.logger.error({ event: 'backup.failed' }, message);
        pauseMs = Math.min(RETRY_MS, intervalSeconds * 1_000);
      }
      await pause(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #takeWhenDue(): Promise<void> {
    const { nodeApi, release, onNewest, logger } = this.#ports;
    const { directory, intervalSeconds, keep } = this.#schedule;
    const { tierId } = nodeApi.state();
    if (tierId === null) return;
    const prefix = `pollux-${tierId.slice(0, TIER_ID_CHARACTERS)}-${nodeApi.status().node}-`;
    if (this.#newestWallMs === null) {
      const [newest] = await this.#tidiedFiles(prefix);
      this.#newestWallMs = newest === undefined ? 0 : (await stat(newest)).mtimeMs;
      onNewest(this.#newestWallMs);
    }
    const wallMs = this.#ports.wallMs();
    // Use the absolute difference, so that a clock that was set back does not suspend backups. A node that is cut off
    // from the majority skips the backup, because its state no longer changes.
    const isDue = this.#failure !== null || Math.abs(wallMs - this.#newestWallMs) >= intervalSeconds * 1_000;
    if (!isDue || !nodeApi.isCurrent()) return;
    const stamp = new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const path = join(directory, `${prefix}${stamp}.backup`);
    const earlier = (await this.#tidiedFiles(prefix)).filter((file) => file !== path);
    const stored = await storeBackup(path, backupChunks(nodeApi, { release, wallMs, stale: false }));
    if (!stored.ok) throw new Error(stored.refusal.message);
    this.#newestWallMs = wallMs;
    this.#failure = null;
    onNewest(wallMs);
    logger.info({ event: 'backup.written', path, bytes: stored.value.bytes }, 'a backup was written');
    // Delete files dated in the future first. Otherwise a wrong clock's files would displace every later
    // backup.
    earlier.sort((one, other) => Number(one > path) - Number(other > path));
    for (const file of earlier.slice(keep - 1))
      await rm(file, { force: true }).catch((error: unknown) =>
        logger.error({ event: 'backup.notDeleted' }, `an old backup was not deleted: ${messageOf(error)}`),
      );
  }

  /** Paths of this node's backups, newest first. Also deletes unfinished files that a killed process left. */
  async #tidiedFiles(prefix: string): Promise<readonly string[]> {
    const { directory } = this.#schedule;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const paths = (await readdir(directory))
      .filter((name) => name.startsWith(prefix) && STAMPED.test(name.slice(prefix.length)))
      .map((name) => join(directory, name));
    for (const path of paths) if (path.endsWith(UNFINISHED)) await rm(path, { force: true });
    return paths
      .filter((path) => path.endsWith('.backup'))
      .sort()
      .reverse();
  }
}

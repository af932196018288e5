/** Warns of a data directory that is running out of space. A node exits when it cannot write its log. */
import { statfs } from 'node:fs/promises';
import type { NodeFinding } from '../core/node/node-health.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import { LEAST_FREE_DISK_BYTES } from '../core/primitives/limits.ts';
import { sizeText } from '../core/primitives/size-text.ts';

const READ_EVERY_MS = 5_000;
/**
 * On a large disk, the alert's threshold is `share` of the disk's size, but at most `mostBytes`. Such a disk
 * is usually shared with other programs, which can fill it quickly.
 */
const OF_LARGE_DISK = { share: 0.05, mostBytes: 5 * LEAST_FREE_DISK_BYTES } as const;
/**
 * The alert clears only when the free space reaches the threshold times this factor, so that writing
 * snapshots does not make the alert flap.
 */
const CLEARING_FACTOR = 1.1;

type DiskSpace = { readonly freeBytes: number; readonly totalBytes: number };

/** Returns the free and total bytes of the directory's file system, or null if they cannot be read. */
export const diskSpaceOf = (directory: string): Promise<DiskSpace | null> =>
  statfs(directory).then(
    ({ bavail, blocks, bsize }) => ({ freeBytes: bavail * bsize, totalBytes: blocks * bsize }),
    () => null,
  );

/**
 * Returns the free space below which the alert is raised. It is at most half of the disk, so that a small
 * volume does not raise the alert while it is still empty.
 */
function wantedBytesOf({ totalBytes }: DiskSpace): number {
  const ofLargeDisk = Math.min(totalBytes * OF_LARGE_DISK.share, OF_LARGE_DISK.mostBytes);
  return Math.min(totalBytes / 2, Math.max(LEAST_FREE_DISK_BYTES, ofLargeDisk));
}

/**
 * Returns a function that gives the latest finding about the free space. That function never waits for the
 * disk, which may hang. It starts the next measurement in the background.
 */
export function watchDiskSpace(
  node: NodeName,
  directory: string,
  read = diskSpaceOf,
): (nowMs: number) => readonly NodeFinding[] {
  let findings: readonly NodeFinding[] = [];
  let dueMs = -Infinity;
  const judge = (space: DiskSpace): readonly NodeFinding[] => {
    const clearingBytes = Math.round(wantedBytesOf(space) * CLEARING_FACTOR);
    if (space.freeBytes >= (findings.length > 0 ? clearingBytes : wantedBytesOf(space))) return [];
    const message = `Node ${node} has ${sizeText(space.freeBytes)} of ${sizeText(space.totalBytes)} free on the disk of ${directory}, and exits when that is full. Enlarge the disk, or delete files outside that directory, until ${sizeText(clearingBytes)} are free`;
    return [{ node, name: 'nodeDiskLow', message }];
  };
  return (nowMs) => {
    if (nowMs < dueMs) return findings;
    dueMs = Infinity;
    void read(directory).then((space) => {
      if (space !== null) findings = judge(space);
      dueMs = nowMs + READ_EVERY_MS;
    });
    return findings;
  };
}

/**
 * Takes checkpoints of running servers, and compares a restarted server's disk with one. A snapshot records its place
 * in the replication stream. An append-only file does not, but between two rewrites it only grows, and by the same
 * bytes on every server.
 */
import type { AppendOnlyFile, ServerReport } from '../detection/evidence.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { ByteRange, Checkpoint, SeenFile } from '../state/groups/restart-state.ts';
import type { ServerRead } from './coverage.ts';

/**
 * Each server writes a `SELECT` of its own into its append-only file after a start or a rewrite. So files with the same
 * writes may differ by this many bytes.
 */
export const SELECT_BYTES = 24;
/**
 * The largest base size of an append-only file that counts as empty. A server that began without a file shows a base of
 * 0 bytes, and about 90 after its restart.
 */
export const EMPTY_BASE_BYTES = 128;

export const seenFileOf = (
  checkpoint: Checkpoint | undefined,
  { replica }: ServerRead,
): SeenFile | undefined => checkpoint?.files.find((file) => file.replica === replica);

/**
 * The range of base sizes (`aof_base_size`) that the append-only file may show after a restart. A running server counts
 * the writes that arrived during a rewrite as part of the base, but a restarted one does not. If the rewrite was not
 * observed, those writes are assumed to be at most half of the base.
 */
function baseOf(before: SeenFile | undefined, { baseBytes }: AppendOnlyFile, offset: bigint): ByteRange {
  if (before?.base.most === baseBytes) return before.base;
  const wasWatched = before !== undefined && offset >= before.offsetBeforeRewrite;
  const meanwhile = wasWatched ? Number(offset - before.offsetBeforeRewrite) : Math.floor(baseBytes / 2);
  return { least: Math.max(0, baseBytes - meanwhile), most: baseBytes };
}

/**
 * By how many bytes this server's file is longer than the master's for the same data. The two are rarely probed at the
 * same offset, and any part of the difference may be pings, which add nothing to a file. So one probe gives a range,
 * and further probes narrow it.
 */
function surplusOf(
  known: ByteRange | null,
  file: AppendOnlyFile,
  offset: bigint,
  master: ServerReport,
): ByteRange | null {
  const masterFile = master.disk?.appendOnlyFile ?? null;
  if (masterFile === null) return null;
  const lagBytes = Number(master.offset - offset);
  const least = file.bytes - masterFile.bytes + Math.min(0, lagBytes);
  const most = least + Math.abs(lagBytes);
  if (!Number.isSafeInteger(least) || !Number.isSafeInteger(most)) return null;
  if (known === null || known.least > most || known.most < least) return { least, most };
  return { least: Math.max(least, known.least), most: Math.min(most, known.most) };
}

function seeFile(
  before: SeenFile | undefined,
  { replica, report }: ServerRead,
  master: ServerRead,
): SeenFile[] {
  const file = report.disk?.appendOnlyFile ?? null;
  if (file === null) return [];
  const base = baseOf(before, file, report.offset);
  const known = base === before?.base ? before.surplus : null;
  // After a full resync a slave's file still has the former data, until its rewrite is over.
  const isComparable = !file.isRewriting || replica === master.replica;
  return [
    {
      replica,
      bytes: file.bytes,
      base,
      offsetBeforeRewrite: file.isRewriting ? (before?.offsetBeforeRewrite ?? 0n) : report.offset,
      surplus: isComparable ? surplusOf(known, file, report.offset, master.report) : known,
    },
  ];
}

function seeFiles(
  before: Checkpoint | undefined,
  isSameEpoch: boolean,
  master: ServerRead,
  reads: readonly ServerRead[],
): SeenFile[] {
  const isSameMasterFile =
    isSameEpoch && seenFileOf(before, master)?.base.most === master.report.disk?.appendOnlyFile?.baseBytes;
  const known = (before?.files ?? []).map((file) => (isSameMasterFile ? file : { ...file, surplus: null }));
  const onStream = reads.filter(
    ({ report }) =>
      report.lineage === master.report.lineage && !report.loading && report.follows?.syncing !== true,
  );
  const away = known.filter((file) => !onStream.some(({ replica }) => replica === file.replica));
  const seen = onStream.flatMap((read) =>
    seeFile(
      known.find(({ replica }) => replica === read.replica),
      read,
      master,
    ),
  );
  // Bound the list, because some of the absent servers may have been removed from the group.
  return [...seen, ...away].slice(0, LIMITS.replicasPerGroup);
}

/**
 * The checkpoint after one more round of reports. Undefined if the master is not among them, or reports nothing about
 * its disk.
 */
export function nextCheckpoint(
  before: Checkpoint | undefined,
  epochRecord: Pick<Checkpoint, 'epoch' | 'syncSetVersion' | 'master'>,
  reads: readonly ServerRead[],
): Checkpoint | undefined {
  const master = reads.find(({ replica }) => replica === epochRecord.master);
  if (master === undefined) return undefined;
  const { disk, epoch, mayNotTruncate } = master.report;
  // A broker of heartbeat protocol 2 reports only what is on its disk, so its offset is all that a checkpoint needs.
  if (disk === undefined && (epoch === null || mayNotTruncate === true)) return undefined;
  const { keys = 0, unsavedChanges = 0, appendOnlyFile } = disk ?? {};
  const isSameEpoch = before?.epoch === epochRecord.epoch;
  // Reports that other nodes pass on may be older than the last one.
  if (isSameEpoch && master.report.offset < before.offset) return before;
  const isUnchanged =
    isSameEpoch &&
    disk !== undefined &&
    keys === before.keys &&
    (unsavedChanges === 0 || unsavedChanges === before.unsavedChanges) &&
    appendOnlyFile?.bytes === seenFileOf(before, master)?.bytes;
  const { lineage, offset } = isUnchanged ? before : master.report;
  return {
    ...epochRecord,
    lineage,
    offset,
    keys,
    unsavedChanges,
    files: seeFiles(before, isSameEpoch, master, reads),
  };
}

/**
 * Bytes that the server's append-only file has gained since the checkpoint; negative if it has shrunk. Null if it is
 * not the file that the checkpoint saw.
 */
export function fileGrowth(checkpoint: Checkpoint | undefined, read: ServerRead): number | null {
  const seen = seenFileOf(checkpoint, read);
  const file = read.report.disk?.appendOnlyFile ?? null;
  if (seen === undefined || file === null) return null;
  const { bytes, baseBytes } = file;
  if (seen.base.most === 0) return baseBytes <= EMPTY_BASE_BYTES ? bytes - baseBytes - seen.bytes : null;
  return baseBytes >= seen.base.least - SELECT_BYTES && baseBytes <= seen.base.most
    ? bytes - seen.bytes
    : null;
}

/**
 * How long the master's append-only file was when the master held the data that this server holds now; null if unknown.
 */
export function filePosition(checkpoint: Checkpoint | undefined, read: ServerRead): ByteRange | null {
  const seen = seenFileOf(checkpoint, read);
  const growth = fileGrowth(checkpoint, read);
  if (seen === undefined || seen.surplus === null || growth === null) return null;
  return { least: seen.bytes + growth - seen.surplus.most, most: seen.bytes + growth - seen.surplus.least };
}

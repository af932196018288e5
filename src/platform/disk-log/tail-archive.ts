/**
 * Archives the unreplicated writes of old masters ("tails") in `tails/` of the data directory: the bytes in one file,
 * and their description in another. Both are synced before they are renamed, the description last, so that a listed
 * archive is complete. The oldest are deleted when there are too many, or they take too much space.
 *
 * Raft runs on the same thread, and its log is on the same disk. So a large tail is written alone, in small pieces.
 * Small tails are written in batches that share the sync of the directory: an IDC returns with hundreds of old masters
 * at once, and the fence of each waits for its tail.
 */
import { createHash } from 'node:crypto';
import { mkdir, open, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { TailNote, TailPort } from '../../core/node/ports.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import { syncDirectoryAside } from './durable-names.ts';

export type TailArchive = TailPort & {
  /** The content of one of this node's archive files, or null if there is no such file. */
  read(file: string): Promise<Buffer | null>;
};

type Bounds = { readonly tails: number; readonly bytes: number };

const PIECE_BYTES = 1024 * 1024;
/** The longest file name without its extension. File systems allow 255 bytes, extensions included. */
const STEM_CHARACTERS = 200;

/** Writes a file atomically and durably, and returns the content's SHA-256. */
async function writeSynced(path: string, content: Uint8Array): Promise<string> {
  const unfinished = `${path}.new`;
  const hash = createHash('sha256');
  const file = await open(unfinished, 'w', 0o600);
  try {
    for (let at = 0; at < content.length; at += PIECE_BYTES) {
      const piece = content.subarray(at, at + PIECE_BYTES);
      hash.update(piece);
      await file.writeFile(piece);
    }
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(unfinished, path);
  return hash.digest('hex');
}

/** The result of a file operation, or null if the file does not exist. */
async function unlessMissing<Value>(asked: Promise<Value>): Promise<Value | null> {
  try {
    return await asked;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return null;
    throw error;
  }
}

/** Escapes characters that are unsafe in a file name. That is unambiguous, because no name contains a comma or a tilde. */
const inFileName = (text: string): string =>
  text.replaceAll(/[^A-Za-z0-9._-]/g, (character) => `,${character.charCodeAt(0).toString(16)}`);

/**
 * A file name that is unique to these archived writes, made of group, epoch and server. If it is too long, its end is
 * replaced by a hash.
 */
function stemOf({ group, epoch, replica }: TailNote): string {
  const stem = [...group.split('/'), String(epoch), replica].map(inFileName).join('~');
  if (stem.length <= STEM_CHARACTERS) return stem;
  const rest = createHash('sha256').update(stem).digest('hex').slice(0, 32);
  return `${stem.slice(0, STEM_CHARACTERS - 33)}~${rest}`;
}

const describe = (note: TailNote, sha256: string, keptWallMs: number): string =>
  `${JSON.stringify(
    { ...note, cut: String(note.cut), offset: String(note.offset), sha256, kept: new Date(keptWallMs) },
    null,
    2,
  )}\n`;

/** The size of each archive file by its name, oldest first. */
type Sizes = Map<string, number>;

/** Reads the sizes in slices, to leave room for the Raft log in the thread pool. */
async function readSizes(directory: string): Promise<Sizes> {
  const files: { name: string; size: number; mtimeMs: number }[] = [];
  const names = (await readdir(directory)).filter((name) => name.endsWith('.resp'));
  const readSize = async (name: string): Promise<void> => {
    const file = await unlessMissing(stat(join(directory, name)));
    if (file !== null) files.push({ name, size: file.size, mtimeMs: file.mtimeMs });
  };
  while (names.length > 0) await Promise.all(names.splice(0, LIMITS.tailsWrittenAtOnce).map(readSize));
  files.sort((one, other) => one.mtimeMs - other.mtimeMs || (one.name < other.name ? -1 : 1));
  return new Map(files.map(({ name, size }) => [name, size]));
}

/**
 * Deletes the oldest files until the archive is within its bounds. The `newest` files stay in any case. A file that
 * cannot be deleted is left behind until the node restarts, because that is no reason to give up newer tails.
 */
async function evict(directory: string, sizes: Sizes, bounds: Bounds, newest: number): Promise<void> {
  let bytes = sum([...sizes.values()]);
  const oldest: string[] = [];
  for (const [name, size] of sizes) {
    if (sizes.size <= newest || (sizes.size <= bounds.tails && bytes <= bounds.bytes)) break;
    oldest.push(name);
    sizes.delete(name);
    bytes -= size;
  }
  await Promise.allSettled(
    oldest.map(async (name) => {
      await rm(join(directory, name.replace(/\.resp$/, '.json')), { force: true });
      await rm(join(directory, name), { force: true });
    }),
  );
}

type Waiting = {
  readonly stem: string;
  readonly note: TailNote;
  readonly bytes: Uint8Array;
  /** Receives the SHA-256 of the bytes, once they are durable. */
  readonly resolve: (sha256: string) => void;
  readonly reject: (error: unknown) => void;
};

/** Removes the next batch from the queue. Two attempts at one tail have the same file, so they never share a batch. */
function takeBatch(queue: Waiting[]): Waiting[] {
  const stems = new Set<string>();
  let batchBytes = 0;
  for (const { stem, bytes } of queue) {
    batchBytes += bytes.length;
    const isFull = stems.size === LIMITS.tailsWrittenAtOnce || batchBytes > PIECE_BYTES;
    if (stems.has(stem) || (stems.size > 0 && isFull)) break;
    stems.add(stem);
  }
  return queue.splice(0, stems.size);
}

export function openTailArchive(
  options: { readonly dataDirectory: string; readonly node: NodeName; readonly bounds?: Bounds },
  nowWallMs: () => number,
): TailArchive {
  const directory = join(options.dataDirectory, 'tails');
  const bounds = options.bounds ?? { tails: LIMITS.tailsKept, bytes: LIMITS.tailBytesKept };
  const queue: Waiting[] = [];
  let isWriting = false;
  /** Undefined until the folder is listed. A failed write may leave a file behind, so the folder is then listed again. */
  let knownSizes: Sizes | undefined;

  /** A failure rejects only this tail, so that the others of its batch are still saved. */
  const writeFiles = async (tail: Waiting) => {
    const path = join(directory, tail.stem);
    try {
      const sha256 = await writeSynced(`${path}.resp`, tail.bytes);
      await writeSynced(`${path}.json`, Buffer.from(describe(tail.note, sha256, nowWallMs())));
      return [{ ...tail, sha256 }];
    } catch (error) {
      knownSizes = undefined;
      tail.reject(error);
      return [];
    }
  };

  const writeBatch = async (batch: readonly Waiting[]): Promise<void> => {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    knownSizes ??= await readSizes(directory);
    const sizes = knownSizes;
    const written = (await Promise.all(batch.map(writeFiles))).flat();
    await syncDirectoryAside(directory);
    await syncDirectoryAside(options.dataDirectory);
    for (const { stem, bytes } of written) {
      sizes.delete(`${stem}.resp`);
      sizes.set(`${stem}.resp`, bytes.length);
    }
    await evict(directory, sizes, bounds, Math.max(1, written.length));
    for (const { resolve, sha256 } of written) resolve(sha256);
  };

  const writeQueue = async (): Promise<void> => {
    isWriting = true;
    while (queue.length > 0) {
      const batch = takeBatch(queue);
      await writeBatch(batch).catch((error: unknown) => {
        knownSizes = undefined;
        for (const { reject } of batch) reject(error);
      });
    }
    isWriting = false;
  };

  return {
    keep: async (note, bytes) => {
      // If the waiting tails already fill the archive, saving a further one would delete one of them.
      const waitingBytes = sum(queue.map((tail) => tail.bytes.length));
      if (queue.length >= bounds.tails || (queue.length > 0 && waitingBytes + bytes.length > bounds.bytes))
        throw new Error(`${queue.length} tails of old masters wait to be written`);
      const stem = stemOf(note);
      const sha256 = await new Promise<string>((resolve, reject) => {
        queue.push({ stem, note, bytes, resolve, reject });
        if (!isWriting) void writeQueue();
      });
      return { node: options.node, file: `tails/${stem}.resp`, sha256 };
    },
    read: async (file) => {
      const name = /^tails\/([A-Za-z0-9._,~-]+\.resp)$/.exec(file)?.[1];
      return name === undefined ? null : unlessMissing(readFile(join(directory, name)));
    },
  };
}

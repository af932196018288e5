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

/** Lists the archive files, oldest first. */
async function listFiles(directory: string) {
  const names = (await readdir(directory)).filter((name) => name.endsWith('.resp'));
  const found = await Promise.all(names.map((name) => unlessMissing(stat(join(directory, name)))));
  return names
    .flatMap((name, at) => {
      const file = found[at] ?? null;
      return file === null ? [] : [{ name, size: file.size, mtimeMs: file.mtimeMs }];
    })
    .sort((one, other) => one.mtimeMs - other.mtimeMs || (one.name < other.name ? -1 : 1));
}

/** Deletes the oldest files until the archive is within its bounds. The files in `newest` stay in any case. */
async function evict(directory: string, bounds: Bounds, newest: ReadonlySet<string>): Promise<void> {
  const files = await listFiles(directory);
  let bytes = sum(files.map(({ size }) => size));
  let count = files.length;
  const oldest: string[] = [];
  for (const { name, size } of files) {
    if (newest.has(name) || (count <= bounds.tails && bytes <= bounds.bytes)) continue;
    oldest.push(name);
    count -= 1;
    bytes -= size;
  }
  await Promise.all(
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

  /** A failure rejects only this tail, so that the others of its batch are still saved. */
  const writeFiles = async (tail: Waiting) => {
    const path = join(directory, tail.stem);
    try {
      const sha256 = await writeSynced(`${path}.resp`, tail.bytes);
      await writeSynced(`${path}.json`, Buffer.from(describe(tail.note, sha256, nowWallMs())));
      return [{ ...tail, sha256 }];
    } catch (error) {
      tail.reject(error);
      return [];
    }
  };

  const writeBatch = async (batch: readonly Waiting[]): Promise<void> => {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const written = (await Promise.all(batch.map(writeFiles))).flat();
    await syncDirectoryAside(directory);
    await syncDirectoryAside(options.dataDirectory);
    await evict(directory, bounds, new Set(written.map(({ stem }) => `${stem}.resp`)));
    for (const { resolve, sha256 } of written) resolve(sha256);
  };

  const writeQueue = async (): Promise<void> => {
    isWriting = true;
    while (queue.length > 0) {
      const batch = takeBatch(queue);
      await writeBatch(batch).catch((error: unknown) => {
        for (const { reject } of batch) reject(error);
      });
    }
    isWriting = false;
  };

  return {
    keep: async (note, bytes) => {
      // Tails that exceed the archive's bounds together would only evict one another.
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

/**
 * A backup is four lines: the name of the format, a header in JSON, the replicated state in the format of a Raft
 * snapshot, and the SHA-256 of the first three. It is made and stored as a stream. Only the command line reads one as a
 * whole.
 */

import { createHash, randomBytes } from 'node:crypto';
import { open, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { z } from 'zod';
import type { NodeApi } from '../core/node/node-api.ts';
import { must } from '../core/primitives/assert.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { restoreSnapshot, snapshotSlices } from '../core/state/snapshot.ts';
import type { MutableMetadata } from '../core/state/state.ts';
import { countSchema, nodeNameSchema, opaqueSchema } from '../core/state/state-parts.ts';
import { syncDirectoryAside } from '../platform/disk-log/durable-names.ts';

const NAME = 'pollux backup ';
const FIRST_LINE = `${NAME}1\n`;
const lastLine = (sha256: string): string => `sha256 ${sha256}\n`;
const LAST_LINE_BYTES = lastLine('0'.repeat(64)).length;
/** The format line and the header always fit into this many bytes. */
const HEAD_BYTES = 4_096;
/** The suffix of a backup file that is still being written. */
export const UNFINISHED = '.unfinished';

const headerSchema = z.object({
  tierId: opaqueSchema,
  node: nodeNameSchema,
  release: opaqueSchema,
  takenAt: z.iso.datetime(),
  index: countSchema,
  /** True if the node could not confirm with a majority that its state was up to date. */
  stale: z.boolean(),
});
export type BackupHeader = z.infer<typeof headerSchema>;
export type Backup = { readonly header: BackupHeader; readonly state: MutableMetadata };
export type StoredBackup = BackupHeader & { readonly bytes: number };

type Taking = { readonly release: string; readonly wallMs: number; readonly stale: boolean };

/** Streams a backup of the state. It yields to the event loop after each slice of the snapshot. */
export async function* backupChunks(
  nodeApi: Pick<NodeApi, 'state' | 'status'>,
  { release, wallMs, stale }: Taking,
): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  const state = nodeApi.state();
  const header: BackupHeader = {
    tierId: must(state.tierId, 'only a founded tier is backed up'),
    node: nodeApi.status().node,
    release,
    takenAt: new Date(wallMs).toISOString(),
    index: state.appliedIndex,
    stale,
  };
  // Emit the header together with the first slice, so that both describe the same state.
  const head: Uint8Array[] = [Buffer.from(`${FIRST_LINE}${JSON.stringify(header)}\n`)];
  for (const slice of snapshotSlices(state)) {
    for (const chunk of [...head.splice(0), slice]) {
      hash.update(chunk);
      yield chunk;
    }
    await nextTurn();
  }
  yield Buffer.from(`\n${lastLine(hash.update('\n').digest('hex'))}`);
}

const unusable = (why: string): ReturnType<typeof refused> => refused('invalidRequest', why);

function whyNoBackup(head: string): string {
  if (head === '') return 'it is empty';
  return new RegExp(`^${NAME}\\d+\n`).test(head)
    ? 'it has the format of a later release; restore it with that release'
    : 'it is no backup of pollux; use the file that `pollux tier backup FILE` made, byte for byte, and not compressed or saved as text';
}

/** Checks a backup chunk by chunk, and keeps only its first and last bytes in memory. */
class Verifier {
  readonly #hash = createHash('sha256');
  #head: Buffer = Buffer.alloc(0);
  #tail: Buffer = Buffer.alloc(0);
  #bytes = 0;

  add(chunk: Uint8Array): void {
    this.#bytes += chunk.length;
    if (this.#bytes > LIMITS.snapshotBytes) throw new Error('it is larger than any backup');
    this.#head = Buffer.concat([this.#head, chunk.subarray(0, HEAD_BYTES - this.#head.length)]);
    const unhashed = Buffer.concat([this.#tail, chunk]);
    this.#hash.update(unhashed.subarray(0, -LAST_LINE_BYTES));
    this.#tail = unhashed.subarray(-LAST_LINE_BYTES);
  }

  /** Throws an error that names what is wrong. */
  finish(): StoredBackup {
    const head = this.#head.toString();
    if (!head.startsWith(FIRST_LINE)) throw new Error(whyNoBackup(head));
    const tail = this.#tail.toString();
    if (!/^sha256 [0-9a-f]{64}\n$/.test(tail))
      throw new Error('it does not end with its checksum: it was cut short, or something was appended');
    if (tail !== lastLine(this.#hash.digest('hex')))
      throw new Error('its checksum does not match: it was damaged or edited; take another copy');
    return { ...headerSchema.parse(JSON.parse(head.split('\n')[1] ?? '')), bytes: this.#bytes };
  }

  async *passing(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.add(chunk);
      yield chunk;
    }
  }
}

/** Only a backup may be overwritten, so that a mistyped name cannot destroy another file. */
async function mayReplace(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => null);
  if (found === null) return true;
  if (!found.isFile()) return false;
  const file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(NAME.length)).finally(() => file.close());
  return bytesRead === 0 || buffer.toString() === NAME;
}

/**
 * Writes a backup to a temporary file, and renames that to `path` once it is complete, verified and on disk. Only the
 * file's owner may read it.
 */
export async function storeBackup(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
): Promise<Result<StoredBackup>> {
  const unfinished = `${path}.${randomBytes(4).toString('hex')}${UNFINISHED}`;
  try {
    if (!(await mayReplace(path))) return unusable('it exists, and is no backup; name a new file');
    const verifier = new Verifier();
    await writeFile(unfinished, verifier.passing(chunks), { mode: 0o600, flag: 'wx', flush: true });
    const stored = verifier.finish();
    await rename(unfinished, path);
    await syncDirectoryAside(dirname(path));
    return accepted(stored);
  } catch (error) {
    await rm(unfinished, { force: true }).catch(() => undefined);
    return unusable(messageOf(error).replaceAll(unfinished, path));
  }
}

/** Loads the whole state and blocks while parsing it, so a running node must never call this. */
export async function parseBackup(chunks: AsyncIterable<Uint8Array>): Promise<Result<Backup>> {
  try {
    const verifier = new Verifier();
    const parts: Uint8Array[] = [];
    for await (const chunk of verifier.passing(chunks)) parts.push(chunk);
    const header = verifier.finish();
    const bytes = Buffer.concat(parts.splice(0));
    const snapshot = bytes.subarray(bytes.indexOf('\n', FIRST_LINE.length) + 1, -LAST_LINE_BYTES - 1);
    return accepted({ header, state: restoreSnapshot(snapshot) });
  } catch (error) {
    return unusable(messageOf(error));
  }
}

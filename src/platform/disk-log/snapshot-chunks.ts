/**
 * Writes snapshots to the disk log in chunks. A single batch with a large snapshot would block the event loop while it
 * is copied, and the disk for longer than an election timeout. So the chunks are written ahead of the batch, each in
 * its own synced write. Their keys contain their snapshot's index, so they leave the current snapshot intact, and mean
 * nothing until a batch names that index.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { RaftSnapshot } from '../../core/raft/types.ts';
import { chunkKey, encodeChunk, encodeSnapshotRecord, type KeyValue } from './records.ts';

type Batch = { put(key: Buffer, value: Buffer): unknown; del(key: Buffer): unknown };

/** The chunks of one snapshot that are on disk, or queued for it. */
type Written = { readonly index: number; chunks: number };

const countChunks = (data: Uint8Array): number => Math.ceil(data.length / LIMITS.snapshotRecordBytes);

function* chunksOf(index: number, data: Uint8Array, first: number): Iterable<KeyValue> {
  for (let chunk = first; chunk < countChunks(data); chunk += 1) {
    const from = chunk * LIMITS.snapshotRecordBytes;
    yield encodeChunk(index, chunk, data.subarray(from, from + LIMITS.snapshotRecordBytes));
  }
}

export class SnapshotChunks {
  #presentIndex: number;
  /**
   * The chunk counts of the current snapshot, and of those written ahead (staged) since. The loop stages at most one.
   */
  #written: Written[];
  #staged: { readonly data: Uint8Array; readonly written: Written } | null = null;

  constructor(index: number, chunks: number) {
    this.#presentIndex = index;
    this.#written = [{ index, chunks }];
  }

  /** Writes a snapshot's chunks ahead of the batch that makes it current. `write` queues one record for the disk. */
  async stage(index: number, data: Uint8Array, write: (record: KeyValue) => Promise<void>): Promise<void> {
    if (index <= this.#presentIndex) return;
    const staged = { data, written: { index, chunks: 0 } };
    this.#staged = staged;
    this.#written.push(staged.written);
    for (const record of chunksOf(index, data, 0)) {
      if (this.#staged !== staged) return;
      const startedMs = performance.now();
      staged.written.chunks += 1;
      await write(record);
      // LevelDB stops all writes when its compaction falls behind, so pause to leave it half of the disk's time.
      await sleep(performance.now() - startedMs);
    }
  }

  stopStaging(): void {
    this.#staged = null;
  }

  /**
   * Adds the records to `batch` that make this snapshot the current one. Returns the chunks that must be written before
   * the batch.
   */
  replace(batch: Batch, { index, term, data }: RaftSnapshot): Iterable<KeyValue> {
    const chunks = countChunks(data);
    for (const former of this.#written) {
      const overwritten = former.index === index ? chunks : 0;
      for (let chunk = overwritten; chunk < former.chunks; chunk += 1)
        batch.del(chunkKey(former.index, chunk));
    }
    const record = encodeSnapshotRecord({ index, term, bytes: data.length, chunks });
    batch.put(record.key, record.value);
    const staged = this.#staged?.data === data ? this.#staged.written : null;
    const missing = chunksOf(index, data, staged?.index === index ? staged.chunks : 0);
    // Chunks with the current snapshot's index must go into the batch. Written ahead, they would overwrite that snapshot
    // too early.
    const goAhead = chunks > 1 && index !== this.#presentIndex;
    this.#presentIndex = index;
    this.#written = [{ index, chunks }];
    this.#staged = null;
    if (goAhead) return missing;
    for (const { key, value } of missing) batch.put(key, value);
    return [];
  }
}

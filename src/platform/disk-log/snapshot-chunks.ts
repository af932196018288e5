/**
 * The chunks of snapshots in the disk log. One batch with a large snapshot would hold the loop while it is copied, and the disk
 * for longer than an election timeout. So the chunks go ahead, each in a synced write of its own. Their keys have the index of
 * their snapshot, so they do not touch the present one, and mean nothing until a batch names that index.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { RaftSnapshot } from '../../core/raft/types.ts';
import { chunkKey, encodeChunk, encodeSnapshotRecord, type KeyValue } from './records.ts';

type Batch = { put(key: Buffer, value: Buffer): unknown; del(key: Buffer): unknown };

/** The chunks of one snapshot that the disk holds, or that wait for it. */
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
  /** The present snapshot and those staged since; the loop stages one at most. */
  #written: Written[];
  #staged: { readonly data: Uint8Array; readonly written: Written } | null = null;

  constructor(index: number, chunks: number) {
    this.#presentIndex = index;
    this.#written = [{ index, chunks }];
  }

  /** `write` puts one record into the queue of the disk. */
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
      // LevelDB stops all writes when its compaction falls behind, so half of the disk's time is left to it.
      await sleep(performance.now() - startedMs);
    }
  }

  stopStaging(): void {
    this.#staged = null;
  }

  /** Lets `batch` make this snapshot the present one. Returns the chunks that have to be on disk before the batch. */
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
    // Chunks of the present index would overwrite the present snapshot before the batch is there.
    const goAhead = chunks > 1 && index !== this.#presentIndex;
    this.#presentIndex = index;
    this.#written = [{ index, chunks }];
    this.#staged = null;
    if (goAhead) return missing;
    for (const { key, value } of missing) batch.put(key, value);
    return [];
  }
}

/**
 * Assembles a leader's snapshot from its chunks, in order (paper §7). A chunk of a different snapshot restarts the
 * assembly.
 */
import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftMessage, RaftSnapshot, SnapshotMeta } from './types.ts';

type Chunk = Extract<RaftMessage, { type: 'snapshotChunk' }>;

type Partial = {
  readonly from: NodeName;
  readonly leaderTerm: number;
  readonly meta: SnapshotMeta;
  readonly totalBytes: number;
  /**
   * Allocated once and filled chunk by chunk. Joining all chunks at the end would block the event loop and double the
   * memory.
   */
  readonly data: Uint8Array;
  receivedBytes: number;
};

export class SnapshotAssembly {
  readonly #largestBytes: number;
  #partial: Partial | null = null;

  constructor(largestBytes: number) {
    this.#largestBytes = largestBytes;
  }

  /**
   * Adds a chunk if it is the next one. Returns the number of bytes received so far, and the snapshot once it is
   * complete. Returns null for a chunk whose sizes are too large or inconsistent; it gets no reply.
   */
  take(
    from: NodeName,
    chunk: Chunk,
  ): { readonly receivedBytes: number; readonly snapshot: RaftSnapshot | null } | null {
    if (chunk.totalBytes > this.#largestBytes) return null;
    if (chunk.offset + chunk.data.byteLength > chunk.totalBytes) return null;
    const partial = this.#partialFor(from, chunk);
    if (chunk.offset === partial.receivedBytes) {
      partial.data.set(chunk.data, partial.receivedBytes);
      partial.receivedBytes += chunk.data.byteLength;
    }
    const { receivedBytes, totalBytes, meta } = partial;
    if (receivedBytes < totalBytes) return { receivedBytes, snapshot: null };
    this.#partial = null;
    return { receivedBytes, snapshot: { index: meta.index, term: meta.term, data: partial.data } };
  }

  drop(): void {
    this.#partial = null;
  }

  /**
   * The partial snapshot that this chunk belongs to, or a new one. Chunks from two leaders are never mixed, because
   * each may encode the same state differently.
   */
  #partialFor(from: NodeName, chunk: Chunk): Partial {
    const held = this.#partial;
    if (
      held !== null &&
      held.from === from &&
      held.leaderTerm === chunk.term &&
      held.meta.index === chunk.snapshot.index &&
      held.meta.term === chunk.snapshot.term &&
      held.totalBytes === chunk.totalBytes
    )
      return held;
    const fresh: Partial = {
      from,
      leaderTerm: chunk.term,
      meta: chunk.snapshot,
      totalBytes: chunk.totalBytes,
      data: new Uint8Array(chunk.totalBytes),
      receivedBytes: 0,
    };
    this.#partial = fresh;
    return fresh;
  }
}

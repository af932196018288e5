/** Puts a leader's snapshot together from its chunks, in order; one at a time, the newest wins. */
import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftMessage, RaftSnapshot, SnapshotMeta } from './types.ts';

type Chunk = Extract<RaftMessage, { type: 'snapshotChunk' }>;

type Partial = {
  readonly from: NodeName;
  readonly leaderTerm: number;
  readonly meta: SnapshotMeta;
  readonly totalBytes: number;
  /** Filled chunk by chunk: joining all of them at the end would hold the loop, and take twice the memory. */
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
   * Takes a chunk if it is the next one. Returns how many bytes are held, and the snapshot once that is all; null
   * for a snapshot that is too large or contradicts itself, which is not answered.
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

  /** Bytes of two leaders are never mixed: the same state may be encoded differently by each. */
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

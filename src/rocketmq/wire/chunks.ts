/** A long body in the buffers in which it arrived. Joining a megabyte costs more than reading what is new in it. */
import { crc32 } from 'node:zlib';

const EMPTY = Buffer.alloc(0);

export class Chunks {
  readonly length: number;
  readonly #buffers: Buffer[];
  /** Where each buffer begins in the body. */
  readonly #starts: number[] = [];

  /** Takes the array over. */
  constructor(buffers: Buffer[]) {
    this.#buffers = buffers;
    let length = 0;
    for (const buffer of buffers) {
      this.#starts.push(length);
      length += buffer.length;
    }
    this.length = length;
  }

  /** These bytes in one buffer. They are copied only where they lie in several. */
  slice(from = 0, to: number = this.length): Buffer {
    const parts = this.#parts(from, to);
    return parts.length > 1 ? Buffer.concat(parts) : (parts[0] ?? EMPTY);
  }

  /** One buffer that begins at `from`. It has at least `leastBytes`, or ends with the body. */
  window(from: number, leastBytes: number): Buffer {
    const end = this.#starts[this.#indexAt(from) + 1] ?? this.length;
    return this.slice(from, end - from >= leastBytes ? end : from + 2 * leastBytes);
  }

  /** The CRC-32 of these bytes, behind bytes whose CRC-32 is `before`. Both have a sign, so that they are small integers. */
  checksum(from: number, to: number, before = 0): number {
    let sum = before >>> 0;
    for (const part of this.#parts(from, to)) sum = crc32(part, sum);
    return sum | 0;
  }

  /**
   * Lets go of the buffers; nothing can be read afterwards. After a burst of waiting bodies, the engine allocates their arrays
   * in its old generation. A dead array would keep its buffers there, and every 64 MB of them cause a major collection.
   */
  release(): void {
    this.#buffers.fill(EMPTY);
  }

  /** None of them is empty. */
  #parts(from: number, to: number): Buffer[] {
    const parts: Buffer[] = [];
    for (let index = this.#indexAt(from); (this.#starts[index] ?? to) < to; index += 1) {
      const start = this.#starts[index] ?? 0;
      const part = this.#buffers[index]?.subarray(Math.max(0, from - start), to - start) ?? EMPTY;
      if (part.length > 0) parts.push(part);
    }
    return parts;
  }

  /** Of the last buffer that begins at or before the position. */
  #indexAt(position: number): number {
    let [low, high] = [0, this.#starts.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#starts[middle] ?? 0) <= position) low = middle;
      else high = middle;
    }
    return low;
  }
}

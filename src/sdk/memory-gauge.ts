/**
 * Keeps one producer's writes below a server's `maxmemory`. At that limit Redis evicts whole Streams, or refuses
 * commands of the consumers that would free memory. Other producers write too, so a reading of INFO is valid only
 * briefly and for a small share of the free memory.
 */
import { SDK_LIMITS } from './limits.ts';

const { fullShare, sharePerReading, bytesPerReading, readingMs, copiesOfWrite } = SDK_LIMITS.memory;

const megabytes = (bytes: number): string => (bytes / 2 ** 20).toFixed(1);

export class MemoryGauge {
  #readAtMs = Number.NEGATIVE_INFINITY;
  #usedBytes = 0;
  /** The server's `maxmemory`: infinite if it has none, and 0 before the first reading. */
  #limitBytes = 0;
  /** The bytes that the last reading may not include. */
  #writtenBytes = 0;
  #sentBytes = 0;
  #answeredBytes = 0;

  get mayHaveLimit(): boolean {
    return this.#limitBytes !== Number.POSITIVE_INFINITY;
  }

  /**
   * Takes a reading from `askForInfo`, which sends INFO MEMORY. A server that reports no `maxmemory` counts as unlimited.
   * Batches that are in flight on other connections may reach the server after INFO, so they still count as written.
   */
  async read(askForInfo: () => Promise<string>): Promise<void> {
    const includedBytes = this.#answeredBytes;
    const info = await askForInfo();
    const field = (name: string): number => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1] ?? 0);
    this.#usedBytes = field('used_memory') - field('mem_not_counted_for_evict');
    this.#limitBytes = field('maxmemory') || Number.POSITIVE_INFINITY;
    this.#readAtMs = performance.now();
    this.#writtenBytes = this.mayHaveLimit ? this.#sentBytes - includedBytes : 0;
  }

  /** Whether `bytes` more can be written without a new reading. */
  covers(bytes: number, nowMs: number): boolean {
    const shareBytes = Math.min((this.#limitBytes - this.#usedBytes) * sharePerReading, bytesPerReading);
    return nowMs - this.#readAtMs < readingMs && this.#writtenBytes + bytes <= shareBytes && this.fits(bytes);
  }

  fits(bytes: number): boolean {
    const newBytes = this.#writtenBytes + bytes;
    return (
      this.#usedBytes + newBytes <= this.#limitBytes * fullShare &&
      this.#usedBytes + newBytes * copiesOfWrite <= this.#limitBytes
    );
  }

  add(bytes: number): void {
    this.#writtenBytes += bytes;
    this.#sentBytes += bytes;
  }

  /** Notes that added bytes are no longer in flight: the server has answered them, or their connection has ended. */
  noteAnswered(bytes: number): void {
    this.#answeredBytes += bytes;
  }

  describe(): string {
    return `it uses ${megabytes(this.#usedBytes)} of ${megabytes(this.#limitBytes)} MiB, and producers leave ${100 - fullShare * 100}% free`;
  }
}

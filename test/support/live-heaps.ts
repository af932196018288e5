/**
 * Measures the live heap of nodes: the objects and buffers that their threads hold after a full garbage collection. Resident
 * memory hides a small leak, because it also holds garbage and free pages.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tierDirectory } from './tier.ts';

export const BYTES_PER_MIB = 1_048_576;

export class LiveHeaps {
  readonly #directory = tierDirectory();
  readonly #requestFile = join(this.#directory, 'request');

  constructor() {
    writeFileSync(this.#requestFile, '');
  }

  /** The options of Node.js with which a node has to be started. */
  get processOptions(): readonly string[] {
    const reporter = new URL('./processes/report-live-heap.js', import.meta.url);
    reporter.searchParams.set('requestFile', this.#requestFile);
    return ['--expose-gc', `--import=${reporter}`];
  }

  /** Asks all nodes for a report. */
  request(): void {
    appendFileSync(this.#requestFile, '.');
  }

  /** Returns the process's figure once, and then null until all its threads have reported again. */
  takeMiB(pid: number): number | null {
    const files = ['main', 'worker']
      .map((thread) => join(this.#directory, `${pid}-${thread}`))
      .filter(existsSync);
    const reports = files.map((file) => readFileSync(file, 'utf8'));
    if (reports.length === 0 || reports.includes('')) return null;
    for (const file of files) writeFileSync(file, '');
    return reports.reduce((sum, bytes) => sum + Number(bytes), 0) / BYTES_PER_MIB;
  }
}

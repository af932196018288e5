/** Keeps a node's record of its pages (`governance/paging/own-pages.ts`) in a file of the data directory. */
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../core/primitives/error-message.ts';
import { type PageRecord, pageRecordSchema } from '../governance/paging/own-pages.ts';
import type { PageStore } from '../governance/worker/node-side/notifications.ts';
import type { Logger } from '../platform/logger.ts';

const FILE = 'open-pages.json';

export class PageFile implements PageStore {
  readonly #path: string;
  readonly #logger: Pick<Logger, 'warn'>;
  #wantedText = '';
  #writtenText = '';
  /** The write that is under way. A node whose disk hangs must still page, so no call waits for it. */
  #writing: Promise<void> | null = null;
  #hasFailed = false;

  constructor(dataDirectory: string, logger: Pick<Logger, 'warn'>) {
    this.#path = join(dataDirectory, FILE);
    this.#logger = logger;
  }

  load(): PageRecord | null {
    try {
      return pageRecordSchema.parse(JSON.parse(readFileSync(this.#path, 'utf8')));
    } catch (error) {
      // A new node has no such file, and a damaged one must not keep a node from starting.
      if (!(error instanceof Error && 'code' in error && error.code === 'ENOENT')) this.#warn('read', error);
      return null;
    }
  }

  save(record: PageRecord): void {
    this.#wantedText = JSON.stringify(record);
    if (this.#wantedText !== this.#writtenText)
      this.#writing ??= this.#write().finally(() => {
        this.#writing = null;
      });
  }

  /** A write that fails is repeated by the next `save`. */
  async #write(): Promise<void> {
    try {
      while (this.#writtenText !== this.#wantedText) {
        const text = this.#wantedText;
        await writeFile(`${this.#path}.unfinished`, text, { flush: true, mode: 0o600 });
        await rename(`${this.#path}.unfinished`, this.#path);
        this.#writtenText = text;
      }
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) this.#warn('written', error);
      this.#hasFailed = true;
    }
  }

  #warn(action: 'read' | 'written', error: unknown): void {
    this.#logger.warn(
      { event: 'webhook.recordFails' },
      `${this.#path} cannot be ${action}, so a page of this node may stay open at the operators' receiver after a restart: ${messageOf(error)}`,
    );
  }
}

/**
 * History entries for what an operator did at this node while it had no majority. They are kept in a file of the data
 * directory, so that they survive a restart, and are proposed once the node has a leader again.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeApi } from '../core/node/node-api.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { type FenceLifted, fenceLiftedSchema } from '../core/state/groups/access.ts';

const FILE = 'late-records.json';
const PROPOSE_EVERY_MS = 1_000;

export class LateRecords {
  readonly #path: string;
  readonly #nodeApi: Pick<NodeApi, 'isCurrent' | 'submit'>;
  readonly #timer = setInterval(() => void this.#propose(), PROPOSE_EVERY_MS).unref();
  #records: readonly FenceLifted[] = [];
  /** The end of the last read or write of the file. They run one after the other. */
  #fileDone: Promise<unknown>;
  #isProposing = false;

  constructor(dataDirectory: string, nodeApi: Pick<NodeApi, 'isCurrent' | 'submit'>) {
    this.#path = join(dataDirectory, FILE);
    this.#nodeApi = nodeApi;
    // Most nodes have no such file, and a damaged one must not keep a node from starting.
    this.#fileDone = readFile(this.#path, 'utf8')
      .then((text) => {
        this.#records = fenceLiftedSchema.array().parse(JSON.parse(text));
      })
      .catch(() => undefined);
  }

  /** The history keeps no more than `historyChanges` entries, so older ones are dropped here too. */
  add(record: FenceLifted): Promise<Result<null>> {
    return this.#change((records) => [...records, record].slice(-LIMITS.historyChanges));
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#fileDone;
  }

  #change(change: (records: readonly FenceLifted[]) => readonly FenceLifted[]): Promise<Result<null>> {
    const written = this.#fileDone
      .then(async () => {
        this.#records = change(this.#records);
        await writeFile(`${this.#path}.unfinished`, JSON.stringify(this.#records), { flush: true });
        await rename(`${this.#path}.unfinished`, this.#path);
        return accepted(null);
      })
      .catch((error: unknown) => refused('internalError', messageOf(error)));
    this.#fileDone = written;
    return written;
  }

  async #propose(): Promise<void> {
    if (this.#isProposing || this.#records.length === 0 || !this.#nodeApi.isCurrent()) return;
    this.#isProposing = true;
    const committed = new Set<FenceLifted>();
    for (const command of this.#records) {
      if (!(await this.#nodeApi.submit({ type: 'propose', command })).ok) break;
      committed.add(command);
    }
    if (committed.size > 0) await this.#change((records) => records.filter((one) => !committed.has(one)));
    this.#isProposing = false;
  }
}

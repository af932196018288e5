/**
 * Makes one topic's messages durable, by group commit: all batches that arrive during a write go into the next
 * segment. A failed write is retried for ever, so the consumer's buffer fills up, and the consumer stops fetching.
 */
import { sum } from '../../core/primitives/lists.ts';
import type { Delivery } from '../../sdk/consuming/delivery.ts';
import { pause } from '../../sdk/limits.ts';
import { ArchiveError } from '../archive-error.ts';
import { type DataFile, dayOf, newDataFile } from '../format/paths.ts';
import { segmentLine, sentWallMsOf } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { TopicContext } from './topic-context.ts';

const { lingerMs, lingerBytes, retryMs } = ARCHIVE_LIMITS;

type WaitingBatch = {
  readonly lines: Buffer;
  readonly firstSentWallMs: number;
  readonly lastSentWallMs: number;
  /** Aborted once the consumer has lost the batch, which the broker then delivers again. */
  readonly signal: AbortSignal | undefined;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
};

type SegmentHooks = {
  /** Rejects with an ArchiveError if no message may be acknowledged now. */
  beforeWrite(): Promise<void>;
  onWritten(segment: DataFile): void;
};

export class SegmentWriter {
  readonly #context: TopicContext;
  readonly #isOrdered: boolean;
  readonly #hooks: SegmentHooks;
  readonly #waiting = new Set<WaitingBatch>();
  #linger = new AbortController();
  #isWriting = false;
  #isStalled = false;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  /** It rises with each message, even if the clock is set back, so it records the order of delivery. */
  #archivedMicroseconds = 0;

  constructor(context: TopicContext, isOrdered: boolean, hooks: SegmentHooks) {
    this.#context = context;
    this.#isOrdered = isOrdered;
    this.#hooks = hooks;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Resolves when the messages are durable. Rejects only after their signal was aborted. */
  append(messages: readonly Delivery[]): Promise<void> {
    const firstMicroseconds = Math.max(this.#archivedMicroseconds, Date.now() * 1_000);
    this.#archivedMicroseconds = firstMicroseconds + messages.length;
    const lines = messages.map((one, index) => segmentLine(one, firstMicroseconds + index, this.#isOrdered));
    const sentTimes = messages.map(sentWallMsOf);
    return new Promise((resolve, reject) => {
      this.#waiting.add({
        lines: Buffer.from(lines.join('')),
        firstSentWallMs: Math.min(...sentTimes),
        lastSentWallMs: Math.max(...sentTimes),
        signal: messages[0]?.signal,
        resolve,
        reject,
      });
      if (!this.#isWriting) void this.#writeWhileWaiting();
      else if (this.#isUrgent()) this.#linger.abort();
    });
  }

  /** A message that is older than two lingers shows a backlog, which lingering would only increase. */
  #isUrgent(): boolean {
    const batches = [...this.#waiting];
    return (
      sum(batches.map(({ lines }) => lines.length)) >= lingerBytes ||
      batches.some(({ firstSentWallMs }) => Math.abs(Date.now() - firstSentWallMs) > 2 * lingerMs)
    );
  }

  async #writeWhileWaiting(): Promise<void> {
    const { log, topic } = this.#context;
    this.#isWriting = true;
    while (this.#waiting.size > 0) {
      this.#linger = new AbortController();
      const remainingMs = this.#isUrgent() ? 0 : this.#lastWriteMs + lingerMs - performance.now();
      await pause(Math.max(0, remainingMs), this.#linger.signal);
      try {
        await this.#write();
        if (this.#isStalled) log.info(`topic ${topic} is archived again`);
        this.#isStalled = false;
      } catch (error) {
        if (!(error instanceof ArchiveError)) throw error;
        this.#isStalled = true;
        log.warn('write', `Messages of topic ${topic} wait at the brokers. ${error.message}`);
        await pause(retryMs);
        this.#dropAborted();
      }
    }
    this.#isWriting = false;
  }

  async #write(): Promise<void> {
    const batches = [...this.#waiting];
    await this.#hooks.beforeWrite();
    this.#lastWriteMs = performance.now();
    const content = Buffer.concat(batches.map(({ lines }) => lines));
    const about = {
      kind: 'segment',
      day: dayOf(Date.now()),
      firstSentWallMs: Math.min(...batches.map(({ firstSentWallMs }) => firstSentWallMs)),
      lastSentWallMs: Math.max(...batches.map(({ lastSentWallMs }) => lastSentWallMs)),
    } as const;
    const segment = newDataFile(this.#context.folder, about, content);
    await this.#context.store.write(segment.path, content);
    this.#hooks.onWritten(segment);
    for (const batch of batches) {
      this.#waiting.delete(batch);
      batch.resolve();
    }
  }

  #dropAborted(): void {
    for (const batch of this.#waiting) {
      if (batch.signal?.aborted !== true) continue;
      this.#waiting.delete(batch);
      batch.reject(batch.signal.reason);
    }
  }
}

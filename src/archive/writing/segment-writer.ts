/**
 * Makes one topic's messages durable, by group commit: all batches that arrive during a write go into the next
 * segment. A failed write is retried for ever, so the consumer's buffer fills up, and the consumer stops fetching.
 */
import { sum } from '../../core/primitives/lists.ts';
import type { Delivery } from '../../sdk/consuming/delivery.ts';
import { positionOf } from '../../sdk/consuming/positions.ts';
import { EXTERNAL_LIMITS } from '../../sdk/external/port.ts';
import { pause } from '../../sdk/limits.ts';
import { ArchiveError } from '../archive-error.ts';
import { queueName, withPositions } from '../file-positions.ts';
import { type DataFile, dayOf, newDataFile, newWriter } from '../format/paths.ts';
import { isFromRocketmq, segmentLine, sentWallMsOf } from '../format/rows.ts';
import { type SpanMap, spanMapOf, unionOf } from '../format/spans.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { Substitutes, type Unplaced, unplacedOf } from './substitutes.ts';
import type { TopicContext } from './topic-context.ts';

const { lingerBytes, retryMs } = ARCHIVE_LIMITS;

type WaitingBatch = {
  readonly lines: Buffer;
  readonly firstSentWallMs: number;
  readonly lastSentWallMs: number;
  readonly positions: SpanMap;
  /** The messages without a position. */
  readonly unplaced: readonly Unplaced[];
  readonly isFullPop: boolean;
  /** Aborted once the consumer has lost the batch, which the broker then delivers again. */
  readonly signal: AbortSignal | undefined;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
};

type OnWritten = (segment: DataFile, positions: SpanMap) => void;

const positionsOf = (messages: readonly Delivery[]): SpanMap =>
  spanMapOf(
    messages
      .flatMap((message) => positionOf(message) ?? [])
      .map((position) => [queueName(position), [position.offset, position.offset + 1]]),
  );

export class SegmentWriter {
  readonly #context: TopicContext;
  readonly #isOrdered: boolean;
  readonly #onWritten: OnWritten;
  readonly #writer = newWriter();
  readonly #substitutes: Substitutes;
  /** Where the link of the last segment ends. */
  #linkEndWallMs = Date.now();
  /** Positions without a message, until a segment records them. */
  #passed: SpanMap = {};
  readonly #waiting = new Set<WaitingBatch>();
  #linger = new AbortController();
  #isWriting = false;
  #isStalled = false;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  /** It rises with each message, even if the clock is set back, so it records the order of delivery. */
  #archivedMicroseconds = 0;

  constructor(context: TopicContext, isOrdered: boolean, onWritten: OnWritten) {
    this.#context = context;
    this.#isOrdered = isOrdered;
    this.#onWritten = onWritten;
    this.#substitutes = new Substitutes(context, this.#writer);
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** The next segment records these positions, so that they outlast a crash before the coverage is saved. */
  notePassed(positions: SpanMap): void {
    this.#passed = unionOf([this.#passed, positions]);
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
        positions: positionsOf(messages),
        unplaced: messages.filter((one) => positionOf(one) === undefined).map(unplacedOf),
        isFullPop: messages.length >= EXTERNAL_LIMITS.popBatch && messages.every(isFromRocketmq),
        signal: messages[0]?.signal,
        resolve,
        reject,
      });
      if (!this.#isWriting) void this.#writeWhileWaiting();
      else if (this.#isUrgent()) this.#linger.abort();
    });
  }

  /**
   * Whether there is a backlog, which lingering would only increase. The messages' times cannot show that, because a
   * producer's clock may be wrong. RocketMQ gives out so few messages at once that they may never reach `lingerBytes`.
   */
  #isUrgent(): boolean {
    const batches = [...this.#waiting];
    return (
      sum(batches.map(({ lines }) => lines.length)) >= lingerBytes ||
      batches.some(({ isFullPop }) => isFullPop)
    );
  }

  async #writeWhileWaiting(): Promise<void> {
    const { log, topic, lingerMs } = this.#context;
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
    const passed = this.#passed;
    const substitutes = await this.#substitutes.among(batches.flatMap(({ unplaced }) => unplaced));
    const positions = unionOf([passed, substitutes, ...batches.map((batch) => batch.positions)]);
    this.#lastWriteMs = performance.now();
    const content = withPositions(Buffer.concat(batches.map(({ lines }) => lines)), positions);
    // The link's end rises even if the clock is set back, and decides the day, so that whole links expire.
    const endWallMs = Math.max(Date.now(), this.#linkEndWallMs + 1);
    const about = {
      kind: 'segment',
      day: dayOf(endWallMs),
      link: { writer: this.#writer, span: [this.#linkEndWallMs, endWallMs] },
      firstSentWallMs: Math.min(...batches.map(({ firstSentWallMs }) => firstSentWallMs)),
      lastSentWallMs: Math.max(...batches.map(({ lastSentWallMs }) => lastSentWallMs)),
    } as const;
    const segment = newDataFile(this.#context.folder, about, content);
    // A write that only seems to fail leaves a file. No later link may cover it, or its positions would never be read.
    this.#linkEndWallMs = endWallMs;
    await this.#context.store.write(segment.path, content);
    this.#substitutes.noteStored(substitutes);
    if (this.#passed === passed) this.#passed = {};
    this.#onWritten(segment, positions);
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

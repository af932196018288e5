/**
 * One connection for writes to a broker group's master. Its `terms` never change: it logs in as the Redis user
 * `w-<version>`, and waits for k slaves. Writes are batched: all XADDs, then one WAIT k on the same connection. pollux
 * deletes that user before k becomes too low for the group's write policy.
 *
 * Invariant: a write is acknowledged only if its XADD succeeded, and a later WAIT on the same TCP connection counted at
 * least k replicas. A channel never reconnects. When its connection ends, sent writes become `unknown`, and unsent ones
 * `notWritten`.
 */

import type { ConnectionOptions } from 'node:tls';
import { messageOf } from '../core/primitives/error-message.ts';
import { SDK_LIMITS } from './limits.ts';
import type { MemoryGauge } from './memory-gauge.ts';
import {
  type ClientConnection,
  classifyError,
  isDenial,
  openConnection,
  type PipelineReply,
  sendTogether,
} from './redis-connection.ts';
import { onAbort } from './signals.ts';

export type ChannelTerms = {
  readonly group: string;
  readonly epoch: number;
  readonly syncSetVersion: number;
  readonly address: string;
  readonly username: string;
  readonly waitCount: number;
};

export type ChannelSettings = {
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  /** The longest that one WAIT blocks. A write with too few replicas is not resent: the next WAIT covers it. */
  readonly waitRoundMs: number;
  readonly memory: MemoryGauge;
  readonly onOpen: () => void;
  /** Gets the time from sending a batch to its acknowledgement, if the first WAIT has brought that. */
  readonly onAcknowledged: (roundMs: number) => void;
  readonly onClose: (detail: string) => void;
};

export type WriteRequest = {
  /** Either command must return a string. */
  readonly command: 'xadd' | 'eval';
  readonly words: (string | Buffer)[];
  readonly bytes: number;
  /** Writes with the same key must not overtake each other. */
  readonly key?: string | undefined;
  /** Writes of the same call are never split over batches. The deadline is on the clock of `performance.now()`. */
  readonly call: { readonly deadlineMs: number; readonly signal?: AbortSignal | undefined };
};

type NotWrittenCode = 'brokerUnreachable' | 'brokerRefused' | 'brokerFull' | 'notPermitted';

export type WriteAttempt =
  | { readonly kind: 'acknowledged'; readonly entryId: string }
  /** The write may be on the master, on some replicas, or nowhere. */
  | { readonly kind: 'unknown'; readonly reason: UnknownReason; readonly detail: string }
  /** The write is certainly not in the Stream. After `brokerRefused`, another attempt would get the same answer. */
  | { readonly kind: 'notWritten'; readonly code: NotWrittenCode; readonly detail: string };

/** Why an outcome is unknown: the connection broke, too few replicas confirmed in time, or no answer came in time. */
export type UnknownReason = 'connectionLost' | 'tooFewReplicas' | 'timedOut';

type Pending = WriteRequest & {
  readonly settle: (attempt: WriteAttempt) => void;
  deadlineMs: number;
  mayBeWritten: boolean;
  entryId: string;
  /** How often the master refused this write with NOREPLICAS. */
  refusals: number;
};

export class WriteChannel {
  readonly terms: ChannelTerms;
  readonly #settings: ChannelSettings;
  #state: 'open' | 'retiring' | 'closed' = 'open';
  /** Writes that are not sent yet. */
  #queue: Pending[] = [];
  /** Writes that were sent to the master, and wait for enough replicas. */
  #written: Pending[] = [];
  #connection: ClientConnection | null = null;
  /** The keys of the writes in `#queue` and `#written`. An aborted write counts, because it may still be on its way. */
  readonly #keys = new Set<string>();
  #busySinceMs: number | null = null;
  #lastWriteMs: number | null = null;
  readonly #memory: MemoryGauge;
  /** Since when every write has been refused with NOREPLICAS; null while the master takes writes. */
  #shortSinceMs: number | null = null;
  #lastShortMs = 0;
  #openedMs = 0;
  /**
   * The timeout of the next WAIT. A channel is often opened because the group's servers have changed, which may mean
   * that a slave is just attaching. That slave misses the acknowledgement request of a WAIT that began earlier, and
   * otherwise confirms only once a second. So the first WAITs are short, and each is twice as long as the last.
   */
  #roundMs: number = SDK_LIMITS.firstWaitRoundMs;
  #wake: (() => void) | null = null;
  readonly #done: Promise<void>;

  constructor(terms: ChannelTerms, settings: ChannelSettings) {
    this.terms = terms;
    this.#settings = settings;
    this.#memory = settings.memory;
    this.#done = this.#run();
  }

  get usable(): boolean {
    return this.#state === 'open';
  }

  get isOpening(): boolean {
    return this.#state === 'open' && this.#connection === null;
  }

  /** When the batch in flight was sent; null while the channel is free. */
  get busySinceMs(): number | null {
    return this.#busySinceMs;
  }

  /** When the channel last took up writes; null if it has never had one. */
  get lastWriteMs(): number | null {
    return this.#lastWriteMs;
  }

  /** The number of writes that are not sent yet. */
  get queued(): number {
    return this.#queue.length;
  }

  get isEmpty(): boolean {
    return this.#queue.length + this.#written.length === 0;
  }

  holds(key: string): boolean {
    return this.#keys.has(key);
  }

  /**
   * Queues a write, and resolves with its outcome: at the latest one WAIT plus `answerGraceMs` after its deadline.
   * Never rejects.
   */
  write(request: WriteRequest): Promise<WriteAttempt> {
    if (this.#state !== 'open') {
      return Promise.resolve({
        kind: 'notWritten',
        code: 'brokerUnreachable',
        detail: 'the connection was closed',
      });
    }
    const { command, words, bytes, key, call } = request;
    const { deadlineMs, signal } = call;
    if (key !== undefined) this.#keys.add(key);
    if (this.#queue.length === 0) this.#lastWriteMs = performance.now();
    let forget: (() => void) | undefined;
    const attempt = new Promise<WriteAttempt>((settle) => {
      const write = {
        command,
        words,
        bytes,
        key,
        call,
        settle,
        deadlineMs,
        mayBeWritten: false,
        entryId: '',
        refusals: 0,
      };
      this.#queue.push(write);
      this.#wake?.();
      this.#wake = null;
      forget = signal && onAbort(signal, () => withdraw(write));
    });
    return forget === undefined ? attempt : attempt.finally(forget);
  }

  /** Refuses new writes, and closes the channel once all its writes have an outcome. */
  async retire(): Promise<void> {
    if (this.#state === 'open') this.#state = 'retiring';
    this.#wake?.();
    await this.#done;
  }

  /** Closes at once: what is sent and not acknowledged becomes unknown. */
  close(detail: string): void {
    this.#fail('connectionLost', detail);
  }

  async #run(): Promise<void> {
    const { group, address, username } = this.terms;
    const { password, tls } = this.#settings;
    const opened = await openConnection({
      address,
      username,
      password,
      tls,
      name: `pollux-producer-${group}`,
    });
    if (opened.kind === 'failed') {
      this.#fail(
        'connectionLost',
        opened.detail,
        opened.reply === null ? 'brokerUnreachable' : 'notPermitted',
      );
      return;
    }
    if (this.#state === 'closed') {
      opened.connection.close();
      return;
    }
    this.#connection = opened.connection;
    this.#openedMs = performance.now();
    opened.connection.onClose(() => this.#fail('connectionLost', 'the connection was closed'));
    this.#settings.onOpen();
    while (await this.#hasWork()) {
      await this.#round(opened.connection);
      this.#releaseKeys();
    }
    this.#fail('connectionLost', 'the channel was retired');
  }

  /**
   * Waits for a write, then for the end of this turn of the event loop, so that writes of one turn share a WAIT. That
   * includes the next writes of the callers whom the last round has answered, which would otherwise miss a whole round.
   */
  async #hasWork(): Promise<boolean> {
    while (this.#state === 'open' && this.isEmpty) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = null;
    }
    await new Promise((resolve) => setImmediate(resolve));
    return this.#state !== 'closed' && !this.isEmpty;
  }

  #releaseKeys(): void {
    if (this.#keys.size === 0) return;
    this.#keys.clear();
    for (const { key } of [...this.#written, ...this.#queue]) if (key !== undefined) this.#keys.add(key);
  }

  async #round(connection: ClientConnection): Promise<void> {
    this.#dropExpired();
    if (this.#queue.length > 0 && !this.#memory.covers(this.#callAt(0).bytes, performance.now())) {
      const read = this.#readMemory(connection);
      // If the server had no limit, do not wait for the reading. It only detects a limit that is set later.
      if (this.#memory.mayHaveLimit) await this.#answerWithin(0, read);
      this.#dropExpired();
    }
    const batch = this.#takeBatch();
    if (batch.length + this.#written.length === 0) return;
    const nowMs = performance.now();
    // After a long time without writes, the master may have had its slaves in between, so start counting again.
    if (nowMs - this.#lastShortMs > SDK_LIMITS.shortForgottenMs) this.#shortSinceMs = null;
    const latestMs = Math.max(...[...batch, ...this.#written].map((write) => write.deadlineMs));
    const roundMs = Math.min(this.#settings.waitRoundMs, this.#roundMs);
    this.#roundMs = 2 * roundMs;
    // WAIT takes 0 for "for ever".
    const waitMs = Math.max(1, Math.min(roundMs, Math.ceil(latestMs - nowMs)));
    const session = connection.sessions();
    const wait = { command: 'WAIT', words: [String(this.terms.waitCount), String(waitMs)] };
    // From here on the batch may be on the master, whatever becomes of the replies.
    for (const write of batch) write.mayBeWritten = true;
    this.#written.push(...batch);
    // The kernel hides the progress of a send, so a large batch gets the time that a slow network needs, up to its
    // deadline.
    const batchBytes = batch.reduce((sum, { bytes }) => sum + bytes, 0);
    const transferMs = batchBytes / SDK_LIMITS.slowestBytesPerMs;
    const blockMs = waitMs + Math.floor(Math.max(0, Math.min(transferMs, latestMs - nowMs - waitMs)));
    this.#busySinceMs = nowMs;
    const replies = (await this.#answerWithin(blockMs, sendTogether(connection, [...batch, wait]))) ?? [];
    this.#memory.noteAnswered(batchBytes);
    if (connection.sessions() !== session) this.#fail('connectionLost', 'the connection changed');
    this.#takeReplies(batch, replies, nowMs);
    // A channel whose writes still lack replicas blocks again at once, so it is not free.
    if (this.#written.length === 0) this.#busySinceMs = null;
  }

  /** Closes the channel if the answer fails, or takes more than the grace time beyond `blockMs`. */
  async #answerWithin<Answer>(blockMs: number, answer: Promise<Answer>): Promise<Answer | null> {
    const limitMs = blockMs + SDK_LIMITS.answerGraceMs;
    const timer = setTimeout(() => this.#fail('timedOut', `no answer within ${limitMs} ms`), limitMs);
    try {
      return await answer;
    } catch (error) {
      this.#fail('connectionLost', messageOf(error));
      return null;
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Reads the server's memory use. An error of INFO is ignored: it either recurs at the write, or is no reason to
   * refuse the write.
   */
  #readMemory({ redis }: ClientConnection): Promise<void> {
    return this.#memory.read(() => redis.info('memory').catch(() => ''));
  }

  /** Where the writes of one call end in the queue, and their size. */
  #callAt(start: number): { readonly end: number; readonly bytes: number } {
    const call = this.#queue[start]?.call;
    let end = start;
    let bytes = 0;
    for (; end < this.#queue.length && this.#queue[end]?.call === call; end += 1)
      bytes += this.#queue[end]?.bytes ?? 0;
    return { end, bytes };
  }

  /** Takes whole calls from the queue, and refuses those at its head for which the server has no room. */
  #takeBatch(): readonly Pending[] {
    const nowMs = performance.now();
    let first = 0;
    let end = 0;
    let bytes = 0;
    while (end < this.#queue.length) {
      const next = this.#callAt(end);
      const isBeyond =
        next.end - first > SDK_LIMITS.messagesPerBatch ||
        bytes + next.bytes > SDK_LIMITS.bytesPerBatch ||
        (this.#memory.mayHaveLimit && !this.#memory.covers(next.bytes, nowMs));
      if (isBeyond && end > first) break;
      end = next.end;
      if (this.#memory.fits(next.bytes)) {
        this.#memory.add(next.bytes);
        bytes += next.bytes;
      } else first = end;
    }
    const taken = this.#queue.splice(0, end);
    for (const { settle } of taken.splice(0, first))
      settle({ kind: 'notWritten', code: 'brokerFull', detail: this.#memory.describe() });
    return taken;
  }

  /** Fails the queued writes whose deadline has passed, without sending them: their callers have given up. */
  #dropExpired(): void {
    const nowMs = performance.now();
    const expired = this.#queue.filter((write) => write.deadlineMs <= nowMs);
    if (expired.length === 0) return;
    this.#queue = this.#queue.filter((write) => write.deadlineMs > nowMs);
    for (const { settle } of expired)
      settle({
        kind: 'notWritten',
        code: 'brokerUnreachable',
        detail: 'the send timed out before it was written',
      });
  }

  /** Processes the XADD replies in order, then the reply of WAIT. A closed channel ignores its replies. */
  #takeReplies(batch: readonly Pending[], replies: readonly PipelineReply[], sentMs: number): void {
    if (this.#state === 'closed') return;
    let deposed: string | null = null;
    const short: Pending[] = [];
    const refused = new Set<Pending>();
    for (const [position, write] of batch.entries()) {
      const [error, entryId] = replies[position] ?? [new Error('no reply'), null];
      if (error === null && typeof entryId === 'string') {
        write.entryId = entryId;
        this.#shortSinceMs = null;
        continue;
      }
      const failure = classifyError(error);
      if (failure === 'lost') {
        this.#written = this.#written.filter((one) => !refused.has(one));
        this.#queue.unshift(...short);
        this.#fail('connectionLost', messageOf(error));
        return;
      }
      // The server answered with an error: this write did not happen.
      refused.add(write);
      write.mayBeWritten = false;
      if (failure === 'short') {
        short.push(write);
        continue;
      }
      const detail = messageOf(error);
      const code = failure === 'rejected' ? 'brokerRefused' : codeOf(detail);
      write.settle({ kind: 'notWritten', code, detail });
      if (code !== 'brokerRefused' && code !== 'brokerFull') deposed = detail;
    }
    this.#written = this.#written.filter((one) => !refused.has(one));
    this.#queue.unshift(...short);
    const [waitError, replicas] = replies[batch.length] ?? [new Error('no reply'), null];
    if (waitError !== null || typeof replicas !== 'number') {
      this.#fail('connectionLost', messageOf(waitError));
      return;
    }
    if (replicas >= this.terms.waitCount && refused.size < batch.length)
      this.#settings.onAcknowledged(performance.now() - sentMs);
    this.#settleWritten(replicas);
    if (short.length > 0) deposed ??= this.#settleShort(short, replicas);
    if (deposed !== null) this.#fail('connectionLost', deposed);
  }

  #settleWritten(replicas: number): void {
    const enough = replicas >= this.terms.waitCount;
    const nowMs = performance.now();
    const written = this.#written;
    this.#written = [];
    for (const write of written) {
      if (enough) write.settle({ kind: 'acknowledged', entryId: write.entryId });
      else if (write.deadlineMs > nowMs) this.#written.push(write);
      else {
        const detail = `${replicas} of ${this.terms.waitCount} replicas held it in time`;
        write.settle({ kind: 'unknown', reason: 'tooFewReplicas', detail });
      }
    }
  }

  /**
   * Handles writes that were refused with NOREPLICAS. The slaves of a newly promoted master attach within moments. If
   * the WAIT behind the writes has counted them, the writes are resent at once. A new connection resends in any case,
   * because its next WAIT ends as soon as the slaves arrive. Otherwise the writes fail, and the sender refreshes the
   * route. Returns a reason to close the channel if the master has refused for too long.
   */
  #settleShort(short: readonly Pending[], replicas: number): string | null {
    const detail = 'NOREPLICAS: the master has too few slaves';
    const nowMs = performance.now();
    this.#shortSinceMs ??= nowMs;
    this.#lastShortMs = nowMs;
    const isNew = nowMs - this.#openedMs < SDK_LIMITS.slavesAttachWithinMs;
    const settled = new Set<Pending>();
    for (const write of short) {
      write.refusals += 1;
      const again = (isNew || replicas >= this.terms.waitCount) && write.refusals <= SDK_LIMITS.retriesAtOnce;
      if (again && write.deadlineMs > nowMs) continue;
      settled.add(write);
      write.settle({ kind: 'notWritten', code: 'brokerUnreachable', detail });
    }
    this.#queue = this.#queue.filter((write) => !settled.has(write));
    return nowMs - this.#shortSinceMs > SDK_LIMITS.shortForMs ? detail : null;
  }

  #fail(reason: UnknownReason, detail: string, code: NotWrittenCode = 'brokerUnreachable'): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    const written = this.#written;
    const queue = this.#queue;
    this.#written = [];
    this.#queue = [];
    this.#connection?.close();
    this.#wake?.();
    for (const write of written) write.settle({ kind: 'unknown', reason, detail });
    for (const { settle } of queue) settle({ kind: 'notWritten', code, detail });
    this.#settings.onClose(detail);
  }
}

function codeOf(reply: string): NotWrittenCode {
  if (reply.startsWith('OOM')) return 'brokerFull';
  return isDenial(reply) ? 'notPermitted' : 'brokerUnreachable';
}

/** Settles an aborted write. Its deadline is set to the past, so it is neither sent nor waited for again. */
function withdraw(write: Pending): void {
  const detail = 'the send was aborted';
  write.deadlineMs = 0;
  write.settle(
    write.mayBeWritten
      ? { kind: 'unknown', reason: 'timedOut', detail }
      : { kind: 'notWritten', code: 'brokerUnreachable', detail },
  );
}

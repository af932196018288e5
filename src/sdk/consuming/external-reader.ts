/**
 * Runs the handler on the messages of one topic at one external cluster. A message that fails stays in this process until
 * its next attempt, so retries, order and dead letters follow the consumer group's policy on every kind of broker.
 */
import { setMaxListeners } from 'node:events';
import { pauseMs } from '../../core/primitives/instant.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { isSubscribed, tagOf } from '../../core/primitives/tags.ts';
import type { Queue } from '../../core/streams/session-messages.ts';
import { EXTERNAL_LIMITS, type OpenSource, type Source, type SourcePlace } from '../external/port.ts';
import { parseBody } from '../message-schema.ts';
import { describeError } from '../sdk-event.ts';
import { traceOf, withFirstSend } from '../stream-message.ts';
import { becomesDeadLetter, type FailureKind, handlerFailureKind } from './batches.ts';
import type { Delivery } from './delivery.ts';
import type { PooledQueue } from './handler-pool.ts';
import { type LaneJob, Lanes } from './lanes.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { retryDelayMs } from './postponed.ts';
import type { MemberContext } from './queue-work.ts';
import { Sleeper } from './waiting.ts';

type Failure = { readonly error: unknown; readonly kind: FailureKind };

/** One call of the handler. Jobs with an invalid body move from `jobs` to `invalid` before the call. */
type Call = {
  jobs: readonly LaneJob[];
  readonly invalid: { readonly job: LaneJob; readonly error: string }[];
};

/** A schema sees a record without a value as `null`, so that it can allow one. */
const TOMBSTONE = Buffer.from('null');
const NO_VALUE = accepted(undefined);

const rejectionOf = (parsed: Result<unknown>): string =>
  parsed.ok ? '' : `${parsed.refusal.code}: ${parsed.refusal.message}`;

export class ExternalReader implements PooledQueue {
  readonly #place: SourcePlace;
  readonly #context: MemberContext;
  readonly #sleeper: Sleeper;
  readonly #lanes: Lanes;
  readonly #running = new Map<Promise<void>, AbortController>();
  /** Cancels the wait of each failed batch for its next attempt. */
  readonly #retryTimers = new Set<() => void>();
  #postponedCount = 0;
  /** Whether an incomplete batch waits for the fetch that is under way. */
  #isBatchGrowing = false;
  /** When a batch last began, or the broker last had no backlog. */
  #growingSinceMs = 0;
  #source: Source | null = null;
  #isStopped = false;

  constructor(place: SourcePlace, context: MemberContext, open: OpenSource, after: Promise<unknown>) {
    this.#place = place;
    this.#context = context;
    this.#lanes = new Lanes(place.isOrdered);
    this.#sleeper = new Sleeper(context.time);
    void after.then(() => this.#read(open));
  }

  held(): Queue[] {
    const { topic, cluster } = this.#place;
    return (this.#source?.held() ?? []).map((queue) => ({ topic, group: cluster.name, queue }));
  }

  /** Starts no more handlers, waits at most `timeoutMs` for those that run, and gives the other messages back. */
  async stop(timeoutMs: number): Promise<void> {
    this.#isStopped = true;
    this.#sleeper.wake();
    for (const cancel of this.#retryTimers) cancel();
    const giveUp = this.#context.time.after(timeoutMs, () => {
      for (const abort of this.#running.values())
        abort.abort(new Error('The consumer has stopped waiting for the handler.'));
    });
    await Promise.all(this.#running.keys());
    giveUp();
    const source = this.#source;
    await source?.close();
    this.#source = null;
  }

  beginNext(most: number): boolean {
    if (this.#isStopped) return false;
    const heldBefore = this.#lanes.load.messages;
    const jobs = this.#lanes.takeBatch(most, this.#isBatchGrowing);
    // Lost messages were dropped, so there is room to fetch.
    if (this.#lanes.load.messages < heldBefore) this.#context.pool.advanceSoon(this);
    if (jobs.length === 0) return false;
    const abort = new AbortController();
    if (jobs.length > 1) setMaxListeners(0, abort.signal);
    const run = this.#run({ jobs, invalid: [] }, abort).finally(() => this.#running.delete(run));
    this.#running.set(run, abort);
    return true;
  }

  /** The pool's fetch windows and trials are for Streams. */
  advance(): void {
    this.#sleeper.wake();
  }
  readonly wantedTrial = (): null => null;
  readonly grantTrial = (): void => undefined;

  async #read(open: OpenSource): Promise<void> {
    const { tell, settings } = this.#context;
    for (let failures = 1; !this.#isStopped; failures += 1) {
      const opened = await open(this.#place, {
        tell: (problem) => tell({ ...problem, topic: this.#place.topic }),
        handlersEnded: () => Promise.all(this.#running.keys()),
      });
      if (!opened.ok) tell(opened.refusal);
      else if (this.#isStopped) await opened.value.close();
      else {
        this.#source = opened.value;
        const detail = await this.#fetchFrom(opened.value, () => {
          failures = 1;
        }).catch(describeError);
        if (detail === null || this.#isStopped) return;
        settings.onEvent({ type: 'disconnected', group: this.#place.cluster.name, epoch: 0, detail });
        if (failures > 1)
          tell({ code: 'brokerUnreachable', message: `${this.#place.cluster.name}: ${detail}` });
        this.#source = null;
        await opened.value.close();
      }
      if (!this.#isStopped) await this.#sleeper.sleep(pauseMs(EXTERNAL_LIMITS.reopenPauseMs, failures));
    }
  }

  /** Returns null once the reader is stopped. */
  async #fetchFrom(source: Source, onFetched: () => void): Promise<null> {
    const { settings, times } = this.#context;
    while (!this.#isStopped) {
      const count = this.#roomAt(source);
      if (count <= 0) {
        this.#offer();
        await this.#sleeper.sleep(times.blockMs);
        continue;
      }
      const arrived = await this.#fetch(source, count);
      onFetched();
      for (const fetched of arrived) {
        // RocketMQ also counts the deliveries that ended with a handover or a crash.
        const attempt = settings.retriesForEver ? 1 : fetched.earlierAttempts + 1;
        if (isSubscribed(settings.tags, fetched.message)) this.#lanes.add(fetched, attempt);
        else fetched.acknowledge();
      }
    }
    return null;
  }

  /** How many more messages may be fetched. */
  #roomAt({ aheadPerHandler, mostHeld }: Source): number {
    const { pool, settings } = this.#context;
    const { maxBatchSize, maxBufferedBytes = CONSUMER_LIMITS.defaultBufferedBytes } = settings;
    const { messages, bytes } = this.#lanes.load;
    if (bytes >= maxBufferedBytes) return 0;
    const forHandlers = Math.min(pool.limit * Math.max(aheadPerHandler, 2 * maxBatchSize), mostHeld);
    // Messages that wait for a retry need no handler, so they count only against the limits of memory.
    const forRetries = Math.min(this.#postponedCount, pool.maxPrefetch);
    return Math.min(forHandlers + forRetries, pool.limit * maxBatchSize + pool.maxPrefetch) - messages;
  }

  /**
   * Starts the handlers of what has arrived, and fetches more. A broker hands a backlog out in pieces, so an incomplete
   * batch waits for the next piece. That wait is limited, because the broker may fail, or another member may get the piece.
   */
  async #fetch(source: Source, count: number): ReturnType<Source['fetch']> {
    const { time, times, settings } = this.#context;
    const nowMs = time.now().monotonicMs;
    const hasBacklog = settings.maxBatchSize > 1 && source.hasBacklog();
    this.#isBatchGrowing = hasBacklog && nowMs - this.#growingSinceMs < times.takeMs;
    const stopGrowing = (): void => {
      this.#isBatchGrowing = false;
      this.#offer();
    };
    const cancel = this.#isBatchGrowing ? time.after(times.backlogFetchMs, stopGrowing) : null;
    this.#offer();
    try {
      return await source.fetch(count);
    } finally {
      cancel?.();
      if (!this.#isBatchGrowing) this.#growingSinceMs = time.now().monotonicMs;
      this.#isBatchGrowing = false;
    }
  }

  #offer(): void {
    this.#context.pool.offer(this);
    this.#context.pool.fill();
  }

  #finish(jobs: readonly LaneJob[]): void {
    this.#lanes.remove(jobs);
    this.#context.pool.offer(this);
    this.#context.pool.advanceSoon(this);
  }

  async #run(call: Call, abort: AbortController): Promise<void> {
    const { pool, time, meter } = this.#context;
    const beganMs = time.now().monotonicMs;
    this.#growingSinceMs = beganMs;
    pool.handlerBegan(beganMs, call.jobs.length);
    for (const { attempt } of call.jobs) if (attempt > 1) meter.count('retried');
    const failure = await this.#handleUntilAborted(call, abort);
    const { jobs, invalid } = call;
    const endedMs = time.now().monotonicMs;
    const record = (end: 'succeeded' | 'failed', { fetched }: LaneJob): void =>
      meter.record(end, endedMs - beganMs, fetched.message.body.length);
    pool.handlerEnded(endedMs, jobs.length);
    for (const job of jobs) record(failure === null ? 'succeeded' : 'failed', job);
    for (const { job } of invalid) record('failed', job);
    if (failure === null) {
      for (const { fetched } of jobs) fetched.acknowledge();
      this.#finish(jobs);
    }
    const isGivenBack = this.#isStopped && (abort.signal.aborted || this.#context.isClosing());
    if (!isGivenBack) {
      if (failure !== null) await this.#afterFailure(jobs, failure);
      for (const { job, error } of invalid) await this.#afterFailure([job], { error, kind: 'body' });
    }
    pool.fill();
  }

  async #handleUntilAborted(call: Call, abort: AbortController): Promise<Failure | null> {
    const { pool, time, settings } = this.#context;
    const limitMs = settings.handlerTimeoutMs;
    const cancel =
      limitMs === undefined
        ? null
        : time.after(limitMs, () =>
            abort.abort(new Error(`The handler did not end within ${limitMs} ms (\`handlerTimeoutMs\`).`)),
          );
    const handling = this.#handle(call, abort.signal);
    const failure = await new Promise<Failure | null>((resolve) => {
      abort.signal.onabort = () => {
        // A handler cannot be killed, so the pool counts it until it ends.
        pool.countGivenUp(1);
        void handling.then(() => pool.countGivenUp(-1));
        resolve({ error: abort.signal.reason, kind: handlerFailureKind(call.jobs.length) });
      };
      void handling.then(resolve);
    });
    abort.signal.onabort = null;
    cancel?.();
    return failure;
  }

  async #handle(call: Call, signal: AbortSignal): Promise<Failure | null> {
    const { schema, batchHandler } = this.#context.settings;
    const bodyOf = ({ fetched: { message } }: LaneJob): Buffer =>
      message.record?.value === null ? TOMBSTONE : message.body;
    const parsed = schema && (await Promise.all(call.jobs.map((job) => parseBody(schema, bodyOf(job)))));
    if (signal.aborted) return null;
    const valid: LaneJob[] = [];
    const messages: Delivery[] = [];
    for (const [at, job] of call.jobs.entries()) {
      // An invalid message ends its lane's part of the batch. It fails only once those before it are handled.
      if (!job.isFirst && valid.at(-1)?.next !== job) continue;
      const result = parsed?.[at] ?? NO_VALUE;
      const { whyUnreadable } = job.fetched;
      if (result.ok && whyUnreadable === undefined) {
        valid.push(job);
        messages.push(this.#deliveryOf(job, result.value, signal));
      } else if (job.isFirst) call.invalid.push({ job, error: whyUnreadable ?? rejectionOf(result) });
    }
    call.jobs = valid;
    try {
      if (messages.length > 0) await batchHandler(messages);
      return null;
    } catch (error) {
      return { error, kind: handlerFailureKind(valid.length) };
    }
  }

  #deliveryOf(
    { fetched: { message, queue, entryId }, attempt }: LaneJob,
    value: unknown,
    signal: AbortSignal,
  ): Delivery {
    return {
      ...withFirstSend(message),
      tag: tagOf(message),
      topic: this.#place.topic,
      group: this.#place.cluster.name,
      queue,
      entryId,
      attempt,
      generation: 0,
      signal,
      trace: traceOf(message.properties),
      value,
    };
  }

  async #putAside({ fetched, attempt }: LaneJob, reason: string): Promise<boolean> {
    try {
      await fetched.putAside(reason, attempt);
      return true;
    } catch (error) {
      const message = `Message ${fetched.message.id} could not become a dead letter, and is tried again. ${describeError(error)}`;
      this.#context.tell({ code: 'brokerRefused', message });
      return false;
    }
  }

  async #afterFailure(jobs: readonly LaneJob[], { error, kind }: Failure): Promise<void> {
    const { settings, retry, meter, pool } = this.#context;
    const [first] = jobs;
    if (first === undefined) return;
    const { fetched, attempt } = first;
    const { topic, cluster, isOrdered } = this.#place;
    const policy = retry();
    const about = { id: fetched.message.id, group: cluster.name, queue: fetched.queue };
    settings.onEvent({
      type: 'handlerFailed',
      ...about,
      error,
      attempt,
      ...(jobs.length > 1 && { batchSize: jobs.length }),
    });
    const isDead = becomesDeadLetter({ kind, attempt, isOrdered }, policy, settings);
    const reason = describeError(error);
    if (isDead && !fetched.isLost() && (await this.#putAside(first, reason))) {
      meter.count('deadLetters');
      settings.onEvent({ type: 'deadLetter', ...about, topic, attempts: attempt, reason });
      this.#finish([first]);
      return;
    }
    if (this.#isStopped) return;
    for (const job of jobs) {
      job.attempt += 1;
      job.runsAlone = !settings.retriesForEver;
    }
    this.#postpone(jobs, retryDelayMs(policy, attempt));
    pool.advanceSoon(this);
  }

  #postpone(jobs: readonly LaneJob[], delayMs: number): void {
    const cancel = this.#context.time.after(delayMs, () => {
      this.#retryTimers.delete(cancel);
      this.#postponedCount -= jobs.length;
      for (const job of jobs) if (job.isFirst) this.#lanes.retry(job);
      this.#offer();
    });
    this.#retryTimers.add(cancel);
    this.#postponedCount += jobs.length;
  }
}

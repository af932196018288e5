/**
 * Runs the handler on the messages of one topic at one external cluster. A message that fails stays in this process until
 * its next attempt, so retries, order and dead letters follow the consumer group's policy on every kind of broker.
 */
import { pauseMs } from '../../core/primitives/instant.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { isSubscribed, tagOf } from '../../core/primitives/tags.ts';
import type { Queue } from '../../core/streams/session-messages.ts';
import {
  EXTERNAL_LIMITS,
  type Fetched,
  type OpenSource,
  type Source,
  type SourcePlace,
} from '../external/port.ts';
import { parseBody } from '../message-schema.ts';
import { describeError } from '../sdk-event.ts';
import { traceOf } from '../stream-message.ts';
import type { PooledQueue } from './handler-pool.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { retryDelayMs } from './postponed.ts';
import type { MemberContext } from './queue-work.ts';
import { Sleeper } from './waiting.ts';

type Job = { readonly fetched: Fetched; attempt: number };
type Failure = { readonly error: unknown; readonly isFinal: boolean };

/** A schema sees a record without a value as `null`, so that it can allow one. */
const TOMBSTONE = Buffer.from('null');

export class ExternalReader implements PooledQueue {
  readonly #place: SourcePlace;
  readonly #context: MemberContext;
  readonly #sleeper: Sleeper;
  /** On an ordered topic: the jobs of each lane. Only the first is ready, running or waiting for a retry. */
  readonly #lanes = new Map<string, Job[]>();
  readonly #ready = new Set<Job>();
  readonly #running = new Map<Promise<void>, AbortController>();
  /** Cancels the wait of each job for its next attempt. */
  readonly #postponed = new Set<() => void>();
  readonly #load = { messages: 0, bytes: 0 };
  #source: Source | null = null;
  #isStopped = false;

  constructor(place: SourcePlace, context: MemberContext, open: OpenSource, after: Promise<unknown>) {
    this.#place = place;
    this.#context = context;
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
    for (const cancel of this.#postponed) cancel();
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

  beginNext(): boolean {
    for (const job of this.#isStopped ? [] : this.#ready) {
      this.#ready.delete(job);
      if (job.fetched.isLost()) {
        this.#finish(job);
        continue;
      }
      const abort = new AbortController();
      const run = this.#run(job, abort).finally(() => this.#running.delete(run));
      this.#running.set(run, abort);
      return true;
    }
    return false;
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
        tell,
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
    const { pool, settings, times } = this.#context;
    const {
      maxPrefetch = CONSUMER_LIMITS.defaultPrefetch,
      maxBufferedBytes = CONSUMER_LIMITS.defaultBufferedBytes,
    } = settings;
    while (!this.#isStopped) {
      const { messages, bytes } = this.#load;
      // Messages that wait for a retry need no handler, so they count only against the limit of memory.
      const window = Math.min(
        pool.limit * source.aheadPerHandler + this.#postponed.size,
        pool.limit + maxPrefetch,
      );
      if (messages >= window || bytes >= maxBufferedBytes) {
        await this.#sleeper.sleep(times.blockMs);
        continue;
      }
      const batch = await source.fetch(window - messages);
      onFetched();
      for (const fetched of batch) {
        if (isSubscribed(settings.tags, fetched.message))
          this.#add({ fetched, attempt: fetched.earlierAttempts + 1 });
        else fetched.acknowledge();
      }
      pool.fill();
    }
    return null;
  }

  #add(job: Job): void {
    const { lane, message } = job.fetched;
    this.#load.messages += 1;
    this.#load.bytes += message.body.length;
    const waiting = this.#lanes.get(lane);
    if (waiting !== undefined) waiting.push(job);
    else {
      if (this.#place.isOrdered) this.#lanes.set(lane, [job]);
      this.#offer(job);
    }
  }

  #offer(job: Job): void {
    this.#ready.add(job);
    this.#context.pool.offer(this);
  }

  #finish({ fetched: { lane, message } }: Job): void {
    this.#load.messages -= 1;
    this.#load.bytes -= message.body.length;
    this.#context.pool.advanceSoon(this);
    const waiting = this.#lanes.get(lane);
    waiting?.shift();
    if (waiting?.[0] === undefined) this.#lanes.delete(lane);
    else this.#offer(waiting[0]);
  }

  async #run(job: Job, abort: AbortController): Promise<void> {
    const { pool, time, meter, settings } = this.#context;
    const { fetched, attempt } = job;
    const beganMs = time.now().monotonicMs;
    const limitMs = settings.handlerTimeoutMs;
    const cancel =
      limitMs === undefined
        ? null
        : time.after(limitMs, () =>
            abort.abort(new Error(`The handler did not end within ${limitMs} ms (\`handlerTimeoutMs\`).`)),
          );
    pool.handlerBegan(beganMs);
    if (attempt > 1) meter.count('retried');
    const handling = this.#handle(job, abort.signal);
    const failure = await new Promise<Failure | null>((resolve) => {
      abort.signal.onabort = () => {
        // A handler cannot be killed, so the pool counts it until it ends.
        pool.countGivenUp(1);
        void handling.then(() => pool.countGivenUp(-1));
        resolve({ error: abort.signal.reason, isFinal: false });
      };
      void handling.then(resolve);
    });
    abort.signal.onabort = null;
    cancel?.();
    const endedMs = time.now().monotonicMs;
    pool.handlerEnded(endedMs);
    meter.record(failure === null ? 'succeeded' : 'failed', endedMs - beganMs, fetched.message.body.length);
    if (failure === null) fetched.acknowledge();
    if (failure === null || (this.#isStopped && (abort.signal.aborted || this.#context.isClosing())))
      this.#finish(job);
    else await this.#afterFailure(job, failure);
    pool.fill();
  }

  async #handle(
    { fetched: { message, queue, entryId, whyUnreadable }, attempt }: Job,
    signal: AbortSignal,
  ): Promise<Failure | null> {
    if (whyUnreadable !== undefined) return { error: whyUnreadable, isFinal: true };
    const { schema, handler } = this.#context.settings;
    const { topic, cluster } = this.#place;
    const body = message.record?.value === null ? TOMBSTONE : message.body;
    const parsed: Result<unknown> =
      schema === undefined ? accepted(undefined) : await parseBody(schema, body);
    if (!parsed.ok) return { error: `${parsed.refusal.code}: ${parsed.refusal.message}`, isFinal: true };
    try {
      await handler({
        ...message,
        tag: tagOf(message),
        topic,
        group: cluster.name,
        queue,
        entryId,
        attempt,
        generation: 0,
        signal,
        trace: traceOf(message.properties),
        value: parsed.value,
      });
      return null;
    } catch (error) {
      return { error, isFinal: false };
    }
  }

  async #putAside({ fetched, attempt }: Job, reason: string): Promise<boolean> {
    try {
      await fetched.putAside(reason, attempt);
      return true;
    } catch (error) {
      const message = `Message ${fetched.message.id} could not become a dead letter, and is tried again. ${describeError(error)}`;
      this.#context.tell({ code: 'brokerRefused', message });
      return false;
    }
  }

  async #afterFailure(job: Job, { error, isFinal }: Failure): Promise<void> {
    const { settings, retry, meter, pool, time } = this.#context;
    const { fetched, attempt } = job;
    const { topic, cluster, isOrdered } = this.#place;
    const policy = retry();
    const about = { id: fetched.message.id, group: cluster.name, queue: fetched.queue };
    settings.onEvent({ type: 'handlerFailed', ...about, error, attempt });
    const isDead =
      (isFinal || attempt >= policy.maxAttempts) && (!isOrdered || policy.whenOrdered === 'putAside');
    const reason = describeError(error);
    if (isDead && !fetched.isLost() && (await this.#putAside(job, reason))) {
      meter.count('deadLetters');
      settings.onEvent({ type: 'deadLetter', ...about, topic, attempts: attempt, reason });
      this.#finish(job);
      return;
    }
    if (this.#isStopped) return;
    job.attempt += 1;
    const cancel = time.after(retryDelayMs(policy, attempt), () => {
      this.#postponed.delete(cancel);
      this.#offer(job);
      pool.fill();
    });
    this.#postponed.add(cancel);
    pool.advanceSoon(this);
  }
}

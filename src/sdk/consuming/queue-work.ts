/**
 * The messages of one queue that are in this process: fetched, running, or ended and not yet reported to the broker.
 * It runs their handlers. It outlives connections, so a failover neither runs a message twice at once nor repeats one
 * whose acknowledgement alone was lost.
 */
import { setMaxListeners } from 'node:events';
import { durationText } from '../../core/primitives/figure-text.ts';
import type { Instant } from '../../core/primitives/instant.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import type { Refusal, Result } from '../../core/primitives/refusal.ts';
import { tagOf } from '../../core/primitives/tags.ts';
import type { Queue, RetryPolicy } from '../../core/streams/session-messages.ts';
import { parseBody } from '../message-schema.ts';
import type { LeaseStandby, OpenBrokerLink, TimePort } from '../ports.ts';
import { describeError } from '../sdk-event.ts';
import type { ClientMeter } from '../session.ts';
import { type ReceivedMessage, traceOf, withFirstSend } from '../stream-message.ts';
import { type FailureKind, handlerFailureKind } from './batches.ts';
import type { Delivery, MemberSettings } from './delivery.ts';
import { type HandlerPool, ThroughputMeter, type TrialSlot } from './handler-pool.ts';
import { CONSUMER_LIMITS, type ConsumerTimes } from './limits.ts';
import { POSITION, positionOf } from './positions.ts';
import type { Attempts } from './queue-store.ts';

/** What all queues of a member share. */
export type MemberContext = {
  readonly settings: MemberSettings;
  readonly times: ConsumerTimes;
  readonly time: TimePort;
  readonly openLink: OpenBrokerLink;
  readonly openStandby: (() => LeaseStandby) | undefined;
  readonly pool: HandlerPool;
  readonly meter: ClientMeter;
  retry(): RetryPolicy;
  isClosing(): boolean;
  tell(problem: Refusal & { readonly topic?: string }): void;
};

type Failure = { readonly reason: string; readonly kind: FailureKind };

export type HandlerJob = {
  readonly entryId: string;
  readonly message: ReceivedMessage;
  readonly bytes: number;
  /** When the entry was fetched, or its idle time at the broker was last reset. */
  touchedAtMs: number;
  readonly attempt: number;
  /**
   * Whether the job was read under the current claim. Only such a job is reported to the broker, because a new master
   * may have given its entry id to another message.
   */
  isCurrent: boolean;
  outcome: 'handled' | Failure | null;
};

export type FailedJob = HandlerJob & { readonly outcome: Failure };

/** A batch whose schema or handler is under way. */
type Run = {
  /** The schema may take jobs out, before the handler is called. */
  jobs: readonly HandlerJob[];
  readonly beganMs: number;
  readonly trial: TrialSlot | null;
  cancelLimit: (() => void) | null;
  abort: AbortController | null;
};

type Owner = {
  /** The fencing token to pass to a handler that starts now. Null while no handler may start. */
  generationAt(now: Instant): number | null;
  /** False once the queue is lost or released. */
  isOwner(): boolean;
  isOrdered(): boolean;
  /** `wasSkipped`: a job has no outcome, and its entry has to be fetched again. */
  onJobsEnded(wasSkipped: boolean): void;
  /** Called for jobs that succeeded too late to be acknowledged with one of this member's fetches. */
  onLateSuccesses(jobs: readonly HandlerJob[]): void;
};

const errorOf = ({ code, message }: Refusal): Error => Object.assign(new Error(message), { code });

const isSettled = (parsed: ReturnType<typeof parseBody>): parsed is Result<unknown> =>
  !(parsed instanceof Promise);

export class QueueWork {
  readonly pace: ThroughputMeter;
  readonly ready: HandlerJob[] = [];
  readonly handled: HandlerJob[] = [];
  readonly failed: FailedJob[] = [];
  readonly running = new Set<Run>();
  /** Corrected attempt counts to write to the broker, for attempts that were recorded in advance but do not count. */
  readonly uncounted: Attempts[] = [];
  /** Started jobs carried over from an earlier claim of the queue, by entry id, until their entries are read again. */
  readonly carried = new Map<string, HandlerJob>();
  readonly #place: Queue;
  readonly #context: MemberContext;
  readonly #owner: Owner;
  #abort: AbortController | null = null;

  constructor(place: Queue, context: MemberContext, owner: Owner) {
    this.#place = place;
    this.#context = context;
    this.#owner = owner;
    this.pace = new ThroughputMeter(context.times.paceMs);
  }

  currentJobs(): readonly HandlerJob[] {
    const running = [...this.running].flatMap((run) => run.jobs);
    const jobs = [...this.ready, ...running, ...this.handled, ...this.failed];
    return jobs.filter((job) => job.isCurrent);
  }

  /**
   * The entries whose idle time a renewal resets, so that no consumer without a claim takes them over. Each costs
   * the master a command, so the many entries of batches are reset less often, and in turns.
   */
  entriesToTouch(takenBeforeMs: number): readonly string[] {
    const { settings, times, time } = this.#context;
    const hasBatches = settings.maxBatchSize > 1;
    const beforeMs = hasBatches ? takenBeforeMs - times.claimIdleMs / 3 : takenBeforeMs;
    let jobs = this.currentJobs().filter(({ touchedAtMs }) => touchedAtMs < beforeMs);
    if (hasBatches) {
      const nowMs = time.now().monotonicMs;
      jobs = sortedBy(jobs, ({ touchedAtMs }) => touchedAtMs).slice(0, CONSUMER_LIMITS.idsPerCall);
      for (const job of jobs) job.touchedAtMs = nowMs;
    }
    return jobs.map(({ entryId }) => entryId);
  }

  /** Called when the claim has ended. Keeps the started jobs, so that a new claim can recognise them. */
  carryOver(): void {
    this.dropReady();
    for (const job of this.currentJobs()) {
      job.isCurrent = false;
      this.carried.set(job.entryId, job);
    }
    this.handled.length = 0;
    this.failed.length = 0;
    this.uncounted.length = 0;
  }

  /** Called when the queue is lost or released. Acknowledges the jobs of earlier claims that succeeded. */
  reportCarried(): void {
    const handled = [...this.carried.values()].filter(({ outcome }) => outcome === 'handled');
    if (handled.length > 0) this.#owner.onLateSuccesses(handled);
  }

  /** True if the entry belongs to a job of an earlier claim. That job then becomes part of the current claim. */
  recognizes(entryId: string, { id, bornWallMs }: ReceivedMessage): boolean {
    const job = this.carried.get(entryId);
    this.carried.delete(entryId);
    if (job === undefined || job.message.id !== id || job.message.bornWallMs !== bornWallMs) return false;
    job.isCurrent = true;
    if (job.outcome !== null) this.file(job, job.outcome);
    return true;
  }

  /** Drops fetched messages that have not started. Their entries stay pending, and lose no attempt. */
  dropReady(): void {
    for (const { bytes } of this.ready.splice(0)) this.#context.pool.drop(bytes);
  }

  /**
   * Starts a new abort signal. The messages of a fetch share one: a signal for each message is slow, and a single signal would
   * accumulate listeners for ever.
   */
  renewSignal(): void {
    this.#abort = null;
  }

  abortRunning(reason: Refusal): void {
    this.renewSignal();
    for (const { abort } of this.running) abort?.abort(errorOf(reason));
  }

  /** Aborts the handlers, and waits no longer for them. They have not failed, so their messages lose no attempt. */
  giveUpRunning(reason: Refusal): void {
    this.abortRunning(reason);
    for (const run of [...this.running]) this.#giveUp(run, null);
  }

  file(job: HandlerJob, outcome: 'handled' | Failure): void {
    job.outcome = outcome;
    if (!job.isCurrent) return;
    if (outcome === 'handled') this.handled.push(job);
    else this.failed.push({ ...job, outcome });
  }

  /** Takes the next batch out of `ready`. A retry runs alone, so that its failure can be blamed on it. */
  takeBatch(most: number): readonly HandlerJob[] {
    const { ready } = this;
    if (this.#context.settings.retriesForEver) return ready.splice(0, most);
    let count = 0;
    while (count < most && ready[count]?.attempt === 1) count += 1;
    return ready.splice(0, Math.max(1, count));
  }

  /** Runs the schema and the handler on a batch. The jobs' bytes must already be counted with `pool.hold`. */
  run(jobs: readonly HandlerJob[], generation: number, nowMs: number, trial: TrialSlot | null): void {
    const { pool, settings, time } = this.#context;
    const { schema, handlerTimeoutMs: limitMs } = settings;
    const run: Run = { jobs, beganMs: nowMs, trial, cancelLimit: null, abort: null };
    if (limitMs !== undefined) run.cancelLimit = time.after(limitMs, () => this.#timeOut(run, limitMs));
    this.running.add(run);
    pool.handlerBegan(nowMs, jobs.length);
    if (schema === undefined) {
      this.#callHandler(run, null, generation);
      return;
    }
    const parsed = jobs.map(({ message }) => parseBody(schema, message.body));
    if (parsed.every(isSettled)) this.#runParsed(run, parsed);
    else void Promise.all(parsed).then((results) => this.#runParsed(run, results));
  }

  /** Checks the lease again before calling the handler, because an asynchronous schema may have outlasted it. */
  #runParsed(run: Run, parsed: readonly Result<unknown>[]): void {
    const values = this.running.has(run) ? this.#keepValid(run, parsed) : [];
    const isWanted = values.length > 0 && run.jobs.every(({ isCurrent }) => isCurrent);
    const generation = isWanted ? this.#owner.generationAt(this.#context.time.now()) : null;
    if (generation === null) this.#end(run, null);
    else this.#callHandler(run, values, generation);
  }

  /** Takes the jobs that must not reach the handler out of the run, and returns the values of the others. */
  #keepValid(run: Run, parsed: readonly Result<unknown>[]): readonly unknown[] {
    const nowMs = this.#context.time.now().monotonicMs;
    // In an ordered queue, an invalid message ends the batch. It fails only once those before it are handled.
    const invalidAt = this.#owner.isOrdered() ? parsed.findIndex(({ ok }) => !ok) : -1;
    const inTurn = invalidAt < 0 ? parsed : parsed.slice(0, Math.max(1, invalidAt));
    const valid: HandlerJob[] = [];
    const values: unknown[] = [];
    for (const [at, job] of run.jobs.entries()) {
      const result = inTurn[at];
      if (result?.ok) {
        valid.push(job);
        values.push(result.value);
      } else
        this.#settle(job, run, result === undefined ? null : this.#rejection(job, result.refusal), nowMs);
    }
    run.jobs = valid;
    if (valid.length < parsed.length) this.#owner.onJobsEnded(inTurn.length < parsed.length);
    return values;
  }

  #rejection(job: HandlerJob, { code, message }: Refusal): Failure {
    this.#context.tell({
      code,
      message: `Message ${job.message.id} of topic ${this.#place.topic}: ${message}`,
    });
    return { reason: describeError(`${code}: ${message}`), kind: 'body' };
  }

  #callHandler(run: Run, values: readonly unknown[] | null, generation: number): void {
    const { batchHandler, handlerTimeoutMs } = this.#context.settings;
    // With a time limit, each call needs its own signal, so that a timeout aborts only that call.
    if (this.#abort === null || handlerTimeoutMs !== undefined) {
      this.#abort = new AbortController();
      setMaxListeners(0, this.#abort.signal);
    }
    run.abort = this.#abort;
    const { signal } = run.abort;
    const fail = (error: unknown): void =>
      this.#end(run, this.#isFailure(run, error) ? this.#failure(run, error) : null);
    for (const { attempt } of run.jobs) if (attempt > 1) this.#context.meter.count('retried');
    run.trial?.begun();
    let ended: void | Promise<void>;
    try {
      ended = batchHandler(
        run.jobs.map((job, at) => this.#deliveryOf(job, values?.[at], generation, signal)),
      );
    } catch (error) {
      fail(error);
      return;
    }
    if (typeof ended?.then === 'function') Promise.resolve(ended).then(() => this.#end(run, 'handled'), fail);
    else this.#end(run, 'handled');
  }

  #deliveryOf(
    { message: received, entryId, attempt }: HandlerJob,
    value: unknown,
    generation: number,
    signal: AbortSignal,
  ): Delivery {
    const { topic, group, queue } = this.#place;
    const message = withFirstSend(received);
    const { id, key, body, properties, bornWallMs } = message;
    const position = positionOf(received);
    return {
      id,
      key,
      tag: tagOf(message),
      body,
      properties,
      bornWallMs,
      topic,
      group,
      queue,
      entryId,
      attempt,
      generation,
      signal,
      trace: traceOf(properties),
      value,
      ...(message.isResent && { isResent: true }),
      ...(position && { [POSITION]: position }),
    };
  }

  /** Whether the handler's error costs its messages an attempt. */
  #isFailure(run: Run, error: unknown): boolean {
    if (!this.running.has(run)) return false;
    // A handler that obeys its signal in a failover must not have its whole batch retried one by one.
    if (run.abort?.signal.aborted && (run.jobs.length > 1 || this.#context.settings.retriesForEver))
      return false;
    // Applications often abort their own requests when they shut down.
    return !(this.#context.isClosing() && error instanceof Error && error.name === 'AbortError');
  }

  #failure({ jobs }: Run, error: unknown): Failure {
    const { group, queue } = this.#place;
    const [first] = jobs;
    if (first !== undefined)
      this.#context.settings.onEvent({
        type: 'handlerFailed',
        id: first.message.id,
        group,
        queue,
        error,
        attempt: first.attempt,
        ...(jobs.length > 1 && { batchSize: jobs.length }),
      });
    return { reason: describeError(error), kind: handlerFailureKind(jobs.length) };
  }

  #timeOut(run: Run, limitMs: number): void {
    const message = `The handler did not end within ${durationText(limitMs)} (\`handlerTimeoutMs\`).`;
    const error = errorOf({ code: 'timedOut', message });
    run.abort?.abort(error);
    this.#giveUp(run, this.#failure(run, error));
  }

  /** Stops waiting for a handler. It cannot be killed, so the pool counts it until it ends. */
  #giveUp(run: Run, outcome: Failure | null): void {
    this.#context.pool.countGivenUp(1);
    this.#end(run, outcome);
  }

  /** Called twice for a run that was given up: at that moment, and when its handler finally ends. */
  #end(run: Run, outcome: HandlerJob['outcome']): void {
    const { pool, time } = this.#context;
    const { jobs } = run;
    if (!this.running.delete(run)) {
      pool.countGivenUp(-1);
      if (outcome === 'handled') this.#owner.onLateSuccesses(jobs);
      return;
    }
    const nowMs = time.now().monotonicMs;
    run.cancelLimit?.();
    // A run whose messages were all invalid has made progress too.
    const progress = Math.max(1, jobs.length);
    this.pace.add(nowMs, progress);
    pool.handlerEnded(nowMs, progress);
    for (const job of jobs) this.#settle(job, run, outcome, nowMs);
    run.trial?.end();
    if (outcome === 'handled' && !this.#owner.isOwner()) this.#owner.onLateSuccesses(jobs);
    this.#owner.onJobsEnded(outcome === null && jobs.length > 0);
  }

  #settle(job: HandlerJob, { beganMs, trial }: Run, outcome: HandlerJob['outcome'], nowMs: number): void {
    const { pool, meter } = this.#context;
    pool.drop(job.bytes);
    if (outcome === null) {
      this.carried.delete(job.entryId);
      if (trial !== null && job.isCurrent)
        this.uncounted.push({ entryId: job.entryId, attempts: job.attempt - 1, isOpen: false });
    } else {
      meter.record(outcome === 'handled' ? 'succeeded' : 'failed', nowMs - beganMs, job.message.body.length);
      this.file(job, outcome);
    }
  }
}

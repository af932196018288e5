/**
 * The messages of one queue that are in this process: fetched, running, or ended and not yet reported to the broker.
 * It runs their handlers. It outlives connections, so a failover neither runs a message twice at once nor repeats one
 * whose acknowledgement alone was lost.
 */
import { setMaxListeners } from 'node:events';
import type { Instant } from '../../core/primitives/instant.ts';
import type { Refusal, Result } from '../../core/primitives/refusal.ts';
import type { Queue, RetryPolicy } from '../../core/streams/session-messages.ts';
import { parseBody } from '../message-schema.ts';
import type { OpenBrokerLink, TimePort } from '../ports.ts';
import { describeError } from '../sdk-event.ts';
import type { Meter } from '../session.ts';
import { type ReceivedMessage, traceOf } from '../stream-message.ts';
import type { MemberSettings } from './delivery.ts';
import { type HandlerPool, Pace, type Trial } from './handler-pool.ts';
import type { ConsumerTimes } from './limits.ts';

/** What all queues of a member share. */
export type MemberContext = {
  readonly settings: MemberSettings;
  readonly times: ConsumerTimes;
  readonly time: TimePort;
  readonly openLink: OpenBrokerLink;
  readonly pool: HandlerPool;
  readonly meter: Meter;
  retry(): RetryPolicy;
  tell(problem: Refusal): void;
};

/** `isFinal`: another attempt would end in the same way. */
type Failure = { readonly reason: string; readonly isFinal: boolean };

export type Job = {
  readonly entryId: string;
  readonly message: ReceivedMessage;
  readonly bytes: number;
  readonly takenAtMs: number;
  readonly attempt: number;
  /** A new master may have given this entry id to another message. So only a job that was read there is reported there. */
  isCurrent: boolean;
  outcome: 'handled' | Failure | null;
  abort: AbortController | null;
};

type Owner = {
  /** Null while no handler may begin. */
  generationAt(now: Instant): number | null;
  /** `wasSkipped`: the handler was not called, and the entry has to be fetched again. */
  onJobEnded(wasSkipped: boolean): void;
};

export class QueueWork {
  readonly pace: Pace;
  readonly ready: Job[] = [];
  readonly handled: Job[] = [];
  readonly failed: (Job & { readonly outcome: Failure })[] = [];
  readonly running = new Set<Job>();
  /** Jobs of an earlier claim, by entry id, until the broker shows their entries again. */
  readonly carried = new Map<string, Job>();
  readonly #place: Queue;
  readonly #context: MemberContext;
  readonly #owner: Owner;
  #abort: AbortController | null = null;

  constructor(place: Queue, context: MemberContext, owner: Owner) {
    this.#place = place;
    this.#context = context;
    this.#owner = owner;
    this.pace = new Pace(context.times.paceMs);
  }

  currentJobs(): readonly Job[] {
    return [...this.ready, ...this.running, ...this.handled, ...this.failed].filter((job) => job.isCurrent);
  }

  /** The claim has ended. */
  carryOver(): void {
    this.dropReady();
    for (const job of this.currentJobs()) {
      job.isCurrent = false;
      this.carried.set(job.entryId, job);
    }
    this.handled.length = 0;
    this.failed.length = 0;
  }

  /** True if the entry is that of a carried job, which is current again. */
  recognizes(entryId: string, { id, bornWallMs }: ReceivedMessage): boolean {
    const job = this.carried.get(entryId);
    this.carried.delete(entryId);
    if (job === undefined || job.message.id !== id || job.message.bornWallMs !== bornWallMs) return false;
    job.isCurrent = true;
    if (job.outcome !== null) this.file(job, job.outcome);
    return true;
  }

  /** Their entries stay pending, and have lost no attempt. */
  dropReady(): void {
    for (const { bytes } of this.ready.splice(0)) this.#context.pool.drop(bytes);
  }

  /** A signal for each message is slow, and a single one would gather listeners for ever. So a batch shares one. */
  nextBatch(): void {
    this.#abort = null;
  }

  abortRunning({ code, message }: Refusal): void {
    this.nextBatch();
    for (const { abort } of this.running) abort?.abort(Object.assign(new Error(message), { code }));
  }

  file(job: Job, outcome: 'handled' | Failure): void {
    job.outcome = outcome;
    if (!job.isCurrent) return;
    if (outcome === 'handled') this.handled.push(job);
    else this.failed.push({ ...job, outcome });
  }

  /** Runs a job that the pool holds. */
  run(job: Job, generation: number, nowMs: number, trial: Trial | null): void {
    const { pool, settings } = this.#context;
    this.running.add(job);
    pool.handlerBegan(nowMs);
    if (settings.schema === undefined) {
      this.#callHandler(job, undefined, generation, nowMs, trial);
      return;
    }
    const parsed = parseBody(settings.schema, job.message.body);
    if (parsed instanceof Promise) void parsed.then((result) => this.#runParsed(job, result, trial));
    else this.#runParsed(job, parsed, trial);
  }

  /** The schema may have taken longer than the lease. */
  #runParsed(job: Job, parsed: Result<unknown>, trial: Trial | null): void {
    const now = this.#context.time.now();
    const generation = job.isCurrent ? this.#owner.generationAt(now) : null;
    if (!parsed.ok) {
      const { code, message } = parsed.refusal;
      this.#context.tell({
        code,
        message: `Message ${job.message.id} of topic ${this.#place.topic}: ${message}`,
      });
      this.#end(job, { reason: describeError(`${code}: ${message}`), isFinal: true }, now.monotonicMs, trial);
    } else if (generation === null) this.#end(job, null, now.monotonicMs, trial);
    else this.#callHandler(job, parsed.value, generation, now.monotonicMs, trial);
  }

  #callHandler(job: Job, value: unknown, generation: number, beganMs: number, trial: Trial | null): void {
    const { topic, group, queue } = this.#place;
    const { id, key, body, properties, bornWallMs } = job.message;
    const { entryId, attempt } = job;
    const { handler, onEvent } = this.#context.settings;
    if (this.#abort === null) {
      this.#abort = new AbortController();
      setMaxListeners(0, this.#abort.signal);
    }
    job.abort = this.#abort;
    const { signal } = job.abort;
    const trace = traceOf(properties);
    const fail = (error: unknown): void => {
      onEvent({ type: 'handlerFailed', id, group, queue, error, attempt });
      this.#end(job, { reason: describeError(error), isFinal: false }, beganMs, trial);
    };
    if (attempt > 1) this.#context.meter.count('retried');
    trial?.begun();
    let ended: void | Promise<void>;
    try {
      ended = handler({
        id,
        key,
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
        trace,
        value,
      });
    } catch (error) {
      fail(error);
      return;
    }
    if (typeof ended?.then === 'function')
      Promise.resolve(ended).then(() => this.#end(job, 'handled', beganMs, trial), fail);
    else this.#end(job, 'handled', beganMs, trial);
  }

  #end(job: Job, outcome: Job['outcome'], beganMs: number, trial: Trial | null): void {
    const { pool, meter, time } = this.#context;
    const nowMs = time.now().monotonicMs;
    this.running.delete(job);
    this.pace.add(nowMs);
    pool.handlerEnded(nowMs);
    pool.drop(job.bytes);
    trial?.end();
    if (outcome === null) this.carried.delete(job.entryId);
    else {
      meter.record(outcome === 'handled' ? 'succeeded' : 'failed', nowMs - beganMs, job.message.body.length);
      this.file(job, outcome);
    }
    this.#owner.onJobEnded(outcome === null);
  }
}

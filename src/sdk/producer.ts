/**
 * Sends messages to the Streams of the nearest writable broker group. A message counts as acknowledged only when the
 * group's write policy is met. Every other outcome says whether it may have been written. Errors are returned as
 * values.
 */
import { setMaxListeners } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { must } from '../core/primitives/assert.ts';
import { accepted, type Refusal, type Result } from '../core/primitives/refusal.ts';
import type { ExternalOptions } from './external/port.ts';
import { pause, SDK_LIMITS } from './limits.ts';
import { parseBody } from './message-schema.ts';
import { idOf, readMessage, readOptions, readSignal, wrongInput } from './producer-input.ts';
import { ProducerSession } from './producer-session.ts';
import { RouteClient, type RouteClientOptions } from './route-client.ts';
import { type SdkListener, shielded } from './sdk-event.ts';
import { type Send, SendAttempts, type SendCall } from './send-attempts.ts';
import { ABORTED, CLOSED, type SendOutcome, type SendRefusal } from './send-outcome.ts';
import type { SendQueue } from './send-queue.ts';
import { onAbort, unlessAborted } from './signals.ts';
import type { OutgoingMessage, Properties } from './stream-message.ts';
import { defaultApplication } from './system-ports.ts';
import { openTelemetry, untraced } from './tracing/open-telemetry.ts';
import { inSendSpan } from './tracing/send-span.ts';

export type { SendOutcome };

/** A Standard Schema, such as one of zod, for each topic with typed messages. */
export type TopicSchemas = Readonly<Record<string, StandardSchemaV1>>;

/** The body of a topic's messages: the input of its schema, or else a text or bytes. */
export type BodyOf<Schemas extends TopicSchemas, Topic extends string> = [keyof Schemas] extends [never]
  ? string | Uint8Array
  : Topic extends keyof Schemas
    ? StandardSchemaV1.InferInput<Schemas[Topic]>
    : string | Uint8Array;

/** The options of one call of `send` or `sendBatch`. */
export type SendOptions = {
  /** Ends the call at once: as `refused` with the code `aborted`, or as `unknown` if the message was already sent. */
  readonly signal?: AbortSignal | undefined;
};

/** What a {@link Producer} is made with. */
export type ProducerOptions<Schemas extends TopicSchemas = Record<never, never>> = RouteClientOptions &
  ExternalOptions & {
    /** Shown by `pollux topic clients`; by default the name of the npm package, or of the script. */
    readonly application?: string;
    /** A schema for each topic with typed messages. Their bodies are checked against it, and sent as JSON. */
    readonly schemas?: Schemas;
    /** `ready` waits while this many messages are under way; default 1,000. */
    readonly highWaterMark?: number;
    /** Aborting this signal closes the producer, as `close` does. */
    readonly signal?: AbortSignal;
    /** The password of the Redis user `default`. Omit it if that user needs none. */
    readonly password?: string;
    /** TLS options for the connections to the brokers. Without them, TLS is off. */
    readonly tls?: ConnectionOptions;
    /** The time limit of one send, including all its attempts; default 10 s. */
    readonly sendTimeoutMs?: number;
    /** Longest that one WAIT blocks the connection; default 500 ms. Shorter than `sendTimeoutMs`. */
    readonly waitRoundMs?: number;
    /**
     * Whether a message with an unknown outcome is sent again under the same id. Consumers may then see it twice.
     * Default true.
     */
    readonly retryUnknown?: boolean;
    /**
     * What a send does beyond this producer's share of the topic's rate limit: `wait` for its turn, within
     * `sendTimeoutMs`, or end as `refused` with the code `rateLimited`. Default `wait`.
     */
    readonly whenLimited?: 'wait' | 'refuse';
    /** How often the routes in use are asked for again, so that traffic returns to a near group; default 2 s. */
    readonly routePollMs?: number;
    /** Receives events about connections, routes, retries and problems. Without it, problems go to standard error. */
    readonly onEvent?: SdkListener;
  };

const CLOSE_TIMEOUT_MS = 5_000;

/**
 * Sends messages to a topic, to the nearest IDC first. One producer serves all topics of an application, and shares
 * its connections among all sends.
 *
 * @example
 * const producer = new Producer({ nodes: ['http://127.0.0.1:7400'], idc: 'idc-a' });
 * const outcome = await producer.send('orders', { body: 'hello', key: 'customer-7' });
 * console.log(outcome.kind); // prints acknowledged
 * await producer.close();
 */
export class Producer<Schemas extends TopicSchemas = Record<never, never>> {
  readonly #options: ReturnType<typeof readOptions>;
  readonly #schemas: ReadonlyMap<string, StandardSchemaV1>;
  readonly #onEvent: SdkListener;
  readonly #waitsForLimit: boolean;
  readonly #session: ProducerSession;
  readonly #attempts: SendAttempts;
  readonly #closing = new AbortController();
  readonly #drained = new AbortController();
  readonly #forgetSignal: (() => void) | undefined;
  readonly #underWay = { messages: 0, bytes: 0 };
  /** The callers of `ready`, oldest first. */
  readonly #waiting = new Set<() => void>();
  #isAdmitting = false;
  #isClosed = false;
  #left: Promise<void> | null = null;
  /** A count of calls for each topic. With one count, a producer that alternates topics would skip queues. */
  readonly #turns = new Map<string, number>();

  /**
   * Connects with the first send. Throws InvariantError when `nodes` is no list, empty or too long. With any other wrong
   * option, every send is refused with `invalidRequest`.
   */
  constructor(options: ProducerOptions<Schemas>) {
    const routes = new RouteClient(options);
    // Every topic with an overdue write listens to these signals. Node would otherwise print a leak warning.
    setMaxListeners(SDK_LIMITS.messagesInFlight, this.#closing.signal, this.#drained.signal);
    this.#options = readOptions(options);
    this.#waitsForLimit = options.whenLimited !== 'refuse';
    this.#schemas = new Map(Object.entries(options.schemas ?? {}));
    this.#onEvent = shielded(typeof options.onEvent === 'function' ? options.onEvent : undefined);
    this.#session = new ProducerSession(
      options.application ?? defaultApplication(),
      options,
      routes,
      this.#onEvent,
    );
    this.#attempts = new SendAttempts(routes, this.#session, {
      ...this.#options.numbers,
      password: options.password ?? '',
      tls: options.tls || null,
      retryUnknown: options.retryUnknown ?? true,
      external: options,
      onEvent: this.#onEvent,
      closing: this.#closing.signal,
    });
    if (options.signal instanceof AbortSignal)
      this.#forgetSignal = onAbort(options.signal, () => void this.close());
  }

  /**
   * Sends one message, and retries transient failures until it is acknowledged or `sendTimeoutMs` is over. Never
   * rejects: look at `kind` of the outcome. Messages of one key keep their order when each send is awaited before the
   * next.
   */
  send<Topic extends string>(
    topic: Topic,
    message: OutgoingMessage<BodyOf<Schemas, Topic>>,
    options?: SendOptions,
  ): Promise<SendOutcome> {
    return this.#send(topic, [message], options, 'single').then(([outcome]) =>
      must(outcome, 'a message has an outcome'),
    );
  }

  /**
   * Sends up to 10,000 messages and 4 MiB, with one WAIT for each broker group that they go to. If one message is bad,
   * all are refused. A failure on the way may still hit only some, so each has its own outcome, in the same order.
   */
  sendBatch<Topic extends string>(
    topic: Topic,
    messages: readonly OutgoingMessage<BodyOf<Schemas, Topic>>[],
    options?: SendOptions,
  ): Promise<SendOutcome[]> {
    if (!Array.isArray(messages))
      return Promise.resolve(
        this.#refuse([idOf(messages)], wrongInput('messages', messages, 'an array').refusal),
      );
    return messages.length === 0 ? Promise.resolve([]) : this.#send(topic, [...messages], options, 'batch');
  }

  /**
   * Resolves when fewer than `highWaterMark` messages and 64 MiB are under way, or the producer is closed. For
   * backpressure, await it right before each send whose result you do not await.
   */
  ready(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add(resolve);
      void this.#admit();
    });
  }

  /** Refuses new messages, waits at most `timeoutMs` for those under way, and closes all connections. */
  async close(timeoutMs = CLOSE_TIMEOUT_MS): Promise<void> {
    this.#isClosed = true;
    this.#forgetSignal?.();
    this.#count(0, 0);
    await pause(Math.min(timeoutMs, SDK_LIMITS.longestTimerMs), this.#drained.signal);
    this.#closing.abort();
    this.#session.closeQueues();
    await new Promise<void>((resolve) => onAbort(this.#drained.signal, resolve));
    this.#left ??= this.#session.leave();
    await this.#left;
  }

  /** Closes the producer at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #send(
    topic: string,
    messages: readonly unknown[],
    options: unknown,
    call: 'single' | 'batch',
  ): Promise<SendOutcome[]> {
    const telemetry = openTelemetry();
    return telemetry === null
      ? this.#sendWith(null, topic, messages, options)
      : inSendSpan(telemetry, topic, { messages, isBatch: call === 'batch' }, (carried) =>
          this.#sendWith(carried, topic, messages, options),
        );
  }

  async #sendWith(
    carried: Properties | null,
    topic: string,
    messages: readonly unknown[],
    options: unknown,
  ): Promise<SendOutcome[]> {
    const ids = messages.map(idOf);
    const signal = readSignal(options);
    if (this.#isClosed) return this.#refuse(ids, CLOSED);
    if (!this.#options.checked.ok) return this.#refuse(ids, this.#options.checked.refusal);
    if (!signal.ok) return this.#fail(topic, ids, signal.refusal);
    const schema = this.#schemas.get(topic);
    const read = this.#read(ids, messages, schema, carried);
    if (!read.ok) return this.#fail(topic, ids, read.refusal);
    const { sends, bytes } = read.value;
    for (const { message } of sends) if (message.hasLostTrace) this.#tell(LOST_TRACE);
    const excess = this.#excess(sends.length, bytes);
    if (excess !== null) return this.#fail(topic, ids, excess);
    let startedMs = performance.now();
    const deadlineMs = startedMs + this.#options.numbers.sendTimeoutMs;
    const call = { topic, sends, turn: this.#nextTurn(topic), deadlineMs, signal: signal.value, full: null };
    this.#count(sends.length, bytes);
    try {
      const refusal = schema === undefined ? null : await this.#validate(call, schema);
      if (refusal !== null) return this.#fail(topic, ids, refusal);
      const queue = call.signal?.aborted === true ? null : this.#session.queueOf(topic);
      if (queue?.passes(sends.length, schema === undefined ? startedMs : performance.now()) === false) {
        const limited = await this.#awaitTurn(queue, call);
        if (limited !== null) return this.#refuse(ids, limited);
        // The wait for a limit does not make a send slow.
        startedMs = performance.now();
      }
      await untraced(() => this.#attempts.run(call));
      const durationMs = performance.now() - startedMs;
      return sends.map((send) => this.#conclude(call, send, durationMs));
    } finally {
      this.#count(-sends.length, -bytes);
    }
  }

  /** Tracing must not make a send fail, so messages that have no room for its context go without it. */
  #read(
    ids: readonly string[],
    messages: readonly unknown[],
    schema: StandardSchemaV1 | undefined,
    carried: Properties | null,
  ): Result<Batch> {
    const batch = readBatch(ids, messages, schema, carried);
    if (carried === null || fits(batch)) return batch;
    const bare = readBatch(ids, messages, schema, null);
    if (fits(bare)) this.#tell(NO_ROOM_FOR_TRACE);
    return bare;
  }

  async #awaitTurn(
    queue: SendQueue,
    { topic, sends, deadlineMs, signal }: SendCall,
  ): Promise<SendRefusal | null> {
    if (this.#closing.signal.aborted) return CLOSED;
    if (queue.awaitsRoute) void untraced(() => this.#attempts.freshRoute(topic, null));
    const untilMs = deadlineMs - (1 - SDK_LIMITS.rates.waitShare) * this.#options.numbers.sendTimeoutMs;
    const admission = await queue.wait({
      messages: sends.length,
      untilMs,
      waits: this.#waitsForLimit,
      signal,
    });
    return admission === 'aborted' ? ABORTED : admission === 'closed' ? CLOSED : admission;
  }

  #nextTurn(topic: string): number {
    // Topics start at different counts, so that their first messages spread too.
    const turn = (this.#turns.get(topic) ?? this.#turns.size) + 1;
    if (!this.#turns.has(topic) && this.#turns.size >= SDK_LIMITS.topicsPerClient) this.#turns.clear();
    this.#turns.set(topic, turn);
    return turn;
  }

  #excess(messages: number, bytes: number): Refusal | null {
    const { messagesInFlight, bytesPerCall } = SDK_LIMITS;
    if (messages > messagesInFlight || bytes > bytesPerCall) {
      const expected = `at most ${messagesInFlight} messages and ${bytesPerCall} bytes`;
      const message = `The batch has ${messages} messages and ${bytes} bytes. Split it into batches of ${expected}.`;
      return { code: 'bodyTooLarge', message, field: 'messages', expected };
    }
    if (this.#underWay.messages + messages <= messagesInFlight) return null;
    return {
      code: 'overloaded',
      message: `${this.#underWay.messages} messages are under way; await some of them, or \`ready()\`, first.`,
    };
  }

  /** Validates the JSON that consumers will get, so that the schema refuses here whatever it would refuse there. */
  async #validate({ sends, signal }: SendCall, schema: StandardSchemaV1): Promise<SendRefusal | null> {
    const checks = sends.map(({ message }) => parseBody(schema, String(message.body)));
    if (checks.every((check): check is Result<unknown> => 'ok' in check)) return firstRefusal(checks);
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), this.#options.numbers.sendTimeoutMs);
    const results = await unlessAborted(Promise.all(checks), [late.signal, this.#closing.signal, signal]);
    clearTimeout(timer);
    if (results !== null) return firstRefusal(results);
    if (late.signal.aborted)
      return { code: 'timedOut', message: 'The schema did not answer within `sendTimeoutMs`.' };
    return this.#closing.signal.aborted ? CLOSED : ABORTED;
  }

  #conclude({ topic, signal }: SendCall, send: Send, durationMs: number): SendOutcome {
    const outcome = must(send.outcome, 'attempts end with an outcome');
    const end = outcome.kind === 'acknowledged' ? 'succeeded' : 'failed';
    this.#session.meter.record(end, durationMs, send.message.encoded.bytes);
    this.#session.noteOutcome(topic, outcome);
    if (outcome.kind === 'refused') this.#tell(outcome);
    else if (outcome.kind === 'unknown' && signal?.aborted !== true)
      this.#tell({
        code: 'timedOut',
        message: `Message ${send.id} may or may not be written: ${outcome.detail}.`,
      });
    return outcome;
  }

  /** Refuses messages before their first attempt, and counts them among the topic's failing sends. */
  #fail(topic: string, ids: readonly string[], refusal: SendRefusal): SendOutcome[] {
    const outcomes = this.#refuse(ids, refusal);
    for (const outcome of outcomes) this.#session.noteOutcome(topic, outcome);
    return outcomes;
  }

  #refuse(ids: readonly string[], refusal: SendRefusal): SendOutcome[] {
    this.#tell(refusal);
    return ids.map((id) => {
      this.#session.meter.count('failed');
      return { kind: 'refused', id, ...refusal };
    });
  }

  /** Reports a refusal as an event too, because an application may never check its outcomes. */
  #tell({ code, message }: SendRefusal): void {
    if (code !== 'aborted')
      this.#onEvent({ type: 'problem', code: code === 'closed' ? 'notRunning' : code, detail: message });
  }

  #count(messages: number, bytes: number): void {
    this.#underWay.messages += messages;
    this.#underWay.bytes += bytes;
    if (this.#isClosed && this.#underWay.messages === 0) this.#drained.abort();
    if (this.#waiting.size > 0) void this.#admit();
  }

  /** Resumes one caller of `ready` at a time, so that its send is counted before the next caller is checked. */
  async #admit(): Promise<void> {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    await null;
    const mark = Math.min(this.#options.numbers.highWaterMark, SDK_LIMITS.messagesInFlight);
    for (const resolve of this.#waiting) {
      const { messages, bytes } = this.#underWay;
      if (!this.#isClosed && (messages >= mark || bytes >= SDK_LIMITS.highWaterBytes)) break;
      this.#waiting.delete(resolve);
      resolve();
      await null;
    }
    this.#isAdmitting = false;
  }
}

const LOST_TRACE: Refusal = {
  code: 'invalidRequest',
  message: '`trace.traceparent` is not a valid W3C trace context. The message is sent without it.',
};

const NO_ROOM_FOR_TRACE: Refusal = {
  code: 'bodyTooLarge',
  message:
    'A message or batch is at its limit of bytes or properties, so it is sent without the context of its trace.',
};

type Batch = { readonly sends: readonly Send[]; readonly bytes: number };

const fits = (batch: Result<Batch>): boolean => batch.ok && batch.value.bytes <= SDK_LIMITS.bytesPerCall;

function readBatch(
  ids: readonly string[],
  messages: readonly unknown[],
  schema: StandardSchemaV1 | undefined,
  carried: Properties | null,
): Result<Batch> {
  const sends: Send[] = [];
  let bytes = 0;
  for (const id of ids) {
    const message = readMessage(id, messages[sends.length], schema, carried);
    if (!message.ok) return { ok: false, refusal: placed(message.refusal, sends.length, ids.length) };
    sends.push({ id, message: message.value, outcome: null, next: 'afterPause' });
    bytes += message.value.encoded.bytes;
  }
  return accepted({ sends, bytes });
}

/** Names the message for which a whole batch is refused. */
function placed(refusal: Refusal, index: number, messages: number): Refusal {
  if (messages === 1) return refusal;
  const message = `Nothing of the batch was sent, because of its message at index ${index}. ${refusal.message}`;
  return { ...refusal, message, field: `${index}.${refusal.field}` };
}

function firstRefusal(results: readonly Result<unknown>[]): Refusal | null {
  for (const [index, result] of results.entries())
    if (!result.ok) return placed(result.refusal, index, results.length);
  return null;
}

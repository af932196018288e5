/** The options of a consumer. Plain JavaScript may pass anything, so each is checked. */
import { hostname } from 'node:os';
import type { ConnectionOptions } from 'node:tls';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { nameSchema } from '../../contract/scalars.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { isTag, TAG_EXPECTED, TAG_LIMITS } from '../../core/primitives/tags.ts';
import { REPORT_LIMITS } from '../../core/streams/session-messages.ts';
import type { ExternalOptions } from '../external/port.ts';
import { SDK_LIMITS } from '../limits.ts';
import { isSchema } from '../message-schema.ts';
import { wrongInput } from '../producer-input.ts';
import type { RouteClientOptions } from '../route-client.ts';
import type { SdkListener } from '../sdk-event.ts';
import { defaultApplication } from '../system-ports.ts';
import type { BatchHandler, Handler, MemberSettings, StartFrom } from './delivery.ts';
import { CONSUMER_LIMITS, CONSUMER_TIMES } from './limits.ts';

/** What `new Consumer` takes. */
export type ConsumerInit<Value = unknown> = RouteClientOptions &
  ExternalOptions & {
    /** The topic to read. Give either this or `topics`. */
    readonly topic?: string;
    /** The topics to read, instead of `topic`. They share the connections and the handlers. */
    readonly topics?: readonly string[];
    /** Only messages with one of these tags are handled. The group skips the others, so all its members need the same tags. */
    readonly tags?: readonly string[];
    /** Members of one consumer group share the messages of a topic; each group gets all of them. */
    readonly consumerGroup: string;
    /** Names this consumer to operators; default: the host name. Several consumers may share a name. */
    readonly member?: string;
    /** Shown by `pollux topic clients`; default: the name of the package or script. */
    readonly application?: string;
    /** Resolves when the message has been handled. Omit it to read with `for await`. */
    readonly handler?: Handler<Value>;
    /** Handles several messages in one call, instead of `handler`. A batch never waits for messages that are not sent yet. */
    readonly batchHandler?: BatchHandler<Value>;
    /** The most messages in one call of `batchHandler`, up to 10,000; default 100. */
    readonly maxBatchSize?: number;
    /** Any Standard Schema. It checks the JSON body, and its output is `message.value`. */
    readonly schema?: StandardSchemaV1<unknown, Value>;
    /** Aborting this signal closes the consumer. */
    readonly signal?: AbortSignal;
    /** A Redis user of your own. Default: the user that pollux creates for clients, with the password of `default`. */
    readonly username?: string;
    readonly password?: string;
    /** TLS options for the connections to the brokers. Without them, TLS is off. */
    readonly tls?: ConnectionOptions;
    /** Where a consumer group that never existed begins; default `earliest`. */
    readonly startFrom?: StartFrom;
    /** Calls of the handler that run at once; default 64. An ordered topic has one call at a time for each queue. */
    readonly maxInFlight?: number;
    /**
     * After this time a handler's signal is aborted, and its attempt has failed. Default: no limit. It also limits how
     * long a queue's hand-over waits for a handler, and how long the lease is kept while the event loop is blocked. The
     * default for these two is 60 s.
     */
    readonly handlerTimeoutMs?: number;
    /** Most messages that are fetched ahead of the handlers; default 4,096, or `maxBatchSize` if that is more. */
    readonly maxPrefetch?: number;
    /** Fetching pauses while the running and prefetched messages total this many bytes; default 32 MiB. */
    readonly maxBufferedBytes?: number;
    /** The longest time for which one read blocks at the broker; default 1 s. */
    readonly blockMs?: number;
    /** How often the route is refreshed; default 2 s. It is also refreshed as soon as pollux reports a change. */
    readonly refreshMs?: number;
    /** Messages that a consumer without a claim on the queue leaves pending for this long are taken over; default 30 s. */
    readonly claimIdleMs?: number;
    /** Receives events about connections, queues and failures. Without it, failures go to standard error. */
    readonly onEvent?: SdkListener;
  };

/** The options of a named member that reads one topic with a handler. */
export type ConsumerOptions<Value = unknown> = ConsumerInit<Value> & {
  readonly topic: string;
  readonly member: string;
  readonly handler: Handler<Value>;
};

type Rule = readonly [expected: string, accepts: (value: unknown) => boolean];

const isName = (value: unknown): boolean => nameSchema.safeParse(value).success;
const NAME: Rule = [nameSchema.description ?? 'a name', isName];
const TEXT: Rule = [
  'a text',
  (value) => typeof value === 'string' || typeof value === 'number' || Buffer.isBuffer(value),
];
const OBJECT: Rule = ["an object with that client's options", (value) => typeof value === 'object'];
const FUNCTION: Rule = ['a function', (value) => typeof value === 'function'];

/** Numbers often come from the environment, as text. */
const numberFrom = (least: number, most = Number.POSITIVE_INFINITY): Rule => [
  Number.isFinite(most) ? `a number from ${least} to ${most}` : `a number of at least ${least}`,
  (value) =>
    (typeof value === 'number' || (typeof value === 'string' && value.trim() !== '')) &&
    Number(value) >= least &&
    Number(value) <= most,
];

const RULES: Readonly<Record<Exclude<keyof ConsumerInit, keyof RouteClientOptions>, Rule>> = {
  topic: NAME,
  topics: [
    `an array of 1 to ${REPORT_LIMITS.topics} names of topics`,
    (value) =>
      Array.isArray(value) && value.length > 0 && value.length <= REPORT_LIMITS.topics && value.every(isName),
  ],
  tags: [
    `an array of 1 to ${TAG_LIMITS.perConsumer} tags, each ${TAG_EXPECTED}`,
    (value) =>
      Array.isArray(value) &&
      value.length > 0 &&
      value.length <= TAG_LIMITS.perConsumer &&
      value.every(isTag),
  ],
  consumerGroup: NAME,
  member: NAME,
  application: [
    `a text of at most ${LIMITS.nameCharacters} characters`,
    (value) => typeof value === 'string' && value.length <= LIMITS.nameCharacters,
  ],
  handler: FUNCTION,
  batchHandler: FUNCTION,
  maxBatchSize: numberFrom(1, CONSUMER_LIMITS.mostBatchSize),
  schema: ['a Standard Schema, such as one of zod', isSchema],
  signal: ['an AbortSignal', (value) => value instanceof AbortSignal],
  username: TEXT,
  password: TEXT,
  tls: ['an object with the options of tls.connect', (value) => typeof value === 'object' || value === true],
  startFrom: [
    "'earliest', 'latest' or a valid Date",
    (value) =>
      value instanceof Date
        ? !Number.isNaN(value.getTime())
        : value === 'earliest' || value === 'first' || value === 'latest',
  ],
  maxInFlight: numberFrom(1),
  handlerTimeoutMs: numberFrom(1),
  maxPrefetch: numberFrom(0),
  maxBufferedBytes: numberFrom(1),
  blockMs: numberFrom(0),
  refreshMs: numberFrom(0),
  claimIdleMs: numberFrom(0),
  onEvent: FUNCTION,
  kafka: OBJECT,
  rocketmq: OBJECT,
};

/** Rounds down, and caps the value so that timers and Redis accept even Infinity. */
const whole = (value: number | undefined): number | undefined =>
  value == null ? undefined : Math.min(Math.floor(Number(value)), SDK_LIMITS.longestTimerMs);

const invalid = (field: string, found: string, expected: string): Result<never> =>
  refused('invalidRequest', `The option \`${field}\` ${found}; expected ${expected}.`, { field, expected });

/** Validates the options, and refuses a wrong one with invalidRequest. A null option counts as omitted. */
export function checkOptions(
  options: ConsumerInit,
): Result<Omit<MemberSettings, 'cluster' | 'idc' | 'batchHandler' | 'onEvent'>> {
  const given: Readonly<Record<string, unknown>> = options;
  for (const [field, [expected, accepts]] of Object.entries(RULES)) {
    const value = given[field];
    if ((value == null && field !== 'consumerGroup') || accepts(value)) continue;
    return wrongInput(field, value, expected);
  }
  const { topic, topics, consumerGroup, username } = options;
  if ((topic == null) === (topics == null))
    return invalid(
      'topic',
      topic == null ? 'is missing' : 'is given together with `topics`',
      'either `topic` or `topics`',
    );
  if (options.batchHandler != null && options.handler != null)
    return invalid('batchHandler', 'is given together with `handler`', 'either `handler` or `batchHandler`');
  if (options.batchHandler == null && options.maxBatchSize != null)
    return invalid('maxBatchSize', 'is given without `batchHandler`', 'both options, or neither');
  const member =
    options.member ??
    (hostname()
      .replace(/[^\w.-]/g, '-')
      .slice(0, LIMITS.nameCharacters) ||
      'consumer');
  return accepted({
    topics: topic == null ? [...new Set(topics)] : [topic],
    tags: options.tags?.slice(),
    consumerGroup,
    member,
    application: options.application ?? defaultApplication(),
    schema: options.schema ?? undefined,
    username: username && username !== 'default' ? username : undefined,
    startFrom: options.startFrom ?? undefined,
    maxBatchSize: whole(options.maxBatchSize) ?? CONSUMER_LIMITS.defaultBatchSize,
    maxInFlight: whole(options.maxInFlight),
    handlerTimeoutMs: whole(options.handlerTimeoutMs),
    maxPrefetch: whole(options.maxPrefetch),
    maxBufferedBytes: whole(options.maxBufferedBytes),
    times: {
      blockMs: whole(options.blockMs) || CONSUMER_TIMES.blockMs,
      refreshMs: whole(options.refreshMs) ?? CONSUMER_TIMES.refreshMs,
      claimIdleMs: whole(options.claimIdleMs) ?? CONSUMER_TIMES.claimIdleMs,
    },
  });
}

/** Validates a producer's options and messages at run time, because plain JavaScript callers have no type checks. */

import { isUtf8 } from 'node:buffer';
import { randomFillSync } from 'node:crypto';
import { inspect, types } from 'node:util';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { v7 } from 'uuid';
import { messageOf } from '../core/primitives/error-message.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { isTag, TAG_EXPECTED, TAG_PROPERTY } from '../core/primitives/tags.ts';
import { DELAYED_LIMITS } from '../core/streams/delayed.ts';
import type { KafkaRecord } from '../governance/brokers/kafka/client/records.ts';
import { SDK_LIMITS } from './limits.ts';
import { isSchema } from './message-schema.ts';
import { type EncodedMessage, encodeMessage, type Properties, traceOf } from './stream-message.ts';

type Fields = Readonly<Record<string, unknown>>;

const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);
const isRecord = (value: unknown): value is Fields =>
  Object.prototype.toString.call(value) === '[object Object]';

/** The refusal of a wrong input. Texts and objects may hold secrets, so only their type is shown. */
export function wrongInput(
  field: string,
  value: unknown,
  expected: string,
): Result<never> & { readonly ok: false } {
  const isHarmless = value == null || value === '' || typeof value === 'number' || typeof value === 'boolean';
  const found = isHarmless ? inspect(value) : `this ${kindOf(value)}`;
  return refused('invalidRequest', `\`${field}\` has to be ${expected}, not ${found}.`, { field, expected });
}

const textOf = (value: unknown): string | undefined =>
  typeof value === 'string' ||
  typeof value === 'bigint' ||
  Number.isFinite(value) ||
  (Buffer.isBuffer(value) && isUtf8(value))
    ? String(value)
    : undefined;

/** Numbers from the environment arrive as text. */
const numberOf = (value: unknown): number =>
  typeof value === 'number' || (typeof value === 'string' && value.trim() !== '')
    ? Number(value)
    : Number.NaN;

const DEFAULT_NUMBERS = { sendTimeoutMs: 10_000, waitRoundMs: 500, routePollMs: 2_000, highWaterMark: 1_000 };

/** Validates a producer's options. For a wrong one, `checked` has the refusal, and `numbers` keeps the default. */
export function readOptions(options: Fields): { numbers: typeof DEFAULT_NUMBERS; checked: Result<null> } {
  const numbers = { ...DEFAULT_NUMBERS };
  for (const name of ['sendTimeoutMs', 'waitRoundMs', 'routePollMs', 'highWaterMark'] as const) {
    const value = numberOf(options[name] ?? numbers[name]);
    const least = name === 'sendTimeoutMs' || name === 'highWaterMark' ? 1 : 0;
    if (!(value >= least))
      return { numbers, checked: wrongInput(name, options[name], `a number of at least ${least}`) };
    numbers[name] = Math.min(Math.ceil(value), SDK_LIMITS.longestTimerMs);
  }
  const { application, password, retryUnknown, whenLimited, onEvent, schemas, signal } = options;
  const rules: readonly (readonly [string, boolean, string])[] = [
    [
      'application',
      typeof application === 'string' && application.length <= LIMITS.nameCharacters,
      `a text of at most ${LIMITS.nameCharacters} characters`,
    ],
    ['password', textOf(password) !== undefined, 'a text'],
    ['retryUnknown', typeof retryUnknown === 'boolean', 'true or false'],
    ['whenLimited', whenLimited === 'wait' || whenLimited === 'refuse', '`wait` or `refuse`'],
    ['onEvent', typeof onEvent === 'function', 'a function'],
    [
      'schemas',
      isRecord(schemas) && Object.values(schemas).every(isSchema),
      'a Standard Schema for each topic',
    ],
    ['schema', false, 'given by topic, as `schemas: { orders: schema }`'],
    ['signal', signal instanceof AbortSignal, 'an AbortSignal'],
  ];
  const broken = rules.find(([name, holds]) => options[name] != null && !holds);
  return { numbers, checked: broken ? wrongInput(broken[0], options[broken[0]], broken[2]) : accepted(null) };
}

/**
 * Reads the abort signal from a send's options. If `send` is passed to `Array.map`, it gets an index here, which is
 * ignored.
 */
export function readSignal(options: unknown): Result<AbortSignal | undefined> {
  if (typeof options !== 'object' || options === null) return accepted(undefined);
  if (!isRecord(options)) return wrongInput('options', options, '`{ signal }`');
  const { signal, ...others } = options;
  const [other] = Object.keys(others);
  if (other !== undefined) {
    const text = `A send has no option \`${other}\`, only \`signal\`. Key and delay are fields of the message.`;
    return refused('invalidRequest', text, { field: other });
  }
  if (signal == null) return accepted(undefined);
  return signal instanceof AbortSignal ? accepted(signal) : wrongInput('signal', signal, 'an AbortSignal');
}

const ID_BYTES = 16;
/**
 * Random bytes are fetched in bulk. `uuid` would ask the system for each id, which costs more than encoding the
 * message.
 */
const randomBytes = new Uint8Array(256 * ID_BYTES);
const lastId = { msecs: 0, seq: 0, offset: 0 };

/** A UUIDv7. The ids of one process rise, also while its clock is set back. */
function newId(): string {
  const { offset } = lastId;
  if (offset === 0) randomFillSync(randomBytes);
  lastId.offset = (offset + ID_BYTES) % randomBytes.length;
  const msecs = Math.max(Date.now(), lastId.msecs);
  lastId.seq =
    msecs > lastId.msecs ? new DataView(randomBytes.buffer).getUint32(offset) >>> 1 : lastId.seq + 1;
  lastId.msecs = msecs;
  return v7({ msecs, seq: lastId.seq, random: randomBytes.subarray(offset, offset + ID_BYTES) });
}

/** The message's own id, or else a new one. Even a message that is refused gets an id. */
export const idOf = (message: unknown): string => textOf(Object(message).id) ?? newId();

/** The key of a message's field with the exact record for Kafka, which a replay gives. It is no part of the public interface. */
export const KAFKA_RECORD = Symbol('kafkaRecord');

export type CheckedMessage = {
  readonly record?: KafkaRecord | undefined;
  readonly key: string | undefined;
  readonly body: string | Uint8Array;
  readonly delayMs: number;
  readonly encoded: EncodedMessage;
  /** The message's trace context was malformed, and was dropped. */
  readonly hasLostTrace: boolean;
};

/**
 * Validates and encodes a message. Null fields count as omitted. With a schema, the caller still has to check the
 * JSON body. `carried` has the properties that carry OpenTelemetry's context.
 */
export function readMessage(
  id: string,
  message: unknown,
  schema: StandardSchemaV1 | undefined,
  carried: Properties | null = null,
): Result<CheckedMessage> {
  if (!isRecord(message)) return wrongInput('message', message, 'an object such as `{ body: "hello" }`');
  for (const name of ['id', 'key']) {
    if (message[name] != null && textOf(message[name]) === undefined)
      return wrongInput(name, message[name], 'a text or a number');
  }
  const delayMs = Math.ceil(numberOf(message['delayMs'] ?? 0));
  if (!(delayMs <= DELAYED_LIMITS.longestDelayMs))
    return wrongInput(
      'delayMs',
      message['delayMs'],
      `a duration of at most ${DELAYED_LIMITS.longestDelayMs} ms`,
    );
  const body = schema === undefined ? readBody(message['body']) : asJson(message['body']);
  if (!body.ok) return body;
  const given = readProperties(message['properties']);
  if (!given.ok) return given;
  const carrier = message['trace'];
  if (carrier != null && !isRecord(carrier))
    return wrongInput('trace', carrier, '`{ traceparent, tracestate }`');
  const trace = carrier == null ? null : traceOf(carrier);
  const { tag } = message;
  if (tag != null && !isTag(tag)) return wrongInput('tag', tag, TAG_EXPECTED);
  const tagged = tag == null ? given.value : { ...given.value, [TAG_PROPERTY]: tag };
  const own = trace === null ? tagged : { ...tagged, ...trace };
  const properties = carried === null ? own : withCarried(own ?? {}, carried);
  const key = textOf(message['key']);
  const encoded = encodeMessage(id, { body: body.value, key, properties, delayMs }, Date.now());
  if (!encoded.ok) return encoded;
  const hasLostTrace = trace === null && carrier?.['traceparent'] != null;
  const record: KafkaRecord | undefined = Reflect.get(message, KAFKA_RECORD);
  return accepted({ key, record, body: body.value, delayMs, encoded: encoded.value, hasLostTrace });
}

/** The message's own properties win. One with its own trace context gets only the baggage, which belongs to no trace. */
function withCarried(own: Properties, carried: Properties): Properties | undefined {
  const { baggage } = carried;
  const added = traceOf(own) === null ? carried : baggage === undefined ? {} : { baggage };
  const all = { ...added, ...own };
  return Object.keys(all).length === 0 ? undefined : all;
}

const isByte = (value: unknown): boolean => typeof value === 'number' && (value & 0xff) === value;

function readBody(body: unknown): Result<string | Uint8Array> {
  if (typeof body === 'string' || body instanceof Uint8Array) return accepted(body);
  if (ArrayBuffer.isView(body))
    return accepted(new Uint8Array(body.buffer, body.byteOffset, body.byteLength));
  if (types.isAnyArrayBuffer(body)) return accepted(new Uint8Array(body));
  if (Array.isArray(body) && body.length > 0 && body.every(isByte)) return accepted(Uint8Array.from(body));
  return wrongInput(
    'body',
    body,
    'a text or bytes (use JSON.stringify, or give the topic a schema in `schemas`)',
  );
}

/** Throws for values that JSON.stringify would silently turn into `{}` or `null`. */
function refuseLoss(_name: string, value: unknown): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`it holds ${value}`);
  if (value instanceof Map || value instanceof Set || value instanceof Promise)
    throw new TypeError(`it holds a ${kindOf(value)}`);
  return value;
}

function asJson(body: unknown): Result<string> {
  const noJson = (why: string): Result<string> =>
    refused('invalidMessage', `The body cannot be written as JSON: ${why}.`, { field: 'body' });
  try {
    const text: string | undefined = JSON.stringify(body, refuseLoss);
    return text === undefined ? noJson(`its type is ${typeof body}`) : accepted(text);
  } catch (error) {
    return noJson(messageOf(error));
  }
}

/** Whether the value has a `toJSON` method, as a Date or a URL has. */
const hasToJson = (value: unknown): value is { toJSON(): unknown } =>
  typeof Object(value).toJSON === 'function';

function readProperties(properties: unknown): Result<Readonly<Record<string, string>> | undefined> {
  if (properties == null) return accepted(undefined);
  if (!isRecord(properties)) return wrongInput('properties', properties, 'a plain object');
  const entries: [string, string][] = [];
  for (const [name, value] of Object.entries(properties)) {
    if (value == null) continue;
    const text =
      typeof value === 'boolean'
        ? String(value)
        : (textOf(value) ?? textOf(hasToJson(value) ? value.toJSON() : null));
    if (text === undefined) return wrongInput(`properties.${name}`, value, 'a text, a number or a boolean');
    entries.push([name, text]);
  }
  return accepted(Object.fromEntries(entries));
}

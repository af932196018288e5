/**
 * Encodes and decodes the Kafka record of a dead letter or of a resent message. The record keeps the original's bytes
 * unchanged, because the key and the headers of another producer need not be text. pollux appends its own headers to
 * the original's, beginning with `pollux-topic` and ending with the message id.
 */
import {
  ID_HEADER,
  type KafkaRecord,
  partsOf,
  positionalId,
  type StoredRecord,
  textHeaders,
} from './records.ts';

const HEADERS = {
  topic: 'pollux-topic',
  queue: 'pollux-queue',
  offset: 'pollux-offset',
  born: 'pollux-born',
  reason: 'pollux-reason',
  attempts: 'pollux-attempts',
  cutFrom: 'pollux-cut-from',
} as const;

/** A message, and where it was first stored. */
export type Original = {
  readonly id: string;
  readonly topic: string;
  readonly queue: number;
  /** The message's offset in its topic. It is null in a dead letter that an SDK before 0.4.0 has written. */
  readonly offset: number | null;
  readonly bornWallMs: number;
  readonly record: KafkaRecord;
};

export type HandlerFailure = { readonly reason: string; readonly attempts: number };

/** A decoded dead letter. If the message was truncated to fit, `cutFromBytes` is the size of the original record. */
export type Letter = HandlerFailure & { readonly original: Original; readonly cutFromBytes: number | null };

export function originalOf(topic: string, queue: number, record: StoredRecord): Original {
  const { offset, wallMs: bornWallMs, headers } = record;
  const { id } = partsOf({ key: null, value: null, headers: headers.slice(-1) });
  return { id: id ?? positionalId(topic, queue, offset), topic, queue, offset, bornWallMs, record };
}

/** Builds the record of a dead letter or, without `failure`, the record of a resent message. */
export function encodeLetter(
  original: Original,
  failure?: HandlerFailure,
  cutFromBytes?: number,
): KafkaRecord {
  const { key, value, headers } = original.record;
  const own = headers.at(-1)?.[0] === ID_HEADER ? headers.slice(0, -1) : headers;
  const added = textHeaders({
    [HEADERS.topic]: original.topic,
    [HEADERS.queue]: String(original.queue),
    ...(original.offset !== null && { [HEADERS.offset]: String(original.offset) }),
    [HEADERS.born]: String(original.bornWallMs),
    ...(failure && { [HEADERS.reason]: failure.reason, [HEADERS.attempts]: String(failure.attempts) }),
    ...(cutFromBytes !== undefined && { [HEADERS.cutFrom]: String(cutFromBytes) }),
    [ID_HEADER]: original.id,
  });
  return { key, value, headers: [...own, ...added] };
}

const numberOf = (text = ''): number | null => (/^\d{1,15}$/.test(text) ? Number(text) : null);

/**
 * Decodes a dead letter, or returns null if it belongs to another topic. A record without the `pollux-topic` header was
 * written by another program, and counts as a dead letter of every topic.
 */
export function decodeLetter(stored: StoredRecord, topic: string): Letter | null {
  const { key, value, headers } = stored;
  // pollux's headers begin at the last `pollux-topic`. An earlier header with one of pollux's names is the user's
  // property.
  const start = headers.findLastIndex(([name]) => name === HEADERS.topic);
  const added =
    start < 0 ? {} : partsOf({ key: null, value: null, headers: headers.slice(start) }).properties;
  if ((added[HEADERS.topic] ?? topic) !== topic) return null;
  const id = partsOf(stored).id ?? `${topic}-letter-${stored.wallMs}-${stored.offset}`;
  const queue = numberOf(added[HEADERS.queue]) ?? 0;
  const offset = numberOf(added[HEADERS.offset]);
  const hadIdHeader = offset === null || id !== positionalId(topic, queue, offset);
  const idHeaders = hadIdHeader ? textHeaders({ [ID_HEADER]: id }) : [];
  const own = start < 0 ? headers : [...headers.slice(0, start), ...idHeaders];
  const bornWallMs = numberOf(added[HEADERS.born]) ?? stored.wallMs;
  return {
    original: { id, topic, queue, offset, bornWallMs, record: { key, value, headers: own } },
    reason: added[HEADERS.reason] ?? 'the letter names no reason',
    attempts: numberOf(added[HEADERS.attempts]) ?? 0,
    cutFromBytes: numberOf(added[HEADERS.cutFrom]),
  };
}

/**
 * Decodes a resent message, or returns null if it belongs to another topic. Unlike a dead letter, a record without the
 * `pollux-topic` header belongs to no topic: no node has resent it, so it must not reach a handler.
 */
export function decodeResent(stored: StoredRecord, topic: string): Original | null {
  if (!stored.headers.some(([name]) => name === HEADERS.topic)) return null;
  return decodeLetter(stored, topic)?.original ?? null;
}

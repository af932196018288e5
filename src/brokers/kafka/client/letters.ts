/**
 * The record of a dead letter, and of a resent message. It has the original's own bytes, because the key and the headers of another
 * producer need not be text. Further headers follow those, beginning with `pollux-topic` and ending with the id.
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
  /** Null if it comes from a letter of an SDK before 0.4.0. */
  readonly offset: number | null;
  readonly bornWallMs: number;
  readonly record: KafkaRecord;
};

export type Failure = { readonly reason: string; readonly attempts: number };

/** A letter that has only the beginning of its message has `cutFromBytes`, the size of the whole record. */
export type Letter = Failure & { readonly original: Original; readonly cutFromBytes: number | null };

export function originalOf(topic: string, queue: number, record: StoredRecord): Original {
  const { offset, wallMs: bornWallMs, headers } = record;
  const { id } = partsOf({ key: null, value: null, headers: headers.slice(-1) });
  return { id: id ?? positionalId(topic, queue, offset), topic, queue, offset, bornWallMs, record };
}

/** A resent message has no `failure`. */
export function encodeLetter(original: Original, failure?: Failure, cutFromBytes?: number): KafkaRecord {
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

/** Null for a letter of another topic. One that names no topic was written by another program, and belongs to any. */
export function decodeLetter(stored: StoredRecord, topic: string): Letter | null {
  const { key, value, headers } = stored;
  // The last one counts, so that a property with the name of one of these headers stays a property.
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

/** Reads offsets and records of a partition, without joining a consumer group. */
import { isUtf8 } from 'node:buffer';
import type { KafkaRecord } from '@platformatic/kafka';
import { must } from '../../core/primitives/assert.ts';
import { type Clients, connectionTo } from './clients.ts';
import { ID_HEADER, PROBE_HEADER } from './library.ts';

/** The timestamps by which Kafka's protocol asks for the two ends of a partition. */
const ENDS = { earliest: -2, now: -1 } as const;
/** The attribute of a batch whose records all have the broker's time. */
const LOG_APPEND_TIME = 8;

/** For each partition, the offset of the first record with this timestamp or a later one, or else the partition's end. */
export async function offsetsAt(
  clients: Clients,
  topic: string,
  time: number | keyof typeof ENDS,
): Promise<number[]> {
  const list = async (timestamp: number): Promise<number[]> => {
    const isolationLevel = clients.library.FetchIsolationLevels.READ_UNCOMMITTED;
    const listed = await clients.reader.listOffsets({
      topics: [topic],
      timestamp: BigInt(timestamp),
      isolationLevel,
    });
    return (listed.get(topic) ?? []).map(Number);
  };
  if (typeof time === 'string') return list(ENDS[time]);
  // The ends come first, so that a record that is written in between is not passed over.
  const ends = await list(ENDS.now);
  return (await list(Math.floor(time))).map((offset, at) => (offset < 0 ? (ends[at] ?? 0) : offset));
}

export type StoredRecord = Pick<KafkaRecord, 'key' | 'value' | 'headers'> & {
  readonly offset: number;
  readonly wallMs: number;
};

/** `next` is the offset to go on from. It has not advanced, and `wallMs` is null, at the end or at an open transaction. */
type Fetched = { readonly records: StoredRecord[]; readonly next: number; readonly wallMs: number | null };

/**
 * Fetches at least one batch, and leaves out transaction markers, aborted transactions and the nodes' probes. The client's
 * own `fetch` lets aborted records through if their marker is not in the same answer.
 */
export async function readRecords(
  clients: Clients,
  topic: string,
  partition: number,
  from: number,
  maxBytes: number,
): Promise<Fetched> {
  const { admin, library } = clients;
  const { id: topicId, partitions } = must(
    (await admin.metadata({ topics: [topic] })).topics.get(topic),
    'the topic was listed',
  );
  const leader = await connectionTo(clients, partitions[partition]?.leader ?? -1);
  const wanted = {
    partition,
    fetchOffset: BigInt(from),
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    partitionMaxBytes: maxBytes,
  };
  const { READ_COMMITTED } = library.FetchIsolationLevels;
  const { responses } = await library.fetchV13.api.async(
    leader,
    0,
    1,
    maxBytes,
    READ_COMMITTED,
    0,
    -1,
    [{ topicId, partitions: [wanted] }],
    [],
    '',
  );
  const { records: batches = [], abortedTransactions } = responses[0]?.partitions[0] ?? {};
  let aborted = abortedTransactions ?? [];
  const records: StoredRecord[] = [];
  let next = from;
  for (const batch of batches) {
    const { attributes, firstOffset, producerId } = batch;
    next = Number(firstOffset) + batch.lastOffsetDelta + 1;
    const open = aborted.filter((one) => one.producerId === producerId && one.firstOffset <= firstOffset);
    if (attributes & library.IS_CONTROL) aborted = aborted.filter((one) => !open.includes(one));
    if (attributes & library.IS_CONTROL || (attributes & library.IS_TRANSACTIONAL && open.length > 0))
      continue;
    for (const { key, value, headers, offsetDelta, timestampDelta } of batch.records) {
      const offset = Number(firstOffset) + offsetDelta;
      const wallMs = Number(
        attributes & LOG_APPEND_TIME ? batch.maxTimestamp : batch.firstTimestamp + timestampDelta,
      );
      if (offset >= from && String(headers.at(-1)?.[0]) !== PROBE_HEADER)
        records.push({ key, value, headers, offset, wallMs: Math.max(0, wallMs) });
    }
  }
  const wallMs = records[0]?.wallMs ?? (batches[0] === undefined ? null : Number(batches[0].maxTimestamp));
  return { records, next, wallMs };
}

/** Bytes that are not UTF-8 are shown with `\xNN` escapes, because decoding would replace them. */
const textOf = (bytes: Buffer | null): string =>
  bytes === null || isUtf8(bytes)
    ? (bytes?.toString() ?? '')
    : bytes
        .toString('latin1')
        .replace(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);

/** A record as the SDK's consumers see it. `id` is null for a record of another producer. */
export function partsOf({ key, value, headers }: StoredRecord) {
  const entries = headers.map(([name, text]) => [textOf(name), textOf(text)] as const);
  const id = entries.at(-1)?.[0] === ID_HEADER ? (entries.pop()?.[1] ?? null) : null;
  return {
    id,
    key: key === null ? null : textOf(key),
    properties: Object.fromEntries(entries),
    body: value ?? Buffer.alloc(0),
  };
}

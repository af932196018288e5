/** The columns of an archived message: as a line of a segment, as a row of a Parquet file, and as a query returns them. */
import { z } from 'zod';
import { KEYS_PROPERTY } from '../../governance/brokers/rocketmq/own-property.ts';
import type { Delivery } from '../../sdk/consuming/delivery.ts';
import { decodeProperties } from '../../sdk/stream-message.ts';
import { encodeRecord } from './kafka-record.ts';

/** The type of each column in a segment. There, times are microseconds since 1970, and the body is in base64. */
const SEGMENT_COLUMNS = {
  id: 'VARCHAR',
  key: 'VARCHAR',
  rocketmq_keys: 'VARCHAR',
  tag: 'VARCHAR',
  trace_id: 'VARCHAR',
  properties: 'VARCHAR',
  body: 'VARCHAR',
  sent_at: 'BIGINT',
  archived_at: 'BIGINT',
  broker_group: 'VARCHAR',
  queue: 'INTEGER',
  position: 'VARCHAR',
  kafka_record: 'VARCHAR',
} as const;

type SegmentRow = Record<keyof typeof SEGMENT_COLUMNS, string | number | undefined>;

/** A producer can claim any time. This is the last one whose microseconds a JavaScript number holds exactly. */
export const LAST_WALL_MS = Math.floor(Number.MAX_SAFE_INTEGER / 1_000);

export const sentWallMsOf = ({ bornWallMs }: Delivery): number =>
  Math.min(Math.max(Math.floor(bornWallMs) || 0, 0), LAST_WALL_MS);

/** DuckDB would refuse a whole segment for half of a surrogate pair, which UTF-8 cannot express. */
const wellFormed = (text: string | null | undefined): string | undefined =>
  text?.replace(/\p{Cs}/gu, '\ufffd');

/** Only Streams have generations, and only Kafka has records. */
export const isFromRocketmq = ({ generation, record }: Delivery): boolean =>
  generation === 0 && record === undefined;

/**
 * RocketMQ's proxy does not say which queue a message is from. So there an offset orders a key's messages only on an
 * ordered topic, where they share one queue.
 */
const positionColumnOf = (message: Delivery, isOrdered: boolean): string | undefined =>
  isOrdered || !isFromRocketmq(message) ? message.entryId : undefined;

export function segmentLine(message: Delivery, archivedMicroseconds: number, isOrdered: boolean): string {
  const row: SegmentRow = {
    id: wellFormed(message.id),
    key: wellFormed(message.key),
    rocketmq_keys: wellFormed(message.properties[KEYS_PROPERTY]),
    tag: wellFormed(message.tag),
    trace_id: message.trace?.traceparent.split('-')[1],
    properties: JSON.stringify(message.properties),
    body: message.body.toString('base64'),
    sent_at: sentWallMsOf(message) * 1_000,
    archived_at: archivedMicroseconds,
    broker_group: message.group,
    queue: message.queue,
    position: positionColumnOf(message, isOrdered),
    kafka_record: encodeRecord(message),
  };
  return `${JSON.stringify(row)}\n`;
}

/** The rows of the segments in the parameter `$segments`, none of which has more bytes than `$segmentBytes`. */
export const SEGMENT_ROWS = `
  SELECT * REPLACE (
    from_base64(body) AS body,
    make_timestamptz(sent_at) AS sent_at,
    make_timestamptz(archived_at) AS archived_at
  )
  FROM read_json(
    $segments,
    format = 'newline_delimited',
    columns = ${JSON.stringify(SEGMENT_COLUMNS).replaceAll('"', "'")},
    maximum_object_size = $segmentBytes,
    hive_partitioning = false,
    filename = true
  )`;

/** The rows of the Parquet files in the parameter `$parquetFiles`. */
export const PARQUET_ROWS =
  'SELECT * FROM read_parquet($parquetFiles, hive_partitioning = false, filename = true)';

/**
 * Rows that are equal in this expression are deliveries of one message. The id alone would hide a message to which its
 * application has given the id of another one.
 */
export const MESSAGE_IDENTITY = 'md5(to_json([id, key, md5(body)]))';

/** Whether a row has one of the keys in the parameter `$keys`. */
export const HAS_KEY = "(list_contains($keys, key) OR list_has_any($keys, string_split(rocketmq_keys, ' ')))";

const rowSchema = z.object({
  id: z.string(),
  key: z.string().nullable(),
  properties: z.string(),
  body: z.instanceof(Uint8Array),
  sent_at: z.date(),
  archived_at: z.date(),
  broker_group: z.string(),
  queue: z.number(),
  position: z.string().nullable(),
  kafka_record: z.string().nullable(),
});

export function archivedMessageOf(queried: unknown) {
  const row = rowSchema.parse(queried);
  return {
    id: row.id,
    key: row.key,
    properties: decodeProperties(Buffer.from(row.properties)) ?? {},
    body: Buffer.from(row.body),
    sentWallMs: row.sent_at.getTime(),
    archivedWallMs: row.archived_at.getTime(),
    group: row.broker_group,
    queue: row.queue,
    position: row.position,
    kafkaRecord: row.kafka_record,
  } as const;
}

export type ArchivedMessage = ReturnType<typeof archivedMessageOf>;

/** Keeps what a message's key, properties and body cannot express of a Kafka record, such as a binary key or a tombstone. */
import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { ID_HEADER, type KafkaRecord } from '../../governance/brokers/kafka/client/records.ts';
import type { ReceivedMessage } from '../../sdk/stream-message.ts';

const bytesSchema = z.base64().nullable();
const storedRecordSchema = z.object({
  key: bytesSchema,
  headers: z.array(z.tuple([z.string(), bytesSchema])),
  isTombstone: z.boolean(),
});

const encoded = (bytes: Buffer | null): string | null => bytes?.toString('base64') ?? null;
const decoded = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text, 'base64'));

/** The value of the column `kafka_record`. It is undefined if the other columns give the record byte for byte. */
export function encodeRecord({ record, properties }: ReceivedMessage): string | undefined {
  if (record === undefined) return undefined;
  const { key, value } = record;
  const headers = record.headers.at(-1)?.[0] === ID_HEADER ? record.headers.slice(0, -1) : record.headers;
  const names = Object.keys(properties);
  const hasTextHeaders = headers.every(
    ([name, bytes], index) => name === names[index] && bytes !== null && isUtf8(bytes),
  );
  if (hasTextHeaders && value !== null && (key === null || isUtf8(key))) return undefined;
  return JSON.stringify({
    key: encoded(key),
    headers: headers.map(([name, bytes]) => [name, encoded(bytes)]),
    isTombstone: value === null,
  } satisfies z.input<typeof storedRecordSchema>);
}

/** Returns the record without the header that has the message id. */
export function decodeRecord(text: string, body: Buffer): KafkaRecord {
  const { key, headers, isTombstone } = storedRecordSchema.parse(JSON.parse(text));
  return {
    key: decoded(key),
    value: isTombstone ? null : body,
    headers: headers.map(([name, bytes]) => [name, decoded(bytes)]),
  };
}

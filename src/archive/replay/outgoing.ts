/** Turns an archived message into one for the producer or for a node, and counts what a replay would send. */

import type { BodyInputOf } from '../../contract/endpoints.ts';
import type { RouteAnswer } from '../../contract/routes.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { textHeaders } from '../../governance/brokers/kafka/client/records.ts';
import { KAFKA_RECORD } from '../../sdk/producer-input.ts';
import { encodeMessage, type OutgoingMessage, REPLAYED_PROPERTY } from '../../sdk/stream-message.ts';
import { decodeRecord } from '../format/kafka-record.ts';
import type { ArchivedMessage } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { TimeRange } from '../reading/extent.ts';

const TAKES_RECORDS = { kafka: true, rocketmq: false } as const;

const refuseRecord = (subject: string): Result<never> =>
  refused(
    'invalidMessage',
    `Only ${subject} can get the record, because it is a tombstone, or has a binary key, or binary or repeated headers.`,
  );

/** Refuses a message that the topic of `route` cannot get unchanged. */
export function outgoingOf(archived: ArchivedMessage, route: RouteAnswer): Result<OutgoingMessage<Buffer>> {
  const { id, key, body, kafkaRecord, sentWallMs } = archived;
  const mark = { [REPLAYED_PROPERTY]: String(sentWallMs) };
  const message = { id, properties: { ...archived.properties, ...mark }, body, ...(key !== null && { key }) };
  const encoded = encodeMessage(id, message, Date.now());
  if (!encoded.ok) return encoded;
  if (kafkaRecord === null) return accepted(message);
  if (!route.external?.clusters.some(({ kind, writable }) => writable && TAKES_RECORDS[kind]))
    return refuseRecord('a topic on Kafka');
  const record = decodeRecord(kafkaRecord, body);
  const headers = [...record.headers, ...textHeaders(mark)];
  return accepted({ ...message, [KAFKA_RECORD]: { ...record, headers } });
}

export type GroupMessage = BodyInputOf<'messageReplay'>['messages'][number];

export const jsonBytesOf = (message: GroupMessage): number => Buffer.byteLength(JSON.stringify(message));

/** Refuses a message that a node cannot send to one consumer group unchanged. */
export function groupMessageOf(archived: ArchivedMessage): Result<GroupMessage> {
  const { id, key, properties, body, kafkaRecord, sentWallMs: bornWallMs } = archived;
  if (kafkaRecord !== null) return refuseRecord('a whole topic on Kafka');
  const bodyBase64 = body.toString('base64');
  const message = { id, properties, bodyBase64, bornWallMs, ...(key !== null && { key }) };
  return jsonBytesOf(message) <= ARCHIVE_LIMITS.replay.requestBytes
    ? accepted(message)
    : refused(
        'bodyTooLarge',
        `The message has ${sizeText(body.length)}, which is too much for a request to a node. Replay it to a whole topic.`,
      );
}

export type ReplayCount = {
  messages: number;
  bodyBytes: number;
  /** When the messages were first sent, or null if there are none. */
  period: TimeRange | null;
  /** The number of messages that cannot be sent unchanged, and the first of them. */
  leftOut: number;
  readonly firstLeftOut: { readonly id: string; readonly reason: string }[];
};

export async function countReplay(
  messages: AsyncIterable<ArchivedMessage>,
  convert: (archived: ArchivedMessage) => Result<unknown>,
): Promise<ReplayCount> {
  const count: ReplayCount = { messages: 0, bodyBytes: 0, period: null, leftOut: 0, firstLeftOut: [] };
  for await (const archived of messages) {
    const outgoing = convert(archived);
    if (!outgoing.ok) {
      count.leftOut += 1;
      if (count.leftOut <= ARCHIVE_LIMITS.replay.namedMessages)
        count.firstLeftOut.push({ id: archived.id, reason: outgoing.refusal.message });
      continue;
    }
    count.messages += 1;
    count.bodyBytes += archived.body.length;
    count.period = {
      fromWallMs: Math.min(count.period?.fromWallMs ?? Infinity, archived.sentWallMs),
      untilWallMs: Math.max(count.period?.untilWallMs ?? 0, archived.sentWallMs),
    };
  }
  return count;
}

/** Turns an archived message into one for the producer, and counts what a replay would send. */
import type { RouteAnswer } from '../../contract/routes.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { KAFKA_RECORD } from '../../sdk/producer-input.ts';
import { encodeMessage, type OutgoingMessage } from '../../sdk/stream-message.ts';
import { decodeRecord } from '../format/kafka-record.ts';
import type { ArchivedMessage } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import type { TimeRange } from '../reading/extent.ts';

const TAKES_RECORDS = { kafka: true, rocketmq: false } as const;

/** Refuses a message that the topic of `route` cannot get unchanged. */
export function outgoingOf(archived: ArchivedMessage, route: RouteAnswer): Result<OutgoingMessage<Buffer>> {
  const { id, key, properties, body, kafkaRecord } = archived;
  const message = { id, properties, body, ...(key !== null && { key }) };
  const encoded = encodeMessage(id, message, Date.now());
  if (!encoded.ok) return encoded;
  if (kafkaRecord === null) return accepted(message);
  if (route.external?.clusters.some(({ kind, writable }) => writable && TAKES_RECORDS[kind]))
    return accepted({ ...message, [KAFKA_RECORD]: decodeRecord(kafkaRecord, body) });
  return refused(
    'invalidMessage',
    'Only Kafka can store the record, because it is a tombstone, or has a binary key, or binary or repeated headers.',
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
  route: RouteAnswer,
): Promise<ReplayCount> {
  const count: ReplayCount = { messages: 0, bodyBytes: 0, period: null, leftOut: 0, firstLeftOut: [] };
  for await (const archived of messages) {
    const outgoing = outgoingOf(archived, route);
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

/** Reads stored messages from a RocketMQ broker, and extracts their ids, keys and bodies. */
import { constants, inflateSync } from 'node:zlib';
import { validate as isUuid } from 'uuid';
import { DECOMPRESSION_LIMITS } from '../../../core/primitives/decompression-limits.ts';
import { SEARCH_LIMITS } from '../../../core/primitives/message-life.ts';
import { countFrom, endOf, NO_OFFSETS, type OffsetSet } from '../../../core/primitives/offset-sets.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { SettledLetters } from '../../../core/state/rocketmq/broker-set-state.ts';
import { DEAD_LETTER_PREFIX, popRetryTopics } from '../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../rocketmq/wire/codes.ts';
import { type QueueEntry, queueEntriesSchema } from '../../../rocketmq/wire/messages/admin.ts';
import { decodeStored, type StoredMessage, SYS_FLAGS } from '../../../rocketmq/wire/messages/stored.ts';
import { OWN_PROPERTY, ownFieldsOf } from './own-property.ts';
import { askForEach } from './requests.ts';

/** The id that RocketMQ's client has given. The broker's index and the traces know every copy of a message by it. */
export const uniqueKeyOf = ({ properties }: StoredMessage): string => properties.get('UNIQ_KEY') ?? '';
/** The id and the key that the producer knows. The SDK keeps both in a property of its own. */
export const idOf = (message: StoredMessage): string =>
  ownFieldsOf(message.properties)['id'] ?? uniqueKeyOf(message);
export function keyOf({ properties }: StoredMessage): string | null {
  const { id, key } = ownFieldsOf(properties);
  return (id === undefined ? properties.get('KEYS') : key) ?? null;
}
export const keysOf = ({ properties }: StoredMessage): string[] => properties.get('KEYS')?.split(' ') ?? [];
export const propertiesText = ({ properties }: StoredMessage): string =>
  JSON.stringify(Object.fromEntries(properties));

/**
 * Whether a node has sent the message for a person, from `topic send` or the console. A broker does not store the producer group. But
 * RocketMQ's clients give hexadecimal ids, and the SDK, whose ids are UUIDs too, adds its own property.
 */
export const isSentByNode = (message: StoredMessage): boolean =>
  isUuid(uniqueKeyOf(message)) && !message.properties.has(OWN_PROPERTY);

/**
 * Whether a retry or a dead letter of this consumer group is a message of `topic`. The broker records the topic from
 * which the message was read last. For POP, that may be the retry topic.
 */
export const hasFailedIn = (topic: string, consumerGroup: string, { properties }: StoredMessage): boolean =>
  [topic, ...popRetryTopics(consumerGroup, topic)].includes(properties.get('RETRY_TOPIC') ?? '');

/** The compression types that mean zlib. LZ4 and zstd stay compressed. */
const ZLIB_TYPES = [0, 0x300];
/**
 * How much of a compressed body is inflated for a preview. Deflate expands data about a thousandfold at most, so
 * a preview stays within the limit on a body.
 */
const INFLATED_INPUT_BYTES = 15 * 1024;

/** The body as its producer gave it, or null if it cannot be inflated. Clients compress bodies above 4 KiB. */
export function plainBodyOf({ body, sysFlag }: StoredMessage, isWhole = true): Buffer | null {
  if ((sysFlag & SYS_FLAGS.compressed) === 0) return body;
  if (!ZLIB_TYPES.includes(sysFlag & SYS_FLAGS.compressionType)) return null;
  const options = {
    finishFlush: constants.Z_SYNC_FLUSH,
    maxOutputLength: DECOMPRESSION_LIMITS.rocketmqBodyBytes,
  };
  try {
    return inflateSync(isWhole ? body : body.subarray(0, INFLATED_INPUT_BYTES), options);
  } catch {
    return null;
  }
}

/** The body, or with `isWhole` false its beginning. One that cannot be inflated is shown as it is stored. */
export function bodyOf(message: StoredMessage, isWhole = false): Buffer {
  const body = plainBodyOf(message, isWhole) ?? message.body;
  return isWhole ? body : body.subarray(0, SEARCH_LIMITS.shownBytes);
}

export const contentOf = (message: StoredMessage) => ({
  key: keyOf(message)?.slice(0, SEARCH_LIMITS.shownBytes) ?? null,
  properties: propertiesText(message).slice(0, SEARCH_LIMITS.shownBytes),
  bodyBytes: bodyOf(message, true).length,
  bodyBase64: bodyOf(message).toString('base64'),
});

/** Reads exactly these entries of a queue. A broker ends its answer with the file that has the first of them. */
export async function readEntries(
  broker: AdminConnection,
  topic: string,
  queueId: number,
  from: number,
  until: number,
): Promise<Result<QueueEntry[]>> {
  const entries: QueueEntry[] = [];
  for (let index = from; index < until; index = from + entries.length) {
    const count = until - index;
    const read = await broker.read(queueEntriesSchema, {
      code: ADMIN_REQUEST.queryConsumeQueue,
      fields: { topic, queueId, index, count },
    });
    if (!read.ok) return read;
    if (read.value.queueData.length === 0)
      return refused('brokerRefused', `The broker at ${broker.address} lacks entry ${index} of ${topic}.`);
    entries.push(...read.value.queueData.slice(0, count));
  }
  return accepted(entries);
}

/** Reads the message at this offset of the commit log. */
export async function viewMessage(
  broker: AdminConnection,
  topic: string,
  offset: number,
): Promise<Result<StoredMessage>> {
  const body = await broker.ask({ code: ADMIN_REQUEST.viewMessage, fields: { topic, offset } });
  if (!body.ok) return body;
  const [message] = decodeStored(body.value);
  return message === undefined
    ? refused('brokerRefused', `The broker at ${broker.address} has a damaged message at offset ${offset}.`)
    : accepted(message);
}

/** Reads up to `count` messages of a queue. It does not pull, which would leave a consumer group's offset at the broker. */
export async function readQueue(
  broker: AdminConnection,
  topic: string,
  queueId: number,
  index: number,
  count: number,
  largestBytes = Number.POSITIVE_INFINITY,
): Promise<Result<StoredMessage[]>> {
  const entries = await broker.read(queueEntriesSchema, {
    code: ADMIN_REQUEST.queryConsumeQueue,
    fields: { topic, queueId, index, count },
  });
  if (!entries.ok) return entries;
  const wanted = entries.value.queueData
    .slice(0, count)
    .filter(({ physicSize }) => physicSize <= largestBytes);
  const bodies = await askForEach(wanted, ({ physicOffset: offset }) =>
    broker.ask({ code: ADMIN_REQUEST.viewMessage, fields: { topic, offset } }),
  );
  return bodies.ok ? accepted(bodies.value.flatMap(decodeStored)) : bodies;
}

/**
 * Looks up the newest messages with this id or key in the broker's index. The index stores only hashes, so the result
 * may include other messages.
 */
export async function readIndex(
  broker: AdminConnection,
  topic: string,
  key: string,
  fromWallMs = 0,
  untilWallMs = Number.MAX_SAFE_INTEGER,
): Promise<Result<StoredMessage[]>> {
  // Begin a second earlier, because the index stores times in whole seconds.
  const range = { beginTimestamp: Math.max(0, fromWallMs - 1_000), endTimestamp: untilWallMs };
  const fields = { topic, key, maxNum: SEARCH_LIMITS.indexResults, ...range };
  const body = await broker.ask({
    code: ADMIN_REQUEST.queryMessage,
    fields,
    emptyCode: RESPONSE.queryNotFound,
  });
  if (!body.ok) return body;
  const distinct = new Map(decodeStored(body.value).map((message) => [message.commitLogOffset, message]));
  return accepted(
    [...distinct.values()]
      .filter((one) => one.topic === topic)
      .sort((one, other) => one.commitLogOffset - other.commitLogOffset),
  );
}

/** The offsets of a dead-letter queue that were resent or dropped. None if the queue was made anew since. */
export async function settledOffsets(
  broker: AdminConnection,
  settled: SettledLetters | undefined,
  { minOffset, maxOffset }: { readonly minOffset: number; readonly maxOffset: number },
): Promise<Result<OffsetSet>> {
  const end = endOf(settled ?? NO_OFFSETS);
  if (settled === undefined || end <= minOffset || end > maxOffset) return accepted(NO_OFFSETS);
  const last = await readQueue(broker, DEAD_LETTER_PREFIX + settled.consumerGroup, 0, end - 1, 1);
  return last.ok
    ? accepted(last.value[0]?.storedWallMs === settled.lastStoredWallMs ? settled : NO_OFFSETS)
    : last;
}

/** Counts the letters of a dead-letter queue, without those that were resent or dropped. */
export const openLetters = (
  { minOffset, maxOffset }: { readonly minOffset: number; readonly maxOffset: number },
  settled: OffsetSet,
): number => Math.max(0, maxOffset - minOffset - countFrom(settled, minOffset));

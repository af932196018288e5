/**
 * Stores a dead letter on Kafka. This has to work for a message of any size, because the partition's committed offset
 * cannot advance until the letter is stored.
 */

import { DECOMPRESSION_LIMITS } from '../../../core/primitives/decompression-limits.ts';
import {
  isKafkaError,
  type KafkaClient,
  orThrow,
} from '../../../governance/brokers/kafka/client/kafka-client.ts';
import {
  encodeLetter,
  type HandlerFailure,
  type Original,
} from '../../../governance/brokers/kafka/client/letters.ts';
import { produce } from '../../../governance/brokers/kafka/client/partitions.ts';
import {
  bytesOf,
  deadLetterTopic,
  type KafkaRecord,
} from '../../../governance/brokers/kafka/client/records.ts';
import { KAFKA_LIMITS } from './settings.ts';

type WriteSettings = Parameters<typeof produce>[2];

/**
 * Builds a truncated dead letter. It keeps the original's offset, so that a resend can read the whole record from the
 * topic.
 */
function cutLetter(original: Original, { reason, attempts }: HandlerFailure): KafkaRecord {
  const { cutLetterBytes: kept } = KAFKA_LIMITS;
  const { key, value } = original.record;
  const record = {
    key: key?.subarray(0, kept) ?? null,
    value: value?.subarray(0, kept) ?? null,
    headers: [],
  };
  return encodeLetter(
    { ...original, id: original.id.slice(0, kept), record },
    { reason: reason.slice(0, kept), attempts },
    bytesOf(original.record),
  );
}

export async function storeDeadLetter(
  client: KafkaClient,
  settings: WriteSettings,
  consumerGroup: string,
  original: Original,
  failure: HandlerFailure,
): Promise<void> {
  // Always write to the first partition. The nodes read no other, even if an adopted dead-letter topic has several.
  const partition = orThrow((await client.partitionsOf(deadLetterTopic(consumerGroup)))[0]);
  const write = async (record: KafkaRecord, how: WriteSettings) =>
    (await produce(client, [{ ...partition, records: [record] }], how))[0];
  const isTooLarge = (outcome: unknown): boolean =>
    isKafkaError(outcome, 'MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE');
  // Stay well below the size up to which the nodes decompress a letter.
  const isReadable = bytesOf(original.record) <= DECOMPRESSION_LIMITS.kafkaBatchBytes / 2;
  const letter = isReadable ? encodeLetter(original, failure) : cutLetter(original, failure);
  let outcome = bytesOf(letter) > KAFKA_LIMITS.plainLetterBytes ? null : await write(letter, settings);
  // Try again with gzip. Kafka's size limit applies to the compressed batch, so the original may have fitted only
  // because it was compressed.
  if (outcome === null || isTooLarge(outcome))
    outcome = await write(letter, { ...settings, compression: 'gzip' });
  if (isTooLarge(outcome)) outcome = await write(cutLetter(original, failure), settings);
  orThrow(outcome);
}

/** Stores a dead letter. No size may prevent that, because its partition's offset stays until the letter is stored. */
import { isKafkaError, type KafkaClient, orThrow } from '../../../brokers/kafka/client/kafka-client.ts';
import { encodeLetter, type Failure, type Original } from '../../../brokers/kafka/client/letters.ts';
import { produce } from '../../../brokers/kafka/client/partitions.ts';
import { bytesOf, deadLetterTopic, type KafkaRecord } from '../../../brokers/kafka/client/records.ts';
import { KAFKA_LIMITS } from './settings.ts';

type WriteSettings = Parameters<typeof produce>[2];

/** The letter names the original's offset, from which a resend takes the whole record. */
function cutLetter(original: Original, { reason, attempts }: Failure): KafkaRecord {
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
  failure: Failure,
): Promise<void> {
  // The nodes read only the first partition, also of an adopted topic that has more.
  const partition = orThrow((await client.partitionsOf(deadLetterTopic(consumerGroup)))[0]);
  const write = async (record: KafkaRecord, how: WriteSettings) =>
    (await produce(client, [{ ...partition, records: [record] }], how))[0];
  const isTooLarge = (outcome: unknown): boolean =>
    isKafkaError(outcome, 'MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE');
  const letter = encodeLetter(original, failure);
  let outcome = bytesOf(letter) > KAFKA_LIMITS.plainLetterBytes ? null : await write(letter, settings);
  // Kafka limits the size of the compressed batch, so the original may have passed a lower limit than its size.
  if (outcome === null || isTooLarge(outcome))
    outcome = await write(letter, { ...settings, compression: 'gzip' });
  if (isTooLarge(outcome)) outcome = await write(cutLetter(original, failure), settings);
  orThrow(outcome);
}

/** Finds the transactional producers of a topic in the producer state of its partitions. */
import { EXTERNAL_LIMITS } from '../../port.ts';
import { type KafkaClient, orThrow } from '../client/kafka-client.ts';
import { readProducerStates } from '../producer-states.ts';

/** The ids of the producers that have a transaction open on the topic, or have ended one lately. */
export async function transactionalProducers(client: KafkaClient, topic: string): Promise<string[]> {
  const byPartition = await readProducerStates(client, await client.partitionsOf(topic));
  const sinceWallMs = Date.now() - EXTERNAL_LIMITS.kafkaTransactionalMs;
  const transactional = byPartition
    .flatMap(orThrow)
    .filter((one) => one.openFrom !== null || (one.hasEndedTransaction && one.lastWallMs >= sinceWallMs));
  return [...new Set(transactional.map(({ producerId }) => String(producerId)))];
}

/** What the leaders of partitions remember of idempotent and transactional producers. */
import { type KafkaClient, orThrow, type Partition } from './client/kafka-client.ts';
import { atLeaders } from './client/partitions.ts';

/** Returns the active producers, or an error, for each partition. All partitions must belong to one topic. */
export const readProducerStates = (client: KafkaClient, partitions: readonly Partition[]) =>
  atLeaders(partitions, async (address, led) => {
    const { topic } = orThrow(led[0]);
    const asked = { name: topic, partitionIndexes: led.map(({ partition }) => partition) };
    const { topics } = await client.ask({ address }, client.library.describeProducersV0, [asked]);
    return ({ partition }) => {
      const part = orThrow(topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition));
      client.check(part, 'Read', `topic ${topic}`);
      return part.activeProducers.map((producer) => ({
        partition,
        producerId: producer.producerId,
        lastWallMs: Number(producer.lastTimestamp),
        /** The first offset of the producer's open transaction, or null if it has none. */
        openFrom: producer.currentTxnStartOffset >= 0n ? producer.currentTxnStartOffset : null,
        // The coordinator epoch is set by the marker that ends a transaction, so a producer that is only idempotent has
        // none.
        hasEndedTransaction: producer.coordinatorEpoch >= 0,
      }));
    };
  });

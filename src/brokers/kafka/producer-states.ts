/** What the leaders of partitions remember of idempotent and transactional producers. */
import { type KafkaClient, orThrow, type Partition } from './client/kafka-client.ts';
import { atLeaders } from './client/partitions.ts';

/** For each of these partitions of one topic, its producers or an error. */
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
        /** The first offset of its open transaction, or null. */
        openFrom: producer.currentTxnStartOffset >= 0n ? producer.currentTxnStartOffset : null,
        // Only a marker gives a producer a coordinator's epoch, so one that is merely idempotent has none.
        hasEndedTransaction: producer.coordinatorEpoch >= 0,
      }));
    };
  });

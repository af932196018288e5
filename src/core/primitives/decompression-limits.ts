/**
 * The limits on decompressing what producers have written, in nodes, gateways and the SDK. A broker limits only the
 * compressed size, and a megabyte can expand to gigabytes.
 */
const MIB = 1024 * 1024;

export const DECOMPRESSION_LIMITS = {
  /** The decompressed size of one Kafka batch. It is twice the default `buffer.memory` of Java's producer. */
  kafkaBatchBytes: 64 * MIB,
  /** The decompressed size of one RocketMQ body. It is four times the default `maxMessageSize`. */
  rocketmqBodyBytes: 16 * MIB,
  /** Once a fetch has yielded this much, its remaining batches or bodies are left to the next fetch. */
  fetchedBytes: 32 * MIB,
  /**
   * The same limit for the number of Kafka records and headers. Each takes hundreds of bytes of heap, however small it is.
   */
  fetchedRecordsAndHeaders: 200_000,
} as const;

/** The limits of the SDK on Kafka, and the settings of its clients. */
import { SDK_CLIENT_ID } from '../../../governance/brokers/kafka/client/records.ts';
import { EXTERNAL_LIMITS, type ExternalOptions } from '../port.ts';

export const KAFKA_LIMITS = {
  /**
   * The maximum size of a batch, which is below the broker's default limit. A larger message is sent as a batch of its
   * own.
   */
  batchBytes: 900_000,
  /** An allowance for the key, the id and the framing of a record. */
  recordBytes: 400,
  /** The size limits and the long-poll time of one fetch from one broker. */
  fetch: { maxBytes: 3_600_000, partitionMaxBytes: 900_000, waitMs: 500 },
  /** The interval at which metadata is refreshed, so added partitions are noticed within this time. */
  metadataMs: 5_000,
  commitMs: 100,
  heartbeatMs: 1_000,
  sessionMs: 10_000,
  /** A rebalance waits this long for running handlers. No heartbeat is sent meanwhile, so it is well below the session's timeout. */
  handOverMs: 5_000,
  /**
   * The timeout of a JoinGroup request. The coordinator answers only when all members have joined, and a Java consumer
   * may take its whole `max.poll.interval.ms` to join.
   */
  joinMs: 300_000,
  retryPauseMs: { first: 100, longest: 1_000 },
  /** The pause after a batch that is too large. It is long, because each attempt decompresses up to the limit. */
  tooLargePauseMs: 30_000,
  /**
   * An error is reported only after this many failures in a row, because leaders and coordinators also move in normal
   * operation.
   */
  failuresBeforeReport: 6,
  /** A failure that goes on is reported again after this time. */
  reportAgainMs: 2_000,
  /**
   * The backoff before a member tries again to read resent messages. It grows long because Kafka logs each request that
   * an ACL denies.
   */
  resentPauseMs: { first: 500, longest: 30_000 },
  /**
   * A dead letter above this size is compressed on the first attempt. A broker that gets a request of 100 MiB closes
   * the connection without giving a reason.
   */
  plainLetterBytes: 2 * 1024 * 1024,
  /** When a dead letter is too large, its key, body, id and reason are each truncated to this length. */
  cutLetterBytes: 1_024,
} as const;

/**
 * Returns the settings of the SDK's Kafka clients. `timeout` is how long a partition's leader waits for its replicas to
 * acknowledge a write.
 */
export const settingsOf = ({ kafka }: ExternalOptions) => ({
  clientId: SDK_CLIENT_ID,
  timeout: EXTERNAL_LIMITS.requestTimeoutMs,
  connectTimeout: EXTERNAL_LIMITS.requestTimeoutMs,
  requestTimeout: 2 * EXTERNAL_LIMITS.requestTimeoutMs,
  ...kafka,
});

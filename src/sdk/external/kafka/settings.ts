/** The limits of the SDK on Kafka, and the settings of its clients. */
import { SDK_CLIENT_ID } from '../../../brokers/kafka/client/records.ts';
import { EXTERNAL_LIMITS, type ExternalOptions } from '../port.ts';

export const KAFKA_LIMITS = {
  /** A batch stays below the broker's default limit, unless it is one larger message. */
  batchBytes: 900_000,
  /** An allowance for the key, the id and the framing of a record. */
  recordBytes: 400,
  /** One fetch from one broker. */
  fetch: { maxBytes: 3_600_000, partitionMaxBytes: 900_000, waitMs: 500 },
  /** Added partitions are noticed within this time. */
  metadataMs: 5_000,
  commitMs: 100,
  heartbeatMs: 1_000,
  sessionMs: 10_000,
  /** A rebalance waits this long for running handlers. No heartbeat is sent meanwhile, so it is well below the session's timeout. */
  handOverMs: 5_000,
  /** The coordinator answers a join when all members have joined. Java's may take their `max.poll.interval.ms` for that. */
  joinMs: 300_000,
  retryPauseMs: { first: 100, longest: 1_000 },
  /** Leaders and coordinators move in normal operation, so only this many failures in a row are reported. */
  failuresBeforeReport: 6,
  /** A failure that goes on is reported again after this time. */
  reportAgainMs: 2_000,
  /** The pause before a member tries again to read resent messages. Kafka logs each request that an ACL denies. */
  resentPauseMs: { first: 500, longest: 30_000 },
  /** A larger dead letter is compressed at once. A broker closes the connection at a request of 100 MiB, and names no cause. */
  plainLetterBytes: 2 * 1024 * 1024,
  /** What a letter that is too large keeps of its key, its body, its id and its reason. */
  cutLetterBytes: 1_024,
} as const;

/** `timeout` is the time for which a leader waits for its replicas. */
export const settingsOf = ({ kafka }: ExternalOptions) => ({
  clientId: SDK_CLIENT_ID,
  timeout: EXTERNAL_LIMITS.requestTimeoutMs,
  connectTimeout: EXTERNAL_LIMITS.requestTimeoutMs,
  requestTimeout: 2 * EXTERNAL_LIMITS.requestTimeoutMs,
  ...kafka,
});

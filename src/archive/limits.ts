/** The limits and periods of the archive. */
import { LIMITS } from '../core/primitives/limits.ts';

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;

export const DAY_MS = 24 * 60 * MINUTE_MS;

export const ARCHIVE_LIMITS = {
  /** The options of the archiver's consumer. Its buffer also bounds the messages that wait for a write. */
  consumer: { maxBatchSize: 10_000, maxPrefetch: 20_000, maxBufferedBytes: 16 * MIB },
  /**
   * An archiver that keeps up writes at most one segment for each topic in this time, because S3 charges for each
   * request. It does not wait once `lingerBytes` have gathered, or while it works off a backlog.
   */
  lingerMs: 1_000,
  lingerBytes: MIB,
  /** A topic's segments become a Parquet file when they reach this size, this number or this age. */
  compaction: { bytes: 64 * MIB, count: 1_000, ageMs: 5 * MINUTE_MS },
  /** A compaction holds one row group in memory, and a search decompresses the bodies of one for each hit. */
  rowGroupRows: 32_768,
  /** A Parquet file of fewer segment bytes is merged into the next one, so that a quiet topic has one file a day. */
  smallFileBytes: 16 * MIB,
  /** The most segments of a topic that an archiver remembers for compaction. */
  uncompactedSegments: 4_000,
  /** A segment, coverage file or temporary file that is this old belongs to an archiver that has ended. */
  orphanMs: 15 * MINUTE_MS,
  /** How often an archiver looks for orphans, and for days that have expired. */
  maintenanceMs: 15 * MINUTE_MS,
  /** How often an archiver asks the tier how far the archive is complete. */
  checkMs: 10_000,
  /** The longest time between a loss at a broker and its report. A gap begins this long before the last checkpoint. */
  lossReportMs: MINUTE_MS,
  proof: {
    /** The most marks of a topic that wait for their proof. Beyond that, every second one is dropped. */
    marks: 100,
    /** A sample may have read a queue's end this long before the time that the tier gives for it. */
    sampleMs: 2_000,
    /**
     * How long a position that the consumer group has passed may stay unfilled. Another archiver notes its files at its next
     * check. RocketMQ counts a message as passed once it is fetched, and delivers it again up to a minute later.
     */
    patienceMs: { streams: 15_000, kafka: 15_000, rocketmq: 2 * MINUTE_MS },
    /** A queue that was retired after it was unseen for this long may have had messages that nobody has counted. */
    unseenQueueMs: 2 * MINUTE_MS,
    /** A failover may undo the writes since this many checks without a gap, because they were probably not acknowledged. */
    undoneChecks: 3,
    /** How long a start waits for the tier's first sample of the consumer group. */
    firstSampleMs: MINUTE_MS,
  },
  /** Beyond this number, the oldest gaps of a topic are merged into one. */
  gaps: 100,
  /** The pause before a failed write or compaction is tried again. */
  retryMs: 2_000,
  /** The same problem is logged at most once in this time. */
  quietMs: 30_000,
  /** The most that one query reads. It bounds the disk space for downloads from S3, and the time between reports of progress. */
  filesPerQuery: { count: 256, bytes: 256 * MIB },
  /** Beyond this, DuckDB spills to the temporary folder. Only a replay of millions of messages comes near it. */
  queryMemoryBytes: 1024 * MIB,
  /** The most threads of a search or replay. Each thread holds a row group in memory. */
  queryThreads: 4,
  /** A temporary folder that has not changed for this long was left by a killed process. */
  abandonedWorkspaceMs: 7 * DAY_MS,
  /** The most messages in the answer of a search. */
  hits: 100_000,
  /** How often a reader lists the files again because a compaction has replaced some of them. */
  listings: 10,
  /** An erasure looks this often for further copies of its messages, with a pause in which writes under way can end. */
  erasurePasses: 10,
  erasureSettleMs: 2_000,
  s3: { concurrentRequests: 4, connectMs: 5_000, idleMs: 20_000 },
  replay: {
    messagesInFlight: 1_000,
    bytesInFlight: 32 * MIB,
    /** The capacity of the token bucket, in milliseconds of the rate. */
    burstMs: 100,
    /** Long enough for a failover, or for a move of the topic. */
    sendTimeoutMs: MINUTE_MS,
    /** A replay reads this much at a time. Each message counts with its body, its properties and `rowBytes`. */
    pageBytes: 32 * MIB,
    rowBytes: 1_024,
    /** A page decompresses whole row groups of the temporary files. */
    partGroupRows: 8_192,
    /** The messages in one request to a node, as JSON. The rest of the node's limit is for the commas and brackets. */
    requestBytes: LIMITS.httpBodyBytes - 1_024,
    retryPauseMs: 2_000,
    /** Each of these may store its messages once more. */
    unconfirmedRequests: 5,
    /** Positions order two messages of a key only if no more than this time has passed between their archiving. */
    runPauseMs: 10 * MINUTE_MS,
    /** A plan names this many of the messages that cannot be sent. */
    namedMessages: 10,
  },
} as const;

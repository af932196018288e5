/** Bounds that only this folder uses. Shared bounds are in core/primitives/limits.ts. */
export const REDIS_LIMITS = {
  /** The most actions that may be queued for one server. Further ones are refused, and the leader repeats them. */
  controlActionsWaitingPerServer: 64,
  /** Time to connect a control or administrative connection and log in. */
  controlConnectTimeoutMs: 1_000,
  /** Time for the answer to one command or transaction of a control connection. */
  controlCommandTimeoutMs: 2_000,
  /**
   * The default size limit of one answer. An `INFO` has some kilobytes, and 60 bytes more for each database that
   * holds keys.
   */
  answer: { bytes: 1024 * 1024, values: 20_000 },
  /**
   * The size limit of the answers to `ACL LIST` and `SENTINEL MASTERS`. A master takes about a kilobyte and 40
   * values.
   */
  listAnswer: { bytes: 4 * 1024 * 1024, values: 160_000 },
  /** The size limit of the answer to `CLIENT LIST`: one text, with about 400 bytes for each client. */
  clientsAnswer: { bytes: 32 * 1024 * 1024, values: 0 },
  /** The size limit of an answer that carries application messages. One message has at most 1 MB. */
  dataAnswer: { bytes: 4 * 1024 * 1024, values: 160_000 },
  /**
   * The size limit of one status or error line. Also bounds all that a server may send before its replication
   * stream begins.
   */
  answerLineBytes: 4 * 1024,
  /** Maximum nesting depth of arrays in one answer. */
  answerDepth: 8,
  /** Lines of an `INFO` answer beyond this count or this length are ignored. */
  infoLines: 20_000,
  infoLineCharacters: 4_200,
  /** How many times a new master is polled until it has a backlog, and the interval between polls. */
  backlogChecks: 200,
  backlogCheckIntervalMs: 2,
  /**
   * For how long the reads that follow a fence stand in for those of `promote` or `attach`. That covers two commits and a
   * promotion between distant sites.
   */
  readAheadValidMs: 300,
  /** Size and time limits for reading an old master's unreplicated writes (its tail). */
  tailBytes: 64 * 1024 * 1024,
  tailReadTimeoutMs: 5_000,
  /**
   * After this idle time, a control connection logs in as the probe user again. Its socket stays open as a spare
   * connection. The time is longer than the interval between periodic checks, so a failover finds the leader logged in.
   */
  handIdleMs: 3_600_000,
  /**
   * Interval between pings on the spare (standing) connection to a server. They keep the server's `timeout` and
   * firewalls from closing it. With many servers the interval grows, up to the longest.
   */
  standingPingEveryMs: { shortest: 2_000, perServer: 100, longest: 30_000 },
  standingAnswerTimeoutMs: 60_000,
  /**
   * Interval between attempts to open the spare (standing) connection. A temporary raise of `maxclients`
   * (`actions/room.ts`) lasts longer than two intervals, so an attempt falls within it.
   */
  standingRetryMs: 400,
  /** How much of a server's error text is passed on. */
  errorCharacters: 300,
} as const;

/** `min-replicas-to-write` of a fenced server: more slaves than any server can have. */
export const MIN_REPLICAS_OUT_OF_REACH = '2147483647';

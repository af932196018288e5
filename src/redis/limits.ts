/** Bounds that only this folder uses. Shared bounds are in core/primitives/limits.ts. */
export const REDIS_LIMITS = {
  /** Actions that may wait for one server. Further ones are refused, and the leader repeats them. */
  controlActionsWaitingPerServer: 64,
  /** Time to connect a control or administrative connection and log in. */
  controlConnectTimeoutMs: 1_000,
  /** Time for the answer to one command or transaction of a control connection. */
  controlCommandTimeoutMs: 2_000,
  /** One answer. An `INFO` has some kilobytes, and 60 bytes more for each database that holds keys. */
  answer: { bytes: 1024 * 1024, values: 20_000 },
  /** The answers to `ACL LIST` and `SENTINEL MASTERS`. A master takes about a kilobyte and 40 values. */
  listAnswer: { bytes: 4 * 1024 * 1024, values: 160_000 },
  /** The answer to `CLIENT LIST`: one text, with about 400 bytes for each client. */
  clientsAnswer: { bytes: 32 * 1024 * 1024, values: 0 },
  /** An answer with messages of applications. One message has at most 1 MB. */
  dataAnswer: { bytes: 4 * 1024 * 1024, values: 160_000 },
  /** A status or an error; also all that a server says before it streams. */
  answerLineBytes: 4 * 1024,
  /** Lists within each other in one answer. */
  answerDepth: 8,
  /** Further lines of an `INFO` are not read, nor are longer ones. */
  infoLines: 20_000,
  infoLineCharacters: 4_200,
  /** How often a new master is asked for its backlog, and the time between two questions. */
  backlogChecks: 200,
  backlogCheckIntervalMs: 2,
  /** How much of an old master's tail is read at most, and the time for it. */
  tailBytes: 64 * 1024 * 1024,
  tailReadTimeoutMs: 5_000,
  /** An unused session ends after this time. Its connection rests as the probe user. */
  handIdleMs: 30_000,
  /** Pings keep a standing connection from a server's `timeout`, and from a firewall's. */
  standingPingEveryMs: 2_000,
  standingAnswerTimeoutMs: 60_000,
  /** Between two attempts to open it. A full server has room for longer than two of these. */
  standingRetryMs: 400,
  /** How much of a server's error text is passed on. */
  errorCharacters: 300,
} as const;

/** `min-replicas-to-write` of a fenced server: more slaves than any server can have. */
export const MIN_REPLICAS_OUT_OF_REACH = '2147483647';

/** Every bound of the SDK by name; those that the tier shares are in core/primitives. */
export const SDK_LIMITS = {
  /** Nodes that a client tries, one after the other, for one question. */
  nodesPerClient: 16,
  /** Topics whose route a client remembers; the longest unused is forgotten first. */
  topicsPerClient: 1_024,
  /** Incarnations of the tier that a client has left and does not go back to. */
  incarnationsLeft: 64,
  /** Answer of a node. A route of the largest topic fits several times. */
  answerBytes: 16 * 1024 * 1024,
  /** Body, key and properties of one message. */
  messageBytes: 1024 * 1024,
  propertiesPerMessage: 64,
  /** Messages of one producer that are not settled yet. */
  messagesInFlight: 10_000,
  /** Connections of one producer to one master: while the slaves of one batch are waited for, another is written. */
  writeConnectionsPerGroup: 2,
  /** Messages and bytes that share one WAIT. */
  messagesPerBatch: 256,
  bytesPerBatch: 2 * 1024 * 1024,
  /** One `sendBatch`. It shares one WAIT also beyond the two limits above. */
  bytesPerCall: 4 * 1024 * 1024,
  /** `ready` waits while so many bytes are under way. */
  highWaterBytes: 64 * 1024 * 1024,
  memory: {
    /** Producers stop at this share of `maxmemory`. The rest is for consumers and dead letters. */
    fullShare: 0.9,
    /** A connection reads the server's memory again after this share of what was free, these bytes, or this time. */
    sharePerReading: 1 / 64,
    bytesPerReading: 2 * 1024 * 1024,
    readingMs: 100,
    /** For a moment a write is in the input buffer, in the Stream and in the replication backlog, each rounded up. */
    copiesOfWrite: 4,
  },
  /** Attempts of one send, whatever time is left. */
  attemptsPerSend: 100,
  /** First and longest pause between two attempts; each pause is about twice the one before. */
  backoffFirstMs: 20,
  backoffLongestMs: 500,
  /** A master that refuses writes for want of slaves is asked again at once so often, and believed after so long. */
  retriesAtOnce: 3,
  shortForMs: 500,
  /** The first WAIT on a new connection blocks for at most this long. */
  firstWaitRoundMs: 40,
  /** For this long a new connection waits for the slaves at its master, and does not pause. */
  slavesAttachWithinMs: 100,
  /** A write that comes so long after its last refusal finds out anew whether it has slaves. */
  shortForgottenMs: 2_000,
  /** How long a group that just failed is passed over while another one takes writes. */
  avoidFailedGroupMs: 1_000,
  /** A write that is not settled after this may be waiting for a master that is gone: its client asks for news. */
  newsAfterMs: 200,
  /** Longest that a node is asked to hold its answer for news of a route, and the time that it has beyond. */
  newsHoldMs: 2_000,
  newsGraceMs: 500,
  /** A client that starts, and holds a stale route with proven masters, waits this long for each further node. */
  betterRouteMs: 150,
  /** A node that answered at once and had no news is asked again within this time, while a write is overdue. */
  newsAgainMs: 100,
  /** Nodes that are asked for news at the same time: one of them may be silent. */
  nodesAskedForNews: 3,
  /** Time that a broker has to answer beyond the time that it was asked to block. */
  answerGraceMs: 1_000,
  /** A batch of writes may travel this slowly before its connection counts as silent. */
  slowestBytesPerMs: 32,
  connectMs: 1_000,
  /** Node runs a longer timer at once. */
  longestTimerMs: 2 ** 31 - 1,
  /** The next node is asked too once this share of `requestTimeoutMs` has passed. */
  timeoutShare: 1 / 6,
  /** Longest that a node which is down is left alone. */
  downNodeLongestMs: 1_000,
  /** It counts as up again when nobody has asked it for this long after its pause. */
  outageForgottenMs: 2_500,
  /** The tier holds the answer to a report for this long. Two holds and the patience for three nodes fit into a session. */
  reportHoldMs: 1_500,
  /** Beyond the hold: when the next node gets the report too, and when a node is given up. */
  reportHedgeMs: 250,
  reportTimeoutMs: 2_000,
  /** Least time between two reports while nothing changes. */
  reportGapMs: 500,
  /** After a report that failed. */
  reportPauseMs: { first: 25, longest: 1_000 },
  /** How often a tier without sessions is asked whether it has them now. */
  noSessionsAgainMs: 2_000,
  /** Longest that a client waits for the answer to its last report. */
  leaveMs: 750,
  gaps: {
    /** Reports repeat a gap for this long, so that it outlasts an election. */
    repeatedForMs: 30_000,
    /** A message that waits so soon after a failed one goes on with its gap. */
    resumedWithinMs: 1_000,
    /** While the tier wants gaps: how often they are looked at, and which of them do not wait for the next report. */
    lookMs: 250,
    tellEndedMs: 20,
    tellOpenMs: 250,
  },
  /** A client's clock may differ from the tier's by this much before the client is told. */
  clockSkewMs: 5_000,
} as const;

/** Resolves after `durationMs`, or as soon as `signal` is aborted. Never rejects. */
export function pause(durationMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const finish = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, durationMs);
    signal?.addEventListener('abort', finish, { once: true });
  });
}

/** Pause before attempt `attempt + 1`: doubling, bounded, and spread by half so that clients do not march in step. */
export function backoffMs(attempt: number): number {
  const doubled = SDK_LIMITS.backoffFirstMs * 2 ** Math.min(attempt - 1, 16);
  return Math.min(doubled, SDK_LIMITS.backoffLongestMs) * (0.5 + Math.random() / 2);
}

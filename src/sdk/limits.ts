/** The SDK's limits. Those that it shares with the pollux nodes are in core/primitives. */
import { pauseMs } from '../core/primitives/instant.ts';

export const SDK_LIMITS = {
  /** How a client keeps to its shares of rate limits. */
  rates: {
    /** The size of the token bucket: it holds as many messages as the client's share allows in this time. */
    burstMs: 200,
    /** The shortest time over which a rate is measured, and how long a client counts as held back. */
    windowMs: 400,
    heldBackMs: 1_000,
    /** The messages that become due within this time pass together, and share one round trip. */
    shortestSleepMs: 5,
    /** Waiting messages are looked at this often at least, for their timeouts. */
    longestSleepMs: 100,
    /** The fraction of a topic's limit that a producer uses until the leader has given it a share. */
    provisionalShare: 0.1,
    /** The messages of a topic without a limit that pass before the leader has said whether it is smoothed, and the wait for that. */
    firstMessages: 100,
    firstWaitMs: 1_000,
    /** The fraction of `sendTimeoutMs` that a send may wait for its turn. The rest is left for the write. */
    waitShare: 0.8,
    smoothingWithoutTierMs: 10_000,
  },
  /** The most nodes that a client may be given. */
  nodesPerClient: 16,
  /** Topics whose route a client remembers; the longest unused is forgotten first. */
  topicsPerClient: 1_024,
  /**
   * Each restore of pollux from a backup gives it a new `incarnation` id. A client remembers this many old ids, in
   * order to refuse their routes.
   */
  incarnationsLeft: 64,
  /** The largest answer of a node. A route of the largest topic fits several times. */
  answerBytes: 16 * 1024 * 1024,
  /** The largest size of one message: its body, key and properties together. */
  messageBytes: 1024 * 1024,
  propertiesPerMessage: 64,
  /** The most messages of one producer that may be waiting for their outcome. */
  messagesInFlight: 10_000,
  /** The connections of one producer to one master. Each has one batch in flight. */
  writeConnections: {
    /** A producer opens and keeps this many at any distance: while one batch waits for the slaves, another is written. */
    near: 2,
    /** With a longer round trip it may open one for each `roundTripMsEach` of it, and at most `most`. */
    roundTripMsEach: 4,
    most: 8,
    /** The acknowledged batches that it takes to know the round trip. The first ones after a failover are slow. */
    roundsToMeasure: 8,
    /**
     * A batch takes this many messages, or as many for each millisecond of the round trip, before another free connection
     * gets some. Producer and master then work at once, which pays only if that work takes about as long as the trip.
     */
    gatheredMessages: 32,
    /** After a round of this many round trips, the batches in flight are merged, at most once in `mergePauseMs`. */
    slowRoundTrips: 1.5,
    mergePauseMs: 1_000,
    /** An extra connection is closed after this time without a write, and at the latest after twice this time. */
    idleMs: 5_000,
    /** After a failed attempt to add a connection, the next attempt waits this long. */
    refusedPauseMs: 5_000,
  },
  /** The most messages and bytes that share one WAIT. */
  messagesPerBatch: 512,
  bytesPerBatch: 2 * 1024 * 1024,
  /** The most bytes of one `sendBatch`. Its messages share one WAIT even if they exceed the two limits above. */
  bytesPerCall: 4 * 1024 * 1024,
  /** `ready` waits while this many bytes are in flight. */
  highWaterBytes: 64 * 1024 * 1024,
  memory: {
    /** Producers stop at this fraction of `maxmemory`. The rest is for consumers and dead letters. */
    fullShare: 0.9,
    /**
     * A connection reads `INFO memory` again once it has written `sharePerReading` of the free memory or
     * `bytesPerReading`, or after `readingMs`.
     */
    sharePerReading: 1 / 64,
    bytesPerReading: 2 * 1024 * 1024,
    readingMs: 100,
    /**
     * How many times its size a write may briefly occupy: it is in the input buffer, in the Stream and in the
     * replication backlog, each rounded up.
     */
    copiesOfWrite: 4,
  },
  /** The most attempts of one send, even if its timeout has not expired. */
  attemptsPerSend: 100,
  /** First and longest pause between two attempts; each pause is about twice the one before. */
  attemptPauseMs: { first: 20, longest: 500 },
  /**
   * A write that gets NOREPLICAS is retried at once this often. After `shortForMs` of such errors the channel closes.
   */
  retriesAtOnce: 3,
  shortForMs: 500,
  /** The first WAIT on a new connection blocks for at most this long. */
  firstWaitRoundMs: 40,
  /**
   * For this long after it opens, a connection retries NOREPLICAS at once, because the slaves may be just attaching.
   * Their handshake takes five round trips, which is 150 ms between distant IDCs.
   */
  slavesAttachWithinMs: 200,
  /** After this long without a NOREPLICAS error, the time towards `shortForMs` starts again. */
  shortForgottenMs: 2_000,
  /** How long a group that just failed is passed over while another one takes writes. */
  avoidFailedGroupMs: 1_000,
  /**
   * If a write has no outcome after this time, its master may be gone, so the client starts a long poll for the route.
   */
  newsAfterMs: 200,
  /** How long a node may hold a long poll for a route, and the extra time before that request times out. */
  newsHoldMs: 2_000,
  newsGraceMs: 500,
  /**
   * If a starting client gets a stale route whose masters are all proven current (`masterProven`), it waits only this
   * long for each further node to give a fresh one.
   */
  betterRouteMs: 150,
  /** While a write is overdue, a node that answered a long poll without a change is asked again within this time. */
  newsAgainMs: 100,
  /** The number of nodes that are long-polled at the same time, because one of them may be silent. */
  nodesAskedForNews: 3,
  /**
   * The most topics that a client long-polls, and the most routes that it fetches at once. When an IDC is lost, a client
   * with hundreds of topics would otherwise flood the nodes just while they fail its masters over.
   */
  topicsPolledAtOnce: 32,
  routesFetchedAtOnce: 8,
  /**
   * The rate at which a client fetches known routes again, after a burst. When an IDC is lost, every failed send asks
   * for its route, and the nodes need their time for the failovers.
   */
  routeRefreshes: { perSecond: 100, burst: 200 },
  /** For this long a cached route that allows no writes refuses sends without asking a node. */
  readOnlyRouteMs: 250,
  /** Time that a broker has to answer beyond the time that it was asked to block. */
  answerGraceMs: 1_000,
  /** The lowest transfer rate that the timeout for a batch of writes allows for. */
  slowestBytesPerMs: 32,
  connectMs: 1_000,
  /** The largest delay that `setTimeout` takes. Node fires a longer timer at once. */
  longestTimerMs: 2 ** 31 - 1,
  /** The next node is asked too once this fraction of `requestTimeoutMs` has passed. */
  timeoutShare: 1 / 6,
  /** The longest pause before a node that is down is tried again. */
  downNodeLongestMs: 1_000,
  /** A node's outage is forgotten if the node was not tried for this long after its pause. */
  outageForgottenMs: 2_500,
  /**
   * How long pollux may delay its answer to a session report (a long poll). Two such delays and the waits for three
   * nodes fit into the session timeout.
   */
  reportHoldMs: 1_500,
  /** Added to the long poll's time: when a report is also sent to the next node, and when its request times out. */
  reportHedgeMs: 250,
  reportTimeoutMs: 2_000,
  /** Least time between two reports while nothing changes. */
  reportGapMs: 500,
  /** The backoff after a failed report. */
  reportPauseMs: { first: 25, longest: 1_000 },
  /** Longest that a client waits for the answer to its last report. */
  leaveMs: 750,
  /** A client reports a `clockSkew` problem if its clock differs from that of pollux by more than this. */
  clockSkewMs: 5_000,
  /**
   * A producer reports a topic whose sends have been failing for `lastingMs`. It stops once less than `leastShare` of
   * the sends since the first failure have failed, once a send succeeds `quietMs` after the last failure, or once it
   * has sent nothing for `forgetMs`.
   */
  failingSends: { lastingMs: 2_000, leastShare: 0.1, quietMs: 15_000, forgetMs: 900_000 },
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

/** The pause before attempt `attempt + 1`: exponential backoff with a cap and with jitter. */
export function backoffMs(attempt: number): number {
  return pauseMs(SDK_LIMITS.attemptPauseMs, attempt) * (0.5 + Math.random() / 2);
}

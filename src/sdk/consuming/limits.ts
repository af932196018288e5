/** The bounds and times of a consumer. */
import { LIMITS } from '../../core/primitives/limits.ts';

export const CONSUMER_LIMITS = {
  defaultInFlight: 64,
  mostInFlight: 1_024,
  defaultPrefetch: 4_096,
  defaultBufferedBytes: 32 * 1024 * 1024,
  /** A take asks for a few entries after a quiet time, and for more each time that it gets them. */
  entriesPerTake: { fewest: 8, growth: 4, most: 256 },
  bytesPerTake: { fewest: 64 * 1024, growth: 4, most: 4 * 1024 * 1024 },
  /** Ids in one call. Lua unpacks at most 8,000 values. */
  idsPerCall: 1_024,
  queuesPerCall: 256,
  /** Messages of one queue that wait for their next attempt. Beyond this, it takes no new ones. */
  postponedPerQueue: 50_000,
  /** Handlers that only compute give way after this time, so that leases and the session are renewed. */
  timeSliceMs: 50,
  /** Unattempted messages of a crashed owner that are suspected of the crash. A later one shows in the next crash. */
  suspectsPerQueue: 64,
  /** For one topic and consumer group on one broker group. */
  deadLetters: 10_000,
  deadLetterBytes: 64 * 1024 * 1024,
  /** An owner uses this part of its lease. The rest allows for clocks that run at different rates. */
  usedPartOfLease: 0.9,
  /** Another thread renews the lease once the member's own has been silent for this part of it. */
  standbyPartOfLease: 3 / 8,
  /** Acknowledgements of late successes that wait for one master. */
  lateCalls: 1_024,
  /** So many working connections to one master that fail within this time are a problem. */
  repeatedFailures: { count: 3, withinMs: 120_000 },
} as const;

/** The simulator and tests replace some of these. All members of a group need the same lease. */
export const CONSUMER_TIMES = {
  leaseMs: LIMITS.queueLeaseMs as number,
  renewMs: 1_000,
  /** Longest WAIT behind a claim or renewal. */
  waitMs: 500,
  /** A broker may send nothing for this long, beyond the time that it was asked to block. */
  answerMs: 5_000,
  /** A take should last no longer than this. */
  takeMs: 1_000,
  blockMs: 1_000,
  refreshMs: 2_000,
  claimIdleMs: 30_000,
  /** How often an owner looks for what consumers of earlier releases left pending. */
  sweepMs: 30_000,
  /** A consumer fetches ahead what it handled in this time. */
  paceMs: 100,
  /** In a hand-over, fetched messages still begin for this long. An earlier release would find them only late. */
  drainMs: 300,
  /** Without `handlerTimeoutMs`: how long a hand-over waits for a handler, and a lease outlasts a blocked event loop. */
  handlerWaitMs: 60_000,
  /** Between two looks at a queue for which no blocking read can wake the reader. */
  pollMs: 100,
  /** After a blocking read that only busy queues ended. */
  wakePauseMs: 5,
  claimPauseMs: { first: 20, longest: 250 },
  connectPauseMs: { first: 20, longest: 2_000 },
  /** While a master is missing, and while nodes refuse. */
  masterPauseMs: { first: 20, longest: 500 },
  refusedPauseMs: { first: 100, longest: 5_000 },
  /** A member waits this long for a master that it cannot reach, before it takes its consumer group for new. */
  startWaitMs: 30_000,
  closeMs: 5_000,
  /** After that, for taking back the attempts of the handlers that still run. */
  closeGraceMs: 500,
};

export type ConsumerTimes = Readonly<typeof CONSUMER_TIMES>;

/**
 * The messages between a producer or consumer and pollux. Each report is complete, so a new leader needs no earlier
 * state.
 */
import type { Refusal } from '../primitives/refusal.ts';

/** Queues of one topic on one broker group. */
export type QueueSet = { readonly topic: string; readonly group: string; readonly queues: readonly number[] };

export const queueCount = (sets: readonly QueueSet[]): number =>
  sets.reduce((count, { queues }) => count + queues.length, 0);

/** The upper bounds of the histograms' buckets. A histogram has one more count, for everything above. */
export const BUCKETS = {
  durationMs: [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 60_000],
  sizeBytes: [64, 256, 1_024, 4_096, 16_384, 65_536, 262_144],
} as const;

/** A send or a handler that takes longer than this counts as slow. */
export const SLOW_MS = 800;

/** Totals since the session began: of sends for a producer, and of handlers for a consumer. */
export type Measures = {
  readonly succeeded: number;
  readonly failed: number;
  readonly retried: number;
  readonly deadLetters: number;
  /** Those that took longer than `SLOW_MS`. An SDK of 0.6.0 sends it only after an answer with `wantsSlow`. */
  readonly slow?: number | undefined;
  readonly durationMs: readonly number[];
  readonly sizeBytes: readonly number[];
};

/** How a client uses its share of a rate limit. `name` is a producer's topic, or a consumer's group. */
export type RateUse = {
  readonly name: string;
  readonly perSecond: number;
  /** Messages had to wait for the share, or were refused, in the last second. */
  readonly isHeldBack: boolean;
  /** The share in force, which a new leader does not raise until it has heard from all clients. */
  readonly share: number;
};

/** A producer's sends to one topic since they began to fail. Sends that a rate limit has refused are not counted. */
export type FailingSends = {
  readonly topic: string;
  readonly failed: number;
  readonly succeeded: number;
  /** The time from the first failure to the last. */
  readonly forMs: number;
  readonly lastMsAgo: number;
  /** The code of the last refusal, or `unknown`. Its message is not reported, because it may quote a body. */
  readonly code: string;
};

export type RateShare = {
  readonly name: string;
  readonly perSecond: number;
  /** False if the share only smooths surges. Such a share refuses nothing, and ends when the tier is silent. */
  readonly isLimit: boolean;
};

export type ConsumerReport = {
  readonly consumerGroup: string;
  /** A display name. It need not be unique: two instances of one deployment may share it. */
  readonly member: string;
  /** The newest allocation rule that the consumer supports. */
  readonly allocationRule: number;
  /** The queues of the consumer's last assignment. */
  readonly assigned: readonly QueueSet[];
  /** The queues that it has claimed and not yet released. */
  readonly held: readonly QueueSet[];
  readonly runningHandlers: number;
};

/** Where other gateways reach the one that has a session. With TLS, they trust exactly this `certificate`. */
export type GatewayAddress = { readonly address: string; readonly certificate: string | null };

export type SessionReport = {
  /** The session's id. It is random, and new with each producer or consumer. */
  readonly session: string;
  /** A number that rises with each report, because reports may overtake each other. */
  readonly sequence: number;
  readonly application: string;
  readonly version: string;
  readonly idc: string | null;
  readonly topics: readonly string[];
  /** The part of the report that only consumers send. Null for a producer. */
  readonly consumer: ConsumerReport | null;
  readonly measures: Measures;
  /** Only for the consumer of a gateway. A gateway of 0.6.0 sends it only after an answer with `takesGateway`. */
  readonly gateway?: GatewayAddress | undefined;
  /** The gateway at this address cannot log in at this broker group or external cluster, which holds the first of `topics`. */
  readonly refusedLogin?: { readonly gateway: string; readonly group: string } | undefined;
  /** One entry for each share that the client has. An SDK of 0.6.0 sends it only after an answer with `wantsSlow`. */
  readonly rates?: readonly RateUse[] | undefined;
  /** An SDK of 0.6.0 sends this and the next field only after an answer with `wantsDiagnosis`. */
  readonly failingSends?: readonly FailingSends[] | undefined;
  /** The kinds of broker whose optional package the client cannot load. */
  readonly lacksPackages?: readonly string[] | undefined;
  /**
   * The version (`orders`) of the last assignment received. pollux holds its answer for `holdMs`, or until that version
   * changes.
   */
  readonly ordersSeen: string | null;
  readonly holdMs: number;
  /** True in the last report of a session. */
  readonly isLeaving: boolean;
};

/** How a consumer group treats a message whose handler fails. */
export type RetryPolicy = {
  readonly maxAttempts: number;
  /** The delay before the first retry. It doubles with each attempt. */
  readonly firstRetryMs: number;
  readonly longestRetryMs: number;
  /**
   * What an ordered queue does after the last attempt: `wait` goes on trying, and `putAside` makes the message a dead
   * letter.
   */
  readonly whenOrdered: 'wait' | 'putAside';
};

export const DEFAULT_RETRY_POLICY: RetryPolicy = {
  maxAttempts: 16,
  firstRetryMs: 1_000,
  longestRetryMs: 300_000,
  whenOrdered: 'wait',
};

export type ConsumerAssignment = {
  /** The queues that the member should read. Empty while it is paused. */
  readonly queues: readonly QueueSet[];
  readonly isPaused: boolean;
  readonly retry: RetryPolicy;
  /** The group's limit of handlers that one member runs at once. */
  readonly maxInFlight: number | null;
};

export type SessionAssignment = {
  /** An opaque version of this answer's assignment and settings. The client sends it back as `ordersSeen`. */
  readonly orders: string;
  /**
   * The consumer's queues and settings. Null for a producer, and until the leader has assigned queues to this member,
   * which keeps its current queues meanwhile.
   */
  readonly consumer: ConsumerAssignment | null;
  /** A number that changes whenever a route of the session's topics may have changed. */
  readonly routesIndex: number;
  /** Warnings that do not end the session. */
  readonly problems: readonly Refusal[];
  /** The topics of the report for which the client has no grant. */
  readonly deniedTopics?: readonly string[] | undefined;
  /** All shares of rate limits that apply to the client. Without this field, its shares stay as they are. */
  readonly shares?: readonly RateShare[] | undefined;
  /** A leader sets these three to true, because an SDK of 0.6.0 sends some fields of its report only then. */
  readonly wantsSlow?: boolean | undefined;
  readonly takesGateway?: boolean | undefined;
  readonly wantsDiagnosis?: boolean | undefined;
  /** The answering node's wall clock, by which a client checks its own clock. */
  readonly wallMs: number;
};

/**
 * The newest allocation rule of this release. Rule 1 assigns each topic separately; consumers without a
 * session use it. Rule 2 balances the queues of all topics together.
 */
export const ALLOCATION_RULE = 2;

/** Limits on the size of one report. */
export const REPORT_LIMITS = {
  topics: 1_024,
  queueSets: 4_096,
  holdMs: 2_000,
  /** A client that its share holds back reports this often, so that the share of a dead one soon goes to the others. */
  heldBackHoldMs: 500,
  /** More messages a second than any client can send. */
  perSecond: 1_000_000_000,
  certificateCharacters: 16_384,
  failingTopics: 64,
  lackingPackages: 16,
} as const;

export type Queue = { readonly topic: string; readonly group: string; readonly queue: number };

export const queueKey = ({ topic, group, queue }: Queue): string => `${topic}/${group}/${queue}`;

export function* queuesIn(sets: readonly QueueSet[]): Generator<Queue> {
  for (const { topic, group, queues } of sets) for (const queue of queues) yield { topic, group, queue };
}

/** Groups consecutive queues of the same topic and broker group into one set. */
export function setsOf(queues: Iterable<Queue>): QueueSet[] {
  const sets: { topic: string; group: string; queues: number[] }[] = [];
  for (const { topic, group, queue } of queues) {
    const last = sets.at(-1);
    if (last?.topic === topic && last.group === group) last.queues.push(queue);
    else sets.push({ topic, group, queues: [queue] });
  }
  return sets;
}

/**
 * Probe results, and the evidence that one observer has collected from them about each replica. The observer is this
 * node, or another node that sent its observations. The newest result of each kind is kept. Nothing is judged here, and
 * evidence is never replicated.
 *
 * Invariant: every time is a `monotonicMs` of the node that keeps the evidence, and an observation that arrives out of
 * order never replaces a newer one.
 *
 * A server may be probed less often than every `probeIntervalMs` (`core/context/close-watch.ts`). Such a result
 * *holds*: it does not age until a later probe is overdue or fails. So a slow pace alone never makes a server silent.
 */
import { z } from 'zod';
import type { GroupKey, NodeName, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import {
  countSchema,
  groupKeySchema,
  incarnationSchema,
  lineageSchema,
  replicaIdSchema,
  siteNameSchema,
} from '../state/state-parts.ts';
import { anyAddressSchema, type Message, millisecondsSchema, unchecked } from './message-parts.ts';

/** A replica is identified by its group and id. Its address is looked up each time it is needed. */
export const replicaRefSchema = z.object({ group: groupKeySchema, replica: replicaIdSchema });
export type ReplicaRef = Message<typeof replicaRefSchema>;

export const replicaKey = ({ group, replica }: ReplicaRef): string => `${group}#${replica}`;

/**
 * A map by replica, in insertion order. It is nested to avoid building a string key, as every probe causes dozens of
 * lookups.
 */
export class ReplicaMap<Value extends { readonly ref: ReplicaRef }> {
  readonly #byGroup = new Map<GroupKey, Map<ReplicaId, Value>>();
  readonly #values = new Set<Value>();

  get(group: GroupKey, replica: ReplicaId): Value | undefined {
    return this.#byGroup.get(group)?.get(replica);
  }

  /** Adds the value of a replica, which must not have one yet. */
  add(value: Value): void {
    const { group, replica } = value.ref;
    this.#byGroup.set(group, (this.#byGroup.get(group) ?? new Map<ReplicaId, Value>()).set(replica, value));
    this.#values.add(value);
  }

  delete({ group, replica }: ReplicaRef): void {
    const ofGroup = this.#byGroup.get(group);
    const value = ofGroup?.get(replica);
    if (ofGroup === undefined || value === undefined) return;
    this.#values.delete(value);
    ofGroup.delete(replica);
    if (ofGroup.size === 0) this.#byGroup.delete(group);
  }

  values(): IterableIterator<Value> {
    return this.#values.values();
  }

  get size(): number {
    return this.#values.size;
  }
}

/** Facts besides its data that affect a server's promotion. Every probe carries them, so defaults are left out. */
const serverTraitsSchema = z.object({
  version: z.string(),
  /** The server's wall clock. */
  clockMs: z.int(),
  hasExpiringKeys: z.literal(true).optional(),
  /** Slave only: `replica-priority`. */
  priority: z.int().optional(),
  /** Slave only: `replica-announced no`. */
  isHidden: z.literal(true).optional(),
});
export type ServerTraits = Message<typeof serverTraitsSchema>;

const diskFailureSchema = z.enum(['snapshot', 'appendOnlyFile']);
export type DiskFailure = Message<typeof diskFailureSchema>;

const appendOnlyFileSchema = z.object({
  bytes: countSchema,
  baseBytes: countSchema,
  isRewriting: z.boolean(),
});
export type AppendOnlyFile = Message<typeof appendOnlyFileSchema>;

const diskSchema = z.object({
  keys: countSchema,
  /** Changes since the last snapshot. */
  unsavedChanges: countSchema,
  appendOnlyFile: appendOnlyFileSchema.nullable(),
});

/**
 * Facts about a server's data that help an operator choose a master. They must not contain a bigint, because nodes of
 * an earlier release print them as plain JSON.
 */
const holdingsSchema = z.object({
  keys: z.number(),
  /** The time of the last save, in ISO 8601. Null if the server has not saved since it started. */
  lastSave: z.string().nullable(),
  /** The bytes in its replication backlog. Left out if there are none. */
  backlogBytes: countSchema.optional(),
});

/** The state that a server reported when it answered. */
export const serverReportSchema = z.object({
  incarnation: incarnationSchema,
  role: z.enum(['master', 'slave']),
  /** The server is loading its data set, so it does not count as alive in its old role. */
  loading: z.boolean(),
  lineage: lineageSchema,
  /**
   * The server's previous replication id (`master_replid2`), or null. Its data up to `secondOffset` was written under
   * that id.
   */
  secondLineage: lineageSchema.nullable(),
  secondOffset: z.bigint(),
  /** Master: bytes written to its stream. Slave: bytes of its master's stream that it has processed. */
  offset: z.bigint(),
  /** Slave only: the `host:port` that it follows, and the state of that link. `syncing`: a full resync is running. */
  follows: z
    .object({
      address: anyAddressSchema,
      linkUp: z.boolean(),
      syncing: z.boolean(),
      lastReceivedSecondsAgo: z.number(),
    })
    .nullable(),
  connectedSlaves: countSchema,
  /**
   * Master only: the number of slaves that count towards `min-replicas-to-write`, if that is set. Older nodes send
   * none.
   */
  goodSlaves: countSchema.optional(),
  /** The server's version, clock and priority. Redis only. Nodes of 793f217 send none. */
  traits: serverTraitsSchema.optional(),
  /** The epoch that the server itself claims, for kinds of broker that know one (HTTP). Null for Redis. */
  epoch: z.number().nullable(),
  /**
   * What the server holds, to help an operator choose between servers. Only from a slave that has no link to a master
   * and is not loading. Nodes of 793f217 send none.
   */
  holds: holdingsSchema.optional(),
  /** Redis only: the figures that are compared with the checkpoint after a restart. */
  disk: diskSchema.optional(),
  /** Set while the server refuses writes because saving to disk fails. Only probes fill this field in. */
  diskFailure: diskFailureSchema.optional(),
});
export type ServerReport = Message<typeof serverReportSchema>;

/** The host of a server that does not answer: `there` if its kernel responds, `gone` if nothing does. */
export type HostState = 'there' | 'gone';

/** The reason why a node cannot open a connection to a server that may be healthy. */
const obstacleSchema = z.object({
  /**
   * The name of the alert for this obstacle: `nameNotResolved`, `certificate`, `noDescriptor` or `serverFull`. More may
   * be added.
   */
  cause: z.string(),
  detail: z.string(),
  /** The node has no open connection to the server left either, so it cannot reconfigure the server. */
  cannotSteer: unchecked<boolean>().optional(),
});
export type Obstacle = Message<typeof obstacleSchema>;

const withObstacle = { obstacle: obstacleSchema.optional() };

const probeOutcomeSchema = z.discriminatedUnion('kind', [
  /** The server answered within the probe timeout. */
  z.object({
    kind: z.literal('answered'),
    answerMs: millisecondsSchema,
    report: serverReportSchema,
    ...withObstacle,
  }),
  /** The server answered with an error (wrong password, too many connections). It is alive, but its state is unknown. */
  z.object({
    kind: z.literal('answeredError'),
    answerMs: millisecondsSchema,
    error: z.string(),
    ...withObstacle,
  }),
  /** The established probe connection was closed or reset by the other side. */
  z.object({ kind: z.literal('disconnected'), error: z.string(), ...withObstacle }),
  /** A new connection was refused. */
  z.object({ kind: z.literal('refused'), error: z.string(), ...withObstacle }),
  /**
   * The probe timed out. With `host`, the probe itself is still open: it is `overdue`, or this is the result of the
   * check of the host that follows.
   */
  z.object({
    kind: z.literal('silent'),
    waitedMs: millisecondsSchema,
    host: unchecked<HostState | 'overdue'>().exactOptional(),
    ...withObstacle,
  }),
]);
export type ProbeOutcome = Message<typeof probeOutcomeSchema>;

/**
 * Whether the probe was never sent, because this node could not open a connection. That says nothing about the server.
 */
export const wasNotAsked = (
  outcome: ProbeOutcome | null | undefined,
): outcome is ProbeOutcome & { readonly kind: 'silent'; readonly obstacle: Obstacle } =>
  outcome?.kind === 'silent' && outcome.obstacle !== undefined;

export const observationSchema = z.object({
  ref: replicaRefSchema,
  /** The probe opened a new connection instead of using the established one. */
  fresh: z.boolean(),
  /**
   * Only for a probe with `readsGrant`: the version of the sync set whose producers the server admits. Null if none was
   * read.
   */
  grantedVersion: unchecked<number | null>().optional(),
  outcome: probeOutcomeSchema,
});
export type Observation = Message<typeof observationSchema> & {
  /** Set for the periodic probes of a Redis server. It is not sent to other nodes. */
  readonly pace?: ProbePace;
};

/** How often a driver probes a server at the moment. */
export type ProbePace = {
  /** The next probe is sent within this time. */
  readonly intervalMs: number;
  /** Whether the group is under close watch. With many such groups, even their interval is longer than configured. */
  readonly isClose: boolean;
  /** Whether the master takes a steady flow of writes. Only set if light probes sample its offset in between. */
  readonly isFlowing?: boolean;
};

/** The maximum number of replicas in one evidence store. Observations of further ones are dropped. */
const EVIDENCE_ENTRIES = LIMITS.groups * LIMITS.replicasPerGroup;

/** The weight of the newest answer in the smoothed answer time, as in TCP's smoothed round-trip time. */
const SMOOTHING = 1 / 8;

/** Proof that a slave received bytes of its master's stream later than `afterMs`. */
type Receipt = { readonly afterMs: number; readonly fromAddress: string };

/** Why a server that answers cannot take writes. `readOnly`: it is a slave without a link. */
type Inability = { readonly cause: DiskFailure | 'script' | 'readOnly'; readonly sinceMs: number };

/** The last sample of a server's offset, and how many samples in a row were higher than the one before. */
export type Flow = { readonly offset: bigint; readonly atMs: number; readonly rises: number };

/** The minimum time between two samples of a server's offset. Answers in between are not sampled. */
const FLOW_SAMPLE_MS = 75;

/**
 * A master counts as taking a steady flow of writes when so many samples in a row show a higher offset. Sparser writes
 * may pause by chance.
 */
const FLOWING_RISES = 8;

export const isFlowing = (flow: Flow | null): boolean => flow !== null && flow.rises >= FLOWING_RISES;

export type ReplicaEvidence = {
  readonly newest: { readonly outcome: ProbeOutcome; readonly atMs: number };
  /** Newest answer that carried a report; null when it never answered this observer. */
  readonly answered: {
    readonly report: ServerReport;
    readonly atMs: number;
    readonly answerMs: number;
  } | null;
  /** The pace of the newest periodic probe. Null for brokers that send heartbeats. */
  readonly pace: ProbePace | null;
  /** Whether the newest result holds. The three times that follow are then `Infinity`, if that result confirms them. */
  readonly holds: boolean;
  /** The time from which the age of the report in `answered` counts. */
  readonly reportAtMs: number | null;
  /** Newest sign of life of any kind, an error answer included. Null: this observer never reached it. */
  readonly heardAtMs: number | null;
  /** Slave: newest answer that showed its replication link up with no full resync under way. */
  readonly linkedAtMs: number | null;
  /** Newest sign of life on the established connection. */
  readonly establishedHeardAtMs: number | null;
  /** Smoothed answer time; null before the first answer. */
  readonly answerMs: number | null;
  /** The established probe connection: never seen, answering when last used, or closed by the other side. */
  readonly link: 'none' | 'up' | 'down';
  readonly disconnectedAtMs: number | null;
  /** Newest refusal of a new connection. */
  readonly refusedAtMs: number | null;
  readonly silentAtMs: number | null;
  /** Slave only: the newest proof that it received data from its master. */
  readonly receipt: Receipt | null;
  /** The result of the host check since the last sign of life. */
  readonly host: HostState | null;
  /** When the server last resumed answering after it had been busy. */
  readonly resumedAtMs: number | null;
  /** When the server last resumed answering after its host had been found gone. */
  readonly returnedAtMs: number | null;
  readonly unable: Inability | null;
  /** Null if this observer samples the offset too rarely to tell. */
  readonly flow: Flow | null;
  /** The time of the first answer that showed the current offset. */
  readonly offsetSinceMs: number | null;
};

const NOTHING_SEEN: Omit<ReplicaEvidence, 'newest'> = {
  answered: null,
  pace: null,
  holds: false,
  reportAtMs: null,
  heardAtMs: null,
  establishedHeardAtMs: null,
  answerMs: null,
  link: 'none',
  disconnectedAtMs: null,
  refusedAtMs: null,
  silentAtMs: null,
  receipt: null,
  linkedAtMs: null,
  host: null,
  resumedAtMs: null,
  returnedAtMs: null,
  unable: null,
  flow: null,
  offsetSinceMs: null,
};

const later = (one: number | null, other: number): number => (one === null ? other : Math.max(one, other));

/**
 * The latest time after which, by this answer, the slave must still have received data from its master. The bound is
 * pessimistic: it assumes that the answer describes the moment when the probe was sent, and that
 * `lastReceivedSecondsAgo` was rounded down by a full second. An offset higher than in the previous answer proves a
 * receipt after that previous probe was sent.
 */
function receiptShown(
  previous: ReplicaEvidence['answered'],
  report: ServerReport,
  atMs: number,
  answerMs: number,
): Receipt | null {
  const follows = report.follows;
  if (follows === null || !follows.linkUp || follows.lastReceivedSecondsAgo < 0) return null;
  let afterMs = atMs - answerMs - (follows.lastReceivedSecondsAgo + 1) * 1_000;
  const before = previous?.report;
  const sameStream =
    before !== undefined &&
    before.incarnation === report.incarnation &&
    before.lineage === report.lineage &&
    before.follows?.address === follows.address;
  if (previous !== null && sameStream && report.offset > previous.report.offset) {
    afterMs = Math.max(afterMs, previous.atMs - previous.answerMs);
  }
  return { afterMs, fromAddress: follows.address };
}

function newestReceipt(kept: Receipt | null, shown: Receipt | null): Receipt | null {
  if (shown === null || kept === null || kept.fromAddress !== shown.fromAddress) return shown ?? kept;
  return shown.afterMs > kept.afterMs ? shown : kept;
}

export function flowAfter(flow: Flow | null, offset: bigint, atMs: number): Flow {
  if (flow !== null && atMs - flow.atMs < FLOW_SAMPLE_MS) return flow;
  return { offset, atMs, rises: flow !== null && offset > flow.offset ? flow.rises + 1 : 0 };
}

/** Why the server cannot take writes, according to this answer; null if nothing shows that. */
function inabilityIn(outcome: ProbeOutcome): Inability['cause'] | null {
  if (outcome.kind === 'answeredError') return /\bBUSY /.test(outcome.error) ? 'script' : null;
  if (outcome.kind !== 'answered') return null;
  const { follows, diskFailure = null } = outcome.report;
  if (follows === null) return diskFailure;
  return follows.linkUp ? null : 'readOnly';
}

function inabilityAfter(kept: Inability | null, outcome: ProbeOutcome, atMs: number): Inability | null {
  const cause = inabilityIn(outcome);
  if (cause === null) return null;
  return cause === kept?.cause ? kept : { cause, sinceMs: atMs };
}

/** The shortest stall of a master that can make its slaves' links appear silent. */
const STALL_MS = 1_000;

const wasStalled = ({ host, unable, reportAtMs }: ReplicaEvidence, atMs: number): boolean =>
  (host === 'there' || unable?.cause === 'script') && atMs - (reportAtMs ?? 0) >= STALL_MS;

function absorbAnswer(
  evidence: ReplicaEvidence,
  observation: Observation,
  outcome: Extract<ProbeOutcome, { kind: 'answered' | 'answeredError' }>,
  atMs: number,
): ReplicaEvidence {
  const smoothed =
    evidence.answerMs === null
      ? outcome.answerMs
      : evidence.answerMs + (outcome.answerMs - evidence.answerMs) * SMOOTHING;
  const heard: ReplicaEvidence = {
    ...evidence,
    heardAtMs: later(evidence.heardAtMs, atMs),
    establishedHeardAtMs: observation.fresh
      ? evidence.establishedHeardAtMs
      : later(evidence.establishedHeardAtMs, atMs),
    answerMs: smoothed,
    host: null,
    returnedAtMs: evidence.host === 'gone' ? atMs : evidence.returnedAtMs,
    unable: inabilityAfter(evidence.unable, outcome, atMs),
    link: observation.fresh || (evidence.disconnectedAtMs ?? -Infinity) > atMs ? evidence.link : 'up',
  };
  if (outcome.kind === 'answeredError') return heard;
  if (evidence.answered !== null && evidence.answered.atMs > atMs) return heard;
  const report = outcome.report;
  const restarted = evidence.answered !== null && evidence.answered.report.incarnation !== report.incarnation;
  const shown = receiptShown(evidence.answered, report, atMs, outcome.answerMs);
  const linked = report.follows?.linkUp === true && !report.follows.syncing && !report.loading;
  return {
    ...heard,
    answered: { report, atMs, answerMs: outcome.answerMs },
    reportAtMs: atMs,
    receipt: newestReceipt(restarted ? null : evidence.receipt, shown),
    linkedAtMs: linked ? atMs : restarted ? null : evidence.linkedAtMs,
    resumedAtMs: wasStalled(evidence, atMs) ? atMs : evidence.resumedAtMs,
    flow: flowAfter(evidence.flow, report.offset, atMs),
    offsetSinceMs: report.offset === evidence.answered?.report.offset ? evidence.offsetSinceMs : atMs,
  };
}

/** Sets each time that the newest result confirms. */
function confirmedUntil(evidence: ReplicaEvidence, untilMs: number): ReplicaEvidence {
  const { newest, reportAtMs, heardAtMs, linkedAtMs } = evidence;
  const timeOf = (atMs: number | null) =>
    atMs !== null && atMs >= newest.atMs ? Math.max(newest.atMs, untilMs) : atMs;
  return {
    ...evidence,
    holds: untilMs === Infinity,
    reportAtMs: timeOf(reportAtMs),
    heardAtMs: timeOf(heardAtMs),
    linkedAtMs: timeOf(linkedAtMs),
  };
}

/** How long before its outcome a probe was sent. */
const durationOf = (outcome: ProbeOutcome): number =>
  outcome.kind === 'silent' ? outcome.waitedMs : 'answerMs' in outcome ? outcome.answerMs : 0;

/** The flow of a master that is probed too rarely for `flowAfter`. Its driver may have sampled the offset in between. */
function flowAtSlowPace({ flow }: ReplicaEvidence, { isFlowing }: ProbePace): Flow | null {
  return flow === null || isFlowing === undefined ? null : { ...flow, rises: isFlowing ? FLOWING_RISES : 0 };
}

/**
 * The evidence after one more observation, seen at `atMs`. A result that held until now counts as confirmed one
 * `probeIntervalMs` before this probe was sent, just as if the server had been probed at that interval.
 */
export function absorb(
  kept: ReplicaEvidence | null,
  observation: Observation,
  atMs: number,
  probeIntervalMs = Infinity,
): ReplicaEvidence {
  const { outcome, pace } = observation;
  const released = kept?.holds ? confirmedUntil(kept, atMs - durationOf(outcome) - probeIntervalMs) : kept;
  const evidence = absorbOutcome(released, observation, atMs);
  // An extra probe does not change when the next periodic one is due.
  if (pace === undefined)
    return kept?.holds && outcome.kind === 'answered'
      ? confirmedUntil({ ...evidence, flow: kept.flow }, Infinity)
      : evidence;
  if (pace.intervalMs <= probeIntervalMs) return { ...evidence, pace };
  const hasSample = outcome.kind === 'answered' || pace.isFlowing !== undefined;
  const paced = { ...evidence, pace, flow: hasSample ? flowAtSlowPace(evidence, pace) : evidence.flow };
  return 'host' in outcome ? paced : confirmedUntil(paced, Infinity);
}

function absorbOutcome(
  kept: ReplicaEvidence | null,
  observation: Observation,
  atMs: number,
): ReplicaEvidence {
  const outcome = observation.outcome;
  if (kept !== null && outcome.kind === 'silent' && outcome.host !== undefined) {
    if (outcome.host === 'overdue') return kept;
    // Keep `there` until the server answers again: a busy server's listen backlog fills up, and its host then appears gone.
    return kept.host === 'there' ? kept : { ...kept, host: outcome.host };
  }
  const newest = kept === null || kept.newest.atMs <= atMs ? { outcome, atMs } : kept.newest;
  const evidence: ReplicaEvidence = { ...(kept ?? NOTHING_SEEN), newest };
  switch (outcome.kind) {
    case 'answered':
    case 'answeredError':
      return absorbAnswer(evidence, observation, outcome, atMs);
    case 'disconnected': {
      // Losing a connection that was opened for one probe says nothing about the established probe connection.
      if (observation.fresh || (evidence.establishedHeardAtMs ?? -Infinity) > atMs) return evidence;
      // A failed reconnection does not move the moment at which the connection died.
      if (evidence.link === 'down') return evidence;
      return { ...evidence, link: 'down', disconnectedAtMs: atMs };
    }
    case 'refused': {
      const refused = { ...evidence, refusedAtMs: later(evidence.refusedAtMs, atMs) };
      // If the driver had to reopen its established connection, the previous one is lost.
      if (
        observation.fresh ||
        evidence.link !== 'up' ||
        (evidence.establishedHeardAtMs ?? -Infinity) > atMs
      ) {
        return refused;
      }
      return { ...refused, link: 'down', disconnectedAtMs: atMs };
    }
    case 'silent':
      return { ...evidence, silentAtMs: later(evidence.silentAtMs, atMs) };
  }
}

/** Whether the host of a master or slave is gone, as seen from here: it has answered nothing, not even with a refusal. */
export const isHostGone = (evidence: ReplicaEvidence | null): boolean =>
  evidence?.host === 'gone' && evidence.newest.outcome.kind !== 'refused';

export class EvidenceStore {
  readonly #entries = new ReplicaMap<{ readonly ref: ReplicaRef; evidence: ReplicaEvidence }>();
  readonly #probeIntervalMs: number;

  /** Results of probes that are further apart than `probeIntervalMs` hold. */
  constructor(probeIntervalMs = Infinity) {
    this.#probeIntervalMs = probeIntervalMs;
  }

  /**
   * Records one observation, made at `seenAt`. For an observation from another node, that is the current time minus its
   * age. Returns false if the store is full and the replica is not in it yet.
   */
  record(observation: Observation, seenAt: Instant): boolean {
    const entry = this.#entries.get(observation.ref.group, observation.ref.replica);
    if (entry === undefined && this.#entries.size >= EVIDENCE_ENTRIES) return false;
    const evidence = absorb(entry?.evidence ?? null, observation, seenAt.monotonicMs, this.#probeIntervalMs);
    if (entry === undefined) this.#entries.add({ ref: observation.ref, evidence });
    else entry.evidence = evidence;
    return true;
  }

  of(ref: ReplicaRef): ReplicaEvidence | null {
    return this.#entries.get(ref.group, ref.replica)?.evidence ?? null;
  }

  /** Discards the evidence about a replica that is no longer declared, or whose address has changed. */
  forget(ref: ReplicaRef): void {
    this.#entries.delete(ref);
  }

  /** The evidence about every replica, in the order in which the replicas were first seen. */
  *entries(): IterableIterator<{ readonly ref: ReplicaRef; readonly evidence: ReplicaEvidence }> {
    yield* this.#entries.values();
  }

  get size(): number {
    return this.#entries.size;
  }
}

/** The timeout of the fresh probe that a node makes when the leader asks it for a confirmation. */
export const CONFIRMATION_PROBE_MS = 300;

/**
 * The ground for a node's verdict. Alive: the server answered, a slave received data from it, or its slaves' links are up.
 * Dead: another process answers (or this one is loading), connections are refused or reset, or nothing answers.
 */
const groundSchema = z.enum(['answer', 'receipt', 'links', 'otherProcess', 'refusal', 'silence']);
export type ProbeResultGround = Message<typeof groundSchema>;

/** A node's answer when the leader asks whether a server is dead. It rests on a fresh probe by that node. */
export const probeResultSchema = z.object({
  site: siteNameSchema,
  verdict: z.enum(['dead', 'alive', 'abstain', 'neverReached']),
  /** The evidence on which the verdict rests. Absent if the verdict is neither `dead` nor `alive`. */
  ground: groundSchema.optional(),
  /** One line for the history: what was observed, and when. */
  detail: z.string(),
  /**
   * Whether this node is in contact with the nodes at the broker's site; absent if it cannot tell. A node that has never
   * reached the broker can contribute only this.
   */
  brokerSiteHeard: z.boolean().optional(),
});
export type ProbeResult = Message<typeof probeResultSchema>;

/** The prefix of a refused probe's error if the server accepts none of pollux's logins. */
export const LOCKED_OUT = 'it takes no login of pollux';

export const isLockedOut = (outcome: ProbeOutcome): boolean =>
  outcome.kind === 'refused' && outcome.error.startsWith(LOCKED_OUT);

/** One row of the table of evidence that operators are shown. */
export type EvidenceRow = {
  readonly observer: NodeName;
  readonly group: GroupKey;
  readonly replica: ReplicaId;
  /** The outcome of the newest probe, and how long ago it was seen. */
  readonly outcome: ProbeOutcome;
  readonly ageMs: number;
  /** Smoothed answer time; null before the first answer. */
  readonly answerMs: number | null;
  readonly standing: 'alive' | 'suspect' | 'unknown';
};

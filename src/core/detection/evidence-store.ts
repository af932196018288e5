/**
 * Turns one observer's probe results into evidence.
 *
 * Invariant: every time is a `monotonicMs` of the node that keeps the evidence, and an observation that arrives out of
 * order never replaces a newer one.
 *
 * A server may be probed less often than every `probeIntervalMs` (`core/leader/close-watch.ts`). Such a result
 * *holds*: it does not age until a later probe is overdue or fails. So a slow pace alone never makes a server silent.
 */
import { unreachable } from '../primitives/assert.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import {
  FLOWING_RISES,
  type Inability,
  type Observation,
  type OffsetTrend,
  type ProbeOutcome,
  type ProbePace,
  type Receipt,
  type ReplicaEvidence,
  ReplicaMap,
  type ReplicaRef,
  type ServerReport,
} from './evidence.ts';

/** The maximum number of replicas in one evidence store. Observations of further ones are dropped. */
const EVIDENCE_ENTRIES = LIMITS.groups * LIMITS.replicasPerGroup;

/** The weight of the newest answer in the smoothed answer time, as in TCP's smoothed round-trip time. */
const SMOOTHING = 1 / 8;

/** The minimum time between two samples of a server's offset. Answers in between are not sampled. */
const FLOW_SAMPLE_MS = 75;

/** One copy of the evidence, which an observation updates in place. Copying is the dearest part of a probe's handling. */
type Draft = { -readonly [Field in keyof ReplicaEvidence]: ReplicaEvidence[Field] };

const nothingSeen = (newest: ReplicaEvidence['newest']): Draft => ({
  newest,
  answered: null,
  pace: null,
  sampledOffset: null,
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
  lostAtMs: null,
  unable: null,
  flow: null,
  offsetSinceMs: null,
});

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

export function flowAfter(flow: OffsetTrend | null, offset: bigint, atMs: number): OffsetTrend {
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

type Answer = Extract<ProbeOutcome, { kind: 'answered' | 'answeredError' }>;

function absorbReport(
  draft: Draft,
  { report, answerMs }: Extract<Answer, { kind: 'answered' }>,
  atMs: number,
): void {
  const { answered } = draft;
  const restarted = answered !== null && answered.report.incarnation !== report.incarnation;
  const linked = report.follows?.linkUp === true && !report.follows.syncing && !report.loading;
  if (wasStalled(draft, atMs)) draft.resumedAtMs = atMs;
  if (report.offset !== answered?.report.offset) draft.offsetSinceMs = atMs;
  draft.receipt = newestReceipt(
    restarted ? null : draft.receipt,
    receiptShown(answered, report, atMs, answerMs),
  );
  draft.linkedAtMs = linked ? atMs : restarted ? null : draft.linkedAtMs;
  draft.flow = flowAfter(draft.flow, report.offset, atMs);
  draft.answered = { report, atMs, answerMs };
  draft.reportAtMs = atMs;
  draft.sampledOffset = null;
}

function absorbAnswer(draft: Draft, outcome: Answer, fresh: boolean, atMs: number): void {
  if (outcome.kind === 'answered' && (draft.answered?.atMs ?? atMs) <= atMs)
    absorbReport(draft, outcome, atMs);
  const smoothedMs = draft.answerMs ?? outcome.answerMs;
  draft.answerMs = smoothedMs + (outcome.answerMs - smoothedMs) * SMOOTHING;
  if (draft.host === 'gone') {
    draft.lostAtMs = draft.heardAtMs;
    draft.returnedAtMs = atMs;
  }
  draft.heardAtMs = later(draft.heardAtMs, atMs);
  draft.host = null;
  draft.unable = inabilityAfter(draft.unable, outcome, atMs);
  if (fresh) return;
  draft.establishedHeardAtMs = later(draft.establishedHeardAtMs, atMs);
  if ((draft.disconnectedAtMs ?? -Infinity) <= atMs) draft.link = 'up';
}

function absorbOutcome(draft: Draft, { outcome, fresh }: Observation, atMs: number): void {
  if (draft.newest.atMs <= atMs) draft.newest = { outcome, atMs };
  // Losing a connection that was opened for one probe says nothing about the established probe connection.
  const isOfLink = !fresh && (draft.establishedHeardAtMs ?? -Infinity) <= atMs;
  const loseLink = (): void => {
    draft.link = 'down';
    draft.disconnectedAtMs = atMs;
  };
  switch (outcome.kind) {
    case 'answered':
    case 'answeredError':
      absorbAnswer(draft, outcome, fresh, atMs);
      return;
    case 'disconnected':
      // A failed reconnection does not move the moment at which the connection died.
      if (isOfLink && draft.link !== 'down') loseLink();
      return;
    case 'refused':
      draft.refusedAtMs = later(draft.refusedAtMs, atMs);
      // If the driver had to reopen its established connection, the previous one is lost.
      if (isOfLink && draft.link === 'up') loseLink();
      return;
    case 'silent':
      draft.silentAtMs = later(draft.silentAtMs, atMs);
      return;
    default:
      unreachable(outcome);
  }
}

/** Sets each time that the newest result confirms. */
function confirmUntil(draft: Draft, untilMs: number): void {
  const { atMs: newestMs } = draft.newest;
  const timeOf = (atMs: number | null) =>
    atMs !== null && atMs >= newestMs ? Math.max(newestMs, untilMs) : atMs;
  draft.holds = untilMs === Infinity;
  draft.reportAtMs = timeOf(draft.reportAtMs);
  draft.heardAtMs = timeOf(draft.heardAtMs);
  draft.linkedAtMs = timeOf(draft.linkedAtMs);
}

/** How long before its outcome a probe was sent. */
const durationOf = (outcome: ProbeOutcome): number =>
  outcome.kind === 'silent' ? outcome.waitedMs : 'answerMs' in outcome ? outcome.answerMs : 0;

/** The flow of a master that is probed too rarely for `flowAfter`. Its driver may have sampled the offset in between. */
const flowAtSlowPace = (flow: OffsetTrend | null, { isFlowing }: ProbePace): OffsetTrend | null =>
  flow === null || isFlowing === undefined
    ? null
    : { offset: flow.offset, atMs: flow.atMs, rises: isFlowing ? FLOWING_RISES : 0 };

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
  const draft: Draft = kept === null ? nothingSeen({ outcome, atMs }) : { ...kept };
  if (draft.holds) confirmUntil(draft, atMs - durationOf(outcome) - probeIntervalMs);
  const host = kept !== null && outcome.kind === 'silent' ? outcome.host : undefined;
  if (host === undefined) absorbOutcome(draft, observation, atMs);
  // Keep `there` until the server answers again: a busy server's listen backlog fills up, and its host then appears gone.
  else if (host !== 'overdue' && draft.host !== 'there') draft.host = host;
  if (pace === undefined) {
    // An extra probe does not change when the next periodic one is due.
    if (kept?.holds !== true || outcome.kind !== 'answered') return draft;
    draft.flow = kept.flow;
  } else {
    draft.pace = pace;
    draft.sampledOffset = pace.sampledOffset ?? draft.sampledOffset;
    if (pace.intervalMs <= probeIntervalMs) return draft;
    if (outcome.kind === 'answered' || pace.isFlowing !== undefined)
      draft.flow = flowAtSlowPace(draft.flow, pace);
  }
  if (host === undefined) confirmUntil(draft, Infinity);
  return draft;
}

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

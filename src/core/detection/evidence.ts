/**
 * What one observer (this node, or another node whose observations were passed on) has seen of each replica.
 * Newest of each kind is kept, nothing is judged here, and nothing here is ever replicated.
 *
 * Invariant: every moment is a `monotonicMs` of the clock of the node that keeps the evidence; observations that
 * arrive out of order never take an entry back.
 */
import type {
  GroupKey,
  Incarnation,
  Lineage,
  NodeName,
  ReplicaId,
  SiteName,
} from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';

/** A replica is addressed by its group and id; its address is looked up at the moment of use. */
export type ReplicaRef = { readonly group: GroupKey; readonly replica: ReplicaId };

export const replicaKey = ({ group, replica }: ReplicaRef): string => `${group}#${replica}`;

/** Values by replica, in the order of their first entry. Every probe looks up dozens, so no key is put together for that. */
export class ReplicaMap<Value extends { readonly ref: ReplicaRef }> {
  readonly #byGroup = new Map<GroupKey, Map<ReplicaId, Value>>();
  readonly #values = new Set<Value>();

  get(group: GroupKey, replica: ReplicaId): Value | undefined {
    return this.#byGroup.get(group)?.get(replica);
  }

  /** For a replica that has no value yet. */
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

/** What bears on a server's promotion beside its data. Every probe carries it, so default values are left out. */
export type ServerTraits = {
  readonly version: string;
  /** Its time of day. */
  readonly clockMs: number;
  readonly hasExpiringKeys?: true | undefined;
  /** Slave only: `replica-priority`, and `replica-announced no`. */
  readonly priority?: number | undefined;
  readonly isHidden?: true | undefined;
};

/** What a server said of itself when it answered. */
export type ServerReport = {
  readonly incarnation: Incarnation;
  readonly role: 'master' | 'slave';
  /** Loading its data set: not alive for its old role. */
  readonly loading: boolean;
  readonly lineage: Lineage;
  /** The lineage before its last promotion and the offset up to which it shares it; null when it has none. */
  readonly secondLineage: Lineage | null;
  readonly secondOffset: bigint;
  /** Master: bytes written to its stream. Slave: bytes of its master's stream that it has processed. */
  readonly offset: bigint;
  /** Slave only: `host:port` it follows, whether that link is up, full resync under way, age of the last byte. */
  readonly follows: {
    readonly address: string;
    readonly linkUp: boolean;
    readonly syncing: boolean;
    readonly lastReceivedSecondsAgo: number;
  } | null;
  readonly connectedSlaves: number;
  /** Master with a time fence: the slaves that count towards it. Older nodes send none. */
  readonly goodSlaves?: number | undefined;
  /** Of Redis servers only. Nodes of 793f217 send none. */
  readonly traits?: ServerTraits | undefined;
  /** Epoch the server itself claims, for kinds of broker that carry one (HTTP); null for Redis. */
  readonly epoch: number | null;
  /** A slave without a link to a master, where it says so and is not loading: for people who choose between servers. */
  readonly holds?: Holdings | undefined;
  /** Redis only: what its disk is measured by after a restart. */
  readonly disk?: Disk | undefined;
  /** It refuses writes, because it cannot write this file. Only probes ask for it. */
  readonly diskFailure?: DiskFailure | undefined;
};

export type DiskFailure = 'snapshot' | 'appendOnlyFile';

/** The host of a server that does not answer: its kernel responds, or nothing does. */
export type HostState = 'there' | 'gone';

export type AppendOnlyFile = {
  readonly bytes: number;
  readonly baseBytes: number;
  readonly isRewriting: boolean;
};

type Disk = {
  readonly keys: number;
  /** Changes since the last snapshot. */
  readonly unsavedChanges: number;
  readonly appendOnlyFile: AppendOnlyFile | null;
};

/** No bigint among them: nodes of an earlier release show them as plain JSON. */
type Holdings = {
  readonly keys: number;
  /** In ISO 8601; null: not since the server was started. */
  readonly lastSave: string | null;
  /** How much of its stream it still keeps; left out where that is nothing. */
  readonly backlogBytes?: number | undefined;
};

/**
 * What keeps a node from opening a connection to a server that may be well. `cause` is that of its alert: `nameNotResolved`,
 * `certificate`, `noDescriptor` or `serverFull`. Later releases may send others.
 */
export type Obstacle = {
  readonly cause: string;
  readonly detail: string;
  /** The node has no standing connection either. */
  readonly cannotControl?: boolean | undefined;
};

export type ProbeOutcome = ProbeAnswer & { readonly obstacle?: Obstacle | undefined };

/** A silence with an obstacle is no evidence. */
export const wasNotAsked = (
  outcome: ProbeOutcome | null | undefined,
): outcome is ProbeOutcome & { readonly kind: 'silent'; readonly obstacle: Obstacle } =>
  outcome?.kind === 'silent' && outcome.obstacle !== undefined;

type ProbeAnswer =
  /** Answered within the probe timeout; `report` is null where only liveness was asked. */
  | { readonly kind: 'answered'; readonly answerMs: number; readonly report: ServerReport }
  /** It answered with an error (wrong password, too many connections): alive, but no evidence of its state. */
  | { readonly kind: 'answeredError'; readonly answerMs: number; readonly error: string }
  /** The established probe connection was closed or reset by the other side. */
  | { readonly kind: 'disconnected'; readonly error: string }
  /** A new connection was refused. */
  | { readonly kind: 'refused'; readonly error: string }
  /** Neither answered nor refused in time. With `host` it is the check of the host, and the probe is still open. */
  | { readonly kind: 'silent'; readonly waitedMs: number; readonly host?: HostState };

/** `fresh` when the probe opened a new connection instead of using the established one. */
export type Observation = {
  readonly ref: ReplicaRef;
  readonly fresh: boolean;
  /** Only of a probe with `readsGrant`: the sync set that the server grants; null if none was read. */
  readonly grantedVersion?: number | null | undefined;
  readonly outcome: ProbeOutcome;
};

/** Replicas that one store keeps; observations of further ones are dropped. */
const EVIDENCE_ENTRIES = LIMITS.groups * LIMITS.replicasPerGroup;

/** Weight of the newest answer in the smoothed answer time, as TCP weighs its round trips. */
const SMOOTHING = 1 / 8;

/** Proof that a slave received bytes of its master's stream later than `afterMs`. */
type Receipt = { readonly afterMs: number; readonly fromAddress: string };

/** Why a server that answers serves no writer. `readOnly`: it is a slave without a link. */
type Inability = { readonly cause: DiskFailure | 'script' | 'readOnly'; readonly sinceMs: number };

/** The last sample of a server's offset, and how many samples in a row were higher than the one before. */
type Flow = { readonly offset: bigint; readonly atMs: number; readonly rises: number };

/** Answers that are closer together than this make one sample. */
const FLOW_SAMPLE_MS = 75;

export type ReplicaEvidence = {
  readonly newest: { readonly outcome: ProbeOutcome; readonly atMs: number };
  /** Newest answer that carried a report; null when it never answered this observer. */
  readonly answered: {
    readonly report: ServerReport;
    readonly atMs: number;
    readonly answerMs: number;
  } | null;
  /** Newest sign of life of any kind, an error answer included. Null: this observer never reached it. */
  readonly heardAtMs: number | null;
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
  /** Slave: newest proof of receipt. */
  readonly receipt: Receipt | null;
  /** Slave: newest answer that showed its replication link up with no full resync under way. */
  readonly linkedAtMs: number | null;
  /** What is known of its host since the last sign of life. */
  readonly host: HostState | null;
  /** When it last gave a report after it was busy. */
  readonly resumedAtMs: number | null;
  /** When it last answered after its host was found gone. */
  readonly returnedAtMs: number | null;
  readonly unable: Inability | null;
  readonly flow: Flow | null;
  /** The first answer that showed its present offset. */
  readonly offsetSinceMs: number | null;
};

const NOTHING_SEEN: Omit<ReplicaEvidence, 'newest'> = {
  answered: null,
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
 * The latest moment after which this answer proves that bytes of the master arrived. An answer speaks of a moment
 * no earlier than its request was sent, and `lastReceivedSecondsAgo` is rounded down, so both bounds are the
 * pessimistic ends. A higher offset than in the answer before proves receipt after that answer was asked for.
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

function flowAfter(flow: Flow | null, { offset }: ServerReport, atMs: number): Flow {
  if (flow !== null && atMs - flow.atMs < FLOW_SAMPLE_MS) return flow;
  return { offset, atMs, rises: flow !== null && offset > flow.offset ? flow.rises + 1 : 0 };
}

/** The cause that an answer shows, if any. */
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

/** A shorter standstill makes no link look silent. */
const STALL_MS = 1_000;

const wasStalled = ({ host, unable, answered }: ReplicaEvidence, atMs: number): boolean =>
  (host === 'there' || unable?.cause === 'script') && atMs - (answered?.atMs ?? 0) >= STALL_MS;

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
    receipt: newestReceipt(restarted ? null : evidence.receipt, shown),
    linkedAtMs: linked ? atMs : restarted ? null : evidence.linkedAtMs,
    resumedAtMs: wasStalled(evidence, atMs) ? atMs : evidence.resumedAtMs,
    flow: flowAfter(evidence.flow, report, atMs),
    offsetSinceMs: report.offset === evidence.answered?.report.offset ? evidence.offsetSinceMs : atMs,
  };
}

/** The evidence after one more observation, seen at `atMs`. Pure; exported for the rules' tests. */
export function absorb(
  kept: ReplicaEvidence | null,
  observation: Observation,
  atMs: number,
): ReplicaEvidence {
  const outcome = observation.outcome;
  // A host that was there stays so for this silence: a busy server's listen backlog fills up, and then it looks gone.
  if (kept !== null && outcome.kind === 'silent' && outcome.host !== undefined)
    return kept.host === 'there' ? kept : { ...kept, host: outcome.host };
  const newest = kept === null || kept.newest.atMs <= atMs ? { outcome, atMs } : kept.newest;
  const evidence: ReplicaEvidence = { ...(kept ?? NOTHING_SEEN), newest };
  switch (outcome.kind) {
    case 'answered':
    case 'answeredError':
      return absorbAnswer(evidence, observation, outcome, atMs);
    case 'disconnected': {
      // The end of a fresh connection says nothing of the established one.
      if (observation.fresh || (evidence.establishedHeardAtMs ?? -Infinity) > atMs) return evidence;
      // A failed reconnection does not move the moment at which the connection died.
      if (evidence.link === 'down') return evidence;
      return { ...evidence, link: 'down', disconnectedAtMs: atMs };
    }
    case 'refused': {
      const refused = { ...evidence, refusedAtMs: later(evidence.refusedAtMs, atMs) };
      // A driver that had to open its established connection anew has lost the one before.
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

  /**
   * Records one observation, seen at `seenAt` (for one that another node passed on: now less its age). False when the
   * store is full and the replica is new to it.
   */
  record(observation: Observation, seenAt: Instant): boolean {
    const entry = this.#entries.get(observation.ref.group, observation.ref.replica);
    if (entry !== undefined) {
      entry.evidence = absorb(entry.evidence, observation, seenAt.monotonicMs);
      return true;
    }
    if (this.#entries.size >= EVIDENCE_ENTRIES) return false;
    this.#entries.add({ ref: observation.ref, evidence: absorb(null, observation, seenAt.monotonicMs) });
    return true;
  }

  of(ref: ReplicaRef): ReplicaEvidence | null {
    return this.#entries.get(ref.group, ref.replica)?.evidence ?? null;
  }

  /** For a replica that is no longer declared, or whose address changed: what was seen there is void. */
  forget(ref: ReplicaRef): void {
    this.#entries.delete(ref);
  }

  /** Everything kept, in the order in which replicas were first seen. */
  *entries(): IterableIterator<{ readonly ref: ReplicaRef; readonly evidence: ReplicaEvidence }> {
    yield* this.#entries.values();
  }

  get size(): number {
    return this.#entries.size;
  }
}

/** Longest wait of the fresh probe that a node makes before it testifies. */
export const CONFIRMATION_PROBE_MS = 300;

/**
 * What a word rests on. Alive: it answered, a slave received from it, or its slaves keep their links. Dead: another
 * process answers (or this one loads its data), connections are refused or cut, or nothing was heard.
 */
export type ProbeResultGround = 'answer' | 'receipt' | 'links' | 'otherProcess' | 'refusal' | 'silence';

/** A node's answer to the leader's question whether a server is dead, from a fresh probe of its own. */
export type ProbeResult = {
  readonly site: SiteName;
  readonly verdict: 'dead' | 'alive' | 'abstain' | 'neverReached';
  /** Absent where the word is neither `dead` nor `alive`. */
  readonly ground?: ProbeResultGround | undefined;
  /** One line for the record: what was seen, and when. */
  readonly detail: string;
  /**
   * Whether this node hears the nodes of the broker's own site; absent when it cannot say. It is all that a node
   * which never reached the broker can testify to.
   */
  readonly brokerSiteHeard?: boolean | undefined;
};

/** The error of a refused probe begins with this where the server takes none of pollux's logins. */
export const LOCKED_OUT = 'it takes no login of pollux';

export const isLockedOut = (outcome: ProbeOutcome): boolean =>
  outcome.kind === 'refused' && outcome.error.startsWith(LOCKED_OUT);

/** One row of the table of evidence that operators are shown. */
export type EvidenceRow = {
  readonly observer: NodeName;
  readonly group: GroupKey;
  readonly replica: ReplicaId;
  /** Newest outcome and how long ago it was seen. */
  readonly outcome: ProbeOutcome;
  readonly ageMs: number;
  /** Smoothed answer time; null before the first answer. */
  readonly answerMs: number | null;
  readonly standing: 'alive' | 'suspect' | 'unknown';
};

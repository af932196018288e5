/**
 * Probe results, and the evidence that one observer has collected from them about each replica. The observer is this
 * node, or another node that sent its observations. The newest result of each kind is kept. Nothing is judged here, and
 * evidence is never replicated.
 */
import { z } from 'zod';
import type { GroupKey, NodeName, ReplicaId } from '../primitives/identifiers.ts';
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

/** Facts about a server's data that help an operator choose a master. */
const holdingsSchema = z.object({
  keys: z.number(),
  /** The time of the last save, in ISO 8601. Null if the server has not saved since it started. */
  lastSave: z.string().nullable(),
  /** The bytes in its replication backlog. Left out if there are none. */
  backlogBytes: countSchema.optional(),
});

/** Why the report of a broker that sends heartbeats cannot be true (`src/heartbeat/report-check.ts`). */
const impossibilitySchema = z.object({
  kind: unchecked<'ahead' | 'frozen' | 'fallen' | 'role'>(),
  /** A clause about the broker, with the figures. */
  detail: z.string(),
});
export type Impossibility = Message<typeof impossibilitySchema>;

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
  /** Master only: the number of slaves that count towards `min-replicas-to-write`, if that is set. */
  goodSlaves: countSchema.optional(),
  /** Master only: how many commands it has refused at `maxmemory`, if any. Only probes fill this field in. */
  outOfMemoryErrors: countSchema.optional(),
  /** Master only: how many writes it has refused with NOREPLICAS or MISCONF, if any. Only probes fill this field in. */
  refusedWrites: countSchema.optional(),
  /** Master only: how many new connections it has accepted and rejected. Only probes fill this field in. */
  connections: z.object({ accepted: countSchema, refused: countSchema }).optional(),
  /** Redis master only: the slaves that `WAIT` counts, each with the bytes that it has not acknowledged yet. */
  slaveLags: z
    .array(z.object({ address: z.string(), bytes: countSchema }))
    .max(LIMITS.replicasPerGroup)
    .optional(),
  /** How often this process was told to change a setting or a user. Only some probes fill this field in. */
  changeCount: countSchema.optional(),
  /** The server's version, clock and priority. Redis only. */
  traits: serverTraitsSchema.optional(),
  /** The epoch that the server itself claims, for kinds of broker that know one (HTTP). Null for Redis. */
  epoch: z.number().nullable(),
  /** The broker speaks heartbeat protocol 1, which cannot report a truncation, so its offset proves nothing. */
  mayNotTruncate: z.literal(true).optional(),
  /** Set by the node that got the report. Its offset then proves nothing, and is compared with no other. */
  impossible: impossibilitySchema.optional(),
  /**
   * What the server holds, to help an operator choose between servers. Only from a slave that has no link to a master
   * and is not loading.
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
export type ConnectionObstacle = Message<typeof obstacleSchema>;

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
): outcome is ProbeOutcome & { readonly kind: 'silent'; readonly obstacle: ConnectionObstacle } =>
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
  /** The master's offset in the newest of these samples. */
  readonly sampledOffset?: bigint;
};

/** Proof that a slave received bytes of its master's stream later than `afterMs`. */
export type Receipt = { readonly afterMs: number; readonly fromAddress: string };

/** Why a server that answers cannot take writes. `readOnly`: it is a slave without a link. */
export type Inability = { readonly cause: DiskFailure | 'script' | 'readOnly'; readonly sinceMs: number };

/** The last sample of a server's offset, and how many samples in a row were higher than the one before. */
export type OffsetTrend = { readonly offset: bigint; readonly atMs: number; readonly rises: number };

/**
 * A master counts as taking a steady flow of writes when so many samples in a row show a higher offset. Sparser writes
 * may pause by chance.
 */
export const FLOWING_RISES = 8;

export const isFlowing = (flow: OffsetTrend | null): boolean => flow !== null && flow.rises >= FLOWING_RISES;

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
  /** The newest offset that light probes have seen since the report in `answered`. */
  readonly sampledOffset: bigint | null;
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
  /** The last sign of life before the outage that ended at `returnedAtMs`. */
  readonly lostAtMs: number | null;
  readonly unable: Inability | null;
  /** Null if this observer samples the offset too rarely to tell. */
  readonly flow: OffsetTrend | null;
  /** The time of the first answer that showed the current offset. */
  readonly offsetSinceMs: number | null;
};

/** Whether the host of a master or slave is gone, as seen from here: it has answered nothing, not even with a refusal. */
export const isHostGone = (evidence: ReplicaEvidence | null): boolean =>
  evidence?.host === 'gone' && evidence.newest.outcome.kind !== 'refused';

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

/**
 * The prefix of a refused probe's error if the server accepts none of pollux's logins. Nodes of different releases
 * share their probe results, so it never changes.
 */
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

/**
 * This node's own evidence about each RocketMQ broker: its requests at the listeners, and its answers to probes. The
 * store is bounded, and evicts the broker with the oldest evidence. Nothing is judged here, and evidence is never
 * replicated.
 */

import { ObserverReports } from '../../detection/observer-reports.ts';
import type { Timed } from '../../detection/suspicion.ts';
import { reasonToAbstain, silenceSince } from '../../detection/suspicion.ts';
import type {
  BrokerPeriods,
  BrokerRef,
  BrokerSeen,
  HeartbeatSeen,
  PlugInReport,
} from '../../leader/messages.ts';
import { BoundedMap } from '../../primitives/bounded-map.ts';
import type { ClusterName, GroupName, NodeName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { ReadinessGap } from '../../state/rocketmq/readiness.ts';
import { mergedPeriods, periodOf, type Rhythm, withBeat } from './periods.ts';

/** The content of BROKER_HEARTBEAT, which a broker sends to its controllers once a second by default. */
export type BrokerHeartbeat = {
  /** The id that the controller assigned to the broker. */
  readonly brokerId: number;
  /** The last epoch in the broker's epoch file. */
  readonly epoch: number;
  readonly maxOffset: bigint;
  readonly confirmOffset: bigint;
  /** The silence after which the broker wants to be considered dead. */
  readonly timeoutMs: number;
  /** The election priority. A lower one is preferred. */
  readonly priority: number;
  readonly zone: string | null;
  readonly plugIn: PlugInReport;
};

/** A contact with a broker at a listener. `channel` numbers the connection; numbers are never reused. */
export type BrokerHeard = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  /** The broker's address for clients, as `host:port`. */
  readonly address: string;
  readonly channel: number;
} & (
  | ({ readonly what: 'heartbeat' } & BrokerHeartbeat)
  /** Any other sign of life: a registration, changed or not, and the name server's own heartbeats. */
  | { readonly what: 'registered'; readonly brokerId: number }
  /**
   * The broker polled for its role (GET_REPLICA_INFO), which only a broker with a role does. Used only to measure how
   * often it polls.
   */
  | { readonly what: 'polled' }
  /** The broker's connection has closed. */
  | { readonly what: 'closed' }
);

/** A master's plug-in has sent its pulse. It serves only `master-hosts.ts`, and is no sign of life for the detection time. */
export type BrokerPulse = BrokerRef & { readonly what: 'pulse' };

export type BrokerEvidence = {
  readonly ref: BrokerRef;
  /** Newest sign of life of any kind. */
  readonly heardAtMs: number;
  /**
   * The newest heartbeat. `grows`: its offset is higher than in the previous one. `firstAtMs`: the first heartbeat on the
   * same connection.
   */
  readonly heartbeat:
    | (BrokerHeartbeat &
        Rhythm & { readonly channel: number; readonly grows: boolean; readonly firstAtMs: number })
    | null;
  /** The timing of the broker's polls for its role, on the connection that carried its newest heartbeat. */
  readonly polls: Rhythm | null;
  /** The newest sign of life that was neither a heartbeat nor an answer to a probe. */
  readonly registeredAtMs: number | null;
  /** The connection of the last contact; null if the broker has only ever answered probes. */
  readonly channel: number | null;
  /** When the connection of the last contact closed. Any later contact resets this to null. */
  readonly closedAtMs: number | null;
};

export const brokerKey = ({ cluster, name, address }: BrokerRef): string => `${cluster}/${name}@${address}`;

const nothingBefore = (ref: BrokerRef): Omit<BrokerEvidence, 'heardAtMs'> => ({
  ref,
  heartbeat: null,
  polls: null,
  registeredAtMs: null,
  channel: null,
  closedAtMs: null,
});

export class BrokerEvidenceStore {
  readonly #entries: BoundedMap<string, BrokerEvidence>;

  constructor(most: number = LIMITS.brokersTracked) {
    this.#entries = new BoundedMap(most);
  }

  /** Records a contact and returns the new evidence, or null if the contact cannot change a verdict. */
  heard(heard: BrokerHeard, { monotonicMs: atMs }: Instant): BrokerEvidence | null {
    const ref: BrokerRef = { cluster: heard.cluster, name: heard.name, address: heard.address };
    const before = this.#entries.get(brokerKey(ref));
    if (heard.what === 'closed') {
      // Ignore the close of an old connection if the broker has used a newer one since.
      if (before === undefined || before.channel !== heard.channel || before.closedAtMs !== null) return null;
      const closed = { ...before, closedAtMs: atMs };
      this.#entries.set(brokerKey(ref), closed);
      return closed;
    }
    if (heard.what === 'polled') {
      if (before?.heartbeat?.channel === heard.channel)
        this.#entries.set(brokerKey(ref), { ...before, polls: withBeat(before.polls, atMs) });
      return null;
    }
    const known = { ...(before ?? nothingBefore(ref)), heardAtMs: atMs, closedAtMs: null };
    const { channel } = heard;
    if (heard.what === 'registered') return this.#put({ ...known, channel, registeredAtMs: atMs });
    const { brokerId, epoch, maxOffset, confirmOffset, timeoutMs, priority, zone, plugIn } = heard;
    const said = { brokerId, epoch, maxOffset, confirmOffset, timeoutMs, priority, zone, plugIn };
    // A new connection may come from a new process with other settings, so measure the intervals again.
    const last = known.heartbeat?.channel === channel ? known.heartbeat : null;
    const grows = last !== null && maxOffset > last.maxOffset;
    const heartbeat = {
      ...said,
      ...withBeat(last, atMs),
      channel,
      grows,
      firstAtMs: last?.firstAtMs ?? atMs,
    };
    return this.#put({ ...known, channel, heartbeat, polls: last === null ? null : known.polls });
  }

  /** Records that the broker answered a probe of this node, on a new connection. */
  answered(ref: BrokerRef, { monotonicMs: atMs }: Instant): void {
    const before = this.#entries.get(brokerKey(ref)) ?? nothingBefore(ref);
    this.#put({ ...before, heardAtMs: atMs, closedAtMs: null });
  }

  of(ref: BrokerRef): BrokerEvidence | null {
    return this.#entries.get(brokerKey(ref)) ?? null;
  }

  /** The evidence about every broker, ordered by its last change, oldest first. */
  entries(): IterableIterator<BrokerEvidence> {
    return this.#entries.values();
  }

  get size(): number {
    return this.#entries.size;
  }

  #put(evidence: BrokerEvidence): BrokerEvidence {
    this.#entries.set(brokerKey(evidence.ref), evidence);
    return evidence;
  }
}

/** A heartbeat that this or another node received. `atMs` is by this node's clock. */
export type KnownHeartbeat = Omit<HeartbeatSeen, 'ageMs'> & { readonly atMs: number };

/**
 * Heartbeats closer together than this show that a broker has a role. A broker that still waits for its role sends one
 * only every 5 s.
 */
const STEADY_MS = 3_000;

export function knownHeartbeat({ heartbeat, polls }: BrokerEvidence): KnownHeartbeat | null {
  if (heartbeat === null) return null;
  const { epoch, maxOffset, confirmOffset, priority, timeoutMs, grows, atMs, gapsMs, plugIn } = heartbeat;
  const serves = polls !== null || (gapsMs.at(-1) ?? STEADY_MS) < STEADY_MS;
  const heartbeatMs = periodOf(heartbeat);
  const rolePollMs = periodOf(polls);
  return {
    epoch,
    maxOffset,
    confirmOffset,
    priority,
    serves,
    grows,
    connectedMs: atMs - heartbeat.firstAtMs,
    plugIn,
    atMs,
    heartbeatMs,
    rolePollMs,
    timeoutMs,
  };
}

/**
 * The other nodes' last contact with each broker. A broker that reaches only a follower is still alive, and the leader
 * can relay requests through that follower. `closed`: the broker's connection to that node has closed since.
 */
export type BrokerObserverReports = ObserverReports<
  BrokerRef,
  { readonly closed: boolean; readonly heartbeat?: KnownHeartbeat }
>;

export const brokerObserverReports = (): BrokerObserverReports =>
  new ObserverReports({
    keyOf: brokerKey,
    reaches: ({ closed }) => !closed,
    serversKept: LIMITS.brokersTracked,
  });

/** This node's last contact with a broker, in the form that it sends to the other nodes. */
export const contactOf = (
  { ref, heardAtMs, closedAtMs }: BrokerEvidence,
  { monotonicMs }: Instant,
): BrokerSeen => ({ ...ref, ageMs: Math.max(0, monotonicMs - heardAtMs), closed: closedAtMs !== null });

/** The last contact, with the broker's newest heartbeat. */
export function seenOf(evidence: BrokerEvidence, now: Instant): BrokerSeen {
  const seen = contactOf(evidence, now);
  const known = knownHeartbeat(evidence);
  if (known === null) return seen;
  const { atMs, ...said } = known;
  return { ...seen, heartbeat: { ...said, ageMs: Math.max(0, now.monotonicMs - atMs) } };
}

/** Converts another node's report into the stored form, with times by this node's clock. */
export function toldOf({ ageMs, closed, heartbeat, ...ref }: BrokerSeen, { monotonicMs }: Instant) {
  if (heartbeat === undefined) return { ref, said: { closed }, ageMs };
  const { ageMs: heartbeatAgeMs, ...said } = heartbeat;
  return { ref, said: { closed, heartbeat: { ...said, atMs: monotonicMs - heartbeatAgeMs } }, ageMs };
}

/**
 * Whether a broker appears dead from this node. A suspicion only starts a confirmation round. Even so, a node that has
 * stalled or has just started abstains.
 */
export type BrokerSuspicion =
  | { readonly kind: 'alive' }
  | {
      readonly kind: 'suspect';
      readonly path: 'closed' | 'silence' | 'neverHeard' | 'gone';
      readonly detail: string;
    }
  /** Only another node has contact with the broker. It is alive, but cannot be reached from here. */
  | { readonly kind: 'heardElsewhere'; readonly detail: string }
  | { readonly kind: 'abstain'; readonly detail: string };

type SuspectInput = Timed & {
  /** Null if this node has never had contact with the broker. */
  readonly own: BrokerEvidence | null;
  /** The newest contact with the broker at any other node. */
  readonly elsewhereAtMs: number | null;
  /** The silence after which the broker is suspected. */
  readonly silenceMs: number;
  readonly now: Instant;
  /** Since when this node has been listening for brokers. */
  readonly watchingSinceMs: number;
  readonly stalledUntilMs: number | null;
  /** Set for a master that need not be silent for `silenceMs`, because its host is gone. */
  readonly isHostGone?: boolean;
};

/** After a start or a stall, a node suspects no broker for at most this long, even one with a longer detection time. */
const GRACE_MS = 3_000;
export const graceOf = (silenceMs: number): number => Math.min(silenceMs, GRACE_MS);

export const HOST_GONE = 'its pulses have stopped, and its host accepts no connection';

export function suspectBroker(input: SuspectInput): BrokerSuspicion {
  const { own, elsewhereAtMs, silenceMs, now } = input;
  const graceMs = graceOf(silenceMs);
  const stall = reasonToAbstain({ detectionMs: graceMs, now, stalledUntilMs: input.stalledUntilMs });
  if (stall !== null) return { kind: 'abstain', detail: stall };
  const watchedMs = now.monotonicMs - input.watchingSinceMs;
  if (watchedMs < graceMs)
    return { kind: 'abstain', detail: `listening for ${Math.round(watchedMs)} ms only` };
  // A closed connection justifies a confirmation at once, even if other nodes had contact just before. A much later
  // contact outweighs it: the leader would otherwise depose the broker, and elect it again by that very contact.
  const lastElsewhereMs = elsewhereAtMs ?? Number.NEGATIVE_INFINITY;
  if (own !== null && own.closedAtMs !== null && lastElsewhereMs < own.closedAtMs + graceMs) {
    const silentMs = Math.round(now.monotonicMs - own.heardAtMs);
    return {
      kind: 'suspect',
      path: 'closed',
      detail: `its connection ended, nothing heard for ${silentMs} ms`,
    };
  }
  const silentMs = silenceSince(input, own?.heardAtMs ?? input.watchingSinceMs);
  if (silentMs < silenceMs)
    return input.isHostGone ? { kind: 'suspect', path: 'gone', detail: HOST_GONE } : { kind: 'alive' };
  const detail =
    own === null ? 'never heard since this node started' : `nothing heard for ${Math.round(silentMs)} ms`;
  if (elsewhereAtMs !== null && silenceSince(input, elsewhereAtMs) < silenceMs)
    return { kind: 'heardElsewhere', detail: `${detail}, but another node hears it` };
  return { kind: 'suspect', path: own === null ? 'neverHeard' : 'silence', detail };
}

/** One node's evidence about a broker, for operators. This node's own row comes first, then those of the other nodes. */
export type BrokerEvidenceRow = {
  readonly ref: BrokerRef;
  readonly observer: NodeName;
  /** The time since the observing node last had any sign of life from the broker. */
  readonly ageMs: number;
  /** The connection of the last contact has closed. */
  readonly isClosed: boolean;
  /** The newest heartbeat. Null if there was none, and always null in the rows of other nodes. */
  readonly heartbeat: {
    readonly epoch: number;
    readonly maxOffset: bigint;
    readonly confirmOffset: bigint;
    readonly ageMs: number;
    /** The broker has begun an orderly stop, and is still connected. */
    readonly stopping?: true;
  } | null;
  /** The election priority in the newest heartbeat. */
  readonly priority?: number;
  /** The broker's measured intervals and its timeout. Left out if the observing node has had no heartbeat from it. */
  readonly periods?: BrokerPeriods;
  /** Why the broker cannot be elected, by its heartbeats at all nodes; see `objections.ts`. */
  readonly objection?: string;
  /** What the broker would lack as the master. */
  readonly gaps?: readonly ReadinessGap[];
};

function periodsIn(known: KnownHeartbeat | null): Pick<BrokerEvidenceRow, 'periods'> {
  if (known === null) return {};
  const { heartbeatMs, rolePollMs, timeoutMs } = known;
  return { periods: { heartbeatMs, rolePollMs, timeoutMs } };
}

export const periodsOfRows = (rows: readonly BrokerEvidenceRow[]): BrokerPeriods | null =>
  mergedPeriods(rows.flatMap(({ periods }) => periods ?? []));

export function brokerEvidenceRows(
  {
    evidenceStore,
    observerReports,
  }: { readonly evidenceStore: BrokerEvidenceStore; readonly observerReports: BrokerObserverReports },
  self: NodeName,
  refs: readonly BrokerRef[],
  { monotonicMs }: Instant,
): BrokerEvidenceRow[] {
  return refs.flatMap((ref) => {
    const own = evidenceStore.of(ref);
    const rows: BrokerEvidenceRow[] = observerReports.of(ref).map(({ node, seenMs, said }) => ({
      ref,
      observer: node,
      ageMs: monotonicMs - seenMs,
      isClosed: said.closed,
      heartbeat: null,
      ...periodsIn(said.heartbeat ?? null),
    }));
    if (own === null) return rows;
    const { heardAtMs, closedAtMs, heartbeat } = own;
    const isClosed = closedAtMs !== null;
    const said =
      heartbeat === null
        ? null
        : {
            epoch: heartbeat.epoch,
            maxOffset: heartbeat.maxOffset,
            confirmOffset: heartbeat.confirmOffset,
            ageMs: monotonicMs - heartbeat.atMs,
            ...(heartbeat.plugIn.isStopping && !isClosed && { stopping: true as const }),
          };
    const row = {
      ref,
      observer: self,
      ageMs: monotonicMs - heardAtMs,
      isClosed,
      heartbeat: said,
      ...periodsIn(knownHeartbeat(own)),
    };
    return [heartbeat === null ? row : { ...row, priority: heartbeat.priority }, ...rows];
  });
}

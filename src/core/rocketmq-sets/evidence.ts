/**
 * What this node itself has seen of each RocketMQ broker: signs at its listeners, and answers to its own questions. Bounded:
 * the broker that was heard longest ago goes first. Nothing is judged here, and nothing here is ever replicated.
 */

import type { BrokerPeriods, BrokerRef, BrokerSeen, HeartbeatSeen } from '../context/messages.ts';
import { reasonToAbstain } from '../detection/suspicion.ts';
import { ObserverReports } from '../detection/observer-reports.ts';
import type { ClusterName, GroupName, NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { mergedPeriods, periodOf, type Rhythm, withBeat } from './periods.ts';

/** What a broker says of itself, by default once a second (BROKER_HEARTBEAT to a controller). */
export type BrokerHeartbeat = {
  /** Controller id. */
  readonly brokerId: number;
  /** Last epoch in its epoch file. */
  readonly epoch: number;
  readonly maxOffset: bigint;
  readonly confirmOffset: bigint;
  /** Silence after which the broker itself asks to be considered dead. */
  readonly timeoutMs: number;
  /** A lower one is preferred. */
  readonly priority: number;
  readonly zone: string | null;
};

/** `channel`: the connection of this node that it came over; no number is given to two connections. */
export type BrokerHeard = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  /** `host:port` that clients use. */
  readonly address: string;
  readonly channel: number;
} & (
  | ({ readonly what: 'heartbeat' } & BrokerHeartbeat)
  /** Any other sign of life: a registration, changed or not, and the name server's own heartbeats. */
  | { readonly what: 'registered'; readonly brokerId: number }
  /** It asked for its role (GET_REPLICA_INFO), which only a broker does that has one. It counts for its periods only. */
  | { readonly what: 'polled' }
  /** The connection over which it was heard has ended. */
  | { readonly what: 'closed' }
);

export type BrokerEvidence = {
  readonly ref: BrokerRef;
  /** Newest sign of life of any kind. */
  readonly heardAtMs: number;
  /** The newest one. `grows`: its offset is above that of the one before. */
  readonly heartbeat:
    | (BrokerHeartbeat & Rhythm & { readonly channel: number; readonly grows: boolean })
    | null;
  /** Its questions for its role, over the connection of that heartbeat. */
  readonly polls: Rhythm | null;
  /** Newest sign other than a heartbeat and an answer. */
  readonly registeredAtMs: number | null;
  /** The connection over which it was heard last; null where it only ever answered. */
  readonly channel: number | null;
  /** When that connection ended; null as soon as anything is heard after it. */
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
  readonly #entries = new Map<string, BrokerEvidence>();
  readonly #most: number;

  constructor(most: number = LIMITS.brokersTracked) {
    this.#most = most;
  }

  /** The evidence after this sign; null where it changes no verdict. */
  heard(heard: BrokerHeard, { monotonicMs: atMs }: Instant): BrokerEvidence | null {
    const ref: BrokerRef = { cluster: heard.cluster, name: heard.name, address: heard.address };
    const before = this.#entries.get(brokerKey(ref));
    if (heard.what === 'closed') {
      // The end of an older connection says nothing of one over which it was heard since.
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
    const { brokerId, epoch, maxOffset, confirmOffset, timeoutMs, priority, zone } = heard;
    const said = { brokerId, epoch, maxOffset, confirmOffset, timeoutMs, priority, zone };
    // Another connection may be that of another process, with other settings: its periods are measured anew.
    const last = known.heartbeat?.channel === channel ? known.heartbeat : null;
    const grows = last !== null && maxOffset > last.maxOffset;
    const heartbeat = { ...said, ...withBeat(last, atMs), channel, grows };
    return this.#put({ ...known, channel, heartbeat, polls: last === null ? null : known.polls });
  }

  /** It answered a question of this node, over a connection made for it. */
  answered(ref: BrokerRef, { monotonicMs: atMs }: Instant): void {
    const before = this.#entries.get(brokerKey(ref)) ?? nothingBefore(ref);
    this.#put({ ...before, heardAtMs: atMs, closedAtMs: null });
  }

  of(ref: BrokerRef): BrokerEvidence | null {
    return this.#entries.get(brokerKey(ref)) ?? null;
  }

  /** The one heard longest ago first. */
  entries(): IterableIterator<BrokerEvidence> {
    return this.#entries.values();
  }

  get size(): number {
    return this.#entries.size;
  }

  #put(evidence: BrokerEvidence): BrokerEvidence {
    const key = brokerKey(evidence.ref);
    this.#entries.delete(key);
    this.#entries.set(key, evidence);
    const [oldest] = this.#entries.keys();
    if (this.#entries.size > this.#most && oldest !== undefined) this.#entries.delete(oldest);
    return evidence;
  }
}

/** A heartbeat as any node had it. `atMs` is by this node's clock. */
export type KnownHeartbeat = Omit<HeartbeatSeen, 'ageMs'> & { readonly atMs: number };

/** A broker that waits for its role sends a heartbeat with every try, and tries every five seconds. */
const STEADY_MS = 3_000;

export function knownHeartbeat({ heartbeat, polls }: BrokerEvidence): KnownHeartbeat | null {
  if (heartbeat === null) return null;
  const { epoch, maxOffset, confirmOffset, priority, timeoutMs, grows, atMs, gapsMs } = heartbeat;
  const serves = polls !== null || (gapsMs.at(-1) ?? STEADY_MS) < STEADY_MS;
  const [heartbeatMs, rolePollMs] = [periodOf(heartbeat), periodOf(polls)];
  return {
    epoch,
    maxOffset,
    confirmOffset,
    priority,
    serves,
    grows,
    atMs,
    heartbeatMs,
    rolePollMs,
    timeoutMs,
  };
}

/**
 * When the other nodes heard each broker. One that reaches only a follower is alive all the same, and a leader that cannot
 * reach one asks through a node that can. `closed`: its connection there has ended since.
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

/** What this node tells the others of a broker. */
export function seenOf(
  evidence: BrokerEvidence,
  { monotonicMs }: Instant,
  withHeartbeat = false,
): BrokerSeen {
  const { ref, heardAtMs, closedAtMs } = evidence;
  const seen = { ...ref, ageMs: Math.max(0, monotonicMs - heardAtMs), closed: closedAtMs !== null };
  const known = withHeartbeat ? knownHeartbeat(evidence) : null;
  if (known === null) return seen;
  const { atMs, ...said } = known;
  return { ...seen, heartbeat: { ...said, ageMs: Math.max(0, monotonicMs - atMs) } };
}

/** What another node told, as it is kept. */
export function toldOf({ ageMs, closed, heartbeat, ...ref }: BrokerSeen, { monotonicMs }: Instant) {
  if (heartbeat === undefined) return { ref, said: { closed }, ageMs };
  const { ageMs: heartbeatAgeMs, ...said } = heartbeat;
  return { ref, said: { closed, heartbeat: { ...said, atMs: monotonicMs - heartbeatAgeMs } }, ageMs };
}

/**
 * Does a broker look dead from this node? Suspicion costs a question to the other nodes and nothing else; still, a node
 * that stalled, or has not watched for long, abstains rather than accuse.
 */
export type BrokerSuspicion =
  | { readonly kind: 'alive' }
  | {
      readonly kind: 'suspect';
      readonly path: 'closed' | 'silence' | 'neverHeard';
      readonly detail: string;
    }
  /** This node hears nothing of it, another one does: it lives, and cannot be reached from here. */
  | { readonly kind: 'heardElsewhere'; readonly detail: string }
  | { readonly kind: 'abstain'; readonly detail: string };

type SuspectInput = {
  /** Null: this node has never heard it. */
  readonly own: BrokerEvidence | null;
  /** When another node heard it last. */
  readonly elsewhereAtMs: number | null;
  /** Silence after which it is suspected. */
  readonly silenceMs: number;
  readonly now: Instant;
  /** Since when this node listens to brokers. */
  readonly watchingSinceMs: number;
  readonly stalledUntilMs: number | null;
};

/** A node that has just started, or stood still, accuses nobody for so long; one that only registers is not waited for. */
const GRACE_MS = 3_000;
export const graceOf = (silenceMs: number): number => Math.min(silenceMs, GRACE_MS);

export function suspectBroker(input: SuspectInput): BrokerSuspicion {
  const { own, elsewhereAtMs, silenceMs, now } = input;
  const graceMs = graceOf(silenceMs);
  const stall = reasonToAbstain({ detectionMs: graceMs, now, stalledUntilMs: input.stalledUntilMs });
  if (stall !== null) return { kind: 'abstain', detail: stall };
  const watchedMs = now.monotonicMs - input.watchingSinceMs;
  if (watchedMs < graceMs)
    return { kind: 'abstain', detail: `listening for ${Math.round(watchedMs)} ms only` };
  // The end of a connection is worth a question at once, whatever others heard before it.
  if (own !== null && own.closedAtMs !== null) {
    const silentMs = Math.round(now.monotonicMs - own.heardAtMs);
    return {
      kind: 'suspect',
      path: 'closed',
      detail: `its connection ended, nothing heard for ${silentMs} ms`,
    };
  }
  const silentMs = own === null ? watchedMs : now.monotonicMs - own.heardAtMs;
  if (silentMs < silenceMs) return { kind: 'alive' };
  const detail =
    own === null ? 'never heard since this node started' : `nothing heard for ${Math.round(silentMs)} ms`;
  if (elsewhereAtMs !== null && now.monotonicMs - elsewhereAtMs < silenceMs)
    return { kind: 'heardElsewhere', detail: `${detail}, but another node hears it` };
  return { kind: 'suspect', path: own === null ? 'neverHeard' : 'silence', detail };
}

/** What the nodes have seen of brokers, for operators: this node's own evidence first, then what the others told it. */
export type BrokerEvidenceRow = {
  readonly ref: BrokerRef;
  readonly observer: NodeName;
  /** Since the newest sign of any kind. */
  readonly ageMs: number;
  /** The connection over which it was heard last has ended. */
  readonly isClosed: boolean;
  /** What its newest heartbeat said; null where there was none, and in what other nodes told. */
  readonly heartbeat: {
    readonly epoch: number;
    readonly maxOffset: bigint;
    readonly confirmOffset: bigint;
    readonly ageMs: number;
  } | null;
  /** The election priority in that heartbeat. */
  readonly priority?: number;
  /** Left out where that node has had no heartbeat. */
  readonly periods?: BrokerPeriods;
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
    const said =
      heartbeat === null
        ? null
        : {
            epoch: heartbeat.epoch,
            maxOffset: heartbeat.maxOffset,
            confirmOffset: heartbeat.confirmOffset,
            ageMs: monotonicMs - heartbeat.atMs,
          };
    const isClosed = closedAtMs !== null;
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

/**
 * The ports between the node's loop and the world, with its inputs and effects. The loop is pure: inputs go in with the
 * time, effects come out. `src/platform` implements the effectful ports, and the simulator has its own.
 */

import type { Observation, ReplicaRef } from '../detection/evidence.ts';
import type { BrokerHeard, BrokerPulse } from '../failover/rocketmq/evidence.ts';
import type { CoordinatorOptions } from '../leader/context.ts';
import type { CoordinatorEffect, GroupPace, WatchTarget } from '../leader/effects.ts';
import type { CoordinatorMessage } from '../leader/messages.ts';
import type { ClientReply, ClientRequest, HeartbeatOrders } from '../leader/requests.ts';
import type { RocketmqProbeAnswer } from '../leader/rocketmq-port.ts';
import type { Epoch, GroupKey, NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Result } from '../primitives/refusal.ts';
import type { ControlRequest, ControlResult, ControlTarget } from '../promotion/control.ts';
import type { PersistBatch, RaftMessage, RaftOptions, RaftSnapshot, RestoredLog } from '../raft/types.ts';
import type { KeptTail } from '../state/state.ts';
import type { TierRank } from '../state/tier/succession-state.ts';
import type { ClockNote } from './tier-clock.ts';

/**
 * A message between nodes: Raft's own, or one of the coordinator's. The wire codec in `platform/peers/codec.ts` carries
 * exactly this union, and its `protocolVersion` rises when the union changes.
 */
export type PeerMessage = PeerContent & {
  /** The sender's clock and settings; see `node-comparison.ts`. */
  readonly clock?: ClockNote;
  readonly settings?: SharedSettings;
  /** The problems that only the sender can see. They come with its settings, and the loop does not read them. */
  readonly findings?: readonly { readonly name: string; readonly message: string }[];
};

/** The settings that have to be the same on all nodes, by their names in the configuration. */
export type SharedSettings = Readonly<Record<string, string>>;

type PeerContent =
  | { readonly kind: 'raft'; readonly message: RaftMessage }
  | { readonly kind: 'coordinator'; readonly message: CoordinatorMessage }
  /** A client's request that needs the leader, passed on by the node that was asked. */
  | { readonly kind: 'forward'; readonly forwardId: number; readonly request: ClientRequest }
  | { readonly kind: 'forwardReply'; readonly forwardId: number; readonly reply: ClientReply };

/**
 * Monotonic and wall time. Monotonic time must keep running while the machine is suspended, because leases depend on
 * it.
 */
export type ClockPort = { now(): Instant };

/** Timers. Tests and the simulator implement them on simulated time. */
export type TimerPort = {
  /** Runs `action` once after `delayMs`. The returned function cancels it. */
  after(delayMs: number, action: () => void): () => void;
};

/**
 * The disk. `persist` resolves once the batch would survive a power cut, and batches are written in call order. It
 * rejects only if durability cannot be guaranteed, and the process must then exit.
 */
export type LogPort = {
  /** Reads everything back; refuses (throws DamagedLogError) what it cannot trust. */
  load(): Promise<RestoredLog>;
  persist(batch: PersistBatch): Promise<void>;
  /**
   * Writes a snapshot's bytes in the background, so that the later batch with this same `data` is quick. Until that
   * batch is written, the log reads back as if this had not been called. Any later snapshot, staged or persisted,
   * replaces the staged one.
   */
  stageSnapshot(index: number, data: Uint8Array): Promise<void>;
  close(): Promise<void>;
};

/**
 * Messages to peers: unordered, unreliable, never blocking; a message to an unreachable peer is dropped. None arrives
 * twice: a client's request that was passed on must not be carried out again.
 */
export type TransportPort = {
  send(to: NodeName, message: PeerMessage): void;
  onMessage(handler: (from: NodeName, message: PeerMessage) => void): void;
  start(): Promise<void>;
  close(): Promise<void>;
};

/** Describes the unreplicated writes (the tail) that were saved from an old master. */
export type TailNote = Omit<KeptTail, 'node' | 'file' | 'sha256'> & {
  readonly group: GroupKey;
  readonly epoch: Epoch;
};

/** Stores the unreplicated writes of old masters. When its limits are reached, it deletes the oldest. */
export type TailPort = {
  /** Stores the writes. Resolves once they would survive a power cut. */
  keep(note: TailNote, bytes: Uint8Array): Promise<Pick<KeptTail, 'node' | 'file' | 'sha256'>>;
};

/** Timers of periodic work, which may run late on a busy node. */
export type BackgroundTimerPort = TimerPort & {
  /** Holds all their actions back for a moment, because a failover may be about to need the thread. */
  suspend(): void;
};

/**
 * The driver for one kind of broker. Drivers decide nothing: they probe, and perform the actions that they are given.
 */
export type DriverPort = {
  /** The complete set of replicas of this kind to probe from now on; called again whenever it changes. */
  watch(targets: readonly WatchTarget[]): void;
  /** Redis only: adds or updates these replicas, at a cost that does not depend on the number of the others. */
  watchMore?(targets: readonly WatchTarget[]): void;
  /** Changes how often these groups are probed. A driver whose brokers send heartbeats has no such method. */
  pace?(paces: readonly GroupPace[]): void;
  /** Redis only: these sites, and no others, are unreachable as a whole. */
  loseSites?(sites: readonly SiteName[]): void;
  /** Called for every observation of an established or fresh probe. */
  onObservation(handler: (observation: Observation) => void): void;
  /** One probe on a new connection, answered within `timeoutMs`. */
  probeFresh(target: ControlTarget, timeoutMs: number): Promise<Observation>;
  /** Redis only: probes the server now, on the connection of its periodic probes. The result is an ordinary observation. */
  probeEarly?(ref: ReplicaRef): void;
  /** Performs one action; never rejects. */
  control(request: ControlRequest): Promise<ControlResult>;
  close(): Promise<void>;
};

/** Everything that can happen to a node, and everything that it can want done, as two closed unions. */
export type NodeInput =
  | { readonly kind: 'tick' }
  | { readonly kind: 'peer'; readonly from: NodeName; readonly message: PeerMessage }
  | { readonly kind: 'persisted'; readonly persistId: number }
  /** Continues the work on a snapshot, as the effect of the same name has requested. */
  | { readonly kind: 'snapshotSlice' }
  | { readonly kind: 'snapshotStaged'; readonly index: number }
  | { readonly kind: 'request'; readonly requestId: number; readonly request: ClientRequest }
  | { readonly kind: 'observed'; readonly observation: Observation }
  | { readonly kind: 'freshlyProbed'; readonly probeId: number; readonly observation: Observation }
  | { readonly kind: 'steered'; readonly result: ControlResult }
  /** The instructions for a broker whose heartbeat was held open. `orders` is a refusal if the broker is unknown. */
  | {
      readonly kind: 'heartbeatAnswered';
      readonly heartbeatId: number;
      readonly orders: Result<HeartbeatOrders>;
    }
  /** A listener of this node has heard from a RocketMQ broker. */
  | { readonly kind: 'broker'; readonly heard: BrokerHeard | BrokerPulse }
  | { readonly kind: 'brokerAnswered'; readonly askId: number; readonly answer: RocketmqProbeAnswer }
  /** This process was stalled, or its clocks jumped, for this long. It must not suspect any server for that silence. */
  | { readonly kind: 'stalled'; readonly stalledMs: number }
  /** A node of another tier has answered at the address of the member `node`, and has proven the peer secret. */
  | { readonly kind: 'otherTier'; readonly node: NodeName; readonly rank: TierRank }
  /** A node of another tier has dialled this node, and has proven the peer secret. */
  | { readonly kind: 'dialledByOtherTier'; readonly tierId: string }
  /** Transfer leadership before a planned stop. */
  | { readonly kind: 'handOver' }
  /** Marks the end of a batch: the loop has received every input that was queued when it asked for `settle`. */
  | { readonly kind: 'settle' };

/** The coordinator's effects that reach the ports unchanged. */
type PassedOn = Extract<
  CoordinatorEffect,
  {
    kind:
      | 'steer'
      | 'probe'
      | 'probeEarly'
      | 'askBroker'
      | 'watch'
      | 'watchMore'
      | 'pace'
      | 'lostSites'
      | 'publish'
      | 'log';
  }
>;

export type NodeEffect =
  | PassedOn
  | { readonly kind: 'persist'; readonly persistId: number; readonly batch: PersistBatch }
  /** Requests a `snapshotSlice` input, to be queued after all inputs that have already arrived. */
  | { readonly kind: 'snapshotSlice' }
  | { readonly kind: 'stageSnapshot'; readonly index: number; readonly data: Uint8Array }
  /** The snapshot's bytes in memory are no longer needed. The copy on disk stays. */
  | { readonly kind: 'freeSnapshot'; readonly snapshot: RaftSnapshot }
  | { readonly kind: 'send'; readonly to: NodeName; readonly message: PeerMessage }
  /**
   * Requests a `settle` input, to be queued after all inputs that have already arrived. A leader batches commands until
   * then.
   */
  | { readonly kind: 'settle' }
  | { readonly kind: 'reply'; readonly requestId: number; readonly reply: ClientReply }
  /** If `heartbeatId` is null, this node only records the heartbeat as evidence, and the leader answers it. */
  | {
      readonly kind: 'heartbeat';
      readonly heartbeatId: number | null;
      readonly heartbeat: Extract<ClientRequest, { type: 'heartbeat' }>['heartbeat'];
    };

/** The configuration of a node's loop. */
export type NodeOptions = {
  readonly raft: RaftOptions;
  readonly coordinator: CoordinatorOptions;
  readonly sharedSettings?: SharedSettings;
  /** How long a client's request may wait before it is told that its outcome is unknown. */
  readonly requestTimeoutMs: number;
  readonly entriesBeforeSnapshot: number;
  /**
   * The size of applied entries after which a snapshot is taken. This and the next two fields default to the values in
   * `primitives/limits.ts`, and tests set them lower.
   */
  readonly bytesBeforeSnapshot?: number;
  /** How many inputs may wait for the disk. */
  readonly inboxInputs?: number;
  /** The size of one slice of a snapshot. */
  readonly snapshotSliceBytes?: number;
};

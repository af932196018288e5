/**
 * The ports between the node's loop and the world, with its inputs and effects. The loop is pure: inputs go in with the
 * time, effects come out. `src/platform` implements the effectful ports, and the simulator has its own.
 */

import type { CoordinatorOptions } from '../context/context.ts';
import type { CoordinatorEffect, WatchTarget } from '../context/effects.ts';
import type { CoordinatorMessage } from '../context/messages.ts';
import type { ClientReply, ClientRequest, HeartbeatOrders } from '../context/requests.ts';
import type { BrokerAnswer } from '../context/rocketmq-port.ts';
import type { Observation } from '../detection/evidence.ts';
import type { Epoch, GroupKey, NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Result } from '../primitives/refusal.ts';
import type { ControlRequest, ControlResult, ControlTarget } from '../promotion/control.ts';
import type { PersistBatch, RaftMessage, RaftOptions, RaftSnapshot, RestoredLog } from '../raft/types.ts';
import type { BrokerHeard } from '../rocketmq-sets/evidence.ts';
import type { KeptTail } from '../state/state.ts';
import type { ClockNote } from './tier-clock.ts';

/**
 * What nodes say to each other: consensus messages as they are, and the few of the coordinator. The wire codec in
 * `platform/peers/codec.ts` carries exactly this union; `protocolVersion` there rises when it changes.
 */
export type PeerMessage = PeerContent & {
  /** What the sender says of itself, see `node-comparison.ts`. */
  readonly clock?: ClockNote;
  readonly settings?: SharedSettings;
};

/** The settings that have to be the same on all nodes, by their names in the configuration. */
export type SharedSettings = Readonly<Record<string, string>>;

type PeerContent =
  | { readonly kind: 'raft'; readonly message: RaftMessage }
  | { readonly kind: 'coordinator'; readonly message: CoordinatorMessage }
  /** A client's request that needs the leader, passed on by the node that was asked. */
  | { readonly kind: 'forward'; readonly forwardId: number; readonly request: ClientRequest }
  | { readonly kind: 'forwardReply'; readonly forwardId: number; readonly reply: ClientReply };

/** Monotonic and wall time. Monotonic time goes on while the machine is suspended: leases rest on it. */
export type ClockPort = { now(): Instant };

/** Timers. Tests and the simulator move their time themselves. */
export type TimerPort = {
  /** Runs `action` once after `delayMs`; the returned function takes that back. */
  after(delayMs: number, action: () => void): () => void;
};

/**
 * The disk. `persist` resolves when the batch survives a power cut; batches are written in call order. It
 * rejects only when the promise cannot be kept: the process must then end.
 */
export type LogPort = {
  /** Reads everything back; refuses (throws DamagedLogError) what it cannot trust. */
  load(): Promise<RestoredLog>;
  persist(batch: PersistBatch): Promise<void>;
  /**
   * Writes the bytes of a snapshot between the batches, so that the batch which brings this very `data` is short. Until that
   * batch, the log reads back as if this had not been called. Another snapshot, staged or persisted, takes its place.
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

/** What is kept of an old master's stream. */
export type TailNote = Omit<KeptTail, 'node' | 'file' | 'sha256'> & {
  readonly group: GroupKey;
  readonly epoch: Epoch;
};

/** Where a node keeps such tails; within its bounds the oldest go. */
export type TailPort = {
  /** Resolves when it survives a power cut. */
  keep(note: TailNote, bytes: Uint8Array): Promise<Pick<KeptTail, 'node' | 'file' | 'sha256'>>;
};

/** One kind of broker. Drivers never decide; they look, and do what they are told. */
export type DriverPort = {
  /** The complete set of replicas of this kind to probe from now on; called again whenever it changes. */
  watch(targets: readonly WatchTarget[]): void;
  /** Called for every observation of an established or fresh probe. */
  onObservation(handler: (observation: Observation) => void): void;
  /** One probe on a new connection, answered within `timeoutMs`. */
  probeFresh(target: ControlTarget, timeoutMs: number): Promise<Observation>;
  /** Performs one action; never rejects. */
  control(request: ControlRequest): Promise<ControlResult>;
  close(): Promise<void>;
};

/** Everything that can happen to a node, and everything that it can want done, as two closed unions. */
export type NodeInput =
  | { readonly kind: 'tick' }
  | { readonly kind: 'peer'; readonly from: NodeName; readonly message: PeerMessage }
  | { readonly kind: 'persisted'; readonly persistId: number }
  /** The turn that the effect of this name asked for. */
  | { readonly kind: 'snapshotSlice' }
  | { readonly kind: 'snapshotStaged'; readonly index: number }
  | { readonly kind: 'request'; readonly requestId: number; readonly request: ClientRequest }
  | { readonly kind: 'observed'; readonly observation: Observation }
  | { readonly kind: 'freshlyProbed'; readonly probeId: number; readonly observation: Observation }
  | { readonly kind: 'steered'; readonly result: ControlResult }
  /** Orders for a broker whose heartbeat was held; `orders` is a refusal when the broker is unknown. */
  | {
      readonly kind: 'heartbeatAnswered';
      readonly heartbeatId: number;
      readonly orders: Result<HeartbeatOrders>;
    }
  /** A sign of a RocketMQ broker at a listener of this node. */
  | { readonly kind: 'broker'; readonly heard: BrokerHeard }
  | { readonly kind: 'brokerAnswered'; readonly askId: number; readonly answer: BrokerAnswer }
  /** This process stood still, or its clocks disagree, for so long: it must not accuse anybody. */
  | { readonly kind: 'stalled'; readonly stalledMs: number }
  /** Transfer leadership before a planned stop. */
  | { readonly kind: 'handOver' }
  /** The loop has got every input that was there when it asked for `settle`. */
  | { readonly kind: 'settle' };

/** The coordinator's effects that reach the ports unchanged. */
type PassedOn = Extract<
  CoordinatorEffect,
  { kind: 'steer' | 'probe' | 'askBroker' | 'watch' | 'publish' | 'log' }
>;

export type NodeEffect =
  | PassedOn
  | { readonly kind: 'persist'; readonly persistId: number; readonly batch: PersistBatch }
  /** Asks for a `snapshotSlice` input behind all inputs that are there by now. */
  | { readonly kind: 'snapshotSlice' }
  | { readonly kind: 'stageSnapshot'; readonly index: number; readonly data: Uint8Array }
  /** Nobody reads these bytes any more; the disk keeps its own. */
  | { readonly kind: 'freeSnapshot'; readonly snapshot: RaftSnapshot }
  | { readonly kind: 'send'; readonly to: NodeName; readonly message: PeerMessage }
  /** Asks for a `settle` input behind all inputs that are there by now. A leader batches what arrives until then. */
  | { readonly kind: 'settle' }
  | { readonly kind: 'reply'; readonly requestId: number; readonly reply: ClientReply }
  /** `heartbeatId` null: only noted as evidence here, the leader answers it. */
  | {
      readonly kind: 'heartbeat';
      readonly heartbeatId: number | null;
      readonly heartbeat: Extract<ClientRequest, { type: 'heartbeat' }>['heartbeat'];
    };

/** What a node's loop is told once, at its start. */
export type NodeOptions = {
  readonly raft: RaftOptions;
  readonly coordinator: CoordinatorOptions;
  readonly sharedSettings?: SharedSettings;
  /** How long a client's request may wait before it is told that its outcome is unknown. */
  readonly requestTimeoutMs: number;
  readonly entriesBeforeSnapshot: number;
  /** Lower than the bound of primitives/limits.ts where a test wants snapshots sooner. */
  readonly bytesBeforeSnapshot?: number;
  /** The same for the inputs that wait for a disk. */
  readonly inboxInputs?: number;
  /** The same for a slice of a snapshot. */
  readonly snapshotSliceBytes?: number;
};

/**
 * The effects that the coordinator returns instead of performing I/O itself. The node's loop adds those of consensus
 * and passes them to the ports, in the order in which they were emitted.
 */

import type { AlertChange } from '../alerts/board.ts';
import type { ReplicaRef } from '../detection/evidence.ts';
import type { GroupKey, NodeName, ReplicaId, SiteName } from '../primitives/identifiers.ts';
import type { ControlRequest, ControlTarget } from '../promotion/control.ts';
import type { Command } from '../state/command.ts';
import type { BrokerGroupKind } from '../state/state.ts';
import type { CoordinatorMessage } from './messages.ts';
import type { ClientReply, Heartbeat } from './requests.ts';
import type { BrokerAsk } from './rocketmq-port.ts';

export type WatchTarget = ControlTarget & {
  readonly kind: BrokerGroupKind;
  readonly site: SiteName;
  readonly detectionMs: number;
  /**
   * The address that this server's slaves replicate from, so that a driver can map addresses to servers. Defaults to
   * `address`.
   */
  readonly replicationAddress?: string;
  /** pollux has created no users on this server, so the driver may log in only with the operator's account. */
  readonly watchOnly: boolean;
};

/** How often a driver probes a group's servers from now on. A group starts under close watch. */
export type GroupPace = {
  readonly group: GroupKey;
  /** Null for close watch. `master` is set only at the leader, which has to notice the master's silence. */
  readonly steady: { readonly master: ReplicaId | null; readonly detectionMs: number } | null;
};

/** Who waits for an answer: a client of this node, or a client of another node that forwarded its request. */
export type Requester =
  | { readonly kind: 'local'; readonly requestId: number }
  | { readonly kind: 'peer'; readonly node: NodeName; readonly forwardId: number };

/** A change that clients or operators can subscribe to. `index` is its log index. */
export type TierEvent =
  | {
      readonly type: 'routesChanged';
      readonly index: number;
      readonly group: GroupKey;
      readonly epoch: number;
    }
  | {
      readonly type: 'groupPhase';
      readonly index: number;
      readonly group: GroupKey;
      readonly phase: 'active' | 'fencing' | 'promoting';
      readonly epoch: number;
      readonly master: ReplicaId | null;
    }
  | {
      readonly type: 'leadership';
      readonly index: number;
      readonly leader: NodeName | null;
      readonly term: number;
    }
  | (AlertChange & { readonly index: number });

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export type CoordinatorEffect =
  /** `requester` is answered when the command is applied; null when nobody waits. */
  | { readonly kind: 'propose'; readonly command: Command; readonly requester: Requester | null }
  | { readonly kind: 'send'; readonly to: NodeName; readonly message: CoordinatorMessage }
  | { readonly kind: 'steer'; readonly broker: BrokerGroupKind; readonly request: ControlRequest }
  | {
      readonly kind: 'probe';
      readonly broker: BrokerGroupKind;
      readonly probeId: number;
      readonly target: ControlTarget;
      readonly timeoutMs: number;
    }
  /** Brings the next periodic probe of a Redis server forward. Unlike `probe`, it uses the open connection. */
  | { readonly kind: 'probeEarly'; readonly ref: ReplicaRef }
  /** Asks a RocketMQ broker; the answer comes back as an input with the same id. */
  | {
      readonly kind: 'askBroker';
      readonly askId: number;
      readonly address: string;
      readonly ask: BrokerAsk;
      readonly timeoutMs: number;
    }
  | { readonly kind: 'watch'; readonly targets: readonly WatchTarget[] }
  /** Adds or updates these Redis servers, and leaves all others as they are. */
  | { readonly kind: 'watchMore'; readonly targets: readonly WatchTarget[] }
  | { readonly kind: 'pace'; readonly paces: readonly GroupPace[] }
  /** All sites that this node has lost as a whole (`detection/lost-sites.ts`). */
  | { readonly kind: 'lostSites'; readonly sites: readonly SiteName[] }
  | { readonly kind: 'reply'; readonly requester: Requester; readonly reply: ClientReply }
  /**
   * The heartbeat of a self-registering broker. Every node records it. The leader (`requester` is set) answers with the
   * broker's instructions.
   */
  | { readonly kind: 'heartbeat'; readonly heartbeat: Heartbeat; readonly requester: Requester | null }
  | { readonly kind: 'publish'; readonly event: TierEvent }
  | {
      readonly kind: 'log';
      readonly level: LogLevel;
      readonly event: string;
      readonly fields: Readonly<Record<string, unknown>>;
    };

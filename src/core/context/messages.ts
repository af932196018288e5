/** What coordinators of different nodes ask of each other; none of it is replicated. */

import type { Severity } from '../alerts/catalogue.ts';
import type { ReleasedName } from '../alerts/released.ts';
import type { AlertSubject } from '../alerts/subject.ts';
import type { Observation, ReplicaRef, ProbeResult } from '../detection/evidence.ts';
import type {
  ClusterName,
  GroupKey,
  GroupName,
  Incarnation,
  NodeName,
  ReplicaId,
  Term,
} from '../primitives/identifiers.ts';
import type { ControlRequest, ControlResult } from '../promotion/control.ts';
import type { BrokerKind } from '../state/state.ts';
import type { BrokerAnswer, BrokerAsk } from './rocketmq-port.ts';

/** An alert in the form that released nodes read. They neither read nor send `severity` and `subject`. */
export type SharedAlert = ReleasedName & {
  readonly group: GroupKey;
  readonly replica: ReplicaId | null;
  readonly severity?: Severity | undefined;
  readonly subject?: AlertSubject | undefined;
  readonly message: string;
  readonly sinceWallMs: number;
};

export type AlertsMessage = {
  readonly type: 'alerts';
  readonly term: Term;
  /** The leader's alerts, or the most severe `LIMITS.alertsShared` of them. */
  readonly alerts: readonly SharedAlert[];
  /** Only where there are more: all with an id above `after`, up to `upTo` or to the end. Messages take the pages in turn. */
  readonly page?:
    | { readonly after: string; readonly upTo: string | null; readonly alerts: readonly SharedAlert[] }
    | undefined;
};

/** One broker by name and address: ids change with the role where no controller gives them. */
export type BrokerRef = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  readonly address: string;
};

/** The periods of a broker as a node has measured them; null until it has. */
export type BrokerPeriods = {
  readonly heartbeatMs: number | null;
  /** Between two of its questions for its role. */
  readonly rolePollMs: number | null;
  /** Not measured: the silence after which the broker itself asks to be considered dead. */
  readonly timeoutMs: number;
};

/** The newest heartbeat of a broker at one node, and what that node makes of those before it. */
export type HeartbeatSeen = BrokerPeriods & {
  readonly epoch: number;
  readonly maxOffset: bigint;
  /** How far a master's whole sync state set has confirmed. Nodes of an earlier version leave it out. */
  readonly confirmOffset?: bigint | undefined;
  readonly priority: number;
  /** It has a role. A broker that waits for one sends heartbeats too. */
  readonly serves: boolean;
  /** Its offset is above that of the heartbeat before. */
  readonly grows: boolean;
  readonly ageMs: number;
};

/** When a node heard a broker last. */
export type BrokerSeen = BrokerRef & {
  readonly ageMs: number;
  /** The connection over which it was heard has ended since. */
  readonly closed: boolean;
  /** From feature level 6 on. */
  readonly heartbeat?: HeartbeatSeen | undefined;
};

export type BrokerSetMessage =
  /** Leader asks: probe this broker afresh and say what you make of it. */
  | {
      readonly type: 'confirmBroker';
      readonly term: Term;
      readonly confirmId: number;
      readonly broker: BrokerRef;
    }
  | {
      readonly type: 'confirmBrokerReply';
      readonly term: Term;
      readonly confirmId: number;
      readonly broker: BrokerRef;
      readonly testimony: ProbeResult;
    }
  /** The leader cannot reach a broker itself: this node is asked to try. */
  | {
      readonly type: 'askBroker';
      readonly term: Term;
      readonly askId: number;
      readonly address: string;
      readonly ask: BrokerAsk;
      readonly timeoutMs: number;
    }
  | {
      readonly type: 'brokerAnswered';
      readonly term: Term;
      readonly askId: number;
      readonly answer: BrokerAnswer;
    }
  /** Which brokers this node heard, a bounded part of them at a time. */
  | { readonly type: 'brokersSeen'; readonly brokers: readonly BrokerSeen[] };

export const isBrokerSetMessage = (message: { readonly type: string }): message is BrokerSetMessage =>
  BROKER_SET_MESSAGES.has(message.type);

const TYPES: Readonly<Record<BrokerSetMessage['type'], true>> = {
  confirmBroker: true,
  confirmBrokerReply: true,
  askBroker: true,
  brokerAnswered: true,
  brokersSeen: true,
};
const BROKER_SET_MESSAGES: ReadonlySet<string> = new Set(Object.keys(TYPES));

/** What a node says of itself, for the status of the others. */
export type NodeReport = {
  readonly appliedIndex: number;
  readonly restartedMsAgo: number | null;
  readonly heard: readonly { readonly node: NodeName; readonly ageMs: number }[];
};

export type CoordinatorMessage =
  | BrokerSetMessage
  /** Leader asks: probe this master afresh and say what you make of it. */
  | {
      readonly type: 'confirm';
      readonly term: Term;
      readonly confirmId: number;
      readonly ref: ReplicaRef;
      readonly incarnation: Incarnation;
    }
  | {
      readonly type: 'confirmReply';
      readonly term: Term;
      readonly confirmId: number;
      readonly ref: ReplicaRef;
      readonly testimony: ProbeResult;
    }
  /** Newest observations of a follower, for the leader's page of observers. */
  | {
      readonly type: 'evidence';
      /** Earlier releases send none, and ignore it. */
      readonly sender?: NodeReport | undefined;
      readonly observations: readonly { readonly observation: Observation; readonly ageMs: number }[];
    }
  | AlertsMessage
  /** The leader cannot reach a server itself: this node, which can, is asked to act for it. */
  | { readonly type: 'steer'; readonly broker: BrokerKind; readonly request: ControlRequest }
  | { readonly type: 'steered'; readonly result: ControlResult };

/** What a node is asked about producers, consumers and their Streams. `core/sessions` answers at the leader. */
import type { AlertFinding } from '../alerts/board.ts';
import type { ClusterName, GroupKey } from '../primitives/identifiers.ts';
import type { Refusal } from '../primitives/refusal.ts';
import type { Measures, QueueSet, SessionAssignment, SessionReport } from '../streams/session-messages.ts';

export type ListedMember = { readonly member: string; readonly idc: string | null };

/** `POST /v1/allocation/:topic` with a consumer group: a preview, or a consumer without a session. */
export type AllocationPoll = {
  readonly type: 'allocationPoll';
  readonly cluster: ClusterName;
  readonly consumerGroup: string;
  readonly topic: string;
  readonly members: readonly ListedMember[];
};

/** Anybody may send these, so they have places of their own on the way to the leader. */
export type SessionRequest =
  | { readonly type: 'clientSession'; readonly cluster: ClusterName; readonly report: SessionReport }
  | AllocationPoll
  | {
      readonly type: 'clientList';
      readonly cluster: ClusterName | null;
      readonly consumerGroup: string | null;
    };

export const isSessionRequest = (request: { readonly type: string }): request is SessionRequest =>
  request.type === 'clientSession' || request.type === 'allocationPoll' || request.type === 'clientList';

/** How far the consumer groups have read one Stream. */
export type QueueSeen = {
  readonly topic: string;
  readonly queue: number;
  /** `0-0` while the Stream is empty. */
  readonly lastId: string;
  readonly consumerGroups: readonly {
    readonly name: string;
    readonly lastDeliveredId: string;
    readonly pending: number;
  }[];
};

export const STREAM_ALERTS = [
  'memoryNearLimit',
  'evictsQueues',
  'queueStalled',
  'retentionHeld',
  'retentionNearLimit',
  'messagesDropped',
  'messagesVanished',
  'undeclaredStreams',
  'writeOnlyQueues',
  'deadLettersPileUp',
  'upkeepFails',
] as const;

export const SAMPLED_ALERTS = [
  'queueWithoutReader',
  'queueWithTwoReaders',
  'subscriptionsDiffer',
  'consumersUneven',
  'declarationsNotApplied',
  'brokerSetNotSampled',
] as const;

export type SampledAlert = Extract<AlertFinding, { name: (typeof SAMPLED_ALERTS)[number] }>;

/** What the maintenance of Streams and the governance worker tell their own node. A node that does not lead refuses it. */
export type MaintenanceRequest =
  /** All alerts about the Streams of a broker group. */
  | {
      readonly type: 'streamAlerts';
      readonly group: GroupKey;
      readonly alerts: readonly Extract<AlertFinding, { name: (typeof STREAM_ALERTS)[number] }>[];
    }
  /** All alerts of the governance worker. */
  | { readonly type: 'sampledAlerts'; readonly alerts: readonly SampledAlert[] }
  /** Any part of the Streams of a broker group, just read at its master. */
  | { readonly type: 'queuesSeen'; readonly group: GroupKey; readonly queues: readonly QueueSeen[] };

/** `contract/sessions.ts` explains the fields. */
export type ClientRow = {
  readonly kind?: 'rocketmq';
  readonly cluster: string;
  readonly session: string | null;
  readonly application: string | null;
  readonly version: string | null;
  readonly idc: string | null;
  readonly topics: readonly string[];
  readonly heardMsAgo: number;
  readonly measures: Measures | null;
  readonly perSecond: number | null;
  readonly problems: readonly Refusal[];
  readonly consumer: {
    readonly consumerGroup: string;
    readonly member: string;
    readonly allocationRule: number;
    readonly isDeclared: boolean;
    readonly isPaused: boolean;
    readonly isActive: boolean;
    readonly isDrained: boolean;
    readonly assigned: readonly QueueSet[];
    readonly held: readonly QueueSet[];
    readonly runningHandlers: number | null;
    readonly areQueuesKnown?: boolean;
  } | null;
};

export type ClientList = {
  readonly isComplete: boolean;
  readonly isDealt: boolean;
  readonly clients: readonly ClientRow[];
  readonly leftOff: number;
  readonly undeclared: readonly { readonly cluster: string; readonly consumerGroup: string }[];
};

export type PolledShare = { readonly member: string; readonly queues: readonly QueueSet[] };

export type SessionReply =
  | { readonly kind: 'sessionOrders'; readonly orders: SessionAssignment }
  /** Null: the listed members share the whole topic, as in a preview. */
  | { readonly kind: 'polledShares'; readonly shares: readonly PolledShare[] | null }
  | { readonly kind: 'clientList'; readonly list: ClientList };

type Counts = Readonly<Record<string, number>>;

/** For `/metrics`. No key is a name that a client chose. Totals count while this node leads. */
export type ClientFigures = {
  readonly clients: Counts;
  readonly queues: Counts;
  readonly messages: Readonly<Record<'producer' | 'consumer', Counts>>;
  readonly movedQueues: number;
  readonly refusedClients: number;
};

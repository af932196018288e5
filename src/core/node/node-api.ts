/**
 * The node's interface for listeners: the applied state for reading, `submit` for every other request, and events.
 * Listeners never see Raft or the coordinator.
 */

import type { Alert } from '../alerts/board.ts';
import type { EvidenceRow } from '../detection/evidence.ts';
import type { BrokerEvidenceRow, BrokerHeard, BrokerPulse } from '../failover/rocketmq/evidence.ts';
import type { TierEvent } from '../leader/effects.ts';
import type { BrokerRef } from '../leader/messages.ts';
import type { ClientReply, ClientRequest } from '../leader/requests.ts';
import type { ClientFigures } from '../leader/session-requests.ts';
import {
  term as asTerm,
  type GroupKey,
  type GroupName,
  type NodeName,
  type SiteName,
  type Term,
} from '../primitives/identifiers.ts';
import type { Result } from '../primitives/refusal.ts';
import type { RaftStatus } from '../raft/types.ts';
import type { ShareBytes } from '../state/budget.ts';
import type { MetadataState } from '../state/state.ts';
import type { Successor } from '../state/tier/succession-state.ts';
import type { Timing } from '../what-if/present.ts';
import type { MasterStanding } from './discovery.ts';
import type { NodesView } from './node-health.ts';
import type { GroupFigures, ServerHealth } from './server-health.ts';

export type NodeStatus = {
  readonly node: NodeName;
  readonly site: SiteName;
  readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader';
  readonly term: Term;
  readonly leader: NodeName | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly snapshotIndex: number;
  /** Milliseconds since this node last heard from a leader (0 on a leader with a lease). */
  readonly leaderHeardMsAgo: number | null;
};

/** This node's measurements, with its timing settings, from which forecasts compute how long a failover takes. */
export type NodeFigures = GroupFigures & { readonly timing: Timing };

export type NodeApi = {
  /**
   * The applied state. Use it within one turn of the event loop and do not keep it. The values in it are immutable and
   * may be kept.
   */
  state(): MetadataState;
  /** The bytes that the state uses in each share of its budget. */
  stateBytes?(): ShareBytes;
  /** Log index of the newest change that any route depends on. Rises only when a route may differ. */
  routesRevision(): number;
  /** Whether this node can confirm that its state is up to date. If it cannot, its answers carry `stale: true`. */
  isCurrent(): boolean;
  /** Refuses while the tier is below the feature level at which this release works. */
  checkBaseLevel?(): Result<null>;
  /** The tier that has replaced this one, if this node knows of any. */
  successor?(): Successor | null;
  /** Whether a node of a tier that this one has replaced runs, and reaches this node. */
  meetsPredecessor?(): boolean;
  /** Whether clients may be told a master of this group, and which. */
  masterStanding(group: GroupKey): MasterStanding;
  status(): NodeStatus;
  /** The newest probe result for each of a group's replicas and each probing node: this node's own, and those that others have shared. */
  evidence(group: GroupKey): readonly EvidenceRow[];
  /** Each node's last contact with these RocketMQ brokers. */
  brokerEvidence(refs: readonly BrokerRef[]): readonly BrokerEvidenceRow[];
  /** Whether another broker could take over from this set's master, by the heartbeats that this node knows. */
  canHandOver(set: GroupName): boolean;
  /** Which nodes are up, as this node sees it. It works without a leader. */
  nodeHealth(): NodesView;
  serverHealth(): readonly ServerHealth[];
  /** The health of single groups, with their write rates and lags. */
  figures(): NodeFigures;
  /** The active alerts, newest first. A follower has those that the leader last sent. */
  alerts(): readonly Alert[];
  /** Figures about the producers and consumers that report to this node while it is the leader. */
  clientFigures?(): ClientFigures;
  /** Reports that a listener has heard from a RocketMQ broker. There is no answer. */
  brokerHeard(heard: BrokerHeard | BrokerPulse): void;
  submit(request: ClientRequest): Promise<ClientReply>;
  subscribe(listener: (event: TierEvent) => void): () => void;
  /** Calls `listener` after each input that applied entries or a snapshot. The returned function unsubscribes it. */
  onApplied(listener: () => void): () => void;
};

/** The node's status for listeners: Raft's status, and how long ago the leader was last heard. */
export function nodeStatus(
  { self, site }: { readonly self: NodeName; readonly site: SiteName },
  { role, term, leader, commitIndex, appliedIndex, lastIndex, snapshotIndex }: RaftStatus,
  leaderHeardMsAgo: number | null,
): NodeStatus {
  return {
    node: self,
    site,
    role,
    term: asTerm(term),
    leader,
    commitIndex,
    appliedIndex,
    lastIndex,
    snapshotIndex,
    leaderHeardMsAgo,
  };
}

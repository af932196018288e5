/**
 * What a listener sees of the node: the applied state to read from, one way to ask for anything else, and events.
 * Listeners never see consensus or the coordinator.
 */

import type { Alert } from '../alerts/board.ts';
import type { TierEvent } from '../context/effects.ts';
import type { BrokerRef } from '../context/messages.ts';
import type { ClientReply, ClientRequest } from '../context/requests.ts';
import type { ClientFigures } from '../context/session-requests.ts';
import type { EvidenceRow } from '../detection/evidence.ts';
import {
  term as asTerm,
  type GroupKey,
  type NodeName,
  type SiteName,
  type Term,
} from '../primitives/identifiers.ts';
import type { RaftStatus } from '../raft/types.ts';
import type { BrokerEvidenceRow, BrokerHeard } from '../rocketmq-sets/evidence.ts';
import type { MetadataState } from '../state/state.ts';
import type { Timing } from '../what-if/present.ts';
import type { MasterStanding } from './discovery.ts';
import type { NodesView } from './node-health.ts';
import type { NodeOptions } from './ports.ts';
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

/** With the node's own times, from which forecasts work out how long things take. */
export type NodeFigures = GroupFigures & { readonly timing: Timing };

export type NodeApi = {
  /** The applied state; read it within one turn and do not keep it. Its values may be kept. */
  state(): MetadataState;
  /** Log index of the newest change that any route depends on. Rises only when a route may differ. */
  routesRevision(): number;
  /** False where this node cannot confirm that it is current: answers from it carry `stale: true`. */
  isCurrent(): boolean;
  /** Whether clients may be told a master of this group, and which. */
  masterStanding(group: GroupKey): MasterStanding;
  status(): NodeStatus;
  /** This node's own evidence (and, on the leader, the others'), newest per replica and observer. */
  evidence(): readonly EvidenceRow[];
  /** The same of these RocketMQ brokers, of every observer. */
  brokerEvidence(refs: readonly BrokerRef[]): readonly BrokerEvidenceRow[];
  /** Who is up, as this node sees it, with or without a leader. */
  nodeHealth(): NodesView;
  serverHealth(): readonly ServerHealth[];
  /** The same for single groups, with their rates and lags. */
  figures(): NodeFigures;
  /** What needs an operator, newest first; the leader's view, elsewhere as it last told. */
  alerts(): readonly Alert[];
  /** Of the producers and consumers that this node hears from as the leader. */
  clientFigures?(): ClientFigures;
  /** A sign of a RocketMQ broker at a listener of this node; nobody waits for it. */
  brokerHeard(heard: BrokerHeard): void;
  submit(request: ClientRequest): Promise<ClientReply>;
  subscribe(listener: (event: TierEvent) => void): () => void;
  /** Calls after each input that has applied entries or a snapshot, until the returned function is called. */
  onApplied(listener: () => void): () => void;
};

/** What a node says of itself to listeners: consensus as it stands, and how long ago its leader was heard. */
export function nodeStatus(
  { raft, coordinator }: NodeOptions,
  { role, term, leader, commitIndex, appliedIndex, lastIndex, snapshotIndex }: RaftStatus,
  leaderHeardMsAgo: number | null,
): NodeStatus {
  return {
    node: raft.self,
    site: coordinator.site,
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

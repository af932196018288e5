/**
 * The leader's in-memory state for one group: the actions that it has issued, and their results. The fields here are
 * those of detection, failover and the sync set. Other features keep their state in their own files
 * (`feature-state.ts`).
 *
 * This state is dropped when the Raft term ends. A new leader starts from the committed phase and from probe results,
 * and issues the actions again.
 */

import type { ConfirmationRound, ConfirmedDeath } from '../detection/confirmation.ts';
import type { ReplicaRef, ServerReport } from '../detection/evidence.ts';
import { unreachable } from '../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { ControlProgress } from '../promotion/change-view.ts';
import type { CommandType } from '../state/command.ts';
import type { BrokerGroup, SuspicionOutcome } from '../state/state.ts';
import type { Requester } from './effects.ts';
import type { FeatureStates } from './feature-state.ts';
import type { MoveProgress } from './move-run.ts';

/** A server that may be dead, with the run id (incarnation) of the suspected process. */
export type Suspect = { readonly ref: ReplicaRef; readonly incarnation: Incarnation };

/** A planned move of the master role (a switchover), between its request and the commit of FENCING. */
export type PlannedMove = MoveProgress & {
  readonly to: ReplicaId;
  readonly by: string;
  /**
   * Who waits for the answer. Null if pollux began the move itself, as in a drill, and reads its outcome from the
   * state.
   */
  readonly requester: Requester | null;
  /** The slave was still connecting to the master when the move was asked for. */
  readonly awaitsLink?: boolean;
  readonly startedMs: number;
  /** When the master confirmed that it has paused writes, and its replication offset from then on. */
  held: { readonly atMs: number; readonly offset: bigint } | null;
  /** When the target slave was last probed to see whether it has caught up. */
  probedMs: number | null;
};

export type ChainGrant = { readonly incarnation: Incarnation; readonly inbound: readonly ReplicaId[] };

export type GroupRun = {
  /** Phase and epoch that the fields below belong to. */
  phaseKey: string;
  phaseSinceMs: number;
  /** When this leader last proposed a change of the sync set. */
  syncSetChangedMs: number;
  /** When the group's rules last ran. */
  supervisedMs: number;
  /**
   * When the leader proposed a command for this group that is not applied yet, or null. The group's rules wait for it,
   * so that none decides on outdated state.
   */
  proposedAtMs: number | null;
  /** The type of the awaited command. Applying a command of another type, such as a client's, does not end the wait. */
  proposedType: CommandType | null;
  round: ConfirmationRound<Suspect> | null;
  /** The earliest start of the next confirmation round. */
  nextRoundMs: number;
  /** Consecutive confirmation rounds that did not find the master dead. */
  emptyRounds: number;
  /** Whether a round has already ended for the present suspicion. */
  wasJudged: boolean;
  /** A confirmed death of the master, kept until a lossless promotion can be proven. */
  confirmed:
    | (ConfirmedDeath & {
        readonly replica: ReplicaId;
        /** The outcome that was already written to the history for this death, so that it is not written twice. */
        readonly noted: SuspicionOutcome | null;
      })
    | null;
  /** The replicas that were fenced in this phase, with the report that each gave after its fence. */
  readonly reads: Map<ReplicaId, ServerReport>;
  /**
   * The replicas that were seen in a full resync shortly before they were fenced, with their replication id and offset
   * at that time. Their data may be incomplete unless they have advanced from there.
   */
  readonly wasSyncing: Map<ReplicaId, Pick<ServerReport, 'lineage' | 'offset'>>;
  /** Replicas known to be fenced in this epoch, with the process that was fenced. */
  readonly fenced: Map<ReplicaId, Incarnation>;
  /**
   * The access that the master last confirmed having granted: which slaves may replicate from it, and under which
   * version of the sync set producers write.
   */
  granted: ControlProgress['granted'];
  /**
   * For each member, the replicas that it has allowed to catch up from it. Such a grant ends with the member's process.
   */
  readonly chainGrants: Map<ReplicaId, ChainGrant>;
  /** The upstream that each replica was last told to follow. Evidence shows that only after the next probe. */
  readonly attached: Map<ReplicaId, { readonly address: string; readonly atMs: number }>;
  /** Retry backoff: no action is issued on the replica before this time. */
  readonly retryAtMs: Map<ReplicaId, number>;
  /** How many actions in a row have failed on each server. */
  readonly failures: Map<ReplicaId, number>;
  /** The highest offset in this epoch that enough servers were seen to hold for an acknowledgement. */
  floor: bigint;
  /** The planned move that is open. At most one change of master is under way for a group. */
  move: PlannedMove | null;
  /** The state of all other features; see `feature-state.ts`. */
  readonly features: FeatureStates;
};

export const newGroupRun = (nowMs: number): GroupRun => ({
  phaseKey: '',
  phaseSinceMs: nowMs,
  syncSetChangedMs: Number.NEGATIVE_INFINITY,
  supervisedMs: Number.NEGATIVE_INFINITY,
  proposedAtMs: null,
  proposedType: null,
  round: null,
  nextRoundMs: 0,
  emptyRounds: 0,
  wasJudged: false,
  confirmed: null,
  reads: new Map(),
  wasSyncing: new Map(),
  fenced: new Map(),
  granted: null,
  chainGrants: new Map(),
  attached: new Map(),
  retryAtMs: new Map(),
  failures: new Map(),
  floor: 0n,
  move: null,
  features: new Map(),
});

export const phaseKeyOf = (group: BrokerGroup): string =>
  group.phase.kind === 'active' ? `active:${group.epoch}` : `${group.phase.kind}:${group.phase.epoch}`;

/**
 * Resets the state that belonged to the previous phase. Fenced servers stay known as fenced until the next fencing
 * begins. The old epoch's highest acknowledged offset (`floor`) is kept until the next epoch is active, because the
 * choice of a candidate needs it.
 */
export function enterPhase(run: GroupRun, group: BrokerGroup, nowMs: number): void {
  const key = phaseKeyOf(group);
  if (run.phaseKey === key) return;
  run.phaseKey = key;
  run.phaseSinceMs = nowMs;
  run.round = null;
  run.confirmed = null;
  run.emptyRounds = 0;
  run.wasJudged = false;
  run.retryAtMs.clear();
  run.failures.clear();
  run.attached.clear();
  for (const [feature, state] of run.features) feature.enterPhase?.(state, group.phase.kind);
  switch (group.phase.kind) {
    case 'active':
      // Servers replicate again from now on, so `noteResync` has to track their resyncs again.
      run.reads.clear();
      run.floor = 0n;
      return;
    case 'fencing':
      run.reads.clear();
      run.fenced.clear();
      run.granted = null;
      run.chainGrants.clear();
      run.move = null;
      return;
    case 'promoting':
      return;
    default:
      unreachable(group.phase);
  }
}

/** Drops everything that is kept about a replica which has left the group. */
export function forgetReplica(run: GroupRun, id: ReplicaId): void {
  const { reads, wasSyncing, fenced, chainGrants, attached, retryAtMs, failures } = run;
  for (const entries of [reads, wasSyncing, fenced, chainGrants, attached, retryAtMs, failures])
    entries.delete(id);
  for (const [feature, state] of run.features) feature.forgetReplica?.(state, id);
}

/**
 * Tracks whether a replica is in a full resync, because a fence may interrupt it and leave partial data. A link that is
 * up shows that the resync is over. Loading alone does not count, since a server also loads its own file at boot. A
 * replica that was already fenced and read in this phase is judged by that report alone.
 */
export function noteResync(run: GroupRun, replica: ReplicaId, report: ServerReport): void {
  if (run.reads.has(replica)) return;
  if (report.follows?.syncing === true) run.wasSyncing.set(replica, report);
  else if (report.follows?.linkUp === true) run.wasSyncing.delete(replica);
}

/**
 * Whether a full resync that was seen earlier may have been interrupted. A server adopts its master's replication id,
 * or advances its offset under its own, only once the resync is complete. So a change of the id or the offset proves
 * completion, even if no probe saw the resync end.
 */
export function mayBeCutShort(run: GroupRun, replica: ReplicaId, report: ServerReport): boolean {
  const before = run.wasSyncing.get(replica);
  if (before === undefined) return false;
  if (report.lineage === before.lineage) return report.offset <= before.offset;
  // A server that was made a master by hand has a new replication id, but still only the data that it had before.
  return report.secondLineage === before.lineage;
}

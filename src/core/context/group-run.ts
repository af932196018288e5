/**
 * What a leader knows of one group beyond the replicated state: what it has asked for, and what came back. It is
 * forgotten with the term; a new leader starts from the committed phase and from evidence, and asks again.
 */

import type { FeatureStates } from './feature-state.ts';
import type { ConfirmedDeath, Round } from '../detection/confirmation.ts';
import type { ReplicaRef, ServerReport } from '../detection/evidence.ts';
import { unreachable } from '../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { ControlProgress } from '../promotion/change-view.ts';
import type { CommandType } from '../state/command.ts';
import type { BrokerGroup, SuspicionOutcome } from '../state/state.ts';
import type { Requester } from './effects.ts';
import type { MoveProgress } from './move-run.ts';

/** A server that may be dead, and the process that is asked about. */
export type Suspect = { readonly ref: ReplicaRef; readonly incarnation: Incarnation };

/** A planned move of mastership between its request and the commit of FENCING. */
export type PlannedMove = MoveProgress & {
  readonly to: ReplicaId;
  readonly by: string;
  /** Null: a drill made it, and reads off the group what came of it. */
  readonly requester: Requester | null;
  /** The slave was still connecting to the master when the move was asked for. */
  readonly awaitsLink?: boolean;
  readonly startedMs: number;
  /** When the master confirmed that it holds writes back, and its place since then. */
  held: { readonly atMs: number; readonly offset: bigint } | null;
  /** When the slave was last probed because it has to catch up. */
  probedMs: number | null;
};

export type ChainGrant = { readonly incarnation: Incarnation; readonly inbound: readonly ReplicaId[] };

export type GroupRun = {
  /** Phase and epoch that the fields below belong to. */
  phaseKey: string;
  phaseSinceMs: number;
  /** A command of this group is on its way through consensus: decide nothing on the state that it will change. */
  proposedAtMs: number | null;
  /** Which kind it is: another one that is applied meanwhile (a client's, say) does not stand for it. */
  proposedType: CommandType | null;
  round: Round<Suspect> | null;
  /** The next round of confirmation may start then. */
  nextRoundMs: number;
  /** Rounds in a row that found nobody dead. */
  emptyRounds: number;
  /** Evidence of a confirmed death that waits until promotion can be proven. */
  confirmed:
    | (ConfirmedDeath & {
        readonly replica: ReplicaId;
        /** What was written down of it already. */
        readonly noted: SuspicionOutcome | null;
      })
    | null;
  /** Replicas revoked and read in this phase, by what they said after the revocation. */
  readonly reads: Map<ReplicaId, ServerReport>;
  /**
   * Replicas that were seen in a full resync shortly before they were revoked, with their place at that time: their
   * data may be half, unless they have left it.
   */
  readonly wasSyncing: Map<ReplicaId, Pick<ServerReport, 'lineage' | 'offset'>>;
  /** Replicas known to be fenced in this epoch, with the process that was fenced. */
  readonly fenced: Map<ReplicaId, Incarnation>;
  /** The newest grant, or promotion, that the master confirmed. */
  granted: ControlProgress['granted'];
  /** Inbound users that members confirmed for those that catch up below them; gone with the member's process. */
  readonly chainGrants: Map<ReplicaId, ChainGrant>;
  /** Whom a replica was told to follow not long ago: evidence needs a probe to show it. */
  readonly attached: Map<ReplicaId, { readonly address: string; readonly atMs: number }>;
  /** Not to be controlled again before then, after a failure. */
  readonly retryAtMs: Map<ReplicaId, number>;
  /** Failures in a row, by server. */
  readonly failures: Map<ReplicaId, number>;
  /** Highest offset seen to be held by an acknowledging set in this epoch. */
  floor: bigint;
  /** The planned move that is open. At most one change of master is under way for a group. */
  move: PlannedMove | null;
  /** The state of all other features; see `feature-state.ts`. */
  readonly features: FeatureStates;
};

export const newGroupRun = (nowMs: number): GroupRun => ({
  phaseKey: '',
  phaseSinceMs: nowMs,
  proposedAtMs: null,
  proposedType: null,
  round: null,
  nextRoundMs: 0,
  emptyRounds: 0,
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
 * Forgets what belonged to an earlier phase. What is fenced stays fenced until a new epoch grants anything; the floor is
 * that of the last epoch until the next one is active, for it is while fencing that it is asked for.
 */
export function enterPhase(run: GroupRun, group: BrokerGroup, nowMs: number): void {
  const key = phaseKeyOf(group);
  if (run.phaseKey === key) return;
  run.phaseKey = key;
  run.phaseSinceMs = nowMs;
  run.round = null;
  run.confirmed = null;
  run.emptyRounds = 0;
  run.retryAtMs.clear();
  run.failures.clear();
  run.attached.clear();
  for (const [feature, state] of run.features) feature.enterPhase?.(state, group.phase.kind);
  switch (group.phase.kind) {
    case 'active':
      // From here on servers follow somebody again: whether one is in a resync must be noted anew.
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
 * Remembers a full resync that is seen, for a revocation may cut it short; a link that is up shows that it is over. A
 * server that boots from its own file loads, too, and is in none. What was revoked and read is judged by that alone.
 */
export function noteResync(run: GroupRun, replica: ReplicaId, report: ServerReport): void {
  if (run.reads.has(replica)) return;
  if (report.follows?.syncing === true) run.wasSyncing.set(replica, report);
  else if (report.follows?.linkUp === true) run.wasSyncing.delete(replica);
}

/**
 * Whether a full resync that was seen may have been cut short. A server takes its master's lineage, or a further place on
 * its own, only once it has everything; so the probe that would have shown the finished resync need not have come.
 */
export function mayBeCutShort(run: GroupRun, replica: ReplicaId, report: ServerReport): boolean {
  const before = run.wasSyncing.get(replica);
  if (before === undefined) return false;
  if (report.lineage === before.lineage) return report.offset <= before.offset;
  // Made a master by hand it goes on from the lineage that it had.
  return report.secondLineage === before.lineage;
}

/**
 * Makes a tier of one node from the log of the last survivor. The lost nodes may have committed more, even failovers, so
 * the survivor's state is treated as a backup: it is restored into a new tier, whose terms and epochs begin above all that
 * the lost one can have reached, and which asks the servers who their masters are. The new tier's id keeps out lost nodes
 * that come back, and its rank makes them stop.
 */
import { AppliedState } from '../core/node/applied-state.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { finish } from '../core/primitives/steps.ts';
import type { RaftSnapshot, RestoredLog } from '../core/raft/types.ts';
import { createMetadata, markApplied } from '../core/state/apply.ts';
import { hadFixedMembers } from '../core/state/earlier/rules.ts';
import { restoreSnapshot, writeSnapshot } from '../core/state/snapshot.ts';
import type { MetadataState, MutableMetadata, TierMember } from '../core/state/state.ts';
import { FEATURE_LEVEL } from '../core/state/state-parts.ts';
import { addChange, addRecord } from '../core/state/tier/history.ts';
import { lowestTerm } from '../core/state/tier/restore.ts';
import type { Backup } from './backup-file.ts';
import { planRestore, type RestoreStep } from './restore-plan.ts';

export type RecoveryTerms = {
  readonly self: NodeName;
  /** The survivor's addresses in its configuration file. */
  readonly configured: Pick<TierMember, 'httpUrl' | 'addresses'>;
  readonly newTierId: string;
  readonly wallMs: number;
  /** The epoch to begin at, instead of the one derived from the clock. */
  readonly epoch: number | null;
};

export type Recovery = {
  /** The whole log of the new tier. */
  readonly snapshot: RaftSnapshot;
  readonly epoch: number;
  readonly lost: readonly NodeName[];
  /** The state of the tier that is replaced, as far as the survivor knows it. */
  readonly formerState: MetadataState;
  /** Whether the recovery also finishes an upgrade. */
  readonly raisesFeatureLevel: boolean;
  /** The survivor's last entry. Whatever the lost nodes committed after it is missing. */
  readonly lastIndex: number;
  /** The entries that the survivor did not know to be committed. They are kept, because they may have been. */
  readonly unconfirmed: number;
  /** The time of the newest change or failover that the survivor knows; null without one. */
  readonly newestWallMs: number | null;
  readonly groups: number;
  /** What the new tier does not take over. */
  readonly leftOut: readonly RestoreStep[];
};

const encoded = (state: MetadataState): Uint8Array => finish(writeSnapshot(state, 0));

/** The state after all entries of the log, committed or not. */
function stateOf({ snapshot, entries }: RestoredLog): MutableMetadata {
  const applied = new AppliedState(snapshot);
  for (const entry of entries) if (entry.index > applied.state().appliedIndex) applied.apply(entry);
  return restoreSnapshot(encoded(applied.state()));
}

function newestWallMs({ changes, history }: MetadataState): number | null {
  const times = [...changes, ...history.flatMap(({ steps }) => steps.at(-1) ?? [])].map(
    ({ wallMs }) => wallMs,
  );
  return times.length === 0 ? null : Math.max(...times);
}

function asBackup(state: MutableMetadata, node: NodeName, wallMs: number): Backup {
  const header = { tierId: state.tierId ?? '', node, release: '', index: state.appliedIndex, stale: true };
  return { header: { ...header, takenAt: new Date(wallMs).toISOString() }, state };
}

/** A restore brings back no history. A recovery does, because the survivor is the same installation. */
function keepHistory(next: MutableMetadata, held: MetadataState): void {
  const { history, changes } = next;
  next.history = held.history.map((record) =>
    record.outcome === 'running' ? { ...record, outcome: 'superseded' } : record,
  );
  for (const record of history) addRecord(next, record);
  next.changes = held.changes;
  // The restore's own records would push the operators' changes out of the list.
  for (const change of changes.slice(0, 1)) addChange(next, change);
  next.brokerSetHistory = held.brokerSetHistory;
}

/**
 * Refuses to recover a tier that a recovery has made, as when the command is repeated. That would take every group's
 * master away again, and forget where the writes of the cut-off servers begin. A further recovery serves only to outrank
 * another tier: one that has stopped this tier, or one above whose epoch the operator wants to begin.
 */
export function checkNotRecovered({ formerState }: Recovery, { self, epoch }: RecoveryTerms): Result<null> {
  const { members, restoredEpoch, successor } = formerState;
  const isOnlyVoter = [...members.values()].every(({ name, isLearner }) => name === self || isLearner);
  if (!isOnlyVoter || restoredEpoch === 0 || successor !== null || epoch !== null) return accepted(null);
  return refused(
    'invalidRequest',
    `Nothing was changed, because ${self} is a recovered tier already, and its only voter. Start the node. To outrank yet another tier, name a higher epoch than ${restoredEpoch} with --epoch.`,
  );
}

export function planRecovery(log: RestoredLog, terms: RecoveryTerms): Result<Recovery> {
  const { self, configured, newTierId, wallMs, epoch } = terms;
  const held = stateOf(log);
  const member = held.members.get(self);
  if (member === undefined)
    return refused('invalidRequest', `The data directory holds no tier of which ${self} is a node.`);
  if (hadFixedMembers(held)) {
    const why =
      'This tier was never upgraded to 0.2.0 or later, so it cannot be recovered from one node. Restore a backup instead: see docs/guides/backup.md.';
    return refused('upgradeUnfinished', why);
  }
  const next: MutableMetadata = {
    ...createMetadata(),
    tierId: newTierId,
    sites: held.sites,
    tokens: held.tokens,
    // The only node runs this release, so no other node can hold the upgrade back.
    featureLevel: FEATURE_LEVEL,
    members: new Map([[self, { name: self, site: member.site, ...configured, sinceIndex: 0 }]]),
    appliedIndex: held.appliedIndex,
  };
  const newest = newestWallMs(held);
  const options = { overwrite: true, topics: [], epoch };
  const plan = planRestore(asBackup(held, self, newest ?? 0), asBackup(next, self, wallMs), options);
  if (!plan.ok) return plan;
  const term = lowestTerm(next);
  if (term <= log.hardState.term)
    return refused(
      'staleEpoch',
      `The new tier would begin at term ${term}. Name a higher epoch with --epoch.`,
    );
  keepHistory(next, held);
  const lost = [...held.members.keys()].filter((name) => name !== self);
  const detail = `recovered on ${self} without ${lost.join(', ') || 'any other node'}, from log index ${held.appliedIndex}`;
  addChange(next, { scope: { kind: 'all' }, change: 'membersChanged', by: 'member recover', detail, wallMs });
  markApplied(next, { index: next.appliedIndex + 1, term });
  return accepted({
    snapshot: { index: next.appliedIndex, term, data: encoded(next) },
    epoch: next.restoredEpoch,
    lost,
    formerState: held,
    raisesFeatureLevel: held.featureLevel < FEATURE_LEVEL,
    lastIndex: held.appliedIndex,
    unconfirmed: held.appliedIndex - Math.max(log.hardState.commitIndex, log.snapshot?.index ?? 0),
    newestWallMs: newest,
    groups: next.groups.size + next.brokerSets.size,
    leftOut: plan.value.steps.filter(({ command }) => command === null),
  });
}

/** Helpers for the commands of broker groups: look-ups, validation and common refusals. */
import { commandFor } from '../../primitives/command-line.ts';
import type { GroupKey, Incarnation, ReplicaId } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Refusal, type Result, refused } from '../../primitives/refusal.ts';
import { acknowledgingCount, findReplica } from '../queries.ts';
import type { BrokerGroup, MetadataState, Replica, SyncRule, SyncSet, SyncSetMember } from '../state.ts';

type Refused = { readonly ok: false; readonly refusal: Refusal };
type ReplicaIncarnation = { readonly replica: ReplicaId; readonly incarnation: Incarnation };

export function requireGroup(store: Pick<MetadataState, 'groups'>, key: GroupKey): Result<BrokerGroup> {
  const group = store.groups.get(key);
  return group === undefined
    ? refused('unknownGroup', `No broker group ${key} is declared.`, { field: 'key' })
    : accepted(group);
}

export const refuseUnknownReplica = (group: BrokerGroup, id: string, field: string): Refused =>
  refused('unknownReplica', `${group.key} has no replica ${id}.`, {
    field,
    expected: group.replicas.map((replica) => replica.id).join(', '),
  });

export const refuseStale = (group: BrokerGroup, found: string, expected: string): Refused =>
  refused('staleEpoch', `${group.key}: ${found}, expected ${expected}.`, { expected });

/**
 * pollux does not control a watch-only group, so it refuses every command that would lead to controlling it.
 */
export const refuseWatchOnly = (group: BrokerGroup): Refused =>
  refused('watchOnly', `${group.key} is watch-only; \`${commandFor(group, 'group take')}\` takes it over.`);

/** Refuses unless the group is active in exactly this epoch. */
export function requireEpoch(group: BrokerGroup, wanted: number): Result<null> {
  if (wanted !== group.epoch) return refuseStale(group, `epoch ${wanted}`, `epoch ${group.epoch}`);
  if (group.phase.kind === 'active') return accepted(null);
  return refused('notActive', `${group.key} is ${group.phase.kind} for epoch ${group.phase.epoch}.`);
}

/** The group's replicas with these incarnations recorded. Refuses if a replica is unknown or listed twice. */
export function withIncarnations(
  group: BrokerGroup,
  incarnations: readonly ReplicaIncarnation[],
): Result<readonly Replica[]> {
  const taken = new Map<ReplicaId, Incarnation>();
  for (const [position, { replica, incarnation }] of incarnations.entries()) {
    const field = `incarnations.${position}.replica`;
    if (findReplica(group, replica) === null) return refuseUnknownReplica(group, replica, field);
    if (taken.has(replica)) return refused('invalidRequest', `Replica ${replica} is named twice.`, { field });
    taken.set(replica, incarnation);
  }
  return accepted(
    group.replicas.map((replica) => {
      const incarnation = taken.get(replica.id) ?? replica.incarnation;
      const { drainedBy: _endsWithItsProcess, ...rest } = replica;
      return incarnation === replica.incarnation ? replica : { ...rest, incarnation };
    }),
  );
}

/**
 * Validates a sync set for `master`. Its members must be other replicas, each listed once, with the
 * incarnations recorded in `replicas`. `k` may exceed the number of members: under `onShortage: block` that
 * means that no write is acknowledged until members return. `k` never exceeds the largest possible group.
 */
export function checkSyncSet(
  group: BrokerGroup,
  replicas: readonly Replica[],
  master: ReplicaId,
  members: readonly SyncSetMember[],
  rule: SyncRule,
): Result<null> {
  if (rule.kind === 'anyOf' && rule.k > LIMITS.replicasPerGroup) {
    return refused(
      'limitReached',
      `k is ${rule.k}; a group has at most ${LIMITS.replicasPerGroup} replicas.`,
      {
        field: 'rule.k',
        expected: `0 to ${LIMITS.replicasPerGroup}`,
      },
    );
  }
  const seen = new Set<ReplicaId>();
  for (const [position, member] of members.entries()) {
    const field = `members.${position}.replica`;
    const replica = replicas.find((candidate) => candidate.id === member.replica);
    if (replica === undefined) return refuseUnknownReplica(group, member.replica, field);
    if (member.replica === master) {
      return refused('invalidRequest', `${master} is the master; the sync set holds the others.`, { field });
    }
    if (seen.has(member.replica)) {
      return refused('invalidRequest', `Replica ${member.replica} is named twice.`, { field });
    }
    if (replica.incarnation !== null && replica.incarnation !== member.incarnation) {
      return refused('invalidRequest', `${member.replica} was admitted with another run id.`, {
        field: `members.${position}.incarnation`,
        expected: replica.incarnation,
      });
    }
    seen.add(member.replica);
  }
  return accepted(null);
}

const mayAcknowledge = (set: SyncSet): boolean => acknowledgingCount(set) <= set.members.length;

/**
 * The sync sets that stay in force when a newer one is added. A set that requires more acknowledgements than it has
 * members never acknowledged a write, so it is dropped. Otherwise a blocked group would collect such sets over a
 * few failovers, reach `rulesInForce`, and admit no further slave.
 */
export const rulesThatStay = (group: Pick<BrokerGroup, 'syncSets'>): readonly SyncSet[] =>
  group.syncSets.filter(mayAcknowledge);

/**
 * The version of the next sync set. Versions grow across epochs, and start at 1. After a restore from a backup they
 * start above any earlier version.
 */
export const nextSyncSetVersion = (group: BrokerGroup): number =>
  (group.syncSets.at(-1)?.version ?? group.epoch * LIMITS.countsPerRestoredEpoch) + 1;

export const refuseRulesInForce = (group: BrokerGroup): Refused =>
  refused(
    'limitReached',
    `${group.key} has reached the limit of ${LIMITS.rulesInForce} sync sets that a failover must be safe under. ` +
      'Start the servers that are down: the leader drops the older sets once the master runs and its slaves have caught up. ' +
      `If a failover cannot wait for that, accept a possible loss with ${commandFor(group, 'group failover', { unsafe: true })}.`,
  );

/**
 * What the servers of a group prove about their master to a node that may have missed any number of commits.
 *
 * A master's own word proves nothing: one that is cut off calls itself master long after another was promoted. Its time fence
 * proves nothing either, because a failover is faster. But a promotion revokes slaves first, and a revoked slave has no link.
 * So a master reigns while too many slaves follow it for any promotion to have happened.
 */

import type { ServerReport } from '../detection/evidence.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import { activeSyncSet, isMasterHidden } from '../state/queries.ts';
import type { BrokerGroup, SyncSet } from '../state/state.ts';
import { covers, promisesNothing } from './coverage.ts';
import { timeFenceOf } from './write-rule.ts';

export type EpochProof =
  | { readonly kind: 'none' }
  /** Every other server follows it. That holds under any policy, and for a master that the node's state does not name. */
  | { readonly kind: 'allFollow'; readonly master: ReplicaId }
  /**
   * Too few members are missing for a promotion under these sync sets. That is a proof only while the master grants one of
   * them, because the other nodes may have replaced them. They drop a set only after the master has granted a later one.
   */
  | { readonly kind: 'enoughFollow'; readonly master: ReplicaId; readonly versions: readonly number[] };

const NONE: EpochProof = { kind: 'none' };

const isOfEndedEpoch = ({ reigns }: BrokerGroup, { lineage }: ServerReport): boolean =>
  lineage !== reigns.at(-1)?.lineage && reigns.some((epochRecord) => epochRecord.lineage === lineage);

/** Each promotion begins a lineage, so the lineage says whom a linked slave follows, directly or below a member. */
const isFollowing = (slave: ServerReport | undefined, master: ServerReport): boolean =>
  slave?.follows?.linkUp === true && slave.lineage === master.lineage;

/** `reports` holds what servers have answered just now. The proof is as old as the oldest of them. */
export function proveEpoch(group: BrokerGroup, reports: ReadonlyMap<ReplicaId, ServerReport>): EpochProof {
  const [claim, rival] = [...reports].filter(
    ([, report]) => report.role === 'master' && !isOfEndedEpoch(group, report),
  );
  if (claim === undefined || rival !== undefined) return NONE;
  const [master, report] = claim;
  if (report.loading || group.watchOnly || isMasterHidden({ ...group, master })) return NONE;
  const others = group.replicas.filter(({ id }) => id !== master);
  // The group has a server that this node has not heard of.
  if (report.connectedSlaves > others.length) return NONE;
  if (others.every(({ id }) => isFollowing(reports.get(id), report))) return { kind: 'allFollow', master };

  const preventsPromotion = (set: SyncSet): boolean => {
    const missing = set.members.filter(({ replica, incarnation }) => {
      const member = reports.get(replica);
      return member?.incarnation !== incarnation || !isFollowing(member, report);
    });
    return !promisesNothing(set) && !covers(set, missing);
  };
  const versions = group.syncSets.filter(preventsPromotion).map(({ version }) => version);
  return versions.length === 0 ? NONE : { kind: 'enoughFollow', master, versions };
}

/**
 * Whether the master of a new epoch still answers writes with NOREPLICAS, and will stop that once its members have attached.
 * `reports` holds what any node has heard of it.
 */
export function awaitsSlaves(group: BrokerGroup, reports: readonly ServerReport[]): boolean {
  const set = activeSyncSet(group);
  if (set === null) return false;
  // A member that is leaving still counts: the master lowers its fence only some time after that commit.
  const needed = timeFenceOf(group, { members: set.members, rule: set.rule })?.minimumSlaves ?? 0;
  if (needed === 0 || needed > set.members.length) return false;
  return !reports.some(
    ({ role, lineage, goodSlaves, connectedSlaves }) =>
      role === 'master' &&
      lineage === group.reigns.at(-1)?.lineage &&
      (goodSlaves ?? connectedSlaves) >= needed,
  );
}

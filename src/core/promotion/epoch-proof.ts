/**
 * Proves from the servers' own reports who the current master is, for a node that may have missed any number of
 * commits.
 *
 * A server's claim to be the master proves nothing, because one that is cut off keeps claiming it long after a
 * failover. That it still accepts writes under `min-replicas-to-write` proves nothing either, because a failover is
 * faster than that limit. But a promotion revokes slaves first, and a revoked slave has no link. So a master is current
 * as long as too many slaves follow it for any promotion to have happened.
 */

import type { ServerReport } from '../detection/evidence.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import { activeSyncSet, isMasterHidden } from '../state/queries.ts';
import type { BrokerGroup, SyncSet } from '../state/state.ts';
import { covers, promisesNothing } from './coverage.ts';
import { timeFenceOf } from './write-rule.ts';

export type EpochProof =
  | { readonly kind: 'none' }
  /**
   * Every other server follows the master. This proof holds under any policy, even if the node's state names another
   * master.
   */
  | { readonly kind: 'allFollow'; readonly master: ReplicaId }
  /**
   * So many members follow the master that no promotion can have happened under the sync sets `versions`. The other
   * nodes may have replaced those sets, so this is a proof only while the master still admits the producers of one of
   * them. A set is dropped only after the master has switched to a later one.
   */
  | { readonly kind: 'enoughFollow'; readonly master: ReplicaId; readonly versions: readonly number[] };

const NONE: EpochProof = { kind: 'none' };

const isOfEndedEpoch = ({ reigns }: BrokerGroup, { lineage }: ServerReport): boolean =>
  lineage !== reigns.at(-1)?.lineage && reigns.some((epochRecord) => epochRecord.lineage === lineage);

/**
 * Whether the slave replicates from this master, directly or through another slave. Each promotion starts a new
 * replication id, so the same id and a link that is up prove it.
 */
const isFollowing = (slave: ServerReport | undefined, master: ServerReport): boolean =>
  slave?.follows?.linkUp === true && slave.lineage === master.lineage;

/**
 * Tries to prove who the master is from `reports`, the servers' current answers. The proof is only as recent as the
 * oldest of them.
 */
export function proveEpoch(group: BrokerGroup, reports: ReadonlyMap<ReplicaId, ServerReport>): EpochProof {
  const [claim, rival] = [...reports].filter(
    ([, report]) => report.role === 'master' && !isOfEndedEpoch(group, report),
  );
  if (claim === undefined || rival !== undefined) return NONE;
  const [master, report] = claim;
  if (report.loading || group.watchOnly || isMasterHidden({ ...group, master })) return NONE;
  const others = group.replicas.filter(({ id }) => id !== master);
  // The master has a slave that this node's state does not know.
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
 * Whether the master of a new epoch still answers writes with NOREPLICAS, and will stop doing so once its members have
 * attached. `reports` are the master's reports at all nodes.
 */
export function awaitsSlaves(group: BrokerGroup, reports: readonly ServerReport[]): boolean {
  const set = activeSyncSet(group);
  if (set === null) return false;
  // A member that is leaving still counts: the master lowers `min-replicas-to-write` only some time after that is
  // committed.
  const needed = timeFenceOf(group, { members: set.members, rule: set.rule })?.minimumSlaves ?? 0;
  if (needed === 0 || needed > set.members.length) return false;
  return !reports.some(
    ({ role, lineage, goodSlaves, connectedSlaves }) =>
      role === 'master' &&
      lineage === group.reigns.at(-1)?.lineage &&
      (goodSlaves ?? connectedSlaves) >= needed,
  );
}

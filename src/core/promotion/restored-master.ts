/**
 * Finds the master of a group that was restored from a backup. The epochs since the backup are unknown, and offsets do
 * not order them, because a deposed master may have written more than its successor. But each running master knows its
 * rank, which grows with every epoch. The master with the highest rank is chosen, provided that no other server may
 * hold a later epoch.
 */
import type { ServerReport } from '../detection/evidence.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { BrokerGroup, RestoredEpochs } from '../state/state.ts';

export type RankedServer = {
  readonly replica: ReplicaId;
  readonly report: ServerReport;
  /**
   * A number that grows with every epoch: the master's sync set version (Redis), or its epoch (HTTP). Null for a slave,
   * or a master promoted by hand.
   */
  readonly rank: number | null;
};

type RestoredMaster =
  | { readonly kind: 'found'; readonly master: RankedServer }
  | { readonly kind: 'unprovable'; readonly detail: string };

const unprovable = (detail: string): RestoredMaster => ({ kind: 'unprovable', detail });

/**
 * Whether the server is a slave without data. Offset 0 alone does not show that, because a Redis server that boots from
 * its append-only file has data at offset 0.
 */
const isEmpty = ({ kind }: Pick<BrokerGroup, 'kind'>, { offset, holds, role }: ServerReport): boolean =>
  role === 'slave' && offset === 0n && (kind === 'http' || holds?.keys === 0);

/** Whether the master's rank has leapt since the backup, as the version of a sync set does with each restore. */
const followsUnknownRestore = ({ rank }: RankedServer, known: RestoredEpochs): boolean =>
  rank !== null && rank - known.rank >= LIMITS.countsPerRestoredEpoch;

/**
 * Whether the master holds every acknowledged write of this server. Each epoch began with the acknowledged writes of
 * all earlier epochs.
 */
function isCovered(
  { report }: RankedServer,
  master: RankedServer,
  rivals: readonly RankedServer[],
  known: RestoredEpochs,
): boolean {
  // An operator may have promoted that master while this server went on acknowledging writes for the replaced tier.
  if (followsUnknownRestore(master, known) && report.lineage !== master.report.lineage)
    return report.lineage === master.report.secondLineage && report.offset <= master.report.secondOffset;
  const rival = rivals.find((one) => one.report.lineage === report.lineage);
  if (rival !== undefined) return rival.rank !== null && master.rank !== null && rival.rank < master.rank;
  if (report.lineage === master.report.lineage) return true;
  // If the master was promoted by hand (no rank), writes that it lacks may have been acknowledged.
  if (report.lineage === master.report.secondLineage)
    return master.rank !== null || report.offset <= master.report.secondOffset;
  return master.rank !== null && master.rank >= known.rank && known.lineages.includes(report.lineage);
}

/**
 * Whether the server replicates with one that the backup does not know. The group may have gained servers since the
 * backup.
 */
function isLinkedToUnknownServer(
  { replicas }: Pick<BrokerGroup, 'replicas'>,
  { replica, report: { follows, connectedSlaves } }: RankedServer,
  servers: readonly RankedServer[],
): boolean {
  const idAt = (address: string | undefined): ReplicaId | undefined =>
    replicas.find(({ endpoints }) => endpoints.replication === address)?.id;
  if (follows?.linkUp === true && idAt(follows.address) === undefined) return true;
  return connectedSlaves > servers.filter(({ report }) => idAt(report.follows?.address) === replica).length;
}

/**
 * Finds the master of a restored group, or says why none is proven. `servers` are those that answer, read before any is
 * fenced.
 */
export function findRestoredMaster(
  group: Pick<BrokerGroup, 'kind' | 'replicas'>,
  known: RestoredEpochs,
  servers: readonly RankedServer[],
): RestoredMaster {
  const missing = group.replicas
    .map(({ id }) => id)
    .filter((id) => !servers.some(({ replica, report }) => replica === id && !report.loading));
  if (missing.length > 0)
    return unprovable(`${missing.join(', ')} cannot be read, and may have been promoted by the former tier`);
  const linked = servers.find((server) => isLinkedToUnknownServer(group, server, servers));
  if (linked !== undefined)
    return unprovable(`${linked.replica} replicates with a server that the backup does not know`);
  const [master, ...rivals] = servers
    .filter(({ report }) => report.role === 'master')
    .sort((one, other) => (other.rank ?? 0) - (one.rank ?? 0));
  if (master === undefined) return unprovable('no server runs as a master');
  const { lineage } = master.report;
  if (known.lineages.includes(lineage) && lineage !== known.lineages.at(-1))
    return unprovable(`${master.replica} was deposed before the backup`);
  const doubtful = servers.find(
    (one) => one !== master && !isEmpty(group, one.report) && !isCovered(one, master, rivals, known),
  );
  return doubtful === undefined
    ? { kind: 'found', master }
    : unprovable(`${doubtful.replica} may hold a later epoch than ${master.replica}`);
}

/**
 * Decides from one node's probes whether a group is in sync: its master and its members replicate, and no other server can
 * be expected back soon. In a large tier, such a group leaves the close watch early (`core/leader/close-watch.ts`).
 */
import type { ReplicaId, SiteName } from '../primitives/identifiers.ts';
import { activeSyncSet, masterOf } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import { hasMissedPing } from './changes.ts';
import type { ReplicaEvidence, ServerReport } from './evidence.ts';
import { isReceiving } from './suspicion.ts';

export type GroupEvidence = {
  evidenceOf(replica: ReplicaId): ReplicaEvidence | null;
  isLost(site: SiteName): boolean;
};

/** The report of the newest probe. Null if that probe got no report, or if the server's host was checked since. */
const newestReport = (evidence: ReplicaEvidence | null): ServerReport | null =>
  evidence?.host === null && evidence.newest.outcome.kind === 'answered'
    ? evidence.newest.outcome.report
    : null;

export function isInSync(group: BrokerGroup, { evidenceOf, isLost }: GroupEvidence): boolean {
  const master = masterOf(group);
  const set = activeSyncSet(group);
  if (group.phase.kind !== 'active' || master === null || set === null || set.leaving !== undefined)
    return false;
  return group.replicas.every(({ id, site }) => {
    const member = set.members.find(({ replica }) => replica === id);
    if (id !== master.id && member === undefined) return isLost(site);
    const report = newestReport(evidenceOf(id));
    if (report === null || report.incarnation !== (member ?? master).incarnation) return false;
    if (member === undefined)
      return report.role === 'master' && (report.goodSlaves ?? report.connectedSlaves) >= set.members.length;
    const followsMaster = report.follows?.address === master.endpoints.replication;
    return member.caughtUp && followsMaster && isReceiving(report) && !hasMissedPing(report);
  });
}

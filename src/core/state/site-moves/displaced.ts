/**
 * Finds the masters that a failover has taken out of an IDC. A return moves only masters that belong in the IDC, by an
 * evacuation or a return rule, so it has to tell the operator of these.
 */
import type { GroupKey, SiteName } from '../../primitives/identifiers.ts';
import { findReplica, masterOf } from '../queries.ts';
import type { BrokerSet } from '../rocketmq/broker-set-state.ts';
import type { BrokerGroup, MetadataState } from '../state.ts';
import { movableSets, standingOfSet } from './drill-queries.ts';

/** A change of master, by the sites of the old and the new master. */
type SiteChange = {
  readonly from: SiteName | null | undefined;
  readonly to: SiteName | null | undefined;
  readonly isPlanned: boolean;
};

/** Whether the latest change that took the master out of the IDC was not planned. `changes` has the oldest first. */
const hasFailedOver = (changes: readonly SiteChange[], idc: SiteName): boolean =>
  changes.findLast(({ from, to }) => from === idc && to !== idc)?.isPlanned === false;

function changesOfGroup({ history }: MetadataState, group: BrokerGroup): SiteChange[] {
  const siteOf = (id: BrokerGroup['master'] | undefined) =>
    id == null ? null : findReplica(group, id)?.site;
  return history
    .filter((record) => record.group === group.key && record.outcome === 'completed')
    .map(({ from, to, reason }) => ({
      // The first move after a recovery has no old master on record.
      from: siteOf(from ?? group.restored?.master),
      to: siteOf(to),
      isPlanned: reason === 'switchover',
    }));
}

function changesOfSet({ brokerSetHistory }: MetadataState, set: BrokerSet): SiteChange[] {
  const siteOf = (id: number | null) => (id === null ? null : set.brokers.get(id)?.site);
  return brokerSetHistory
    .filter(({ name }) => name === set.name)
    .map(({ from, to, reason, unsafe }) => ({
      from: siteOf(from),
      to: siteOf(to),
      isPlanned: reason === 'drill' || (reason === 'operator' && !unsafe),
    }));
}

/** The groups and broker sets whose master has left this IDC by a failover, and is still elsewhere. */
export function displacedFrom(state: MetadataState, idc: SiteName): GroupKey[] {
  // The history is short, and a tier may have thousands of groups.
  const withHistory = new Set(state.history.map(({ group }) => group));
  const groups = [...withHistory]
    .flatMap((key) => state.groups.get(key) ?? [])
    .filter((group) => !group.watchOnly && (masterOf(group)?.site ?? idc) !== idc)
    .filter((group) => hasFailedOver(changesOfGroup(state, group), idc));
  const sets = movableSets(state)
    .filter((set) => (standingOfSet(set)?.master.site ?? idc) !== idc)
    .filter((set) => hasFailedOver(changesOfSet(state, set), idc));
  return [...groups, ...sets].map(({ key }) => key).sort();
}

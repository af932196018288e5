/** The sync set that a new epoch begins with, and the floor: the highest offset that is known to be acknowledged. */

import type { ServerReport } from '../detection/evidence.ts';
import { must } from '../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { BrokerGroup, SyncRule, SyncSetMember } from '../state/state.ts';
import type { Choice } from './choice.ts';
import { countedMembers, type ServerRead } from './coverage.ts';
import { declaredSlavesOf, ruleFor } from './write-rule.ts';

type EpochPlan = {
  readonly members: readonly SyncSetMember[];
  readonly rule: SyncRule;
  readonly degraded: boolean;
  /** The members cannot meet the policy; under `block` nothing will be acknowledged. */
  readonly short: boolean;
  /** Processes that the promotion commits: the candidate's and the members'. */
  readonly incarnations: readonly { readonly replica: ReplicaId; readonly incarnation: Incarnation }[];
};

/**
 * The sync set that a new epoch begins with. Its members were revoked and read in this phase, on the candidate's own lineage
 * and not beyond its cut, so that they can follow it without a full resync. All others join later by a committed change.
 *
 * A member that stands exactly at the cut is caught up from the start. The older rules stay in force until enough are.
 */
export function planEpoch(
  group: BrokerGroup,
  choice: Extract<Choice, { kind: 'promote' }>,
  reads: readonly ServerRead[],
): EpochPlan {
  const siteOf = (id: ReplicaId) =>
    must(
      group.replicas.find((replica) => replica.id === id),
      `${id} is no replica of ${group.key}`,
    ).site;
  const followers = [...new Map(reads.map((read) => [read.replica, read])).values()].filter(
    ({ replica, report, wasSyncing }) =>
      replica !== choice.candidate &&
      !choice.retained.includes(replica) &&
      report.role === 'slave' &&
      !report.loading &&
      wasSyncing !== true &&
      report.follows?.syncing !== true &&
      report.lineage === choice.cutLineage &&
      report.offset <= choice.cut,
  );
  const members = followers.map(({ replica, report }) => ({
    replica,
    incarnation: report.incarnation,
    caughtUp: report.offset === choice.cut,
  }));
  const rule = ruleFor({
    policy: group.policy,
    onShortage: group.onShortage,
    masterSite: siteOf(choice.candidate),
    declaredSlaves: declaredSlavesOf(group, [choice.candidate, ...members.map(({ replica }) => replica)]),
    members: members.map(({ replica }) => ({ replica, site: siteOf(replica) })),
  });
  const incarnations = [
    { replica: choice.candidate, incarnation: choice.incarnation },
    ...members.map(({ replica, incarnation }) => ({ replica, incarnation })),
  ];
  return { members, ...rule, incarnations };
}

/**
 * The offset that an acknowledging set holds now. The highest one seen is the group's floor. Every proven promotion reads
 * some server that is at least that far, so a candidate below the floor means that a server lost data without a change of
 * its lineage or offset.
 *
 * It is the k-th highest offset among the members of the last sync set that follow the running epoch as the committed
 * processes. Null where fewer than k do, or where slaves acknowledge nothing. `reports` has the newest of each replica.
 */
export function acknowledgedOffset(
  group: Pick<BrokerGroup, 'reigns' | 'syncSets'>,
  reports: ReadonlyMap<ReplicaId, ServerReport>,
): bigint | null {
  const epochRecord = group.reigns.at(-1);
  const set = group.syncSets.at(-1);
  if (epochRecord === undefined || set === undefined) return null;
  const following = [...reports]
    .filter(
      ([, report]) =>
        report.lineage === epochRecord.lineage && !report.loading && report.follows?.syncing !== true,
    )
    .map(([replica, report]) => ({ replica, incarnation: report.incarnation, offset: report.offset }));
  const counted = new Set(countedMembers(set, following).map((member) => member.replica));
  const offsets = following
    .filter((one) => counted.has(one.replica))
    .map((one) => one.offset)
    .sort((one, other) => (one === other ? 0 : one > other ? -1 : 1));
  const k = acknowledgingCount(set);
  return k === 0 ? null : (offsets[k - 1] ?? null);
}

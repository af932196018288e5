/** The sync set that a new epoch begins with, and its rule for acknowledging writes. */

import type { ServerReport } from '../detection/evidence.ts';
import { must } from '../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { BrokerGroup, SyncRule, SyncSetMember } from '../state/state.ts';
import type { PromotionChoice } from './choice.ts';
import { countedMembers, type ServerRead } from './coverage.ts';
import { declaredSlavesOf, ruleFor } from './write-rule.ts';

type EpochPlan = {
  readonly members: readonly SyncSetMember[];
  readonly rule: SyncRule;
  readonly degraded: boolean;
  /** The members cannot meet the policy. With `onShortage: block`, no write will be acknowledged. */
  readonly short: boolean;
  /** The run ids that the promotion records: the candidate's and the members'. */
  readonly incarnations: readonly { readonly replica: ReplicaId; readonly incarnation: Incarnation }[];
};

/**
 * Plans the sync set that a new epoch begins with. Its members were fenced and read in this phase, with the candidate's
 * replication id and no higher offset, so that they can follow it without a full resync. All other servers join later
 * by a committed change.
 *
 * A member with exactly the candidate's offset is caught up from the start. The older sync sets stay in force until
 * enough members are.
 */
export function planEpoch(
  group: BrokerGroup,
  choice: Extract<PromotionChoice, { kind: 'promote' }>,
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
 * The offset up to which enough slaves now hold the data to acknowledge it. The highest value seen is stored as the
 * group's `floor`. Every proven promotion reads some server that is at least that far, so a candidate below the floor
 * means that a server lost data without a change of its lineage or offset.
 *
 * It is the k-th highest offset among the members of the last sync set that follow the running epoch with their
 * recorded run ids. Null where fewer than k do, or where slaves acknowledge nothing. `reports` has the newest of each
 * replica.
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

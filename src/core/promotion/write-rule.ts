/**
 * How many acknowledgements a write needs. A group's write policy determines the rule of its sync set, the WAIT count
 * of its clients, and the `min-replicas-to-write` that stops a master with too few slaves.
 *
 * `majority` and `all` count the declared slaves, not the current members. Otherwise every lost member would silently
 * weaken an acknowledgement: a group of three with one member left would call one copy a majority. `cross-idc` counts
 * members. It needs one more acknowledgement than there are members in the master's IDC, so at least one comes from
 * another IDC.
 */
import { unreachable } from '../primitives/assert.ts';
import type { ReplicaId, SiteName } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { BrokerGroup, SyncRule, SyncSet, WritePolicy } from '../state/state.ts';
import type { OnShortage } from '../state/state-parts.ts';
import type { TimeFence } from './control.ts';
import { promisesNothing } from './coverage.ts';

export type PlacedReplica = { readonly replica: ReplicaId; readonly site: SiteName };

export type WriteRule = {
  readonly rule: Extract<SyncRule, { kind: 'anyOf' }>;
  /** The rule is weaker than the policy (`onShortage: degrade`). */
  readonly degraded: boolean;
  /** The members cannot meet the policy. Then the rule is degraded, or no write can be acknowledged (k > n). */
  readonly short: boolean;
};

type WriteRuleInput = {
  readonly policy: WritePolicy;
  readonly onShortage: OnShortage;
  readonly masterSite: SiteName;
  /** How many slaves the group is declared with. */
  readonly declaredSlaves: number;
  /** The sync set's members, the master not among them. */
  readonly members: readonly PlacedReplica[];
};

const inSite = (members: readonly PlacedReplica[], site: SiteName): number =>
  members.filter((member) => member.site === site).length;

/** The number of acknowledgements (k) that the policy requires, whether or not the members can provide that many. */
function wantedCount(input: WriteRuleInput): number {
  switch (input.policy) {
    case 'async':
      return 0;
    case 'any-one':
      return 1;
    case 'majority':
      return Math.max(1, Math.floor((input.declaredSlaves + 1) / 2));
    case 'cross-idc':
      return inSite(input.members, input.masterSite) + 1;
    case 'all':
      return Math.max(1, input.declaredSlaves);
    default:
      return unreachable(input.policy);
  }
}

/**
 * The acknowledgement rule for these members. If they are too few for the policy, `block` keeps the required count, so
 * that nothing is acknowledged, and `degrade` requires all the members that are left.
 */
export function ruleFor(input: WriteRuleInput): WriteRule {
  const wanted = wantedCount(input);
  const short = wanted > input.members.length;
  if (!short) return { rule: { kind: 'anyOf', k: wanted }, degraded: false, short };
  if (input.onShortage === 'block') return { rule: { kind: 'anyOf', k: wanted }, degraded: false, short };
  return { rule: { kind: 'anyOf', k: input.members.length }, degraded: true, short };
}

/**
 * The number of slaves that `majority` and `all` count. A new replica counts once it has joined a sync set, and a
 * replica that is being removed counts until it has left the set. `present` are the master and the members.
 */
export function declaredSlavesOf({ replicas }: BrokerGroup, present: readonly (ReplicaId | null)[]): number {
  const counted = replicas.filter(
    ({ id, joining, leaving, incarnation }) =>
      present.includes(id) || (leaving !== true && (joining === undefined || incarnation !== null)),
  );
  return counted.length - 1;
}

/** The acknowledgement rule that the group would have with these members in its sync set. */
export function ruleOfMembers(
  group: BrokerGroup,
  masterSite: SiteName,
  members: readonly { readonly replica: ReplicaId }[],
): WriteRule {
  const ids = members.map(({ replica }) => replica);
  return ruleFor({
    policy: group.policy,
    onShortage: group.onShortage,
    masterSite,
    declaredSlaves: declaredSlavesOf(group, [group.master, ...ids]),
    members: group.replicas
      .filter(({ id }) => ids.includes(id))
      .map(({ id, site }) => ({ replica: id, site })),
  });
}

/**
 * The WAIT count of a policy for clients that wait themselves: enough under whichever replica is the master, with all
 * others following it.
 */
export function waitCountForAnyMaster(group: {
  readonly policy: WritePolicy;
  readonly replicas: readonly { readonly id: ReplicaId; readonly site: SiteName }[];
}): number {
  const counts = group.replicas.map((master) =>
    wantedCount({
      policy: group.policy,
      onShortage: 'block',
      masterSite: master.site,
      declaredSlaves: group.replicas.length - 1,
      members: group.replicas
        .filter((replica) => replica.id !== master.id)
        .map((replica) => ({ replica: replica.id, site: replica.site })),
    }),
  );
  return Math.max(0, ...counts);
}

/**
 * The WAIT count to publish for a declared group. A new policy takes effect only once its rule is committed. Until then
 * promotions are proven by the previous rule, so writes with fewer acknowledgements than that rule needs could be lost.
 * If that rule needs none, the count is 0: any server that follows the master could acknowledge, which would prove
 * nothing.
 */
export function publishedWaitCount(group: BrokerGroup): number {
  const set = group.syncSets.at(-1);
  const wanted = waitCountForAnyMaster(group);
  if (set === undefined) return wanted;
  return promisesNothing(set) ? 0 : Math.max(wanted, acknowledgingCount(set));
}

/**
 * The time fence (`min-replicas-to-write` and `min-replicas-max-lag`), which stops a master even for clients that do
 * not WAIT. The master refuses writes once fewer than k slaves have acknowledged anything within the lag, where k is
 * that of its rule. Null if k is 0, or if the group has no time fence.
 *
 * The quorum intersection that proves a promotion also makes k sufficient. A promotion needs n - k + 1 revoked members,
 * so at most k - 1 are left to acknowledge to the old master. Whenever another server may be promoted, the old master
 * therefore stops by itself. A smaller number would leave a cut-off IDC writable through a slave in the same IDC. A
 * larger one would stop a master that cannot be replaced. So the number follows the rule. It changes when the rule's
 * version is granted, or when members whose leaving is committed are cut off.
 */
export function timeFenceOf(
  group: Pick<BrokerGroup, 'timeFenceSeconds'>,
  set: Pick<SyncSet, 'members' | 'rule' | 'leaving'>,
): TimeFence | null {
  const minimumSlaves = set.leaving?.k ?? acknowledgingCount(set);
  if (group.timeFenceSeconds === 0 || minimumSlaves === 0) return null;
  return { minimumSlaves, maximumLagSeconds: group.timeFenceSeconds };
}

export const sameTimeFence = (one: TimeFence | null, other: TimeFence | null): boolean =>
  one?.minimumSlaves === other?.minimumSlaves && one?.maximumLagSeconds === other?.maximumLagSeconds;

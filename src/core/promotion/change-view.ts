/** The view of a running group that the rules for sync set changes use: which members are linked, away, or may be removed. */

import type { ServerReport } from '../detection/evidence.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { rulesThatStay } from '../state/groups/group-changes.ts';
import { acknowledgingCount, activeSyncSet } from '../state/queries.ts';
import type { BrokerGroup, EpochRecord, Replica, SyncRule, SyncSet, SyncSetMember } from '../state/state.ts';
import type { TimeFence } from './control.ts';
import { ruleOfMembers } from './write-rule.ts';

export type ReplicaState = {
  /** Newest report of any observer; null when there is none. */
  readonly report: ServerReport | null;
  /**
   * When the leader itself sent the probe for that report, which describes no earlier moment. Null for a report from
   * another node, because its delay is unknown.
   */
  readonly askedMs: number | null;
  /** Whether the server has answered some node within the detection time. */
  readonly reachable: boolean;
  /**
   * How long ago the server, with its recorded run id, was last seen following the master with its link up; 0 while it
   * does. It is never longer than this leader has been watching.
   */
  readonly awayForMs: number;
  /** The process or its host is known to be gone, so it is removed without the usual wait. */
  readonly isDead?: boolean;
  /** The member has kept the master waiting for too long, so it counts as away even if its link is up. */
  readonly isLagging?: boolean;
  /** The server is late, or has not kept up for long since it was removed for its lag. Writes would wait if it joined. */
  readonly mayLag?: boolean;
};

/**
 * The control actions that servers have confirmed to this leader in its term. A new leader starts with none, and
 * repeats them.
 */
export type ControlProgress = {
  /**
   * The newest grant (the list of slaves and producers that may connect) or promotion that the master has confirmed,
   * with the figures that it reported afterwards.
   */
  readonly granted: {
    readonly version: number;
    readonly inbound: readonly ReplicaId[];
    readonly timeFence: TimeFence | null;
    readonly offset: bigint;
    readonly connectedSlaves: number;
    /** Monotonic moment at which the master first confirmed this version to this leader. */
    readonly versionSinceMs: number;
    /**
     * The master was asked to raise `min-replicas-to-write` once a joining slave attaches, and has not confirmed that
     * yet.
     */
    readonly awaitsJoiner?: boolean;
  } | null;
  /** The replicas that were revoked and read, each with its process at that time. */
  readonly fenced: ReadonlyMap<ReplicaId, Incarnation>;
  /** For each sync set member, the replicas that may catch up from it: it has confirmed their replication users. */
  readonly chained: ReadonlyMap<ReplicaId, readonly ReplicaId[]>;
  /** Servers with an action in flight, or one that just failed. No step may start another action on them. */
  readonly notNow: ReadonlySet<ReplicaId>;
};

export type ChangeInput = {
  /** The group, which must be in phase `active`. */
  readonly group: BrokerGroup;
  readonly replicas: ReadonlyMap<ReplicaId, ReplicaState>;
  readonly progress: ControlProgress;
  readonly nowMs: number;
  /**
   * A member that is away for longer than this is removed from the sync set. The time counts from when the master
   * confirmed the current sync set version, at the earliest.
   */
  readonly removeAfterMs: number;
};

export type ChangeStep =
  | { readonly kind: 'none'; readonly detail: string }
  /**
   * The write policy forbids removing a missing member, and an operator should be alerted. `reattach` names a member
   * that follows the master but cannot log in, for example because it was attached by hand without its user. Attaching
   * it again may repair that.
   */
  | {
      readonly kind: 'hold';
      readonly code: 'shortage';
      readonly detail: string;
      readonly reattach: { readonly replica: ReplicaId; readonly incarnation: Incarnation } | null;
    }
  /**
   * On the master: admit exactly the slaves `inbound` and the producers of sync set `version`, and set
   * `min-replicas-to-write` to match. The same step disconnects a member before it is removed.
   */
  | {
      readonly kind: 'grant';
      readonly version: number;
      readonly inbound: readonly ReplicaId[];
      readonly timeFence: TimeFence | null;
      readonly awaitsJoiner?: true;
      readonly detail: string;
    }
  /** Commit that members which still acknowledge are about to be cut off. */
  | {
      readonly kind: 'markLeaving';
      readonly version: number;
      readonly leaving: NonNullable<SyncSet['leaving']>;
    }
  | { readonly kind: 'markCaughtUp'; readonly version: number; readonly replicas: readonly ReplicaId[] }
  | { readonly kind: 'settle'; readonly keepFrom: number }
  /** Make the replica follow the master, which already has its replication user. */
  | { readonly kind: 'attach'; readonly replica: ReplicaId; readonly incarnation: Incarnation }
  /** Revoke and read a server that has come back. A former master's unreplicated writes are saved first. */
  | { readonly kind: 'fence'; readonly replica: ReplicaId }
  /** The member `below` admits exactly the slaves `inbound`. Then `replica` follows that member until it has caught up. */
  | {
      readonly kind: 'chain';
      readonly replica: ReplicaId;
      readonly incarnation: Incarnation;
      readonly below: ReplicaId;
      readonly inbound: readonly ReplicaId[];
    }
  /** Commit this sync set as `expectedVersion` + 1. */
  | {
      readonly kind: 'commit';
      readonly change: 'add' | 'remove' | 'rule';
      readonly expectedVersion: number;
      readonly members: readonly SyncSetMember[];
      readonly rule: SyncRule;
      readonly degraded: boolean;
      readonly incarnations: readonly { readonly replica: ReplicaId; readonly incarnation: Incarnation }[];
      readonly detail: string;
    };

/**
 * Older sync sets stay in force until members have caught up, and their number is limited. Each takes one slot. An
 * ordinary change needs this many free slots, so that promotions find room after it.
 */
const RULES_LEFT_FOR_PROMOTIONS = 4;
/**
 * Replacing a server, or removing members for which writes wait, may use this many of the slots reserved for promotions.
 * A sync set that waits for an absent member can be dropped only once that member is removed.
 */
const RULES_FOR_REPAIRS = 2;

export type ServerChangeView = {
  readonly input: ChangeInput;
  readonly group: BrokerGroup;
  readonly epochRecord: EpochRecord;
  readonly last: SyncSet;
  readonly master: Replica;
  readonly masterReport: ServerReport;
  /** Members to remove now, all at once. */
  readonly leaving: readonly SyncSetMember[];
  /**
   * Members that are away but stay in the sync set: their removal would leave the policy unmet, or too many sync sets
   * are in force.
   */
  readonly kept: readonly SyncSetMember[];
  /** Whether an ordinary change has room. Members may be `leaving` without it, if their removal unblocks writes. */
  readonly roomForChange: boolean;
};

export const replicaById = (group: BrokerGroup, id: ReplicaId): Replica | undefined =>
  group.replicas.find((replica) => replica.id === id);

/** Whether this process is in the newest sync set. */
export const isMember = (
  group: BrokerGroup,
  one: { readonly replica: ReplicaId; readonly incarnation: Incarnation },
): boolean =>
  activeSyncSet(group)?.members.some(
    ({ replica, incarnation }) => replica === one.replica && incarnation === one.incarnation,
  ) === true;

export const stateOf = (input: ChangeInput, id: ReplicaId): ReplicaState =>
  input.replicas.get(id) ?? { report: null, askedMs: null, reachable: false, awayForMs: 0 };

export const restarted = (input: ChangeInput, member: SyncSetMember): boolean => {
  const { report, reachable } = stateOf(input, member.replica);
  return reachable && report !== null && report.incarnation !== member.incarnation;
};

/**
 * Whether the member's process has ended for good, because another process answers at its address. Only a probe sent
 * after the master confirmed this sync set proves that: an earlier one may show the process that ran before the
 * member's.
 */
export const isGone = ({ input, last }: ServerChangeView, member: SyncSetMember): boolean => {
  const { granted } = input.progress;
  const { askedMs } = stateOf(input, member.replica);
  if (askedMs === null || granted === null || granted.version !== last.version) return false;
  return restarted(input, member) && askedMs >= granted.versionSinceMs;
};

const isLagging = (input: ChangeInput, member: SyncSetMember): boolean =>
  stateOf(input, member.replica).isLagging === true;

/** Whether the member follows the master with its recorded run id, its link up and no resync under way, and keeps up. */
export const isLinked = (input: ChangeInput, member: SyncSetMember): boolean => {
  const state = stateOf(input, member.replica);
  return state.reachable && state.awayForMs === 0 && !restarted(input, member) && !isLagging(input, member);
};

/**
 * Whether the member, with its recorded run id, is in a full resync from the master. It acknowledges nothing until that
 * ends.
 */
const isResyncing = (input: ChangeInput, master: Replica, member: SyncSetMember): boolean => {
  const { report, reachable } = stateOf(input, member.replica);
  if (!reachable || report === null || report.incarnation !== member.incarnation) return false;
  return report.follows?.syncing === true && report.follows.address === master.endpoints.replication;
};

const isAway = (input: ChangeInput, last: SyncSet, member: SyncSetMember): boolean => {
  if (restarted(input, member)) return true;
  if (stateOf(input, member.replica).isDead === true) return true;
  const { granted } = input.progress;
  const letInForMs = granted?.version === last.version ? input.nowMs - granted.versionSinceMs : 0;
  return Math.min(stateOf(input, member.replica).awayForMs, letInForMs) >= input.removeAfterMs;
};

/**
 * The members that have been away for too long. One that lags or is in a full resync is included, which interrupts its
 * catching up, only if its removal lets the linked members acknowledge writes again.
 */
function awayMembers(input: ChangeInput, master: Replica, last: SyncSet): SyncSetMember[] {
  const away = last.members.filter((member) => isAway(input, last, member) || isLagging(input, member));
  const gone = away.filter((member) => isAway(input, last, member) && !isResyncing(input, master, member));
  const linked = last.members.filter((member) => isLinked(input, member)).length;
  const countOf = (members: readonly SyncSetMember[]): number =>
    acknowledgingCount({ members, rule: ruleOfMembers(input.group, master.site, members).rule });
  const without = (absent: readonly SyncSetMember[]) =>
    last.members.filter((member) => !absent.includes(member));
  return linked < countOf(without(gone)) && linked >= countOf(without(away)) ? away : gone;
}

/**
 * Splits the members that are away into those to remove and those to keep. With `onShortage: block`, a member is kept
 * if its removal would leave the policy unmet: writes would stay blocked anyway, and a promotion can still count the
 * member.
 */
function splitAway(
  input: ChangeInput,
  master: Replica,
  last: SyncSet,
): { readonly leaving: readonly SyncSetMember[]; readonly kept: readonly SyncSetMember[] } {
  const leaving = last.members.filter(({ replica }) => last.leaving?.replicas.includes(replica));
  let rest = last.members.filter((member) => !leaving.includes(member));
  const kept: SyncSetMember[] = [];
  for (const member of awayMembers(input, master, last)) {
    if (leaving.includes(member)) continue;
    const without = rest.filter((other) => other.replica !== member.replica);
    if (input.group.onShortage === 'block' && ruleOfMembers(input.group, master.site, without).short) {
      kept.push(member);
    } else {
      leaving.push(member);
      rest = without;
    }
  }
  if (input.group.onShortage === 'block')
    kept.push(...rest.filter((member) => isLagging(input, member) && !kept.includes(member)));
  return { leaving, kept };
}

/**
 * Whether another sync set may come into force without making a later promotion hit the limit on their number. If the
 * newest set needs more members than it has, nothing is acknowledged and no older set is dropped until members join.
 * Then a change may also use the slots reserved for promotions.
 */
function hasRoomForChange(group: BrokerGroup): boolean {
  const stay = rulesThatStay(group);
  const isBlocked = stay.length < group.syncSets.length && stay.at(-1) !== group.syncSets.at(-1);
  const most = isBlocked ? LIMITS.rulesInForce - 1 : LIMITS.rulesInForce - RULES_LEFT_FOR_PROMOTIONS;
  const isReplacing =
    !isBlocked && group.replicas.some(({ joining, leaving }) => (joining ?? leaving) !== undefined);
  return stay.length <= most + (isReplacing ? RULES_FOR_REPAIRS : 0);
}

/**
 * Whether these members may leave although ordinary changes have used up their slots. They may if writes are blocked
 * now, and the linked members can acknowledge them afterwards. Those members then catch up, which drops every older sync
 * set. Without this exception, writes would wait for absent members even under `onShortage: degrade`.
 */
function hasRoomForRemoval(
  input: ChangeInput,
  master: Replica,
  last: SyncSet,
  leaving: readonly SyncSetMember[],
): boolean {
  const rest = last.members.filter((member) => !leaving.includes(member));
  // A set without members may take the last slot: it waits for nobody to catch up, so it drops the older sets at once.
  const slotsNeeded = rest.length === 0 ? 1 : RULES_LEFT_FOR_PROMOTIONS - RULES_FOR_REPAIRS;
  if (leaving.length === 0 || rulesThatStay(input.group).length > LIMITS.rulesInForce - slotsNeeded)
    return false;
  const linked = rest.filter((member) => isLinked(input, member)).length;
  return linked < acknowledgingCount(last) && linked >= ruleOfMembers(input.group, master.site, rest).rule.k;
}

/**
 * Builds the view from which sync set changes are planned. Null if nothing may be changed: the group is not active, or
 * its master does not answer as a master with the recorded run id.
 */
export function viewOf(input: ChangeInput): ServerChangeView | null {
  const { group } = input;
  const epochRecord = group.reigns.at(-1);
  const last = group.syncSets.at(-1);
  if (
    group.phase.kind !== 'active' ||
    group.master === null ||
    epochRecord === undefined ||
    last === undefined
  )
    return null;
  const master = replicaById(group, group.master);
  const { report, reachable } = stateOf(input, group.master);
  if (master === undefined || report === null || !reachable) return null;
  if (report.incarnation !== epochRecord.incarnation || report.role !== 'master') return null;
  const roomForChange = hasRoomForChange(group);
  const split = splitAway(input, master, last);
  // A member that cannot be removed now must not be cut off either: older rules may wait for it to catch up.
  const away =
    roomForChange || hasRoomForRemoval(input, master, last, split.leaving)
      ? split
      : { leaving: [], kept: awayMembers(input, master, last) };
  return { input, group, epochRecord, last, master, masterReport: report, ...away, roomForChange };
}

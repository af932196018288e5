/** A running group as the rules of its sync set's changes look at it: who is linked, who is away, who may be removed. */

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
   * When the leader itself asked for that report: it says nothing of an earlier moment. Null for what another node told,
   * because nobody knows how long that was on its way.
   */
  readonly askedMs: number | null;
  /** It answered some node within the detection time. */
  readonly reachable: boolean;
  /**
   * How long ago it was last seen to follow the master with its link up, as the committed process; 0 while it does.
   * Counted from the beginning of this leader's watching at most.
   */
  readonly awayForMs: number;
  /** Its process or its host is known to be gone, so nobody waits for it. */
  readonly isDead?: boolean;
};

/** What this leader itself has controlled in its term. A new leader starts with nothing, and does it again. */
export type ControlProgress = {
  /** The newest grant (or promotion) that the master confirmed, with what it reported after that. */
  readonly granted: {
    readonly version: number;
    readonly inbound: readonly ReplicaId[];
    readonly timeFence: TimeFence | null;
    readonly offset: bigint;
    readonly connectedSlaves: number;
    /** Monotonic moment at which the master first confirmed this version to this leader. */
    readonly versionSinceMs: number;
    /** The master was told to raise its time fence by itself, and has not confirmed that yet. */
    readonly awaitsJoiner?: boolean;
  } | null;
  /** Replicas revoked and read, with the process that was. */
  readonly fenced: ReadonlyMap<ReplicaId, Incarnation>;
  /** Inbound users that members confirmed, as the processes that answer now, for those that catch up below them. */
  readonly chained: ReadonlyMap<ReplicaId, readonly ReplicaId[]>;
  /** Servers that an action is under way on, or failed on a moment ago: no step asks for another one. */
  readonly notNow: ReadonlySet<ReplicaId>;
};

export type ChangeInput = {
  /** In phase `active`. */
  readonly group: BrokerGroup;
  readonly replicas: ReadonlyMap<ReplicaId, ReplicaState>;
  readonly progress: ControlProgress;
  readonly nowMs: number;
  /** A member that is away for longer is removed; nobody is away for longer than its version is granted. */
  readonly removeAfterMs: number;
};

export type ChangeStep =
  | { readonly kind: 'none'; readonly detail: string }
  /**
   * The policy forbids what would help; an operator should know. `reattach`: a member that follows the master but is not
   * let in, as when somebody attached it by hand without its user. Attached once more, it may get through.
   */
  | {
      readonly kind: 'hold';
      readonly code: 'shortage';
      readonly detail: string;
      readonly reattach: { readonly replica: ReplicaId; readonly incarnation: Incarnation } | null;
    }
  /**
   * On the master: inbound users become exactly `inbound`, producers' users those of `version`, and the time fence that
   * of its rule. A member is cut off in the same way before it is removed.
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
  /** Tell it to follow the master, which has its inbound user. */
  | { readonly kind: 'attach'; readonly replica: ReplicaId; readonly incarnation: Incarnation }
  /** Revoke and read a server that came back; a former master's tail is put aside first. */
  | { readonly kind: 'fence'; readonly replica: ReplicaId }
  /** Inbound users of the member `below` become exactly `inbound`, then `replica` follows it until it has caught up. */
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

/** Rules that changes leave free, so that the limit never stops a promotion. */
const RULES_LEFT_FOR_PROMOTIONS = 4;
/** Of those, a replacement may use this many: rules that wait for a dead member settle only once it is gone. */
const RULES_FOR_REPLACEMENT = 2;

export type ChangeView = {
  readonly input: ChangeInput;
  readonly group: BrokerGroup;
  readonly epochRecord: EpochRecord;
  readonly last: SyncSet;
  readonly master: Replica;
  readonly masterReport: ServerReport;
  /** Members to remove now, all at once. */
  readonly leaving: readonly SyncSetMember[];
  /** Members that are away and stay: their removal would leave the policy unmet, or too many rules are in force. */
  readonly kept: readonly SyncSetMember[];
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
 * Whether the member's process has ended for good. A report that was asked for before the process became a member may name
 * the one before it.
 */
export const isGone = ({ input, last }: ChangeView, member: SyncSetMember): boolean => {
  const { granted } = input.progress;
  const { askedMs } = stateOf(input, member.replica);
  if (askedMs === null || granted === null || granted.version !== last.version) return false;
  return restarted(input, member) && askedMs >= granted.versionSinceMs;
};

/** Follows the master as the committed process, link up, no resync under way. */
export const isLinked = (input: ChangeInput, member: SyncSetMember): boolean => {
  const state = stateOf(input, member.replica);
  return state.reachable && state.awayForMs === 0 && !restarted(input, member);
};

/** In a full resync from the master, as the committed process: on its way, and counted by nobody until it is there. */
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
 * Members that have been away for too long. One in a full resync is interrupted only if the policy can then be
 * acknowledged again by those who are linked.
 */
function awayMembers(input: ChangeInput, master: Replica, last: SyncSet): SyncSetMember[] {
  const away = last.members.filter((member) => isAway(input, last, member));
  const gone = away.filter((member) => !isResyncing(input, master, member));
  const linked = last.members.filter((member) => isLinked(input, member)).length;
  const countOf = (members: readonly SyncSetMember[]): number =>
    acknowledgingCount({ members, rule: ruleOfMembers(input.group, master.site, members).rule });
  const without = (absent: readonly SyncSetMember[]) =>
    last.members.filter((member) => !absent.includes(member));
  return linked < countOf(without(gone)) && linked >= countOf(without(away)) ? away : gone;
}

/**
 * Splits the members that are away. Under `block` a member stays if its removal would leave the policy unmet: writes would stay
 * blocked, and every proof can still use the member.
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
  return { leaving, kept };
}

/**
 * Whether another rule may come into force without stopping a later promotion at the limit. Where the newest rule asks for more
 * members than it has, nothing is acknowledged and nothing settles until members join. Then a change may use even
 * the last place.
 */
function hasRoomForChange(group: BrokerGroup): boolean {
  const stay = rulesThatStay(group);
  const isBlocked = stay.length < group.syncSets.length && stay.at(-1) !== group.syncSets.at(-1);
  const most = isBlocked ? LIMITS.rulesInForce - 1 : LIMITS.rulesInForce - RULES_LEFT_FOR_PROMOTIONS;
  const isReplacing =
    !isBlocked && group.replicas.some(({ joining, leaving }) => (joining ?? leaving) !== undefined);
  return stay.length <= most + (isReplacing ? RULES_FOR_REPLACEMENT : 0);
}

/** Null where nothing may be changed: the group does not epoch, or its master does not answer as itself. */
export function viewOf(input: ChangeInput): ChangeView | null {
  const { group } = input;
  const epochRecord = group.reigns.at(-1);
  const last = group.syncSets.at(-1);
  if (group.phase.kind !== 'active' || group.master === null || epochRecord === undefined || last === undefined)
    return null;
  const master = replicaById(group, group.master);
  const { report, reachable } = stateOf(input, group.master);
  if (master === undefined || report === null || !reachable) return null;
  if (report.incarnation !== epochRecord.incarnation || report.role !== 'master') return null;
  const roomForChange = hasRoomForChange(group);
  // A member that cannot be removed now must not be cut off either: older rules may wait for it to catch up.
  const away = roomForChange
    ? splitAway(input, master, last)
    : { leaving: [], kept: awayMembers(input, master, last) };
  return { input, group, epochRecord, last, master, masterReport: report, ...away, roomForChange };
}

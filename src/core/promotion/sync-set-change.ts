/**
 * Plans the next change of a running group's sync set, one step at a time. Every step is derived from the committed
 * state, the evidence, and the actions that servers have confirmed to this leader. So a new leader can continue where
 * the last one stopped.
 *
 * Two orderings keep acknowledged writes safe:
 * - A member's replication user is deleted on the master before its removal is committed. Otherwise it could keep
 *   counting towards k without being a member. So no member is removed while the master is down.
 * - A new k is committed before any producer uses it. Both rules stay in force while producers of the older version may
 *   still get acknowledgements.
 */

import type { ServerReport } from '../detection/evidence.ts';
import { isReceiving, silentLinkForMs } from '../detection/suspicion.ts';
import type { ReplicaId } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { BrokerGroup, SyncRule, SyncSet, SyncSetMember } from '../state/state.ts';
import {
  type ChangeInput,
  type ChangeStep,
  isGone,
  isLinked,
  replicaById,
  restarted,
  type ServerChangeView,
  stateOf,
  viewOf,
} from './change-view.ts';
import { isSetAside, whyNeeded } from './draining.ts';
import { ruleOfMembers, sameTimeFence, timeFenceOf } from './write-rule.ts';

/**
 * A slave within this lag may join the sync set. Joining takes several steps, and the slave receives the
 * remaining bytes meanwhile.
 */
export const CATCH_UP_LAG_BYTES = 1024n * 1024n;

type Outsider = { readonly id: ReplicaId; readonly report: ServerReport };

const addressOf = (view: ServerChangeView, id: ReplicaId): string | null =>
  replicaById(view.group, id)?.endpoints.replication ?? null;

/**
 * Whether no write waits for slaves, either under the current rule or under the one that the policy requires. Before
 * slaves begin to acknowledge, every replica that is not a member must be detached from the master.
 */
function nobodyWaits({ group, last, master }: ServerChangeView): boolean {
  if (acknowledgingCount(last) > 0) return false;
  const { rule } = ruleOfMembers(group, master.site, last.members);
  return acknowledgingCount({ members: last.members, rule }) === 0;
}

/**
 * The reachable replicas that are not in the sync set. That includes a restarted replica whose old process is still
 * listed as a member, because the write policy forbids removing it.
 */
function outsiders(view: ServerChangeView): Outsider[] {
  const { group, input, last, leaving } = view;
  const found: Outsider[] = [];
  for (const replica of group.replicas) {
    if (group.retained?.replicas.includes(replica.id) === true) continue;
    const { report, reachable } = stateOf(input, replica.id);
    if (replica.id === group.master || !reachable || report === null || report.loading) continue;
    const member = last.members.find((one) => one.replica === replica.id);
    const isLeaving = leaving.some((one) => one.replica === replica.id);
    if (isLeaving || member?.incarnation === report.incarnation) continue;
    found.push({ id: replica.id, report });
  }
  return found;
}

/** The members from which a returning replica may catch up, those at its own site first. */
function upstreams(view: ServerChangeView, outsider: Outsider): ReplicaId[] {
  const site = replicaById(view.group, outsider.id)?.site;
  return view.last.members
    .filter((member) => isLinked(view.input, member))
    .map((member) => member.replica)
    .sort((one, other) => {
      const apart = (id: ReplicaId): number => Number(replicaById(view.group, id)?.site !== site);
      return apart(one) - apart(other) || (one < other ? -1 : 1);
    });
}

const followsAddress = (report: ServerReport, address: string | null): boolean =>
  address !== null && report.follows?.address === address;

/**
 * Whether a returning server needs no further fencing. One that replicates from the master or a member needs none,
 * because that link can only come up with a user that pollux has created.
 */
function isFenced(view: ServerChangeView, { id, report }: Outsider): boolean {
  if (report.role === 'master') return false;
  if (view.input.progress.fenced.get(id) === report.incarnation) return true;
  // A server that is drained or being removed is fenced explicitly, because fencing also disconnects its clients and
  // readers.
  if (isSetAside(view.group, { replica: id, incarnation: report.incarnation })) return false;
  const known = [view.master.id, ...view.last.members.map((member) => member.replica)];
  return (
    report.follows?.linkUp === true &&
    silentLinkForMs(report) === 0 &&
    known.some((upstream) => followsAddress(report, addressOf(view, upstream)))
  );
}

function hasCaughtUp(view: ServerChangeView, report: ServerReport): boolean {
  if (!isReceiving(report)) return false;
  return (
    report.lineage === view.epochRecord.lineage &&
    view.masterReport.offset - report.offset <= CATCH_UP_LAG_BYTES
  );
}

function commitWith(view: ServerChangeView, joining: readonly Outsider[]): ChangeStep {
  const { group, last, master } = view;
  const incarnations = joining.map(({ id, report }) => ({ replica: id, incarnation: report.incarnation }));
  const members: SyncSetMember[] = [
    ...last.members.filter((member) => !joining.some((outsider) => outsider.id === member.replica)),
    ...incarnations,
  ].map(({ replica, incarnation }) => ({ replica, incarnation, caughtUp: false }));
  const { rule, degraded } = ruleOfMembers(group, master.site, members);
  const detail = incarnations
    .map(({ replica, incarnation }) => `${replica} joins as ${incarnation}`)
    .join(', ');
  return {
    kind: 'commit',
    change: 'add',
    expectedVersion: last.version,
    members,
    rule,
    degraded,
    incarnations,
    detail,
  };
}

const isBlocked = ({ last, kept }: ServerChangeView): boolean =>
  kept.length > 0 || acknowledgingCount(last) > last.members.length;

/**
 * Whether a server stays out of the sync set because it is drained, is being removed, or may keep the master waiting. It
 * joins only while writes are blocked without it.
 */
function staysOut(view: ServerChangeView, { id, report }: Outsider): boolean {
  if (isBlocked(view)) return false;
  if (stateOf(view.input, id).mayLag === true) return true;
  return isSetAside(view.group, { replica: id, incarnation: report.incarnation });
}

/**
 * The replicas that join the sync set together with `outsider`. If no write waits for slaves yet, all caught-up ones
 * do, because the master will next disconnect all non-members.
 */
function joiningWith(view: ServerChangeView, outsider: Outsider): Outsider[] {
  if (!nobodyWaits(view)) return [outsider];
  return outsiders(view).filter(
    (one) => isFenced(view, one) && hasCaughtUp(view, one.report) && !staysOut(view, one),
  );
}

/** The replicas that catch up from this member, including `joining`. They must all keep their replication users there. */
function chainedBelow(view: ServerChangeView, upstream: ReplicaId, joining: ReplicaId): ReplicaId[] {
  const address = addressOf(view, upstream);
  const others = outsiders(view)
    .filter((other) => other.id !== joining && isFenced(view, other) && followsAddress(other.report, address))
    .map((other) => other.id);
  return [...others, joining].sort();
}

const isWaiting = ({ follows }: ServerReport): boolean => follows?.linkUp === false && !follows.syncing;

/**
 * Whether the replica's link to the master has been down for long, for example because it was attached by hand without
 * its user. Attaching it again repairs that.
 */
const isWaitingLong = (view: ServerChangeView, { id, report }: Outsider): boolean =>
  isWaiting(report) && stateOf(view.input, id).awayForMs >= view.input.removeAfterMs;

/**
 * Whether the upstream member does not admit this replica. Each grant replaces the list of admitted slaves, so a grant
 * for another replica may have dropped this one before it was seen to follow.
 */
function isShutOut(view: ServerChangeView, upstream: ReplicaId, { id, report }: Outsider): boolean {
  return isWaiting(report) && view.input.progress.chained.get(upstream)?.includes(id) !== true;
}

function stepFor(view: ServerChangeView, outsider: Outsider): ChangeStep | null {
  const { id, report } = outsider;
  const { incarnation } = report;
  const { notNow } = view.input.progress;
  if (notNow.has(id)) return null;
  if (!isFenced(view, outsider)) return { kind: 'fence', replica: id };
  // A leaving server stays detached. A drained one keeps replicating, so that it needs no full resync when it resumes.
  if (staysOut(view, outsider) && replicaById(view.group, id)?.leaving === true) return null;
  const mayJoin = view.roomForChange && !staysOut(view, outsider);
  if (nobodyWaits(view)) {
    if (!followsAddress(report, view.master.endpoints.replication) || isWaitingLong(view, outsider))
      return { kind: 'attach', replica: id, incarnation };
  } else {
    const candidates = upstreams(view, outsider);
    const [first] = candidates;
    if (first === undefined) return mayJoin ? commitWith(view, [outsider]) : null;
    const current = candidates.find((upstream) => followsAddress(report, addressOf(view, upstream)));
    const below = current ?? first;
    if (current === undefined || isShutOut(view, current, outsider)) {
      if (notNow.has(below)) return null;
      return { kind: 'chain', replica: id, incarnation, below, inbound: chainedBelow(view, below, id) };
    }
  }
  if (!hasCaughtUp(view, report) || !mayJoin) return null;
  return commitWith(view, joiningWith(view, outsider));
}

/**
 * The non-members that may replicate from the master directly. That is allowed only while no write waits for slaves,
 * because WAIT would count them.
 */
function attachedOutsiders(view: ServerChangeView): ReplicaId[] {
  if (!nobodyWaits(view)) return [];
  return outsiders(view)
    .filter((outsider) => isFenced(view, outsider))
    .map((outsider) => outsider.id);
}

/**
 * The next step for the first returning replica that needs one; null if all are just catching up, or none is returning.
 */
function returningStep(view: ServerChangeView): ChangeStep | null {
  for (const outsider of outsiders(view)) {
    const step = stepFor(view, outsider);
    if (step !== null) return step;
  }
  return null;
}

type IsGone = (member: SyncSetMember) => boolean;

const nobodyIsGone: IsGone = () => false;

/**
 * Whether enough members of this sync set have caught up to make the rules of all older sync sets unnecessary. Then the
 * older rules may be dropped, and a promotion has to satisfy the last one only. `isGone`: the member's process has
 * ended for good.
 *
 * A member is caught up once its process holds everything that was acknowledged under the older rules. Let s of the
 * last set's n members be caught up, with s >= k >= 1. A promotion under the last rule alone reads at least n - k + 1
 * of the members, and at most n - s <= n - k of them are not caught up. So one that is caught up is among those read.
 * The chosen candidate holds at least as much as that one, hence every write that the older rules acknowledged.
 *
 * A member whose process is gone is never read again, so only those that are left count: at most n - k of them may not
 * be caught up. Without this, a set whose member rebooted could never settle. Once the limit of rules in force is
 * reached, it could not be changed either.
 *
 * With k = 0 (async) any single member may be chosen, so all must be caught up. With k > n nothing is acknowledged
 * under the last rule, and reading nobody satisfies it. The older rules then stay, and so the members that they name
 * stay electable: these hold every acknowledged write.
 */
export function standsAlone(set: Pick<SyncSet, 'members' | 'rule'>, isGone: IsGone = nobodyIsGone): boolean {
  const behind = set.members.filter((member) => !member.caughtUp && !isGone(member)).length;
  const k = acknowledgingCount(set);
  if (k > set.members.length) return false;
  return k === 0 ? behind === 0 : behind <= set.members.length - k;
}

/**
 * The version of the oldest sync set that must stay in force, or null if none may be dropped. `producersSwitched`: no
 * producer can still be acknowledged under an older version, because that version's users are gone from the master (or
 * its master is fenced).
 */
export function settledFrom(
  group: Pick<BrokerGroup, 'syncSets'>,
  producersSwitched: boolean,
  isGone: IsGone = nobodyIsGone,
): number | null {
  const last = group.syncSets.at(-1);
  if (last === undefined || group.syncSets.length < 2 || !producersSwitched) return null;
  return standsAlone(last, isGone) ? last.version : null;
}

const sameIds = (one: readonly ReplicaId[], other: readonly ReplicaId[]): boolean =>
  one.length === other.length && one.every((id) => other.includes(id));

const sameRule = (one: SyncRule, other: SyncRule): boolean =>
  one.kind === 'anyOf' && other.kind === 'anyOf' ? one.k === other.k : one.kind === other.kind;

const staying = (view: ServerChangeView): SyncSetMember[] =>
  view.last.members.filter((member) => !view.leaving.some((other) => other.replica === member.replica));

/**
 * Brings the master's replication users, producers and `min-replicas-to-write` up to date. This disconnects leaving
 * members before their removal.
 */
function grantStep(view: ServerChangeView): ChangeStep | null {
  const { granted } = view.input.progress;
  const inbound = [...staying(view).map((member) => member.replica), ...attachedOutsiders(view)].filter(
    (id, index, all) => all.indexOf(id) === index,
  );
  const timeFence = timeFenceOf(view.group, view.last);
  const current =
    granted !== null &&
    granted.version === view.last.version &&
    sameIds(granted.inbound, inbound) &&
    sameTimeFence(granted.timeFence, timeFence);
  // If more slaves are connected than admitted, a leaving one still has its link. Repeat the step until it is gone.
  if (current && (view.leaving.length === 0 || granted.connectedSlaves <= inbound.length)) return null;
  const leaving = view.leaving.map((member) => member.replica);
  const detail = leaving.length === 0 ? `version ${view.last.version}` : `cut off ${leaving.join(', ')}`;
  const step = { kind: 'grant', version: view.last.version, inbound, timeFence, detail } as const;
  return raisesFenceForJoiner(view, step) ? { ...step, awaitsJoiner: true } : step;
}

/**
 * Whether this step raises `min-replicas-to-write` for a joining slave. The slave can attach only after the step, and
 * until then the higher value would refuse every write. So the master raises it only after a `WAIT` of at most 300 ms.
 */
function raisesFenceForJoiner(
  { input }: ServerChangeView,
  { inbound, timeFence }: Extract<ChangeStep, { kind: 'grant' }>,
): boolean {
  const { granted } = input.progress;
  if (granted === null || granted.timeFence === null || timeFence === null) return false;
  return (
    timeFence.minimumSlaves > granted.timeFence.minimumSlaves &&
    inbound.some((id) => !granted.inbound.includes(id))
  );
}

/**
 * Once the joining slave was told to attach, repeats the `grant` step, so that the master also confirms the raised
 * `min-replicas-to-write`.
 */
function confirmFenceStep({ input }: ServerChangeView): ChangeStep | null {
  const { granted } = input.progress;
  if (granted?.awaitsJoiner !== true) return null;
  const { version, inbound, timeFence } = granted;
  return { kind: 'grant', version, inbound, timeFence, detail: `time fence of version ${version}` };
}

/**
 * The offset that a member must reach to be caught up: older sync sets may have acknowledged writes up to it. Null
 * while producers may still use one of those sets.
 */
function markOf(view: ServerChangeView): bigint | null {
  const older = view.group.syncSets.slice(0, -1);
  if (older.every((set) => set.epoch < view.last.epoch)) return view.epochRecord.cut;
  const { granted } = view.input.progress;
  return granted !== null && granted.version === view.last.version ? granted.offset : null;
}

/**
 * Marks members that have caught up. That is done even if no older sync set is waiting to be dropped, because clients
 * that read from slaves use `caughtUp`.
 */
function markStep(view: ServerChangeView): ChangeStep | null {
  const mark = markOf(view);
  if (mark === null) return null;
  const replicas = view.last.members
    .filter((member) => {
      const { report } = stateOf(view.input, member.replica);
      if (member.caughtUp || report === null || !isLinked(view.input, member)) return false;
      return report.lineage === view.epochRecord.lineage && report.offset >= mark;
    })
    .map((member) => member.replica);
  return replicas.length === 0 ? null : { kind: 'markCaughtUp', version: view.last.version, replicas };
}

function settleStep(view: ServerChangeView): ChangeStep | null {
  const switched = view.input.progress.granted?.version === view.last.version;
  const keepFrom = settledFrom(view.group, switched, (member) => isGone(view, member));
  return keepFrom === null ? null : { kind: 'settle', keepFrom };
}

function attachStep(view: ServerChangeView): ChangeStep | null {
  for (const member of staying(view)) {
    const { report, reachable } = stateOf(view.input, member.replica);
    if (!reachable || report === null || report.loading || restarted(view.input, member)) continue;
    if (view.input.progress.notNow.has(member.replica)) continue;
    if (report.follows?.address === view.master.endpoints.replication) continue;
    return { kind: 'attach', replica: member.replica, incarnation: member.incarnation };
  }
  return null;
}

/**
 * Whether the member, with its recorded run id, is set to follow the master, but has its link down and no resync
 * running.
 */
function followsWithoutEffect(view: ServerChangeView, member: SyncSetMember): boolean {
  const { report, reachable } = stateOf(view.input, member.replica);
  const follows = report?.follows ?? null;
  if (!reachable || follows === null || follows.linkUp || follows.syncing) return false;
  if (restarted(view.input, member) || view.input.progress.notNow.has(member.replica)) return false;
  return follows.address === view.master.endpoints.replication;
}

function commitOf(
  view: ServerChangeView,
  change: 'remove' | 'rule',
  members: readonly SyncSetMember[],
  detail: string,
): ChangeStep {
  const { rule, degraded } = ruleOfMembers(view.group, view.master.site, members);
  return {
    kind: 'commit',
    change,
    expectedVersion: view.last.version,
    members: members.map((member) => ({ ...member, caughtUp: false })),
    rule,
    degraded,
    incarnations: [],
    detail,
  };
}

function removeStep(view: ServerChangeView): ChangeStep | null {
  if (view.leaving.length === 0) return null;
  const ids = view.leaving.map((member) => member.replica).join(', ');
  const areLagging = view.leaving.every(({ replica }) => stateOf(view.input, replica).isLagging === true);
  const fault = areLagging ? 'kept the master waiting' : 'away from the master';
  const why = view.last.leaving === undefined ? fault : 'taken out of service';
  return commitOf(view, 'remove', staying(view), `${ids} removed: ${why}`);
}

/**
 * Marks members that are drained or being removed as leaving. They may leave if the remaining ones can acknowledge
 * writes at once, and only while no older sync set is in force.
 */
function markLeavingStep({ group, input, last, master }: ServerChangeView): ChangeStep | null {
  if (group.syncSets.length > 1) return null;
  let rest = last.members;
  for (const member of last.members) {
    const replica = replicaById(group, member.replica);
    if (replica === undefined || !isSetAside(group, member)) continue;
    const without = rest.filter((other) => other !== member);
    const linked = without.filter((other) => isLinked(input, other));
    if (
      whyNeeded(group, replica, without) === null &&
      linked.length >= ruleOfMembers(group, master.site, without).rule.k
    )
      rest = without;
  }
  if (rest === last.members) return null;
  const replicas = last.members.filter((member) => !rest.includes(member)).map(({ replica }) => replica);
  return {
    kind: 'markLeaving',
    version: last.version,
    leaving: { replicas, k: ruleOfMembers(group, master.site, rest).rule.k },
  };
}

function ruleStep(view: ServerChangeView): ChangeStep | null {
  const { group, last, master } = view;
  const wanted = ruleOfMembers(group, master.site, last.members);
  if (!view.roomForChange || (sameRule(wanted.rule, last.rule) && wanted.degraded === last.degraded))
    return null;
  return commitOf(view, 'rule', last.members, `policy ${group.policy}, on shortage ${group.onShortage}`);
}

/** The next step for a running group. Call it again after each step, until it returns `none`. */
export function planChange(input: ChangeInput): ChangeStep {
  const view = viewOf(input);
  if (view === null)
    return { kind: 'none', detail: 'no epoch, or its master does not answer: nothing is changed' };
  const step =
    grantStep(view) ??
    // Attach first: writers are waiting for the members' links, and each of the next two steps needs a commit.
    attachStep(view) ??
    markStep(view) ??
    settleStep(view) ??
    confirmFenceStep(view) ??
    removeStep(view) ??
    ruleStep(view) ??
    markLeavingStep(view) ??
    returningStep(view);
  if (step !== null) return step;
  if (view.kept.length > 0) {
    const ids = view.kept.map((member) => member.replica).join(', ');
    const detail = view.roomForChange
      ? `the policy ${view.group.policy} cannot be met without ${ids}`
      : `${ids} cannot leave the sync set while too many earlier changes wait for slaves to catch up`;
    return {
      kind: 'hold',
      code: 'shortage',
      detail,
      reattach: view.kept.find((member) => followsWithoutEffect(view, member)) ?? null,
    };
  }
  return { kind: 'none', detail: 'all is as it should be' };
}

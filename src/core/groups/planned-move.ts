/**
 * A planned move of one group's mastership without loss: wait until the chosen slave is close, hold writes back on the
 * master, wait until the slave has all of it, then go through the same phases as any failover. Until FENCING is committed
 * it can be aborted without a trace: writes go on. Writes are held for no longer than LIMITS.writesHeldMs.
 */

import type { Context } from '../context/context.ts';
import type { GroupRun, PlannedMove } from '../context/group-run.ts';
import type { PolicyOutlook } from '../context/requests.ts';
import type { SteerDone } from '../context/steering-dispatcher.ts';
import type { ServerReport } from '../detection/evidence.ts';
import { must } from '../primitives/assert.ts';
import { commandFor } from '../primitives/command-line.ts';
import type { ReplicaId, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type RefusalCode, type Result, refused } from '../primitives/refusal.ts';
import type { Eligibility } from '../promotion/choice.ts';
import { ruleFor } from '../promotion/write-rule.ts';
import { refuseWatchOnly } from '../state/groups/group-changes.ts';
import { activeSyncSet, findReplica, masterOf } from '../state/queries.ts';
import type { BrokerGroup, MetadataState, Replica } from '../state/state.ts';
import { eligibilityNow } from './alignment/succession.ts';
import { fence, reigningIncarnation } from './detection/suspicion.ts';
import { LOOK_TIMEOUT_MS, lookNow } from './promoting.ts';

/** The slave must have come close by then. */
const COME_CLOSE_MS = 2_500;
/** Between two fresh probes of a slave that catches up; the first one is asked at once. */
const PROBE_EVERY_MS = 5;

/** Whether, and to whom, a group could be moved now without loss. */
export function planMove(
  context: Context,
  group: BrokerGroup,
  wish: { readonly to: ReplicaId | null; readonly into: SiteName | null },
  now: Instant,
  { idcStates }: Pick<MetadataState, 'idcStates'> = context.state(),
): Result<MoveTarget> {
  if (group.watchOnly) return refuseWatchOnly(group);
  return moveTarget({
    group,
    ...wish,
    eligibility: eligibilityNow(context, group, now),
    avoided: new Set(idcStates.keys()),
    reportOf: (replica) => {
      const answered = context.evidenceStore.of({ group: group.key, replica })?.answered ?? null;
      return answered !== null && now.monotonicMs - answered.atMs < group.detectionMs
        ? answered.report
        : null;
    },
  });
}

export const openMove = (order: Pick<PlannedMove, 'to' | 'by' | 'asker'>, now: Instant): PlannedMove => ({
  ...order,
  startedMs: now.monotonicMs,
  held: null,
  probedMs: null,
});

/** Aborts an open move once its time is over, whatever else keeps the group busy. */
export function expireMove(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const { move } = run;
  if (move === null) return;
  const lag = lagOf(context, group, move);
  const behind = lag === null ? 'does not answer' : `is ${lag} bytes behind`;
  if (move.held === null) {
    if (now.monotonicMs - move.startedMs > COME_CLOSE_MS) {
      const why = `${move.to} ${behind} after ${COME_CLOSE_MS} ms`;
      abortMove(context, group, run, { code: 'notCaughtUp', why }, now);
    }
  } else if (now.monotonicMs - move.held.atMs > LIMITS.catchUpMs) {
    const why = `${move.to} did not catch up within ${LIMITS.catchUpMs} ms and ${behind}`;
    abortMove(context, group, run, { code: 'notCaughtUp', why }, now);
  }
}

/** Carries an open move on by one step. True while it is under way. */
export function driveMove(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  const { move } = run;
  if (move === null) return false;
  const master = must(masterOf(group), 'an active group has a master');
  const target = must(findReplica(group, move.to), 'who takes over is a replica of its group');
  if (move.held === null) {
    const lag = lagOf(context, group, move);
    if (lag !== null && lag <= CLOSE_BYTES)
      context.steer(group, run, master.id, { kind: 'pauseWrites', forMs: LIMITS.writesHeldMs }, now);
    return true;
  }
  if (!hasCaughtUp(context, group, master, move, move.held.offset)) {
    askTarget(context, group, target, move, now);
    return true;
  }
  const order = {
    reason: 'switchover',
    preferred: move.to,
    unsafe: false,
    by: move.by,
    evidence: [],
  } as const;
  const recordId = fence(context, group, run, order, now);
  if (move.asker !== null) context.moveAskers.set(recordId, move.asker);
  run.move = null;
  return true;
}

const reportOf = (context: Context, group: BrokerGroup, replica: ReplicaId) =>
  context.evidenceStore.of({ group: group.key, replica })?.answered?.report ?? null;

/** By what was seen last; while writes are held, by the master's final place. Null where one was never seen. */
function lagOf(context: Context, group: BrokerGroup, move: PlannedMove): bigint | null {
  const place =
    move.held?.offset ?? reportOf(context, group, must(group.master, 'an active group has a master'))?.offset;
  const report = reportOf(context, group, move.to);
  if (place === undefined || report === null) return null;
  return place > report.offset ? place - report.offset : 0n;
}

/** The offset that the master had after the pause is final; whoever was seen there on its stream has everything. */
function hasCaughtUp(
  context: Context,
  group: BrokerGroup,
  master: Replica,
  move: PlannedMove,
  offset: bigint,
): boolean {
  const report = reportOf(context, group, move.to);
  return (
    report !== null &&
    report.offset >= offset &&
    report.follows?.linkUp === true &&
    report.follows.address === master.endpoints.replication
  );
}

function askTarget(
  context: Context,
  group: BrokerGroup,
  target: Replica,
  move: PlannedMove,
  now: Instant,
): void {
  const ref = { group: group.key, replica: target.id };
  if (move.probedMs !== null) {
    const seenMs = context.evidenceStore.of(ref)?.newest.atMs ?? Number.NEGATIVE_INFINITY;
    const sinceMs = now.monotonicMs - move.probedMs;
    if (seenMs < move.probedMs ? sinceMs < LOOK_TIMEOUT_MS : sinceMs < PROBE_EVERY_MS) return;
  }
  move.probedMs = now.monotonicMs;
  lookNow(context, group, target.id);
}

export function moveSteered(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  done: SteerDone,
  now: Instant,
): void {
  if (done.action.kind !== 'pauseWrites' || run.move === null) return;
  const { outcome } = done;
  if (outcome.kind === 'failed') {
    const code = outcome.reason === 'unreachable' ? 'brokerUnreachable' : 'brokerRefused';
    const why = `the master did not hold writes back: ${outcome.detail}`;
    abortMove(context, group, run, { code, why }, now);
  } else if (outcome.kind !== 'done' || outcome.report === null) return;
  else if (outcome.report.incarnation !== reigningIncarnation(group)) {
    const why = 'the master runs as another process';
    abortMove(context, group, run, { code: 'brokerRefused', why }, now);
  } else run.move.held = { atMs: now.monotonicMs, offset: outcome.report.offset };
}

/** Lets writes go on; whoever asked for the move is told. */
export function abortMove(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { code, why }: { readonly code: RefusalCode; readonly why: string },
  now: Instant,
): void {
  const { move } = run;
  if (move === null) return;
  run.move = null;
  run.abortedMove = why;
  context.log('warn', 'switchover.abandoned', { group: group.key, to: move.to, why });
  const master = must(group.master, 'an active group has a master');
  context.steer(group, run, master, { kind: 'resumeWrites' }, now);
  if (move.asker === null) return;
  context.emit({
    kind: 'reply',
    asker: move.asker,
    reply: refused(code, `The move was aborted and writes go on: ${why}. Nothing was changed.`),
  });
}

/*
 * Whether, and to whom, a group's mastership could be moved now without loss, and why to that one. Plans that are shown
 * and moves that are made ask here alike, so that a preview cannot promise what the run would not do.
 */

/** What a group's write policy could promise under another master, by the arithmetic that would make the rule. */
export function policyOutlook(
  group: BrokerGroup,
  master: Replica,
  members: readonly Replica[],
): PolicyOutlook {
  const { policy, onShortage } = group;
  const { rule, short } = ruleFor({
    policy,
    onShortage,
    masterSite: master.site,
    declaredSlaves: group.replicas.length - 1,
    members: members.map(({ id, site }) => ({ replica: id, site })),
  });
  const waitCount = rule.k;
  const names = members.map(({ id }) => id).join(', ') || 'nobody';
  if (!short)
    return { state: 'met', waitCount, detail: `${policy} is met: ${waitCount} of ${names} acknowledge` };
  if (onShortage === 'block') {
    const detail = `${policy} cannot be met with ${names}: nothing is acknowledged until members return`;
    return { state: 'blocked', waitCount: null, detail };
  }
  const detail = `${policy} cannot be met: acknowledged by the master and ${names} until members return`;
  return { state: 'degraded', waitCount, detail };
}

export type MoveQuestion = {
  readonly group: BrokerGroup;
  /** Wanted by name; null: the best. */
  readonly to: ReplicaId | null;
  /** A master is to stand here; null: anywhere. */
  readonly into: SiteName | null;
  /** IDCs that a master is not to be moved into unless it is wanted by name. */
  readonly avoided: ReadonlySet<SiteName>;
  readonly eligibility?: ReadonlyMap<ReplicaId, Eligibility>;
  /** What each server said a moment ago; null where it does not answer. */
  readonly reportOf: (replica: ReplicaId) => ServerReport | null;
};

export type MoveTarget = {
  readonly from: Replica;
  readonly to: Replica;
  readonly lagBytes: bigint;
  /** Why this one, in one sentence. */
  readonly why: string;
  /** With the old master as a slave. */
  readonly after: PolicyOutlook;
  /** With every server of the old master's IDC switched off; null where it stays in that IDC. */
  readonly withoutOldIdc: PolicyOutlook | null;
};

/**
 * So close a slave has to come before writes are held for it. Nearer than this, who is ahead changes with every probe, and
 * catching up costs nothing that anybody could notice.
 */
export const CLOSE_BYTES = 16n * 1024n * 1024n;

const far = ({ lagBytes }: Candidate): bigint => (lagBytes > CLOSE_BYTES ? lagBytes : 0n);

type Candidate = Omit<MoveTarget, 'from' | 'why'>;

const PREFERENCES = [
  ['drift', 'it differs less from the master than'],
  ['release', 'it runs an older version than'],
  ['priority', 'its replica-priority is lower than that of'],
] as const;

/** The first thing in the servers' own settings that tells them apart. A negative `order` prefers `one`. */
function preference({ eligibility }: MoveQuestion, one: Candidate, other: Candidate) {
  const [mine, theirs] = [eligibility?.get(one.to.id), eligibility?.get(other.to.id)];
  return PREFERENCES.map(([name, why]) => ({
    order: (mine?.[name] ?? 0) - (theirs?.[name] ?? 0),
    why: `${why} ${other.to.id}`,
  })).find(({ order }) => order !== 0);
}

/** What the policy can promise is the same under all of them: it hangs on which IDCs are left, not on who reigns. */
const better = (one: Candidate, other: Candidate): number =>
  one.to.priority - other.to.priority ||
  (far(one) === far(other) ? 0 : far(one) < far(other) ? -1 : 1) ||
  (one.to.id < other.to.id ? -1 : 1);

function reasonFor(best: Candidate, next: Candidate | undefined): string {
  const name = best.to.id;
  if (next === undefined) return `${name} is the only one that can take over`;
  const other = next.to.id;
  if (best.to.priority !== next.to.priority)
    return `priority ${best.to.priority} goes before ${next.to.priority} of ${other}`;
  if (far(best) !== far(next)) return `${best.lagBytes} bytes behind, ${other} ${next.lagBytes} bytes`;
  return `as good as ${other}, first by name`;
}

/** Members of the sync set in force, as the committed processes, that follow the master now. */
function followersOf({ group, reportOf }: MoveQuestion, from: Replica): Replica[] {
  const members = activeSyncSet(group)?.members ?? [];
  return group.replicas.filter(({ id }) => {
    const report = reportOf(id);
    const member = members.find(({ replica }) => replica === id);
    return (
      report !== null &&
      member?.incarnation === report.incarnation &&
      report.follows?.linkUp === true &&
      !report.follows.syncing &&
      report.follows.address === from.endpoints.replication
    );
  });
}

function refuseWanted({ group, to }: MoveQuestion, from: Replica): Result<null> {
  if (to === null) return accepted(null);
  if (findReplica(group, to) === null) {
    return refused('unknownReplica', `${group.key} has no replica ${to}.`, {
      field: 'to',
      expected: group.replicas.map(({ id }) => id).join(', '),
    });
  }
  if (to !== from.id) return accepted(null);
  return refused('duplicateName', `${to} is the master of ${group.key} already.`, { field: 'to' });
}

export function moveTarget(question: MoveQuestion): Result<MoveTarget> {
  const { group, to, into, avoided, reportOf } = question;
  if (group.phase.kind !== 'active') {
    return refused(
      'busy',
      `${group.key} is ${group.phase.kind}; wait until that is over (${commandFor(group, 'history list --group')}).`,
    );
  }
  const from = must(masterOf(group), 'an active group has a master');
  const wanted = refuseWanted(question, from);
  if (!wanted.ok) return wanted;
  const place = reportOf(from.id)?.offset;
  if (place === undefined) return refused('brokerUnreachable', `Master ${from.id} does not answer.`);
  const followers = followersOf(question, from);
  const isFit = ({ id, site }: Replica): boolean =>
    to === null ? (into === null || site === into) && !avoided.has(site) : id === to;
  const barOn = ({ id }: Replica) => question.eligibility?.get(id)?.bar ?? null;
  const candidates = followers
    .filter((replica) => isFit(replica) && barOn(replica) === null)
    .map((replica): Candidate => {
      const lag = place - (reportOf(replica.id)?.offset ?? 0n);
      const others = [from, ...followers].filter(({ id }) => id !== replica.id);
      return {
        to: replica,
        lagBytes: lag > 0n ? lag : 0n,
        after: policyOutlook(group, replica, others),
        withoutOldIdc:
          replica.site === from.site
            ? null
            : policyOutlook(
                group,
                replica,
                others.filter(({ site }) => site !== from.site),
              ),
      };
    })
    .sort((one, other) => preference(question, one, other)?.order ?? better(one, other));
  const [best, next] = candidates;
  const barred = best === undefined ? followers.find(isFit) : undefined;
  if (barred !== undefined)
    return refused(
      'unprovable',
      `${barred.id} is not promoted, because ${barOn(barred)?.why}. Change that first; nothing was done.`,
    );
  if (best === undefined) return refused('unprovable', nobodyFits(question, isFit));
  const why =
    to === null
      ? ((next && preference(question, best, next)?.why) ?? reasonFor(best, next))
      : `${best.to.id} was asked for`;
  return accepted({ from, ...best, why });
}

function nobodyFits({ group, to, into }: MoveQuestion, isFit: (replica: Replica) => boolean): string {
  if (to !== null)
    return `${to} of ${group.key} is not a member of the sync set that follows its master now; nothing was done.`;
  const where = into === null ? 'an active IDC' : into;
  const placed = group.replicas.filter(({ id, ...rest }) => id !== group.master && isFit({ id, ...rest }));
  return placed.length === 0
    ? `${group.key} has no slave in ${where}; nothing was done.`
    : `No slave of ${group.key} in ${where} (${placed.map(({ id }) => id).join(', ')}) is a member of the sync set that follows its master now; nothing was done.`;
}

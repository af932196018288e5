/**
 * Evacuations and returns (`drill` in commands): many planned moves, a few at a time. The state has one row for each
 * group of a drill, with the progress of its move. The row is committed before the group is touched, and the outcome of
 * the move is read from the group's committed phase, so any new leader can continue. A failed move is retried with a
 * backoff, up to `LIMITS.drillAttempts` times, and delays no other group. If client programs get errors after a move,
 * the drill pauses and begins no further groups.
 */

import { isOutage } from '../alerts/outages.ts';
import { aboutGroup } from '../alerts/subject.ts';
import { outageOf } from '../failover/redis/detection/outage.ts';
import { progressText } from '../failover/redis/move-readiness.ts';
import {
  abortedMoveOf,
  abortMove,
  type MoveTarget,
  openMove,
  planMove,
} from '../failover/redis/planned-move.ts';
import { beginErrorWatch, errorsSinceMove, isOnTrial } from '../failover/redis/program-errors.ts';
import type { Context } from '../leader/context.ts';
import type { Requester } from '../leader/effects.ts';
import type { PlannedElections } from '../leader/planned-elections.ts';
import type { ClientRequest, DrillPlanRow, DrillPreview } from '../leader/requests.ts';
import { must } from '../primitives/assert.ts';
import { commandLine } from '../primitives/command-line.ts';
import type { GroupKey, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result } from '../primitives/refusal.ts';
import type { Command } from '../state/command.ts';
import { findGroup, findReplica, masterOf } from '../state/queries.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import { AUTOMATIC_BY, runningRotation, whyHeld } from '../state/rotations/report-queries.ts';
import { formerMasterOf, movableSet, runningDrill } from '../state/site-moves/drill-queries.ts';
import { type Drill, type DrillMove, movableKey } from '../state/site-moves/drill-state.ts';
import { checkDrillBegin, groupsOfDrill, setsOfDrill } from '../state/site-moves/drills.ts';
import type { BrokerGroup } from '../state/state.ts';
import { DrillRows, requesterOf } from './drill-rows.ts';
import type { ProbedGaps } from './probed-gaps.ts';
import { isLinkedTo, isSyncing, type ReturnWatch } from './return-watch.ts';
import { SetMoves } from './set-moves.ts';

/** The input of `nextToBegin`, which chooses the next groups in the plan's order and within the drill's limits. */
type DrillView = {
  readonly drill: Drill;
  readonly moves: Iterable<DrillMove>;
  /** Rows with a proposed change that is not applied yet. */
  readonly pending: ReadonlySet<string>;
  /** The number of servers in a full resync that this drill's moves may have caused. */
  readonly syncing: number;
  /** Whether the row has to wait, for its retry backoff or for its IDC to be healthy. */
  readonly isHeldUp: (move: DrillMove) => boolean;
};

export function nextToBegin({ drill, moves, pending, syncing, isHeldUp }: DrillView): DrillMove[] {
  if (drill.outcome !== 'running' || drill.abort !== null || syncing >= drill.resyncs) return [];
  // If a change to a group's progress is proposed but not yet committed, its master may be about to move. Such a group
  // therefore counts towards the limit of parallel moves.
  let room = drill.parallel - drill.counts.moving - pending.size;
  const chosen: DrillMove[] = [];
  for (const move of moves) {
    if (room <= 0) break;
    if (move.state !== 'waiting' || pending.has(movableKey(move)) || isHeldUp(move)) continue;
    chosen.push(move);
    room -= 1;
  }
  return chosen;
}

const LOOK_EVERY_MS = 40;
/** How long a row waits for the group's other servers to follow the new master. */
const SETTLE_MS = 10_000;
/** How long a row waits for the new master to acknowledge probe writes. */
const WRITABLE_WITHIN_MS = 30_000;
/** How long a return waits for a group's servers to be healthy. */
const RETURN_TIMEOUT_MS = 600_000;
/** How many waiting groups of a paused drill are marked `notBegun` in one pass. */
const PAUSED_AT_ONCE = 64;

export class DrillDriver {
  readonly #context: Context;
  readonly #watch: ReturnWatch;
  readonly #rows: DrillRows;
  readonly #sets: SetMoves;
  #drillId = '';
  #lastLookMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, watch: ReturnWatch, elections: PlannedElections, probes: ProbedGaps) {
    this.#context = context;
    this.#watch = watch;
    this.#rows = new DrillRows(context, probes);
    this.#sets = new SetMoves(context, this.#rows, elections);
  }

  clear(): void {
    this.#rows.clear();
    this.#sets.clear();
    this.#watch.clear();
  }

  applied(command: Command, now: Instant): void {
    if (command.type === 'drill.note') this.#rows.applied(command);
    if (command.type === 'drill.begin') this.#watch.begun();
    if (command.type === 'group.remove') this.#watch.forget(command.key);
    if (command.type === 'group.activate') this.#measureHold(command.key, now);
    if (this.#context.leads(now)) this.#sets.applied(command, now);
    if (/^(drill|rotation)\./.test(command.type)) this.#proceed(now);
  }

  plan(requester: Requester, request: DrillPlan, now: Instant): void {
    const checked = checkDrillBegin(this.#context.state(), request);
    const reply = checked.ok
      ? accepted({ kind: 'drillPlan', ...this.preview(request, now) } as const)
      : checked;
    this.#context.emit({ kind: 'reply', requester, reply });
  }

  /** What a drill would do with each group if it began now. */
  preview(request: Omit<DrillPlan, 'type'>, now: Instant): DrillPreview {
    const context = this.#context;
    const { kind, idc } = request;
    const wish = { to: null, into: kind === 'return' ? idc : null };
    const inRun = stateInRun(context, request);
    const groupRow = (group: BrokerGroup) => {
      const waitsFor = kind === 'return' ? this.#watch.whyNotYet(group, idc, 0, now) : null;
      return planRow(group, planMove(context, group, wish, now, inRun), waitsFor);
    };
    const groups = groupsOfDrill(context.state(), request);
    const sets = setsOfDrill(context.state(), request);
    const rows = groups.slice(0, LIMITS.drillPlanRows).map(groupRow);
    for (const set of sets.slice(0, LIMITS.drillPlanRows - rows.length))
      rows.push(this.#sets.planRow(request, set, now));
    return { rows, leftOff: groups.length + sets.length - rows.length };
  }

  tick(now: Instant): void {
    if (now.monotonicMs - this.#lastLookMs >= LOOK_EVERY_MS) this.#proceed(now);
  }

  #proceed(now: Instant): void {
    const context = this.#context;
    if (!context.leads(now)) return;
    this.#lastLookMs = now.monotonicMs;
    const drill = runningDrill(context.state());
    const rotation = runningRotation(context.state());
    if (drill === null) {
      if (rotation === null) this.#watch.proposeReturns(now);
      return;
    }
    if (this.#drillId !== drill.id) {
      this.#rows.clear();
      this.#sets.clear();
    }
    this.#drillId = drill.id;
    const { drillMoves } = context.state();
    const samples = drill.kind === 'return' && this.#watch.isDue(now);
    for (const move of drillMoves.values())
      if (!this.#rows.isNoted(move, now)) this.#look(drill, move, samples, now);
    const waiting = [...drillMoves.values()].filter(({ state }) => state === 'waiting');
    // Errors of programs pause a rotation through its guards. An aborted rotation ignores them, because moving back is
    // the remedy.
    const detail = rotation?.abort == null ? this.#reasonToPause(drill) : null;
    if (rotation !== null && (detail ?? whyHeld(rotation, now.wallMs)) !== null) {
      for (const move of waiting) this.#rows.of(move).waitsSinceMs = null;
    } else if (detail === null) {
      this.#beginNext(drill, now);
      if (drill.kind === 'return' && waiting[0] !== undefined) this.#tellWhyNotYet(drill, waiting[0], now);
    } else {
      for (const move of waiting.slice(0, PAUSED_AT_ONCE))
        if (!this.#rows.isNoted(move, now)) this.#rows.note(drill, move, { state: 'notBegun', detail }, now);
    }
  }

  /** Advances a row by one step, but never begins its move. */
  #look(drill: Drill, move: DrillMove, samples: boolean, now: Instant): void {
    if (move.isBrokerSet) this.#sets.look(drill, move, now);
    const group = this.#groupOf(move);
    if (group === null) return;
    if (move.state === 'moving') this.#carryOn(drill, move, group, now);
    else if (move.state !== 'waiting') return;
    else if (this.#hasArrived(drill, move, group)) this.#arrived(drill, move, group, now);
    else if (samples) this.#watch.sample(group, drill.idc, now);
  }

  #groupOf({ group, isBrokerSet }: DrillMove): BrokerGroup | null {
    return isBrokerSet ? null : findGroup(this.#context.state(), group);
  }

  #setOf({ group, isBrokerSet }: DrillMove): BrokerSet | null {
    return isBrokerSet ? movableSet(this.#context.state(), group) : null;
  }

  /**
   * Measures how long writes are blocked: from the master's pause until the next epoch is active, or until the move
   * resumes them.
   */
  #measureHold(key: GroupKey, now: Instant): void {
    const move = this.#context.state().drillMoves.get(key);
    const group = findGroup(this.#context.state(), key);
    const run = this.#context.runs.get(key);
    if (move?.state !== 'moving' || group === null || run === undefined) return;
    const progress = this.#rows.of(move);
    const { planned } = progress;
    if (planned === null) return;
    progress.heldSinceMs ??= planned.held?.atMs ?? null;
    const isBeingFenced = group.epoch === move.epoch && this.#context.awaitsProposal(run, now);
    const isOpen = run.move === planned;
    if (group.phase.kind !== 'active' || (isOpen ? planned.held !== null : isBeingFenced)) return;
    this.#rows.endHold(move, now);
    if (!isOpen) progress.planned = null;
  }

  /** Why the drill is paused, or null. A row in the state `notBegun` tells the next leader of the pause. */
  #reasonToPause(drill: Drill): string | null {
    if (drill.abort !== null) return null;
    const state = this.#context.state();
    const moves = [...state.drillMoves.values()];
    const paused = moves.find((move) => move.state === 'notBegun');
    if (paused !== undefined) return paused.detail;
    for (const move of moves) {
      const group = this.#groupOf(move);
      const run = this.#context.runs.get(move.group);
      if (group === null || run === undefined || group.epoch <= move.epoch) continue;
      const errors = errorsSinceMove(group, run);
      if (errors !== null) return `paused, because programs of ${group.key} get errors: ${errors}`;
    }
    return null;
  }

  #whyNotYet({ idc, healthyMs }: Drill, move: DrillMove, now: Instant): string | null {
    const group = this.#groupOf(move);
    const set = this.#setOf(move);
    if (set !== null) return this.#sets.whyNotYet(set, idc, healthyMs, now);
    return group && this.#watch.whyNotYet(group, idc, healthyMs, now);
  }

  #tellWhyNotYet(drill: Drill, move: DrillMove, now: Instant): void {
    const why = this.#whyNotYet(drill, move, now);
    if (why !== null) this.#rows.tell(drill, move, why, now);
  }

  /** A rotation returns the master role to the same server that had it, if that server is still in the group. */
  #formerMaster(drill: Drill, move: DrillMove, group: BrokerGroup): ReplicaId | null {
    const former = formerMasterOf(this.#context.state(), drill, move);
    const replica = former && findReplica(group, former.replica);
    return replica === null || replica.leaving === true ? null : replica.id;
  }

  #hasArrived(drill: Drill, move: DrillMove, group: BrokerGroup): boolean {
    if (group.phase.kind !== 'active') return false;
    if ((masterOf(group)?.site === drill.idc) !== (drill.kind === 'return')) return false;
    const former = this.#formerMaster(drill, move, group);
    return former === null || group.master === former || group.master === move.to;
  }

  #beginNext(drill: Drill, now: Instant): void {
    const { drillMoves } = this.#context.state();
    const moving = [...drillMoves.values()].filter(({ state }) => state === 'moving');
    const rankOf = ({ group }: DrillMove): number =>
      this.#context.resyncs.rankOf(this.#context.state(), group, now.monotonicMs);
    const chosen = nextToBegin({
      drill,
      moves: [...drillMoves.values()].sort((one, other) => rankOf(one) - rankOf(other)),
      pending: new Set(
        [...drillMoves.values()]
          .filter((move) => move.state === 'waiting' && this.#rows.isNoted(move, now))
          .map(movableKey),
      ),
      syncing: moving.reduce((sum, move) => sum + this.#syncingIn(move), 0),
      isHeldUp: (move) => this.#isHeldUp(drill, move, now),
    });
    for (const move of chosen) {
      const group = this.#groupOf(move);
      const set = this.#setOf(move);
      if (group !== null) this.#begin(drill, move, group, now);
      if (set !== null) this.#sets.begin(drill, move, set, now);
    }
  }

  #syncingIn(move: DrillMove): number {
    return (
      this.#groupOf(move)?.replicas.filter(({ id }) => isSyncing(this.#context, move.group, id)).length ?? 0
    );
  }

  #isHeldUp(drill: Drill, move: DrillMove, now: Instant): boolean {
    const progress = this.#rows.of(move);
    if (progress.notBeforeMs > now.monotonicMs) return true;
    if ((this.#groupOf(move) ?? this.#setOf(move)) === null) return true;
    if (drill.kind === 'evacuation') return false;
    const why = this.#whyNotYet(drill, move, now);
    if (why === null) return false;
    progress.waitsSinceMs ??= now.monotonicMs;
    if (now.monotonicMs - progress.waitsSinceMs > RETURN_TIMEOUT_MS)
      this.#rows.note(drill, move, { state: 'failed', detail: why }, now);
    return true;
  }

  /** Proposes the group's row as `moving`, with the target slave. If there is no target, records why in the row. */
  #begin(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const into = drill.kind === 'return' ? drill.idc : null;
    const former = this.#formerMaster(drill, move, group);
    const back = former && planMove(this.#context, group, { to: former, into: null }, now);
    // If the former master cannot take over, another server in its IDC is better than none.
    const plan =
      back && (back.ok || masterOf(group)?.site === into)
        ? back
        : planMove(this.#context, group, { to: null, into }, now);
    const attempts = move.attempts + 1;
    if (!plan.ok && plan.refusal.code === 'watchOnly') {
      // A retry would fail in the same way.
      this.#rows.note(drill, move, { state: 'failed', detail: plan.refusal.message }, now);
      return;
    }
    if (!plan.ok) {
      this.#rows.noteFailure(drill, { ...move, attempts }, plan.refusal.message, now, move.attempts);
      return;
    }
    const { from, to, why } = plan.value;
    const next = { from: from.id, to: to.id, epoch: group.epoch, attempts };
    this.#rows.note(drill, move, { ...next, state: 'moving', detail: why }, now);
  }

  #carryOn(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    this.#measureHold(group.key, now);
    if (group.phase.kind !== 'active') {
      const { kind, recordId } = group.phase;
      this.#rows.tell(
        drill,
        move,
        `the group is ${kind} and takes no writes (${commandLine('history show', [recordId])})`,
        now,
      );
      return;
    }
    if (this.#hasArrived(drill, move, group)) {
      this.#arrived(drill, move, group, now);
      return;
    }
    const run = this.#context.run(group.key, now);
    if (drill.abort !== null) {
      if (run.move?.requester === null) {
        const why = `the ${drill.kind} of ${drill.idc} was aborted by ${drill.abort.by}`;
        abortMove(this.#context, group, run, { code: 'busy', why }, now);
      }
      // Wait for a proposed fence, because its result decides whether there is a move to take back.
      if (!this.#context.awaitsProposal(run, now))
        this.#rows.note(drill, move, { state: 'takenBack', detail: `aborted by ${drill.abort.by}` }, now);
      return;
    }
    if (group.epoch > move.epoch) {
      const why = `the master did not reach its destination: ${group.master} is the master in epoch ${group.epoch}`;
      this.#rows.noteFailure(drill, move, why, now);
      return;
    }
    if (run.move !== null)
      this.#rows.tell(drill, move, progressText(this.#context, group, run.move, now), now);
    if (run.move !== null || this.#context.awaitsProposal(run, now)) return;
    if (this.#rows.of(move).begunAttempt !== move.attempts) this.#openMove(drill, move, group, now);
    else
      this.#rows.noteFailure(
        drill,
        move,
        abortedMoveOf(run).why ?? 'the move ended before the group was fenced',
        now,
      );
  }

  #openMove(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    if (this.#rows.awaitsProbes(move, now)) return;
    const run = this.#context.run(group.key, now);
    // An automatic return also obeys a pause of automation that was committed after the group's row became `moving`.
    const stop = drill.by === AUTOMATIC_BY ? this.#watch.stopOf(group, drill.idc) : null;
    if (stop !== null) {
      this.#rows.noteFailure(drill, move, stop, now);
      return;
    }
    // Check the target again, because it may no longer be fit, for example after a change of leader.
    const plan = planMove(this.#context, group, { to: move.to, into: null }, now);
    if (!plan.ok) {
      this.#rows.noteFailure(drill, move, plan.refusal.message, now);
      return;
    }
    const progress = this.#rows.of(move);
    progress.begunAttempt = move.attempts;
    abortedMoveOf(run).why = null;
    run.move = openMove({ to: plan.value.to.id, by: requesterOf(drill), requester: null }, now);
    this.#context.closeWatch.doubt(group.key, now);
    progress.planned = run.move;
  }

  /** The master is at its destination. The move ends once the other servers follow it, which may need full resyncs. */
  #arrived(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const progress = this.#rows.of(move);
    const run = this.#context.run(group.key, now);
    // A new leader may get here before it has supervised the group, and so before it has started the error watch.
    beginErrorWatch(this.#context, group, run, now);
    progress.arrivedMs ??= now.monotonicMs;
    const late = group.replicas.filter(
      ({ id }) => id !== group.master && !isLinkedTo(this.#context, group, id, now),
    );
    const rest = late.length === 0 ? '' : `; ${late.map(({ id }) => id).join(', ')} not following yet`;
    const errors = errorsSinceMove(group, run);
    const detail = `${group.master} is the master in epoch ${group.epoch}${rest}${errors === null ? '' : `; ${errors}`}`;
    // A group that was already at its destination before its move began is not waited for.
    const mayWait = move.state === 'moving' && now.monotonicMs - progress.arrivedMs <= SETTLE_MS;
    if (mayWait && late.length > 0) this.#rows.tell(drill, move, detail, now);
    else if (mayWait && errors === null && isOnTrial(group, run, now))
      this.#rows.tell(drill, move, `${detail}; its programs are watched for errors`, now);
    else {
      const outage =
        this.#context.alerts.about(aboutGroup(group.key)).find(isOutage)?.message ??
        outageOf(this.#context, group, now);
      const arrival = {
        to: group.master,
        epoch: group.epoch,
        detail,
        refusal: outage === null ? null : `takes no writes. ${outage}`,
        writableWithinMs: WRITABLE_WITHIN_MS,
      };
      this.#rows.finish(drill, move, arrival, now);
    }
  }
}

/** One row of the preview of an evacuation or a return. It uses the same rules as the real run. */
export function planRow(
  group: BrokerGroup,
  target: Result<MoveTarget>,
  waitsFor: string | null,
): DrillPlanRow {
  const master = must(
    group.replicas.find(({ id }) => id === group.master),
    'a drill moves groups that have a master',
  );
  const row = { group: group.key, from: { replica: master.id, site: master.site }, waitsFor };
  // Having no target yet is not a problem: the return first lets the slaves that the evacuation drained rejoin.
  if (!target.ok && waitsFor !== null && group.replicas.some(({ drainedBy }) => drainedBy === 'evacuation'))
    return { ...row, move: null, problem: null };
  if (!target.ok) {
    const { code, message } = target.refusal;
    return { ...row, move: null, problem: { code, message } };
  }
  const { to, lagBytes, why, after, withoutOldIdc } = target.value;
  const move = { to: { replica: to.id, site: to.site }, lagBytes, why, after, withoutOldIdc };
  return { ...row, move, problem: null };
}

type DrillPlan = Extract<ClientRequest, { type: 'drillPlan' }>;

/** The IDC states as they would be during the drill: an evacuated IDC is `draining`, and one returned to is active. */
function stateInRun(
  context: Context,
  { kind, idc }: Pick<DrillPlan, 'kind' | 'idc'>,
): Pick<ReturnType<Context['state']>, 'idcStates'> {
  const idcStates = new Map(context.state().idcStates);
  if (kind === 'evacuation') idcStates.set(idc, 'draining');
  else idcStates.delete(idc);
  return { idcStates };
}

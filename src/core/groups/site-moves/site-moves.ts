/**
 * Evacuations and returns (`drill` in commands): many planned moves, some at a time. The row of a group is committed before
 * the group is touched, and what became of a move is read off the group's committed phase, so that any new leader goes on
 * from the rows. A try that fails is made again after a pause, LIMITS.drillAttempts times; one group that cannot be moved
 * holds up no other. Errors of programs that begin with a move pause the drill: its other groups are not begun.
 */

import type { Context } from '../../context/context.ts';
import type { Requester } from '../../context/effects.ts';
import type { PlannedElections } from '../../context/planned-elections.ts';
import type { ClientRequest, DrillPlanRow, DrillPreview } from '../../context/requests.ts';
import { must } from '../../primitives/assert.ts';
import { commandLine } from '../../primitives/command-line.ts';
import type { GroupKey, ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import type { Command } from '../../state/command.ts';
import { findGroup, findReplica, masterOf } from '../../state/queries.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { AUTOMATIC_BY, runningRotation, whyHeld } from '../../state/rotations/report-queries.ts';
import { formerMasterOf, movableSet, runningDrill } from '../../state/site-moves/drill-queries.ts';
import { type Drill, type DrillMove, movableKey } from '../../state/site-moves/drill-state.ts';
import { checkDrillBegin, groupsOfDrill, setsOfDrill } from '../../state/site-moves/drills.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { progressText } from '../move-readiness.ts';
import { abortMove, type MoveTarget, openMove, planMove, abortedMoveOf } from '../planned-move.ts';
import { beginErrorWatch, errorsSinceMove, isOnTrial } from '../program-errors.ts';
import { requesterOf, DrillRows } from './drill-rows.ts';
import { isLinkedTo, isSyncing, type ReturnWatch } from './return-watch.ts';
import { SetMoves } from './set-moves.ts';

/** Which groups of a drill are begun next: in the order of the plan, no more than its limits allow. */
type DrillView = {
  readonly drill: Drill;
  readonly moves: Iterable<DrillMove>;
  /** Rows whose next state is on its way through consensus. */
  readonly pending: ReadonlySet<string>;
  /** Servers in a full resync that moves of this drill may have set off. */
  readonly syncing: number;
  /** Not to be tried again before its pause is over, or its IDC is well. */
  readonly isHeldUp: (move: DrillMove) => boolean;
};

export function nextToBegin({ drill, moves, pending, syncing, isHeldUp }: DrillView): DrillMove[] {
  if (drill.outcome !== 'running' || drill.abort !== null || syncing >= drill.resyncs) return [];
  // Whoever is on its way into a move counts as in it.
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
/** The servers of a moved group follow its new master by then, or it is left to itself. */
const SETTLE_MS = 10_000;
/** A return waits so long for a group's servers to be well. */
const RETURN_TIMEOUT_MS = 600_000;
/** Rows of a paused drill that are being ended at once. */
const PAUSED_AT_ONCE = 64;

export class DrillDriver {
  readonly #context: Context;
  readonly #watch: ReturnWatch;
  readonly #rows: DrillRows;
  readonly #sets: SetMoves;
  #drillId = '';
  #lastLookMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, watch: ReturnWatch, elections: PlannedElections) {
    this.#context = context;
    this.#watch = watch;
    this.#rows = new DrillRows(context);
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
    const [groups, sets] = [groupsOfDrill(context.state(), request), setsOfDrill(context.state(), request)];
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
    const [drill, rotation] = [runningDrill(context.state()), runningRotation(context.state())];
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
    // The guards of a rotation pause it for errors of programs, and its way back is what ends them.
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

  /** Takes a row one step on, short of beginning it. */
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

  /** Writes stand still from the master's hold until the next epoch is active, or until the move lets them go. */
  #measureHold(key: GroupKey, now: Instant): void {
    const move = this.#context.state().drillMoves.get(key);
    const [group, run] = [findGroup(this.#context.state(), key), this.#context.runs.get(key)];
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

  /** The first row that is not begun carries the pause to the next leader. */
  #reasonToPause(drill: Drill): string | null {
    if (drill.abort !== null) return null;
    const state = this.#context.state();
    const moves = [...state.drillMoves.values()];
    const paused = moves.find((move) => move.state === 'notBegun');
    if (paused !== undefined) return paused.detail;
    for (const move of moves) {
      const [group, run] = [this.#groupOf(move), this.#context.runs.get(move.group)];
      if (group === null || run === undefined || group.epoch <= move.epoch) continue;
      const errors = errorsSinceMove(group, run);
      if (errors !== null) return `paused, because programs of ${group.key} get errors: ${errors}`;
    }
    return null;
  }

  #whyNotYet({ idc, healthyMs }: Drill, move: DrillMove, now: Instant): string | null {
    const [group, set] = [this.#groupOf(move), this.#setOf(move)];
    if (set !== null) return this.#sets.whyNotYet(set, idc, healthyMs, now);
    return group && this.#watch.whyNotYet(group, idc, healthyMs, now);
  }

  #tellWhyNotYet(drill: Drill, move: DrillMove, now: Instant): void {
    const why = this.#whyNotYet(drill, move, now);
    if (why !== null) this.#rows.tell(drill, move, why, now);
  }

  /** A rotation brings back the very server that was the master, as long as the group has it. */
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
    const chosen = nextToBegin({
      drill,
      moves: drillMoves.values(),
      pending: new Set(
        [...drillMoves.values()]
          .filter((move) => move.state === 'waiting' && this.#rows.isNoted(move, now))
          .map(movableKey),
      ),
      syncing: moving.reduce((sum, move) => sum + this.#syncingIn(move), 0),
      isHeldUp: (move) => this.#isHeldUp(drill, move, now),
    });
    for (const move of chosen) {
      const [group, set] = [this.#groupOf(move), this.#setOf(move)];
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

  /** Commits that the group is about to be moved, and to whom; or why it cannot be. */
  #begin(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const into = drill.kind === 'return' ? drill.idc : null;
    const former = this.#formerMaster(drill, move, group);
    const back = former && planMove(this.#context, group, { to: former, into: null }, now);
    // Where that server cannot take over, another one in its IDC is better than none.
    const plan =
      back && (back.ok || masterOf(group)?.site === into)
        ? back
        : planMove(this.#context, group, { to: null, into }, now);
    const attempts = move.attempts + 1;
    if (!plan.ok && plan.refusal.code === 'watchOnly') {
      // No further try would find it otherwise.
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
      // A fence that is on its way decides first what there is to take back.
      if (!this.#context.awaitsProposal(run, now))
        this.#rows.note(drill, move, { state: 'takenBack', detail: `aborted by ${drill.abort.by}` }, now);
      return;
    }
    if (group.epoch > move.epoch) {
      const why = `${group.master} went on as the master, in epoch ${group.epoch}`;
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
    const run = this.#context.run(group.key, now);
    // Nobody asked for an automatic return: a stop that came after its row was committed holds it, too.
    const stop = drill.by === AUTOMATIC_BY ? this.#watch.stopOf(group, drill.idc) : null;
    if (stop !== null) {
      this.#rows.noteFailure(drill, move, stop, now);
      return;
    }
    // Who had the best place when the row was committed need not have it any more, after a change of leaders.
    const plan = planMove(this.#context, group, { to: move.to, into: null }, now);
    if (!plan.ok) {
      this.#rows.noteFailure(drill, move, plan.refusal.message, now);
      return;
    }
    const progress = this.#rows.of(move);
    progress.begunAttempt = move.attempts;
    abortedMoveOf(run).why = null;
    run.move = openMove({ to: plan.value.to.id, by: requesterOf(drill), requester: null }, now);
    progress.planned = run.move;
  }

  /** The master stands where it should: the move is over once the others follow it, which may take full resyncs. */
  #arrived(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const progress = this.#rows.of(move);
    const run = this.#context.run(group.key, now);
    // A new leader may come here before it has supervised the group.
    beginErrorWatch(this.#context, group, run, now);
    progress.arrivedMs ??= now.monotonicMs;
    const late = group.replicas.filter(
      ({ id }) => id !== group.master && !isLinkedTo(this.#context, group, id, now),
    );
    const rest = late.length === 0 ? '' : `; ${late.map(({ id }) => id).join(', ')} not following yet`;
    const errors = errorsSinceMove(group, run);
    const detail = `${group.master} is the master in epoch ${group.epoch}${rest}${errors === null ? '' : `; ${errors}`}`;
    // A group that had arrived before its turn came is not waited for.
    const mayWait = move.state === 'moving' && now.monotonicMs - progress.arrivedMs <= SETTLE_MS;
    if (mayWait && late.length > 0) this.#rows.tell(drill, move, detail, now);
    else if (mayWait && errors === null && isOnTrial(group, run, now))
      this.#rows.tell(drill, move, `${detail}; its programs are watched for errors`, now);
    else this.#rows.note(drill, move, { state: 'moved', to: group.master, detail }, now);
  }
}

/** A line of the preview of an evacuation or a return, made by the rules that the run itself asks. */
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
  // A return first lets the slaves that its evacuation has drained join again.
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

/** The state in which the run would choose: the IDC of an evacuation counts as draining, that of a return as open. */
function stateInRun(
  context: Context,
  { kind, idc }: Pick<DrillPlan, 'kind' | 'idc'>,
): Pick<ReturnType<Context['state']>, 'idcStates'> {
  const idcStates = new Map(context.state().idcStates);
  if (kind === 'evacuation') idcStates.set(idc, 'draining');
  else idcStates.delete(idc);
  return { idcStates };
}

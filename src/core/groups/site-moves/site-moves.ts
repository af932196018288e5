/**
 * Evacuations and returns (`drill` in commands): many planned moves, some at a time. The row of a group is committed before
 * the group is touched, and what became of a move is read off the group's committed phase, so that any new leader goes on
 * from the rows. A try that fails is made again after a pause, LIMITS.drillAttempts times; one group that cannot be moved
 * holds up no other. Errors of programs that begin with a move pause the drill: its other groups are not begun.
 */

import type { Context } from '../../context/context.ts';
import type { Asker } from '../../context/effects.ts';
import type { ClientReply, ClientRequest, DrillPlanRow } from '../../context/requests.ts';
import { must } from '../../primitives/assert.ts';
import type { GroupKey } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import type { Command } from '../../state/command.ts';
import { findGroup, masterOf } from '../../state/queries.ts';
import { runningDrill } from '../../state/site-moves/drill-queries.ts';
import type { Drill, DrillMove } from '../../state/site-moves/drill-state.ts';
import { checkDrillBegin, groupsOfDrill } from '../../state/site-moves/drills.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { progressText } from '../move-readiness.ts';
import { abortMove, type MoveTarget, openMove, planMove } from '../planned-move.ts';
import { errorsSinceMove, isOnTrial, newErrorWatch, readsPrograms } from '../program-errors.ts';
import { AUTOMATIC_BY, isLinkedTo, isSyncing, type ReturnWatch } from './return-watch.ts';

/** Which groups of a drill are begun next: in the order of the plan, no more than its limits allow. */
type DrillView = {
  readonly drill: Drill;
  readonly moves: Iterable<DrillMove>;
  /** Rows whose next state is on its way through consensus. */
  readonly pending: ReadonlySet<GroupKey>;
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
    if (move.state !== 'waiting' || pending.has(move.group) || isHeldUp(move)) continue;
    chosen.push(move);
    room -= 1;
  }
  return chosen;
}

const LOOK_EVERY_MS = 40;
/** Pause before the second try; each further one is twice as long. */
const FIRST_RETRY_MS = 1_000;
/** The servers of a moved group follow its new master by then, or it is left to itself. */
const SETTLE_MS = 10_000;
/** A return waits so long for a group's servers to be well. */
const RETURN_PATIENCE_MS = 600_000;
/** A note that was not seen applied within this time is made again. */
const NOTE_PATIENCE_MS = 2_000;
/** A row says what it waits for once that has lasted this long, and is brought up to date no more often. */
const TELL_EVERY_MS = 1_000;
/** Rows of a paused drill that are being ended at once. */
const PAUSED_AT_ONCE = 64;

/** What this leader knows of a group's move beyond its row; a new leader does without. */
type Progress = {
  /** When a note was proposed that is not applied yet. */
  notedMs: number;
  /** The try for which this leader has begun the move. */
  begunAttempt: number;
  /** Not to be tried again before then. */
  notBeforeMs: number;
  /** Since when the master stands where it should. */
  arrivedMs: number | null;
  /** Since when a return waits for the group's servers. */
  waitsSinceMs: number | null;
  /** When the row was last noted, or first seen to wait. */
  toldMs: number | null;
};

export class DrillDriver {
  readonly #context: Context;
  readonly #watch: ReturnWatch;
  #drillId = '';
  readonly #progress = new Map<GroupKey, Progress>();
  #lastLookMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, watch: ReturnWatch) {
    this.#context = context;
    this.#watch = watch;
  }

  clear(): void {
    this.#progress.clear();
    this.#watch.clear();
  }

  applied(command: Command, now: Instant): void {
    const noted = command.type === 'drill.note' ? this.#progress.get(command.group) : undefined;
    if (noted !== undefined) noted.notedMs = Number.NEGATIVE_INFINITY;
    if (command.type === 'drill.begin') this.#watch.begun();
    if (command.type === 'group.remove') this.#watch.forget(command.key);
    if (command.type.startsWith('drill.')) this.#proceed(now);
  }

  plan(asker: Asker, request: DrillPlan, now: Instant): void {
    planDrill(this.#context, this.#watch, asker, request, now);
  }

  tick(now: Instant): void {
    if (now.monotonicMs - this.#lastLookMs >= LOOK_EVERY_MS) this.#proceed(now);
  }

  #proceed(now: Instant): void {
    const context = this.#context;
    if (!context.leads(now)) return;
    this.#lastLookMs = now.monotonicMs;
    const drill = runningDrill(context.state());
    if (drill === null) {
      this.#watch.proposeReturns(now);
      return;
    }
    if (this.#drillId !== drill.id) this.#progress.clear();
    this.#drillId = drill.id;
    const { drillMoves } = context.state();
    const samples = drill.kind === 'return' && this.#watch.isDue(now);
    for (const move of drillMoves.values()) {
      if (this.#isNoted(move, now)) continue;
      const group = findGroup(context.state(), move.group);
      if (group === null) continue;
      if (move.state === 'moving') this.#carryOn(drill, move, group, now);
      else if (move.state !== 'waiting') continue;
      else if (this.#hasArrived(drill, group)) this.#arrived(drill, move, group, now);
      else if (samples) this.#watch.sample(group, drill.idc, now);
    }
    const waiting = [...drillMoves.values()].filter(({ state }) => state === 'waiting');
    const detail = this.#reasonToPause(drill);
    if (detail === null) {
      this.#beginNext(drill, now);
      if (drill.kind === 'return' && waiting[0] !== undefined) this.#tellWhyNotYet(drill, waiting[0], now);
      return;
    }
    for (const move of waiting.slice(0, PAUSED_AT_ONCE))
      if (!this.#isNoted(move, now)) this.#note(drill, move, { state: 'notBegun', detail }, now);
  }

  /** The first row that is not begun carries the pause to the next leader. */
  #reasonToPause(drill: Drill): string | null {
    if (drill.abort !== null) return null;
    const state = this.#context.state();
    const moves = [...state.drillMoves.values()];
    const paused = moves.find((move) => move.state === 'notBegun');
    if (paused !== undefined) return paused.detail;
    for (const move of moves) {
      const [group, run] = [findGroup(state, move.group), this.#context.runs.get(move.group)];
      if (group === null || run === undefined || group.epoch <= move.epoch) continue;
      const errors = errorsSinceMove(group, run);
      if (errors !== null) return `paused, because programs of ${group.key} get errors: ${errors}`;
    }
    return null;
  }

  /** Says in a row what its group waits for. */
  #tell(drill: Drill, move: DrillMove, detail: string, now: Instant): void {
    const progress = this.#of(move.group);
    progress.toldMs ??= now.monotonicMs;
    const isDue = now.monotonicMs - progress.toldMs >= TELL_EVERY_MS && !this.#isNoted(move, now);
    if (isDue && drill.abort === null && detail.slice(0, LIMITS.textCharacters) !== move.detail)
      this.#note(drill, move, { state: move.state, detail }, now);
  }

  #tellWhyNotYet(drill: Drill, move: DrillMove, now: Instant): void {
    const group = findGroup(this.#context.state(), move.group);
    const why = group === null ? null : this.#watch.whyNotYet(group, drill.idc, drill.healthyMs, now);
    if (why !== null) this.#tell(drill, move, why, now);
  }

  #of(group: GroupKey): Progress {
    let progress = this.#progress.get(group);
    if (progress === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      progress = {
        notedMs: never,
        begunAttempt: 0,
        notBeforeMs: never,
        arrivedMs: null,
        waitsSinceMs: null,
        toldMs: null,
      };
      this.#progress.set(group, progress);
    }
    return progress;
  }

  #isNoted({ group }: DrillMove, now: Instant): boolean {
    return now.monotonicMs - this.#of(group).notedMs < NOTE_PATIENCE_MS;
  }

  #hasArrived(drill: Drill, group: BrokerGroup): boolean {
    if (group.phase.kind !== 'active') return false;
    return (masterOf(group)?.site === drill.idc) === (drill.kind === 'return');
  }

  #beginNext(drill: Drill, now: Instant): void {
    const { drillMoves } = this.#context.state();
    const moving = [...drillMoves.values()].filter(({ state }) => state === 'moving');
    const chosen = nextToBegin({
      drill,
      moves: drillMoves.values(),
      pending: new Set(
        [...drillMoves.values()]
          .filter((move) => move.state === 'waiting' && this.#isNoted(move, now))
          .map(({ group }) => group),
      ),
      syncing: moving.reduce((sum, { group }) => sum + this.#syncingIn(group), 0),
      isHeldUp: (move) => this.#isHeldUp(drill, move, now),
    });
    for (const move of chosen) {
      const group = findGroup(this.#context.state(), move.group);
      if (group !== null) this.#begin(drill, move, group, now);
    }
  }

  #syncingIn(key: GroupKey): number {
    const group = findGroup(this.#context.state(), key);
    return group?.replicas.filter(({ id }) => isSyncing(this.#context, key, id)).length ?? 0;
  }

  #isHeldUp(drill: Drill, move: DrillMove, now: Instant): boolean {
    const progress = this.#of(move.group);
    if (progress.notBeforeMs > now.monotonicMs) return true;
    const group = findGroup(this.#context.state(), move.group);
    if (group === null) return true;
    if (drill.kind === 'evacuation') return false;
    const why = this.#watch.whyNotYet(group, drill.idc, drill.healthyMs, now);
    if (why === null) return false;
    progress.waitsSinceMs ??= now.monotonicMs;
    if (now.monotonicMs - progress.waitsSinceMs > RETURN_PATIENCE_MS)
      this.#note(drill, move, { state: 'failed', detail: why }, now);
    return true;
  }

  /** Commits that the group is about to be moved, and to whom; or why it cannot be. */
  #begin(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const into = drill.kind === 'return' ? drill.idc : null;
    const plan = planMove(this.#context, group, { to: null, into }, now);
    const attempts = move.attempts + 1;
    if (!plan.ok && plan.refusal.code === 'watchOnly') {
      // No further try would find it otherwise.
      this.#note(drill, move, { state: 'failed', detail: plan.refusal.message }, now);
      return;
    }
    if (!plan.ok) {
      this.#noteFailure(drill, { ...move, attempts }, plan.refusal.message, now, move.attempts);
      return;
    }
    const { from, to, why } = plan.value;
    const next = { from: from.id, to: to.id, epoch: group.epoch, attempts };
    this.#note(drill, move, { ...next, state: 'moving', detail: why }, now);
  }

  #carryOn(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    if (group.phase.kind !== 'active') {
      const { kind, recordId } = group.phase;
      this.#tell(
        drill,
        move,
        `the group is ${kind} and takes no writes (pollux history show ${recordId})`,
        now,
      );
      return;
    }
    if (this.#hasArrived(drill, group)) {
      this.#arrived(drill, move, group, now);
      return;
    }
    const run = this.#context.run(group.key, now);
    if (drill.abort !== null) {
      if (run.move?.asker === null) {
        const why = `the ${drill.kind} of ${drill.idc} was aborted by ${drill.abort.by}`;
        abortMove(this.#context, group, run, { code: 'busy', why }, now);
      }
      // A fence that is on its way decides first what there is to take back.
      if (!this.#context.awaitsProposal(run, now))
        this.#note(drill, move, { state: 'takenBack', detail: `aborted by ${drill.abort.by}` }, now);
      return;
    }
    if (group.epoch > move.epoch) {
      const why = `${group.master} went on as the master, in epoch ${group.epoch}`;
      this.#noteFailure(drill, move, why, now);
      return;
    }
    if (run.move !== null) this.#tell(drill, move, progressText(this.#context, group, run.move, now), now);
    if (run.move !== null || this.#context.awaitsProposal(run, now)) return;
    if (this.#of(group.key).begunAttempt !== move.attempts) this.#openMove(drill, move, group, now);
    else this.#noteFailure(drill, move, run.abortedMove ?? 'the move ended before the group was fenced', now);
  }

  #openMove(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const run = this.#context.run(group.key, now);
    // Nobody asked for an automatic return: a stop that came after its row was committed holds it, too.
    const stop = drill.by === AUTOMATIC_BY ? this.#watch.stopOf(group, drill.idc) : null;
    if (stop !== null) {
      this.#noteFailure(drill, move, stop, now);
      return;
    }
    // Who had the best place when the row was committed need not have it any more, after a change of leaders.
    const plan = planMove(this.#context, group, { to: move.to, into: null }, now);
    if (!plan.ok) {
      this.#noteFailure(drill, move, plan.refusal.message, now);
      return;
    }
    this.#of(group.key).begunAttempt = move.attempts;
    const by = `${drill.by}, ${drill.kind} of ${drill.idc} (${drill.id})`.slice(0, LIMITS.textCharacters);
    run.abortedMove = null;
    run.move = openMove({ to: plan.value.to.id, by, asker: null }, now);
  }

  /** The master stands where it should: the move is over once the others follow it, which may take full resyncs. */
  #arrived(drill: Drill, move: DrillMove, group: BrokerGroup, now: Instant): void {
    const progress = this.#of(group.key);
    const run = this.#context.run(group.key, now);
    // The leader that made the move may be gone.
    if (progress.arrivedMs === null && move.state === 'moving' && readsPrograms(this.#context, group))
      run.errorWatch ??= newErrorWatch(group.epoch, null);
    progress.arrivedMs ??= now.monotonicMs;
    const late = group.replicas.filter(
      ({ id }) => id !== group.master && !isLinkedTo(this.#context, group, id, now),
    );
    const rest = late.length === 0 ? '' : `; ${late.map(({ id }) => id).join(', ')} not following yet`;
    const errors = errorsSinceMove(group, run);
    const detail = `${group.master} is the master in epoch ${group.epoch}${rest}${errors === null ? '' : `; ${errors}`}`;
    // A group that had arrived before its turn came is not waited for.
    const mayWait = move.state === 'moving' && now.monotonicMs - progress.arrivedMs <= SETTLE_MS;
    if (mayWait && late.length > 0) this.#tell(drill, move, detail, now);
    else if (mayWait && errors === null && isOnTrial(group, run, now))
      this.#tell(drill, move, `${detail}; its programs are watched for errors`, now);
    else this.#note(drill, move, { state: 'moved', to: group.master, detail }, now);
  }

  /** `kept`: tries that the row has, where one more is counted by this note. */
  #noteFailure(drill: Drill, move: DrillMove, why: string, now: Instant, kept = move.attempts): void {
    const isLast = move.attempts >= LIMITS.drillAttempts;
    const pauseMs = FIRST_RETRY_MS * 2 ** Math.max(0, move.attempts - 1);
    this.#of(move.group).notBeforeMs = now.monotonicMs + pauseMs;
    const state = isLast ? 'failed' : 'waiting';
    this.#note(drill, { ...move, attempts: kept }, { state, attempts: move.attempts, detail: why }, now);
    this.#context.log('warn', 'drill.moveFailed', { group: move.group, attempts: move.attempts, why });
  }

  #note(
    drill: Drill,
    move: DrillMove,
    change: Pick<DrillMove, 'state' | 'detail'> &
      Partial<Pick<DrillMove, 'from' | 'to' | 'attempts' | 'epoch'>>,
    now: Instant,
  ): void {
    const { group, state, attempts } = move;
    this.#of(group).notedMs = now.monotonicMs;
    this.#of(group).toldMs = now.monotonicMs;
    this.#context.emit({
      kind: 'propose',
      command: {
        type: 'drill.note',
        drillId: drill.id,
        group,
        expected: { state, attempts },
        from: move.from,
        to: move.to,
        attempts,
        epoch: move.epoch,
        ...change,
        wallMs: now.wallMs,
      },
      asker: null,
    });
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
  { kind, idc }: DrillPlan,
): Pick<ReturnType<Context['state']>, 'idcStates'> {
  const idcStates = new Map(context.state().idcStates);
  if (kind === 'evacuation') idcStates.set(idc, 'draining');
  else idcStates.delete(idc);
  return { idcStates };
}

function planDrill(
  context: Context,
  watch: ReturnWatch,
  asker: Asker,
  request: DrillPlan,
  now: Instant,
): void {
  const reply = (answer: ClientReply): void => context.emit({ kind: 'reply', asker, reply: answer });
  const { kind, idc, groups } = request;
  const checked = checkDrillBegin(context.state(), { kind, idc, groups });
  if (!checked.ok) {
    reply(checked);
    return;
  }
  const wish = { to: null, into: kind === 'return' ? idc : null };
  const inRun = stateInRun(context, request);
  const row = (group: BrokerGroup) => {
    const waitsFor = kind === 'return' ? watch.whyNotYet(group, idc, 0, now) : null;
    return planRow(group, planMove(context, group, wish, now, inRun), waitsFor);
  };
  const concerned = groupsOfDrill(context.state(), request);
  const rows = concerned.slice(0, LIMITS.drillPlanRows).map(row);
  reply(accepted({ kind: 'drillPlan', rows, leftOff: concerned.length - rows.length }));
}

/**
 * Proposes changes to the running drill's rows (one for each group), and keeps the leader's in-memory progress of each.
 */

import type { Context } from '../leader/context.ts';
import type { PlannedMove } from '../leader/group-run.ts';
import { type Instant, pauseMs } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { unmeasuredMoveDetail } from '../primitives/stored-details.ts';
import {
  type Drill,
  type DrillMove,
  type Movable,
  movableKey,
  type ProbedGap,
} from '../state/site-moves/drill-state.ts';
import type { ProbedGaps } from './probed-gaps.ts';

/** The pause before the second attempt to move a group. Each further pause is twice as long. */
const RETRY_MS = { first: 1_000, longest: 16_000 } as const;
/** A change to a row that is not applied within this time is proposed again. */
const NOTE_TIMEOUT_MS = 2_000;
/** A row shows what it waits for once the wait has lasted this long, and is updated at most this often. */
const TELL_EVERY_MS = 1_000;
/** How long a move waits for the nodes' first reports of their probe writes. It then goes on without the missing ones. */
const FIRST_PROBES_MS = 3_000;
/** In an aborted drill, a new master has only this time from its arrival to take writes. */
const WRITABLE_AFTER_ABORT_MS = 10_000;

/** In-memory progress of one row. A new leader starts without it. */
type Progress = {
  /** When a change to the row was proposed that is not applied yet. */
  notedMs: number;
  /** The number of the last attempt that this leader has proposed, and of the last whose move it has begun. */
  proposedAttempt: number;
  begunAttempt: number;
  /** The group's move is not tried again before this time. */
  notBeforeMs: number;
  /** Since when this leader has expected reports of probe writes. */
  probedSinceMs: number | null;
  /** Since when the master has been at its destination. */
  arrivedMs: number | null;
  /** Since when a return waits for the group's servers. */
  waitsSinceMs: number | null;
  /** When a change to the row was last proposed, or else when its group was first seen to wait. */
  toldMs: number | null;
  /** The group's planned move, kept until its writes resume. */
  planned: PlannedMove | null;
  /** Since when the move has been blocking acknowledgements, and the longest such period that has ended. */
  heldSinceMs: number | null;
  heldMs: number | null;
};

type Change = Pick<DrillMove, 'state' | 'detail'> &
  Partial<Pick<DrillMove, 'from' | 'to' | 'attempts' | 'epoch'>> & { readonly gaps?: readonly ProbedGap[] };

/** A master at its destination. */
type Arrival = Pick<DrillMove, 'to' | 'detail'> & {
  readonly epoch: number;
  /** Why it takes no writes by the servers' own figures, in words that follow the group's name. */
  readonly refusal: string | null;
  /** The time from its arrival in which it has to take writes. */
  readonly writableWithinMs: number;
};

/** The requester of a drill's moves, as the history of failovers and elections shows it. */
export const requesterOf = ({ by, kind, idc, id }: Drill): string =>
  `${by}, ${kind} of ${idc} (${id})`.slice(0, LIMITS.textCharacters);

export class DrillRows {
  readonly #context: Context;
  readonly #probes: ProbedGaps;
  readonly #progress = new Map<string, Progress>();

  constructor(context: Context, probes: ProbedGaps) {
    this.#context = context;
    this.#probes = probes;
  }

  clear(): void {
    this.#progress.clear();
  }

  of(movable: Movable): Progress {
    let progress = this.#progress.get(movableKey(movable));
    if (progress === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      progress = {
        notedMs: never,
        notBeforeMs: never,
        proposedAttempt: 0,
        begunAttempt: 0,
        probedSinceMs: null,
        arrivedMs: null,
        waitsSinceMs: null,
        toldMs: null,
        planned: null,
        heldSinceMs: null,
        heldMs: 0,
      };
      this.#progress.set(movableKey(movable), progress);
    }
    return progress;
  }

  applied(note: Movable): void {
    const progress = this.#progress.get(movableKey(note));
    if (progress !== undefined) progress.notedMs = Number.NEGATIVE_INFINITY;
  }

  isNoted(move: DrillMove, now: Instant): boolean {
    return now.monotonicMs - this.of(move).notedMs < NOTE_TIMEOUT_MS;
  }

  /** Ends the measurement of a move's write pause, once the group acknowledges writes again. */
  endHold(movable: Movable, now: Instant): void {
    const progress = this.of(movable);
    progress.heldMs = heldSoFarMs(progress, now);
    progress.heldSinceMs = null;
  }

  /** A gap is measured from the last acknowledgement before it, so a move begins only once the nodes have one. */
  awaitsProbes(move: DrillMove, now: Instant): boolean {
    const progress = this.of(move);
    progress.probedSinceMs ??= now.monotonicMs;
    return (
      now.monotonicMs - progress.probedSinceMs < FIRST_PROBES_MS && this.#probes.isReportMissing(move, now)
    );
  }

  /** Ends the row once its new master takes writes. The row fails if it takes none in time. */
  finish(drill: Drill, move: DrillMove, arrival: Arrival, now: Instant): void {
    const { to, detail, epoch, writableWithinMs } = arrival;
    if (move.state !== 'moving') {
      this.note(drill, move, { state: 'moved', to, detail }, now);
      return;
    }
    // A new leader has no reports yet.
    if (this.awaitsProbes(move, now)) return;
    const gaps = this.#probes.gapsOf(move, epoch, now);
    const refusal =
      this.#probes.whyNotWritable(move, epoch, now) ?? (gaps.length > 0 ? null : arrival.refusal);
    // The time for which the move held writes says nothing about an outage that began before it.
    if (gaps.length === 0 && this.#probes.hasFailedProbes(move, now)) this.of(move).heldMs = null;
    if (refusal === null) {
      const missed = this.#probes.whyNotMeasured(move, now);
      const whole = missed === null ? detail : unmeasuredMoveDetail(detail, missed);
      this.note(drill, move, { state: 'moved', to, detail: whole, gaps }, now);
      return;
    }
    const why = `the master has moved, but ${refusal}`;
    const waitedMs = now.monotonicMs - (this.of(move).arrivedMs ?? now.monotonicMs);
    // Without probes or a hold that is still being timed, the length of this outage is unknown.
    if (gaps.length === 0 && this.of(move).heldSinceMs === null) this.of(move).heldMs = null;
    if (waitedMs <= (drill.abort === null ? writableWithinMs : WRITABLE_AFTER_ABORT_MS))
      this.tell(drill, move, why, now);
    else this.note(drill, move, { state: 'failed', to, detail: why, gaps }, now);
  }

  /** Shows in the row what its group is waiting for. */
  tell(drill: Drill, move: DrillMove, detail: string, now: Instant): void {
    const progress = this.of(move);
    progress.toldMs ??= now.monotonicMs;
    const isDue = now.monotonicMs - progress.toldMs >= TELL_EVERY_MS && !this.isNoted(move, now);
    if (isDue && drill.abort === null && detail.slice(0, LIMITS.textCharacters) !== move.detail)
      this.note(drill, move, { state: move.state, detail }, now);
  }

  /**
   * Records a failed attempt to move the group, and starts the backoff. `kept` is the row's committed number of
   * attempts, for callers whose `move` already counts one more.
   */
  noteFailure(drill: Drill, move: DrillMove, why: string, now: Instant, kept = move.attempts): void {
    const isLast = move.attempts >= LIMITS.drillAttempts;
    this.of(move).notBeforeMs = now.monotonicMs + pauseMs(RETRY_MS, move.attempts);
    const state = isLast ? 'failed' : 'waiting';
    this.note(drill, { ...move, attempts: kept }, { state, attempts: move.attempts, detail: why }, now);
    this.#context.log('warn', 'drill.moveFailed', { group: move.group, attempts: move.attempts, why });
  }

  note(drill: Drill, move: DrillMove, change: Change, now: Instant): void {
    const { group, isBrokerSet, state, attempts, from, to, epoch } = move;
    const progress = this.of(move);
    progress.notedMs = now.monotonicMs;
    progress.toldMs = now.monotonicMs;
    if (state === 'waiting' && change.state === 'moving') progress.proposedAttempt = attempts + 1;
    // Another leader began this attempt, so it is unknown how long writes were held.
    if (state === 'moving' && progress.proposedAttempt !== attempts) progress.heldMs = null;
    this.#context.emit({
      kind: 'propose',
      command: {
        type: 'drill.note',
        drillId: drill.id,
        group,
        expected: { state, attempts },
        from,
        to,
        attempts,
        epoch,
        ...change,
        ...(isBrokerSet && { isBrokerSet }),
        heldMs: heldSoFarMs(progress, now),
        wallMs: now.wallMs,
      },
      requester: null,
    });
  }
}

const heldSoFarMs = ({ heldMs, heldSinceMs }: Progress, now: Instant): number | null =>
  heldMs === null || heldSinceMs === null
    ? heldMs
    : Math.max(heldMs, Math.ceil(now.monotonicMs - heldSinceMs));

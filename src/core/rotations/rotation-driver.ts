/**
 * Drives a rotation, the drill that evacuates each IDC in turn, from step to step. It compares the committed state with
 * the probe results and proposes the next command, so a new leader needs no hand-over. The moves themselves are made by
 * `../site-moves`.
 */
import type { Context } from '../leader/context.ts';
import type { PlannedElections } from '../leader/planned-elections.ts';
import { durationText } from '../primitives/figure-text.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Result } from '../primitives/refusal.ts';
import type { ProbedGaps } from '../site-moves/probed-gaps.ts';
import type { Command } from '../state/command.ts';
import {
  AUTOMATIC_BY,
  currentStep,
  lastingPause,
  type Rotation,
  runningRotation,
} from '../state/rotations/report-queries.ts';
import type { Pause, RotationStep, RotationTerms } from '../state/rotations/report-state.ts';
import { neededMs } from '../state/rotations/windows.ts';
import { type GuardVerdict, RotationGuards } from './guards.ts';
import { RotationScheduler } from './scheduler.ts';
import { StalledRotation } from './stalled-rotation.ts';

const LOOK_EVERY_MS = 40;
/** The interval between two evaluations of the guards. It exceeds `LOOK_EVERY_MS`, because they scan every server. */
const GUARD_EVERY_MS = 250;
/** A command that was not seen applied within this time is proposed again. */
const PROPOSAL_TIMEOUT_MS = 2_000;
/** The steps for each IDC: its evacuation, the time that it stays empty (the hold), and the return. */
const STEPS_PER_IDC = 3;
/** The most findings of the guards that a rotation's plan lists. */
const FINDINGS_SHOWN = 8;

const NOTHING_FOUND: GuardVerdict = { first: null, lasting: null, isWell: true };

export class RotationDriver {
  readonly #context: Context;
  readonly #guards: RotationGuards;
  readonly #stalled: StalledRotation;
  readonly #scheduler: RotationScheduler;
  #proposed: { readonly type: Command['type']; readonly atMs: number } | null = null;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #verdict = NOTHING_FOUND;
  #guardedMs = Number.NEGATIVE_INFINITY;
  /** Since when the guards have found no problem, or only momentary ones. */
  #wellSinceMs: number | null = null;
  /** When this leader first saw the rotation in its current step and pause state. */
  #seen = { phase: '', sinceMs: 0 };

  constructor(context: Context, elections: PlannedElections, probes: ProbedGaps) {
    this.#context = context;
    this.#guards = new RotationGuards(context, elections, probes);
    this.#stalled = new StalledRotation(context);
    this.#scheduler = new RotationScheduler(context, this.#guards);
  }

  clear(): void {
    this.#guards.clear();
    this.#scheduler.clear();
    this.#proposed = null;
    this.#wellSinceMs = null;
    this.#seen = { phase: '', sinceMs: 0 };
  }

  /** What would pause a rotation if it began now. */
  findings({ guards }: Pick<RotationTerms, 'guards'>, now: Instant): string[] {
    return [...this.#guards.findings(guards, null, now)].slice(0, FINDINGS_SHOWN).map(({ detail }) => detail);
  }

  applied(command: Command, result: Result<null>, now: Instant): void {
    if (this.#proposed?.type === command.type) this.#proposed = null;
    if (!result.ok || !this.#context.leads(now)) return;
    logApplied(this.#context, command);
    const rotation = runningRotation(this.#context.state());
    if (rotation === null) return;
    const isFinding = this.#guards.applied(command, rotation.terms.guards, now);
    if (isFinding) this.#guardedMs = Number.NEGATIVE_INFINITY;
    if (isFinding || /^(rotation|drill)\./.test(command.type)) this.#proceed(now);
  }

  tick(now: Instant): void {
    if (now.monotonicMs - this.#lookedMs >= LOOK_EVERY_MS && this.#context.leads(now)) this.#proceed(now);
  }

  #proceed(now: Instant): void {
    this.#lookedMs = now.monotonicMs;
    this.#stalled.check(this.#verdict.first?.detail ?? null, now);
    if (this.#proposed !== null && now.monotonicMs - this.#proposed.atMs < PROPOSAL_TIMEOUT_MS) return;
    const rotation = runningRotation(this.#context.state());
    const command = (rotation && this.#next(rotation, now)) ?? this.#scheduler.next(now);
    if (command === null) return;
    this.#proposed = { type: command.type, atMs: now.monotonicMs };
    this.#context.emit({ kind: 'propose', command, requester: null });
  }

  #next(rotation: Rotation, now: Instant): Command | null {
    const index = currentStep(rotation);
    const step = rotation.steps[index];
    const pause = lastingPause(rotation);
    this.#notice(`${rotation.id} ${index} ${step?.state} ${pause?.sinceWallMs}`, now);
    const named = { rotationId: rotation.id, wallMs: now.wallMs };
    if (step === undefined) return { type: 'rotation.end', ...named };
    const turn = this.#reasonToTurn(rotation, index, pause, now);
    if (turn !== null)
      return { type: 'rotation.abort', ...named, ...turn, by: AUTOMATIC_BY, isAutomatic: true };
    // An aborted rotation returns without guards, because a return waits for the health of each group by itself.
    const { first, lasting } = rotation.abort === null ? this.#guard(rotation, step, now) : NOTHING_FOUND;
    if (pause !== null) {
      const goesOn = first === null && this.#mayResume(rotation, pause, now);
      return goesOn ? { type: 'rotation.resume', ...named, by: AUTOMATIC_BY, isAutomatic: true } : null;
    }
    if (lasting !== null)
      return {
        type: 'rotation.pause',
        ...named,
        cause: lasting.cause,
        detail: lasting.detail,
        by: AUTOMATIC_BY,
      };
    if (step.state === 'waiting')
      return step.kind === 'evacuation' && first !== null
        ? null
        : { type: 'rotation.step', ...named, step: index };
    const isHeld = step.kind === 'hold' && this.#heldForMs(step, now) >= rotation.terms.holdMs;
    return isHeld ? { type: 'rotation.step', ...named, step: index + 1 } : null;
  }

  #notice(phase: string, now: Instant): void {
    if (phase === this.#seen.phase) return;
    this.#seen = { phase, sinceMs: now.monotonicMs };
    this.#guardedMs = Number.NEGATIVE_INFINITY;
    this.#wellSinceMs = null;
  }

  #seenForMs(now: Instant): number {
    return now.monotonicMs - this.#seen.sinceMs;
  }

  /**
   * How long the IDC has been kept empty. It is the longer of the wall time and this leader's monotonic time, so that a
   * clock that is set back cannot prolong the step.
   */
  #heldForMs({ startedWallMs, pausedMs }: RotationStep, now: Instant): number {
    return Math.max(now.wallMs - (startedWallMs ?? now.wallMs) - pausedMs, this.#seenForMs(now));
  }

  #guard({ terms }: Rotation, step: RotationStep, now: Instant): GuardVerdict {
    if (now.monotonicMs - this.#guardedMs < GUARD_EVERY_MS) return this.#verdict;
    this.#guardedMs = now.monotonicMs;
    this.#verdict = this.#guards.look(terms.guards, step.kind === 'evacuation' ? null : step.idc, now);
    this.#wellSinceMs = this.#verdict.isWell ? (this.#wellSinceMs ?? now.monotonicMs) : null;
    return this.#verdict;
  }

  #mayResume({ terms: { guards } }: Rotation, { cause }: Pause, now: Instant): boolean {
    if (cause === 'operator' || guards.resumeAfterMs === null || this.#wellSinceMs === null) return false;
    return now.monotonicMs - this.#wellSinceMs >= guards.resumeAfterMs;
  }

  #reasonToTurn(rotation: Rotation, index: number, pause: Pause | null, now: Instant) {
    const { window, abort, terms } = rotation;
    const leftMs = window === null ? Number.POSITIVE_INFINITY : window.closesWallMs - now.wallMs;
    if (leftMs <= 0) return abort?.stay === true ? null : { reason: 'its window has closed', stay: true };
    if (abort !== null || pause?.cause === 'operator') return null;
    if (leftMs < reservedMs(rotation, index, pause))
      return { reason: `its window closes in ${durationText(leftMs)}`, stay: false };
    const { giveUpAfterMs } = terms.guards;
    if (pause === null || giveUpAfterMs === null) return null;
    if (Math.max(now.wallMs - pause.sinceWallMs, this.#seenForMs(now)) < giveUpAfterMs) return null;
    return { reason: `it was paused for ${durationText(giveUpAfterMs)}: ${pause.detail}`, stay: false };
  }
}

/** How much of its scheduled time window a rotation still needs, at this step, to bring the masters back in time. */
function reservedMs({ steps }: Rotation, index: number, pause: Pause | null): number {
  const first = index - (index % STEPS_PER_IDC);
  const ofIdc = steps.slice(first, first + STEPS_PER_IDC);
  const step = steps[index];
  if (step?.kind === 'evacuation' && step.state === 'waiting') return neededMs(ofIdc);
  // A running return needs no reserve, since it is already bringing the masters back. A paused one does.
  return step?.kind === 'return' && pause === null ? 0 : neededMs(ofIdc.slice(-1));
}

function logApplied(context: Context, command: Command): void {
  if (command.type === 'schedule.run' || command.type.startsWith('rotation.')) {
    const { type, ...fields } = command;
    const isTrouble = type === 'rotation.pause' || type === 'rotation.abort';
    context.log(isTrouble ? 'warn' : 'info', type, fields);
  }
}

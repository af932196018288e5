/**
 * Raises `procedureStalled` for a rotation that stays paused, or whose next step does not begin. The stalled move of a
 * single group is reported by `site-moves/stalled-rows.ts`.
 */
import { type AlertFinding, isNamed } from '../alerts/board.ts';
import type { Context } from '../leader/context.ts';
import type { Instant } from '../primitives/instant.ts';
import {
  currentStep,
  lastingPause,
  type Rotation,
  runningRotation,
} from '../state/rotations/report-queries.ts';

const STALLED_AFTER_MS = 60_000;
const CHECK_EVERY_MS = 1_000;

type Wait = { readonly sinceWallMs: number; readonly text: string };

/**
 * Says what the rotation waits for, and since when. `finding` is the problem that the rotation's safety checks
 * (`guards.ts`) report now, if any.
 */
function waitOf(rotation: Rotation, finding: string | null): Wait | null {
  const pause = lastingPause(rotation);
  if (pause !== null) {
    const { sinceWallMs, cause, by, detail } = pause;
    const resumesByItself = cause !== 'operator' && rotation.terms.guards.resumeAfterMs !== null;
    const awaited = resumesByItself ? 'until its safety checks pass again' : 'for `pollux drill resume`';
    const why = cause === 'operator' ? detail : (finding ?? detail);
    return { sinceWallMs, text: `was paused by ${by}, and waits ${awaited}${why === '' ? '' : `: ${why}`}` };
  }
  const step = rotation.steps[currentStep(rotation)];
  if (step?.state !== 'waiting') return null;
  const ends = [...rotation.steps, ...rotation.pauses].map(({ endedWallMs }) => endedWallMs ?? 0);
  return {
    sinceWallMs: Math.max(rotation.startedWallMs, ...ends),
    text: `cannot begin the ${step.kind} of ${step.idc}${finding === null ? '' : `: ${finding}`}`,
  };
}

export class StalledRotation {
  readonly #context: Context;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isRaised = false;

  constructor(context: Context) {
    this.#context = context;
  }

  check(finding: string | null, now: Instant): void {
    if (now.monotonicMs - this.#checkedMs < CHECK_EVERY_MS) return;
    this.#checkedMs = now.monotonicMs;
    const alerts = this.#alerts(finding, now);
    if (alerts.length === 0 && !this.#isRaised) return;
    this.#isRaised = alerts.length > 0;
    this.#context.alerts.setAll(
      (alert) => isNamed(alert, 'procedureStalled') && alert.subject.kind === 'node',
      alerts,
      now,
    );
  }

  #alerts(finding: string | null, now: Instant): AlertFinding[] {
    const rotation = runningRotation(this.#context.state());
    if (rotation === null) return [];
    const wait = waitOf(rotation, finding);
    if (wait === null || now.wallMs - wait.sinceWallMs < STALLED_AFTER_MS) return [];
    const message =
      `Rotation ${rotation.id} ${wait.text.replace(/\.$/, '')}. ` +
      'End the rotation with `pollux drill abort`, which brings the masters back, or with `pollux drill abort --stay`.';
    return [
      { name: 'procedureStalled', subject: { kind: 'node', node: this.#context.options.self }, message },
    ];
  }
}

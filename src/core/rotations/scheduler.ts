/**
 * Begins scheduled rotations. A schedule's time window is due until the state records it as used or missed, so a new
 * leader continues where the last one stopped. If a guard or anything else prevents the start, the scheduler keeps
 * trying for as long as the rotation would still fit into the window.
 */
import type { Context } from '../leader/context.ts';
import { durationText } from '../primitives/figure-text.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Command } from '../state/command.ts';
import { predictedSteps } from '../state/rotations/prediction.ts';
import { AUTOMATIC_BY } from '../state/rotations/report-queries.ts';
import type { Schedule } from '../state/rotations/report-state.ts';
import { checkRotationBegin } from '../state/rotations/rotations.ts';
import { dueWindow, neededMs, type Window } from '../state/rotations/windows.ts';
import type { RotationGuards } from './guards.ts';

const LOOK_EVERY_MS = 1_000;

export class RotationScheduler {
  readonly #context: Context;
  readonly #guards: RotationGuards;
  /** What each schedule with a due window was waiting for at the last check. */
  #waitedFor = new Map<string, string>();
  #lookedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, guards: RotationGuards) {
    this.#context = context;
    this.#guards = guards;
  }

  clear(): void {
    this.#waitedFor.clear();
  }

  /** The command to propose now, if any. */
  next(now: Instant): Command | null {
    if (now.monotonicMs - this.#lookedMs < LOOK_EVERY_MS) return null;
    this.#lookedMs = now.monotonicMs;
    const before = this.#waitedFor;
    this.#waitedFor = new Map();
    const commands = [...this.#context.state().schedules.values()].flatMap((schedule) => {
      const window = dueWindow(schedule, now.wallMs);
      return (window && this.#decide(schedule, window, before.get(schedule.rule.name), now)) ?? [];
    });
    return commands[0] ?? null;
  }

  #decide(schedule: Schedule, window: Window, waitedFor: string | undefined, now: Instant): Command | null {
    const state = this.#context.state();
    const { name, terms } = schedule.rule;
    const { day, closesWallMs } = window;
    const named = { name, day, setWallMs: schedule.setWallMs, wallMs: now.wallMs };
    const takesMs = neededMs(predictedSteps(state, terms));
    if (closesWallMs - now.wallMs < takesMs) {
      const detail = waitedFor ?? whyTooLate(window, takesMs, now);
      this.#context.log('warn', 'rotation.windowMissed', { schedule: name, why: detail });
      return { type: 'schedule.miss', ...named, detail, by: AUTOMATIC_BY };
    }
    const checked = checkRotationBegin(state, terms);
    const [found] = checked.ok ? this.#guards.findings(terms.guards, null, now) : [];
    const obstacle = checked.ok ? (found?.detail ?? this.#missingNode(now)) : checked.refusal.message;
    if (obstacle === undefined)
      return { type: 'schedule.run', ...named, closesWallMs, rotationId: this.#context.newRecordId() };
    this.#waitedFor.set(name, obstacle);
    return null;
  }

  #missingNode(now: Instant): string | undefined {
    const context = this.#context;
    const missing = [...context.state().members.values()].find(
      ({ name, isLearner }) =>
        isLearner === true || (name !== context.options.self && !context.hears(name, now)),
    );
    return missing && `node ${missing.name} is missing`;
  }
}

function whyTooLate({ opensWallMs, closesWallMs }: Window, takesMs: number, { wallMs }: Instant): string {
  if (closesWallMs <= opensWallMs) return 'a clock change in its time zone skipped the window';
  if (closesWallMs <= wallMs) return 'the window had closed before a leader could begin';
  return `a rotation needs ${durationText(takesMs)}, and ${durationText(closesWallMs - wallMs)} of the window were left`;
}

/**
 * Polls a rotation until it ends, and prints its events. The rotation (a drill that evacuates each IDC in turn) runs on
 * the nodes whether or not it is polled.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { DrillReport, ReportGroup, ReportStep } from '../contract/drill-reports.ts';
import { commandLine } from '../core/primitives/command-line.ts';
import { counted, durationText } from '../core/primitives/figure-text.ts';
import { groupName, stepName } from '../reports/content.ts';
import type { AdminFailure } from '../sdk/admin-client.ts';
import { done, EXIT, neverShown, type Outcome } from './outcome.ts';
import type { Invocation } from './register.ts';
import { reportText } from './report-text.ts';
import { oneLine } from './terminal.ts';

const WATCH_LIMITS = {
  pollMs: 200,
  /** The interval grows with the number of groups, because the report does. */
  pollMsPerGroup: 2,
  /** How long to keep polling while no node returns the rotation. Far longer than a leader election. */
  unseenMs: 60_000,
} as const;

const stepLabel = (step: ReportStep, index: number, { steps }: DrillReport): string =>
  `step ${index + 1} of ${steps.length}, ${stepName(step)}`;

const predicted = (predictedMs: number | null): string =>
  predictedMs === null ? '' : ` (predicted ${durationText(Math.round(predictedMs))})`;

function moveLine(
  group: ReportGroup,
  { state, from, to, heldMs, detail }: ReportGroup['moves'][number],
): string {
  const move = `${group.kind === 'rocketmq' ? 'broker ' : ''}${from} -> ${to ?? '?'}`;
  if (state !== 'moved') return `  ${groupName(group)}: NOT moved, ${detail}`;
  return `  ${groupName(group)}: ${move}${heldMs === null ? '' : `, took no writes for ${durationText(Math.round(heldMs))}`}`;
}

type Event = { readonly key: string; readonly step: number; readonly wallMs: number; readonly line: string };

/** All that has happened so far, oldest first. */
function eventsOf(report: DrillReport): Event[] {
  const events: Event[] = [];
  const add = (key: string, step: number, wallMs: number | null, line: string): void => {
    if (wallMs !== null) events.push({ key, step, wallMs, line });
  };
  for (const [index, step] of report.steps.entries()) {
    const groups = step.kind === 'hold' ? '' : `: ${counted(step.groups, 'master')}`;
    add(
      `began ${index}`,
      index,
      step.startedWallMs,
      `${stepLabel(step, index, report)}${groups}${predicted(step.predictedMs)}`,
    );
  }
  for (const group of report.groups)
    for (const move of group.moves)
      add(
        `${move.step} ${group.kind} ${groupName(group)} ${move.state}`,
        move.step,
        move.endedWallMs,
        moveLine(group, move),
      );
  for (const { cause, by, detail, step, sinceWallMs, endedWallMs, endedBy } of report.pauses) {
    const who = cause === 'operator' ? by : 'a guard';
    add(
      `paused ${sinceWallMs}`,
      step,
      sinceWallMs,
      `  PAUSED by ${who}${detail === '' ? '' : `: ${detail}`}`,
    );
    add(`resumed ${sinceWallMs}`, step, endedWallMs, `  the pause was ended by ${endedBy}`);
  }
  const { abort, steps } = report;
  if (abort !== null) {
    const step = steps.findLastIndex(
      ({ startedWallMs }) => startedWallMs !== null && startedWallMs < abort.wallMs,
    );
    add(
      'aborted',
      step,
      abort.wallMs,
      `  ABORTED by ${abort.by}${abort.reason === '' ? '' : `: ${abort.reason}`}`,
    );
  }
  for (const [index, { state, tookMs, startedWallMs, endedWallMs }] of steps.entries())
    if (startedWallMs !== null)
      add(`ended ${index}`, index, endedWallMs, `  ${state} after ${durationText(Math.round(tookMs ?? 0))}`);
  return events.sort((one, other) => one.step - other.step || one.wallMs - other.wallMs);
}

function waitText(report: DrillReport | null): string {
  if (report === null) return 'asking for the rotation';
  if (report.pause !== null)
    return "paused; 'pollux drill resume' continues, 'pollux drill abort' moves the masters back";
  const step = report.steps[report.step ?? -1];
  if (step === undefined || step.endedWallMs !== null) return 'waiting for the last reports of producers';
  const moved = step.kind === 'hold' ? '' : `, ${step.moved} of ${step.groups} moved`;
  return `${stepLabel(step, report.step ?? 0, report)}${moved}${predicted(step.predictedMs)}`;
}

class RotationWatch {
  report: DrillReport | null = null;
  lastFailure: AdminFailure | null = null;
  readonly #invocation: Invocation;
  readonly #id: string;
  readonly #deadlineMs: number;
  readonly #told = new Set<string>();
  #seenMs = performance.now();

  constructor(invocation: Invocation, id: string, timeoutMs: number) {
    this.#invocation = invocation;
    this.#id = id;
    this.#deadlineMs = performance.now() + timeoutMs;
  }

  get isOver(): boolean {
    const endMs = Math.min(this.#deadlineMs, this.#seenMs + WATCH_LIMITS.unseenMs);
    return this.report?.endedWallMs != null || performance.now() >= endMs;
  }

  async untilOtherThan(waiting: string): Promise<void> {
    while (!this.isOver && waitText(this.report) === waiting) {
      if (this.report !== null || this.lastFailure !== null)
        await pause(
          Math.max(WATCH_LIMITS.pollMs, (this.report?.groups.length ?? 0) * WATCH_LIMITS.pollMsPerGroup),
        );
      await this.#look();
    }
  }

  async #look(): Promise<void> {
    const { client, progress } = this.#invocation;
    const answer = await client.call('rotationGet', { parameters: { id: this.#id } });
    if (!answer.ok) {
      if (this.report !== null && this.lastFailure === null)
        progress.note('  no node shows the rotation now; asking again');
      this.lastFailure = answer.failure;
      return;
    }
    [this.report, this.lastFailure, this.#seenMs] = [answer.value, null, performance.now()];
    for (const { key, line } of eventsOf(answer.value)) {
      if (!this.#told.has(key)) progress.note(line);
      this.#told.add(key);
    }
  }
}

export type Following = {
  /** The maximum time to wait. If it is omitted, the command waits until the rotation ends. */
  readonly maxWaitMs?: number | undefined;
  /** Whether the rotation has ended as the command wanted. */
  readonly isAsAsked: (report: DrillReport) => boolean;
  /** Further fields of the `--json` output, beside `report`. */
  readonly json: object;
};

export async function followRotation(
  invocation: Invocation,
  id: string,
  following: Following,
): Promise<Outcome> {
  const { paint, progress } = invocation;
  const { maxWaitMs = Number.POSITIVE_INFINITY, isAsAsked, json } = following;
  const again = `'${commandLine('drill show', [id], { follow: true })}' follows it`;
  invocation.interruption.say(
    `rotation ${id} goes on in the tier; ${again}, 'pollux drill pause' pauses it, 'pollux drill abort' ends it`,
  );
  progress.note(`rotation ${id} goes on if you leave; ${again}, 'pollux drill abort' ends it`);
  const watch = new RotationWatch(invocation, id, maxWaitMs);
  while (!watch.isOver) {
    const waiting = waitText(watch.report);
    await progress.during(waiting, watch.untilOtherThan(waiting));
  }
  const { report, lastFailure } = watch;
  if (report?.endedWallMs == null) {
    const message =
      report === null || lastFailure !== null
        ? neverShown(`rotation ${id}`, Math.min(maxWaitMs, WATCH_LIMITS.unseenMs) / 1_000, lastFailure)
        : `rotation ${id} was not over after ${maxWaitMs / 1_000} s: ${oneLine(report.headline)}`;
    const error = { code: 'outcomeUnknown', message };
    return {
      exit: EXIT.outcomeUnknown,
      json: { error, ...json, report },
      text: `pollux: ${message}\n  next: ${again}`,
    };
  }
  progress.note('');
  const shown = `${reportText(paint, report)}\n'${commandLine('drill report', [id], { out: 'report.html' })}' writes it as a page with plots`;
  if (isAsAsked(report)) return done({ ...json, report }, shown);
  const code = report.state === 'completed' ? 'incomplete' : report.state;
  return {
    exit: EXIT.refused,
    json: { error: { code, message: report.headline }, ...json, report },
    shown,
    text: `pollux: ${oneLine(report.headline)}`,
  };
}

/** Whether the rotation completed: every master moved away and back, and no acknowledged write was lost. */
export const hasSucceeded = ({ state, totals }: DrillReport): boolean =>
  state === 'completed' && totals.lostBytes === '0';

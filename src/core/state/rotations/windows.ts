/**
 * Computes the start and end of a schedule's windows, and the time that a rotation needs. Rules of the state
 * must not call this, because the result depends on the runtime's time zone data.
 */
import { dayAt, isTimeZone, momentOf, weekdayOf } from '../../primitives/calendar.ts';
import { predictedMsOf } from './prediction.ts';
import type { RotationStep, Schedule, ScheduleRule } from './report-state.ts';

/** A schedule's window that opened more than this many days ago is not reported as missed. */
const DAYS_LOOKED_BACK = 8;
const DAYS_LOOKED_AHEAD = 800;
/** A safety margin: a window must leave twice the predicted time for the final return of masters, plus this. */
const RESERVE_MS = 10_000;

export type Window = { readonly day: number; readonly opensWallMs: number; readonly closesWallMs: number };

const isQuiet = ({ quietWeekdays, quietDays }: ScheduleRule, day: number): boolean =>
  quietWeekdays.includes(weekdayOf(day)) || quietDays.some(({ first, last }) => first <= day && day <= last);

/** The window on a day, or null. It is empty if a change to daylight saving time skips all of it. */
function windowOn(rule: ScheduleRule, day: number): Window | null {
  const { timeZone, weekdays, fromMinute, untilMinute } = rule;
  if (!weekdays.includes(weekdayOf(day)) || isQuiet(rule, day)) return null;
  const closesWallMs =
    untilMinute > fromMinute
      ? momentOf(timeZone, day, untilMinute)
      : momentOf(timeZone, day + 1, isQuiet(rule, day + 1) ? 0 : untilMinute);
  return { day, opensWallMs: momentOf(timeZone, day, fromMinute), closesWallMs };
}

const firstFreeDay = ({ rule, progress: { last, lastRunDay } }: Schedule): number =>
  Math.max(last === null ? 0 : last.day + 1, lastRunDay === null ? 0 : lastRunDay + rule.everyDays);

/** The newest window that has opened, and that the schedule has neither used nor recorded as missed. */
export function dueWindow(schedule: Schedule, wallMs: number): Window | null {
  const { rule, setWallMs } = schedule;
  if (!isTimeZone(rule.timeZone)) return null;
  const today = dayAt(rule.timeZone, wallMs);
  for (let day = today; day >= Math.max(firstFreeDay(schedule), today - DAYS_LOOKED_BACK); day -= 1) {
    const window = windowOn(rule, day);
    if (window !== null && window.opensWallMs <= wallMs)
      return window.closesWallMs > setWallMs ? window : null;
  }
  return null;
}

/** The schedule's next `count` time windows, assuming that a rotation runs in each. */
export function nextWindows(schedule: Schedule, wallMs: number, count: number): Window[] {
  const { rule } = schedule;
  if (!isTimeZone(rule.timeZone)) return [];
  const today = dayAt(rule.timeZone, wallMs);
  const windows: Window[] = [];
  let day = Math.max(firstFreeDay(schedule), today - 1);
  while (windows.length < count && day <= today + DAYS_LOOKED_AHEAD) {
    const window = windowOn(rule, day);
    const isUsable = window !== null && window.closesWallMs > Math.max(wallMs, window.opensWallMs);
    if (isUsable) windows.push(window);
    day += isUsable ? rule.everyDays : 1;
  }
  return windows;
}

/** The time that must remain in a schedule's window to run these steps. The last step, a return, counts twice. */
export const neededMs = (steps: readonly RotationStep[]): number =>
  predictedMsOf(steps) + (steps.at(-1)?.predictedMs ?? 0) + RESERVE_MS;

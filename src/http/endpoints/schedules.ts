/** Schedules of rotations. Dates, times and the zone are checked here, and go into the state as numbers. */
import type { z } from 'zod';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ScheduleAnswer } from '../../contract/rotations.ts';
import {
  dateText,
  isTimeZone,
  parseDate,
  parseTime,
  timeText,
  WEEKDAYS,
} from '../../core/primitives/calendar.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { groupName, siteName } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { predictedSteps } from '../../core/state/rotations/prediction.ts';
import { idcsOf } from '../../core/state/rotations/report-queries.ts';
import type { RotationTerms, Schedule, ScheduleRule } from '../../core/state/rotations/report-state.ts';
import { checkTerms } from '../../core/state/rotations/rotations.ts';
import { neededMs, nextWindows } from '../../core/state/rotations/windows.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { propose, readBarrier, serve, serveBody } from '../endpoint.ts';
import { termsView } from './report-views.ts';

const WINDOWS_SHOWN = 5;

type Request = z.output<typeof ENDPOINTS.scheduleSet.body>;

export const termsOf = (state: MetadataState, { idcs, ...terms }: Request['terms']): RotationTerms => ({
  ...terms,
  idcs: idcs?.map(siteName) ?? idcsOf(state),
});

function quietDaysOf(dates: readonly string[]): Result<ScheduleRule['quietDays']> {
  const ranges: ScheduleRule['quietDays'][number][] = [];
  for (const [position, text] of dates.entries()) {
    const [first = null, last = first] = text.split('..').map(parseDate);
    const field = `quietDates.${position}`;
    if (first === null || last === null)
      return refused('invalidRequest', `${text} names a date that the calendar does not have.`, { field });
    if (last < first) return refused('invalidRequest', `${text} ends before it begins.`, { field });
    ranges.push({ first, last });
  }
  return accepted(ranges);
}

function ruleOf(state: MetadataState, request: Request): Result<ScheduleRule> {
  const { name, timeZone, window, everyDays } = request;
  if (!isTimeZone(timeZone)) {
    const expected = 'a zone such as Europe/Berlin or Asia/Shanghai, or UTC';
    return refused('invalidRequest', `${timeZone} is not a time zone; name ${expected}.`, {
      field: 'timeZone',
      expected,
    });
  }
  const quietDays = quietDaysOf(request.quietDates);
  if (!quietDays.ok) return quietDays;
  const terms = termsOf(state, request.terms);
  const checked = checkTerms(state, terms);
  if (!checked.ok) return checked;
  return accepted({
    name: groupName(name),
    timeZone,
    everyDays,
    terms,
    quietDays: quietDays.value,
    fromMinute: parseTime(window.from),
    untilMinute: parseTime(window.until),
    weekdays: WEEKDAYS.filter((day) => request.weekdays.includes(day)),
    quietWeekdays: WEEKDAYS.filter((day) => request.quietWeekdays.includes(day)),
  });
}

/** Refuses a schedule that could never run, because no window opens or all are too short. */
function checkWindows(state: MetadataState, schedule: Schedule): Result<null> {
  const windows = nextWindows(schedule, schedule.setWallMs, WEEKDAYS.length);
  if (windows.length === 0)
    return refused('invalidRequest', 'No window opens within two years: all its days are quiet.', {
      field: 'weekdays',
    });
  const longestMs = Math.max(...windows.map(({ opensWallMs, closesWallMs }) => closesWallMs - opensWallMs));
  const takesMs = neededMs(predictedSteps(state, schedule.rule.terms));
  if (takesMs < longestMs) return accepted(null);
  return refused(
    'invalidRequest',
    `The window is open for ${durationText(longestMs)}, and a rotation needs ${durationText(takesMs)} including a reserve for moving the masters back. Widen the window, or shorten the hold.`,
    { field: 'window' },
  );
}

function scheduleView(schedule: Schedule, wallMs: number): ScheduleAnswer {
  const {
    rule,
    by,
    progress: { last },
  } = schedule;
  const { name, timeZone, everyDays } = rule;
  return {
    name,
    timeZone,
    everyDays,
    by,
    window: { from: timeText(rule.fromMinute), until: timeText(rule.untilMinute) },
    weekdays: [...rule.weekdays],
    quietWeekdays: [...rule.quietWeekdays],
    quietDates: rule.quietDays.map(({ first, last }) => [...new Set([first, last])].map(dateText).join('..')),
    terms: termsView(rule.terms),
    next: nextWindows(schedule, wallMs, WINDOWS_SHOWN).map(({ day, ...moments }) => ({
      date: dateText(day),
      ...moments,
    })),
    last: last && { date: dateText(last.day), rotationId: last.rotationId, detail: last.detail },
  };
}

export const scheduleList = serve(ENDPOINTS.scheduleList, ({ ports: { nodeApi, clock } }) =>
  accepted({
    schedules: [...nodeApi.state().schedules.values()]
      .map((schedule) => scheduleView(schedule, clock.now().wallMs))
      .sort(byText(({ name }) => name)),
  }),
);

export const scheduleSet = serveBody(ENDPOINTS.scheduleSet, async ({ body, by, ports }) => {
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const state = ports.nodeApi.state();
  const { wallMs } = ports.clock.now();
  const rule = ruleOf(state, body);
  if (!rule.ok) return rule;
  const progress = state.schedules.get(rule.value.name)?.progress ?? { last: null, lastRunDay: null };
  const schedule = { rule: rule.value, progress, by, setWallMs: wallMs };
  const checked = checkWindows(state, schedule);
  const set = checked.ok
    ? await propose(ports, { type: 'schedule.set', rule: rule.value, by, wallMs })
    : checked;
  return set.ok ? accepted(scheduleView(schedule, wallMs)) : set;
});

export const scheduleRemove = serve(ENDPOINTS.scheduleRemove, ({ parameters: { name }, by, ports }) =>
  propose(ports, { type: 'schedule.remove', name: groupName(name), by, wallMs: ports.clock.now().wallMs }),
);

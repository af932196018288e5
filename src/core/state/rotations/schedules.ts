/**
 * Schedules of rotations. The leader decides when a window is open, because nodes may have different time
 * zone data. The state identifies a window by its day and accepts each day once, so a new leader never
 * repeats a run.
 */
import { z } from 'zod';
import { dateText } from '../../primitives/calendar.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { detailSchema, groupNameSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { daySchema, type Schedule, scheduleProgressSchema, scheduleRuleSchema } from './report-state.ts';
import { beginRotation, checkTerms, rotationIdSchema } from './rotations.ts';

/** Adds or replaces a schedule. A replaced one keeps its progress. A restore gives `progress` for a new one. */
const scheduleSetSchema = z.strictObject({
  type: z.literal('schedule.set'),
  rule: scheduleRuleSchema,
  progress: scheduleProgressSchema.optional(),
  by: textSchema,
  wallMs: wallMsSchema,
});

function scheduleSet(store: MutableMetadata, command: Replicated<typeof scheduleSetSchema>): Result<null> {
  const { rule, by, wallMs } = command;
  const checked = checkTerms(store, rule.terms);
  if (!checked.ok) return checked;
  const before = store.schedules.get(rule.name);
  if (before === undefined && store.schedules.size >= LIMITS.rotationSchedules)
    return refused('limitReached', `A tier has at most ${LIMITS.rotationSchedules} schedules; remove one.`);
  const progress = before?.progress ?? command.progress ?? { last: null, lastRunDay: null };
  store.schedules.set(rule.name, { rule, progress, by, setWallMs: wallMs });
  noteChange(store, `rotation schedule ${rule.name} set`, command);
  return accepted(null);
}

/**
 * Adds a change of schedules to the history. It uses the kind `groupSet`, because older clients know no fitting
 * one.
 */
function noteChange(store: MutableMetadata, detail: string, { by, wallMs }: { by: string; wallMs: number }) {
  addChange(store, { scope: { kind: 'all' }, change: 'groupSet', by, detail, wallMs });
}

function requireSchedule(state: MetadataState, name: Schedule['rule']['name']): Result<Schedule> {
  const schedule = state.schedules.get(name);
  if (schedule !== undefined) return accepted(schedule);
  const names = [...state.schedules.keys()].sort().join(', ') || 'none';
  return refused('unknownRecord', `No schedule is named ${name}; the tier has ${names}.`, { field: 'name' });
}

const scheduleRemoveSchema = z.strictObject({
  type: z.literal('schedule.remove'),
  name: groupNameSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function scheduleRemove(store: MutableMetadata, command: Replicated<typeof scheduleRemoveSchema>) {
  const found = requireSchedule(store, command.name);
  if (!found.ok) return found;
  store.schedules.delete(command.name);
  noteChange(store, `rotation schedule ${command.name} removed`, command);
  return accepted(null);
}

/** Identifies one time window of a schedule. `setWallMs` is the version of the schedule that the leader has read. */
const windowSchema = z.strictObject({ name: groupNameSchema, setWallMs: wallMsSchema, day: daySchema });

function requireWindow(state: MetadataState, window: Replicated<typeof windowSchema>): Result<Schedule> {
  const found = requireSchedule(state, window.name);
  if (!found.ok) return found;
  const { setWallMs, progress } = found.value;
  if (setWallMs !== window.setWallMs) return refused('staleEpoch', `Schedule ${window.name} was changed.`);
  return window.day > (progress.last?.day ?? -1)
    ? found
    : refused(
        'staleEpoch',
        `Schedule ${window.name} has used or missed its window of ${dateText(window.day)}.`,
      );
}

const scheduleRunSchema = windowSchema.extend({
  type: z.literal('schedule.run'),
  rotationId: rotationIdSchema,
  closesWallMs: wallMsSchema,
  wallMs: wallMsSchema,
});

function scheduleRun(store: MutableMetadata, command: Replicated<typeof scheduleRunSchema>): Result<null> {
  const found = requireWindow(store, command);
  if (!found.ok) return found;
  const { name, day, rotationId, closesWallMs, wallMs } = command;
  const { terms } = found.value.rule;
  const window = { schedule: name, closesWallMs };
  const begun = beginRotation(store, { rotationId, terms, by: `schedule ${name}`, wallMs }, window);
  if (!begun.ok) return begun;
  const progress = { last: { day, rotationId, detail: '' }, lastRunDay: day };
  store.schedules.set(name, { ...found.value, progress });
  return begun;
}

const scheduleMissSchema = windowSchema.extend({
  type: z.literal('schedule.miss'),
  detail: detailSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function scheduleMiss(store: MutableMetadata, command: Replicated<typeof scheduleMissSchema>): Result<null> {
  const found = requireWindow(store, command);
  if (!found.ok) return found;
  const { name, day } = command;
  const detail = command.detail.slice(0, LIMITS.textCharacters);
  const progress = { ...found.value.progress, last: { day, rotationId: null, detail } };
  store.schedules.set(name, { ...found.value, progress });
  noteChange(store, `rotation schedule ${name} missed its window of ${dateText(day)}: ${detail}`, command);
  return accepted(null);
}

export const SCHEDULE_COMMANDS = [
  commandRule(scheduleSetSchema, scheduleSet, 'nothing'),
  commandRule(scheduleRemoveSchema, scheduleRemove, 'nothing'),
  commandRule(scheduleRunSchema, scheduleRun, 'nothing'),
  commandRule(scheduleMissSchema, scheduleMiss, 'nothing'),
] as const;

/**
 * Rotations: each IDC in turn is evacuated, stays without masters for a while, and gets them back. Each evacuation and each
 * return is an ordinary drill. The leader says when the next step begins; these rules see to it that none begins twice, during a
 * pause, or after the window has closed.
 */

import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import { commandLine } from '../../primitives/command-line.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { setSlavesDrained } from '../groups/sync-set.ts';
import { runningDrill, type Standing, standingOf, standingsIn } from '../site-moves/drill-queries.ts';
import { abortRunningDrill, checkNothingRuns, startDrill } from '../site-moves/drills.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { countSchema, detailSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { predictedSteps } from './prediction.ts';
import {
  AUTOMATIC_BY,
  currentStep,
  idcsOf,
  isAway,
  lastingPause,
  type Rotation,
  runningRotation,
  whyHeld,
} from './report-queries.ts';
import {
  pauseCauseSchema,
  type RotationStep,
  type RotationTerms,
  rotationTermsSchema,
  type StoredDrillReport,
} from './report-state.ts';
import { beginReport, changeReport, changeStep, endPause, turnBack } from './reports.ts';

/** A rotation's id. It is kept short, because the id of each of its drills appends a step number to it. */
export const rotationIdSchema = z.string().min(1).max(LIMITS.nameCharacters);

export function checkTerms(state: MetadataState, { idcs }: RotationTerms): Result<null> {
  const known = idcsOf(state);
  for (const [position, idc] of idcs.entries()) {
    const field = `idcs.${position}`;
    if (!known.includes(idc)) {
      const expected = known.join(' | ');
      return refused('unknownSite', `${idc} is not an IDC of this tier; its IDCs are ${expected}.`, {
        field,
        expected,
      });
    }
    if (idcs.indexOf(idc) < position)
      return refused('invalidRequest', `${idc} is named twice; a rotation evacuates it once.`, { field });
  }
  return known.length > 1
    ? accepted(null)
    : refused('noActiveIdc', 'This tier has one IDC, so masters would have nowhere to go.');
}

/** Whether a rotation could begin now, as far as the state can tell. */
export function checkRotationBegin(state: MetadataState, terms: RotationTerms): Result<null> {
  for (const checked of [checkTerms(state, terms), checkNothingRuns(state)]) if (!checked.ok) return checked;
  const closed = idcsOf(state).find((idc) => state.idcStates.has(idc));
  return closed === undefined
    ? accepted(null)
    : refused(
        'noActiveIdc',
        `${closed} is evacuated; \`${commandLine('idc return', [closed])}\` opens it for a rotation.`,
      );
}

const rotationBeginSchema = z.strictObject({
  type: z.literal('rotation.begin'),
  rotationId: rotationIdSchema,
  terms: rotationTermsSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

/** Starts a rotation. Its groups and predictions are derived from the state at this log index. */
export function beginRotation(
  store: MutableMetadata,
  { rotationId: id, terms, by, wallMs }: Omit<Replicated<typeof rotationBeginSchema>, 'type'>,
  window: StoredDrillReport['window'] = null,
): Result<null> {
  if (store.reports.some((report) => report.id === id))
    return refused('duplicateName', `Rotation ${id} exists already.`, { field: 'rotationId' });
  const checked = checkRotationBegin(store, terms);
  if (!checked.ok) return checked;
  const steps = predictedSteps(store, terms);
  const standings = terms.idcs.flatMap((idc) => standingsIn(store, idc));
  beginReport(store, { id, kind: 'rotation', by, terms, window, startedWallMs: wallMs, steps }, standings);
  return accepted(null);
}

function requireRotation(state: MetadataState, id: string): Result<Rotation> {
  const rotation = runningRotation(state);
  if (rotation?.id === id) return accepted(rotation);
  const other = rotation === null ? 'none is' : `${rotation.id} is`;
  return refused('notRunning', `Rotation ${id} is not under way; ${other}.`, { field: 'id' });
}

const ofRotation = { rotationId: rotationIdSchema, wallMs: wallMsSchema };

/** Begins a rotation's next step. A running hold (the wait in between) ends with this; a drill must have ended. */
const rotationStepSchema = z.strictObject({
  type: z.literal('rotation.step'),
  ...ofRotation,
  step: countSchema,
});

/** The groups whose master was in this IDC when the rotation began, and is a different server now. */
const awayFrom = (state: MetadataState, { idc }: RotationStep): Standing[] =>
  [...state.reportRows.values()]
    .filter((row) => row.began.site === idc && isAway(row))
    .flatMap((row) => standingOf(state, row) ?? []);

function rotationStep(store: MutableMetadata, command: Replicated<typeof rotationStepSchema>): Result<null> {
  const { rotationId, step: index, wallMs } = command;
  const found = requireRotation(store, rotationId);
  if (!found.ok) return found;
  const rotation = found.value;
  const current = currentStep(rotation);
  const endsHold = rotation.steps[current]?.kind === 'hold' && rotation.steps[current].state === 'running';
  const step = rotation.steps[index];
  if (step?.state !== 'waiting' || index !== current + Number(endsHold))
    return refused('staleEpoch', `Step ${index + 1} of rotation ${rotationId} is not the next one.`);
  const held = whyHeld(rotation, wallMs);
  if (held !== null) return refused('busy', held);
  if (endsHold) changeStep(store, current, { state: 'completed', endedWallMs: wallMs });
  const { kind, idc } = step;
  if (kind === 'hold') {
    changeStep(store, index, { state: 'running', startedWallMs: wallMs });
    return accepted(null);
  }
  const { parallel, resyncs, healthyMs } = rotation.terms;
  startDrill(
    store,
    {
      id: `${rotationId}-${index + 1}`,
      rotationId,
      kind,
      idc,
      parallel,
      resyncs,
      by: rotation.by,
      healthyMs: kind === 'return' ? healthyMs : 0,
      startedWallMs: wallMs,
    },
    kind === 'return' ? awayFrom(store, step) : standingsIn(store, idc),
  );
  return accepted(null);
}

/** Pauses a rotation. An operator's pause replaces an automatic one, and only an operator can end it. */
const rotationPauseSchema = z.strictObject({
  type: z.literal('rotation.pause'),
  ...ofRotation,
  cause: pauseCauseSchema,
  detail: detailSchema,
  by: textSchema,
});

function rotationPause(
  store: MutableMetadata,
  command: Replicated<typeof rotationPauseSchema>,
): Result<null> {
  const { rotationId, cause, by, wallMs } = command;
  const found = requireRotation(store, rotationId);
  if (!found.ok) return found;
  const rotation = found.value;
  const lasting = lastingPause(rotation);
  const step = currentStep(rotation);
  if (step < 0) return refused('notRunning', `Rotation ${rotationId} has no step left.`, { field: 'id' });
  if (cause !== 'operator' && (lasting !== null || rotation.abort !== null))
    return refused('staleEpoch', `Rotation ${rotationId} is paused or has turned back already.`);
  if (lasting?.cause === 'operator') return accepted(null);
  endPause(store, by, wallMs);
  // A group in trouble may need the slaves that the evacuation has drained.
  const { kind, idc } = must(rotation.steps[step], 'it is the current step');
  if (kind === 'hold' && (cause === 'failure' || cause === 'stall')) setSlavesDrained(store, idc, false);
  const detail = command.detail.slice(0, LIMITS.textCharacters);
  const pause = { cause, detail, by, step, sinceWallMs: wallMs, endedWallMs: null, endedBy: null };
  changeReport(store, (report) => ({
    ...report,
    pauses: [...report.pauses, pause].slice(-LIMITS.pausesPerRotation),
  }));
  return accepted(null);
}

/** An automatic command that was proposed before an operator's pause must not end that pause. */
const checkOwner = (rotation: Rotation, isAutomatic: boolean): Result<null> =>
  isAutomatic && lastingPause(rotation)?.cause === 'operator'
    ? refused('staleEpoch', `An operator has paused rotation ${rotation.id}.`)
    : accepted(null);

const rotationResumeSchema = z.strictObject({
  type: z.literal('rotation.resume'),
  ...ofRotation,
  by: textSchema,
  isAutomatic: z.boolean(),
});

function rotationResume(store: MutableMetadata, command: Replicated<typeof rotationResumeSchema>) {
  const found = requireRotation(store, command.rotationId);
  const checked = found.ok ? checkOwner(found.value, command.isAutomatic) : found;
  if (checked.ok) endPause(store, command.by, command.wallMs);
  return checked;
}

/** Aborts a rotation. A second abort with `stay` cancels the return of the masters. */
const rotationAbortSchema = z.strictObject({
  type: z.literal('rotation.abort'),
  ...ofRotation,
  by: textSchema,
  reason: detailSchema,
  stay: z.boolean(),
  isAutomatic: z.boolean(),
});

function rotationAbort(
  store: MutableMetadata,
  command: Replicated<typeof rotationAbortSchema>,
): Result<null> {
  const { rotationId, by, stay, wallMs } = command;
  const found = requireRotation(store, rotationId);
  if (!found.ok) return found;
  const rotation = found.value;
  // An abort with `stay` moves nothing, so it is allowed during an operator's pause.
  const checked = checkOwner(rotation, command.isAutomatic && !stay);
  if (!checked.ok) return checked;
  if (currentStep(rotation) < 0) return accepted(null);
  if (rotation.abort !== null && (rotation.abort.stay || !stay)) endPause(store, by, wallMs);
  else
    turnBack(store, rotation, { by, reason: command.reason.slice(0, LIMITS.textCharacters), stay, wallMs });
  if (stay || runningDrill(store)?.kind === 'evacuation') abortRunningDrill(store, by, wallMs);
  return accepted(null);
}

/**
 * Ends the report. It is proposed only after producers have reported their write outages, so that an ended report
 * never changes.
 */
const rotationEndSchema = z.strictObject({ type: z.literal('rotation.end'), ...ofRotation });

function rotationEnd(store: MutableMetadata, command: Replicated<typeof rotationEndSchema>): Result<null> {
  const found = requireRotation(store, command.rotationId);
  if (!found.ok) return found;
  const { id, steps, abort } = found.value;
  if (currentStep(found.value) >= 0) return refused('busy', `Rotation ${id} has steps left.`);
  const isWhole =
    steps.every(({ state }) => state === 'completed') && ![...store.reportRows.values()].some(isAway);
  const outcome = abort !== null ? 'aborted' : isWhole ? 'completed' : 'incomplete';
  endPause(store, AUTOMATIC_BY, command.wallMs);
  changeReport(store, (report) => ({ ...report, outcome, endedWallMs: command.wallMs }));
  return accepted(null);
}

export const ROTATION_COMMANDS = [
  commandRule(rotationBeginSchema, beginRotation, 'nothing'),
  commandRule(rotationStepSchema, rotationStep, 'nothing'),
  commandRule(rotationPauseSchema, rotationPause, 'nothing'),
  commandRule(rotationResumeSchema, rotationResume, 'nothing'),
  commandRule(rotationAbortSchema, rotationAbort, 'nothing'),
  commandRule(rotationEndSchema, rotationEnd, 'nothing'),
] as const;

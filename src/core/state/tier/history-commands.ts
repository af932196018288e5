/** The commands that add to the history, other than those of a failover's own phases. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { TAIL_KEPT } from '../../primitives/stored-details.ts';
import { commandRule } from '../command-rule.ts';
import { omittedTailsKept } from '../earlier/rules.ts';
import { requireEpoch, requireGroup } from '../groups/group-changes.ts';
import {
  historyCandidateSchema,
  keptTailSchema,
  type MutableMetadata,
  suspicionOutcomeSchema,
} from '../state.ts';
import {
  detailSchema,
  epochSchema,
  groupKeySchema,
  historyEvidenceSchema,
  offsetSchema,
  type Replicated,
  recordIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import {
  addChange,
  addNote,
  boundedEvidence,
  changeRecord,
  findRecord,
  historyLines,
  historyStep,
  isNote,
  withStep,
} from './history.ts';

/**
 * Records a suspicion that the other nodes were asked to confirm, but that led to no failover. A repeated
 * suspicion adds a line to the same record, so that a flapping network does not fill the history. Such notes
 * have their own quota.
 */
const historyNoteSchema = z.strictObject({
  type: z.literal('history.note'),
  recordId: recordIdSchema,
  key: groupKeySchema,
  epoch: epochSchema,
  reason: z.enum(['masterLost', 'masterRestarted']),
  outcome: suspicionOutcomeSchema,
  step: detailSchema,
  detail: detailSchema,
  evidence: z.array(historyEvidenceSchema),
  candidates: z.array(historyCandidateSchema),
  predictedLossBytes: offsetSchema.nullable(),
  wallMs: wallMsSchema,
});
type HistoryNote = Replicated<typeof historyNoteSchema>;

function historyNote(store: MutableMetadata, command: HistoryNote): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const epochRecord = requireEpoch(group, command.epoch);
  if (!epochRecord.ok) return epochRecord;
  if (command.candidates.length > LIMITS.replicasPerGroup) {
    return refused('limitReached', `At most ${LIMITS.replicasPerGroup} candidates.`, { field: 'candidates' });
  }
  const { recordId, outcome } = command;
  const step = historyStep(command.step, command.wallMs, command.detail);
  const evidence = boundedEvidence(command.evidence);
  const candidates = historyLines(command.candidates);
  const loss = { predictedBytes: command.predictedLossBytes, measuredBytes: null };
  const kept = findRecord(store, recordId);
  if (kept === null) {
    addNote(store, {
      id: recordId,
      group: group.key,
      reason: command.reason,
      epoch: group.epoch,
      from: group.master,
      to: null,
      by: 'pollux',
      evidence,
      steps: [step],
      candidates,
      loss,
      tail: null,
      outcome,
    });
    return accepted(null);
  }
  if (!isNote(kept) || kept.group !== group.key || kept.epoch !== group.epoch) {
    return refused('duplicateName', `History record ${recordId} is about another event.`, {
      field: 'recordId',
    });
  }
  if (kept.steps.length >= LIMITS.stepsPerRecord) {
    return refused('limitReached', `Record ${recordId} holds ${LIMITS.stepsPerRecord} steps already.`);
  }
  changeRecord(store, recordId, (record) => ({
    ...withStep(record, step),
    ...(evidence.length === 0 ? {} : { evidence, candidates, loss }),
    outcome,
  }));
  return accepted(null);
}

/** Adds a step to an existing history record, such as the old master's return or an alert during the failover. */
const historyAddStepSchema = z.strictObject({
  type: z.literal('history.addStep'),
  recordId: recordIdSchema,
  step: detailSchema,
  detail: detailSchema,
  /** Set if the step gives an upper bound for the loss. */
  measuredLossBytes: offsetSchema.nullable(),
  wallMs: wallMsSchema,
});
type HistoryAddStep = Replicated<typeof historyAddStepSchema>;

function historyAddStep(store: MutableMetadata, command: HistoryAddStep): Result<null> {
  const record = findRecord(store, command.recordId);
  if (record === null) {
    return refused('unknownRecord', `No history record ${command.recordId} is kept.`, { field: 'recordId' });
  }
  if (record.steps.length >= LIMITS.stepsPerRecord) {
    return refused('limitReached', `Record ${record.id} holds ${LIMITS.stepsPerRecord} steps already.`);
  }
  const step = historyStep(command.step, command.wallMs, command.detail);
  const measuredBytes = command.measuredLossBytes;
  changeRecord(store, record.id, (kept) => ({
    ...withStep(kept, step),
    loss: measuredBytes === null ? kept.loss : { ...kept.loss, measuredBytes },
  }));
  return accepted(null);
}

/** Adds to a failover's record which node has saved the old master's unreplicated writes. */
const historyKeepTailSchema = z.strictObject({
  type: z.literal('history.keepTail'),
  recordId: recordIdSchema,
  tail: keptTailSchema,
  detail: detailSchema,
  wallMs: wallMsSchema,
});
type HistoryKeepTail = Replicated<typeof historyKeepTailSchema>;

function historyKeepTail(store: MutableMetadata, command: HistoryKeepTail): Result<null> {
  const record = findRecord(store, command.recordId);
  if (record === null) {
    return refused('unknownRecord', `No history record ${command.recordId} is kept.`, { field: 'recordId' });
  }
  const step = historyStep(TAIL_KEPT, command.wallMs, command.detail);
  // The location of the saved writes is stored even if the record has no room for another step.
  const hasRoom = record.steps.length < LIMITS.stepsPerRecord;
  changeRecord(store, record.id, (kept) => ({
    ...(hasRoom ? withStep(kept, step) : kept),
    tail: command.tail,
    ...(!omittedTailsKept(store) && { tailsKept: LIMITS.tailsKept }),
  }));
  return accepted(null);
}

/** An operator has rewound or skipped a consumer group. Its position is kept by the brokers, so only the history changes. */
const noteRepositionSchema = z.strictObject({
  type: z.literal('consumerGroup.noteReposition'),
  direction: z.enum(['rewind', 'skip']),
  detail: detailSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function noteReposition(
  store: MutableMetadata,
  { direction, detail, by, wallMs }: Replicated<typeof noteRepositionSchema>,
): Result<null> {
  const change = direction === 'rewind' ? 'consumersRewound' : 'consumersSkipped';
  addChange(store, { scope: { kind: 'all' }, change, by, detail, wallMs });
  return accepted(null);
}

export const HISTORY_COMMANDS = [
  commandRule(noteRepositionSchema, noteReposition, 'nothing'),
  commandRule(historyNoteSchema, historyNote, 'nothing'),
  commandRule(historyAddStepSchema, historyAddStep, 'nothing'),
  commandRule(historyKeepTailSchema, historyKeepTail, 'nothing'),
] as const;

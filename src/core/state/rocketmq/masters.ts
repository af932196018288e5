/** Masters of RocketMQ's broker sets, and the sync state sets that they keep. */

import { z } from 'zod';
import { groupKey, MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { MESSAGES_LOST, STEPPED_DOWN_CLOSED } from '../../primitives/stored-details.ts';
import { commandRule } from '../command-rule.ts';
import { ignoredRestoredEpoch, omittedUncleanEpoch, reportedUnknownLossAsNone } from '../earlier/rules.ts';
import { reportClosedMaster, reportMaster } from '../rotations/reports.ts';
import type { MutableMetadata } from '../state.ts';
import {
  countSchema,
  detailSchema,
  detectionMsSchema,
  groupNameSchema,
  historyEvidenceSchema,
  offsetSchema,
  onShortageSchema,
  type Replicated,
  recordIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange, historyStep } from '../tier/history.ts';
import { patched } from '../tier/patches.ts';
import { addBrokerSetRecord, changeBrokerSet, requireBrokerSet, requireEpoch } from './broker-set-changes.ts';
import {
  isDegraded,
  losesLastRemoteMember,
  masterBrokerOf,
  stepsDownSafely,
  wasNeverMastered,
} from './broker-set-queries.ts';
import {
  type BrokerSet,
  brokerCandidateSchema,
  brokerSetPolicySchema,
  controllerIdSchema,
  electionLossSchema,
  electionReasonSchema,
  floorSchema,
  masterEpochSchema,
  syncStateSetSchema,
} from './broker-set-state.ts';
import { brokersAfterElection, brokersAfterJoining, electionForkSchema } from './forks.ts';
import { moveMasterId } from './registration-rules.ts';
import { followsRestore } from './restored-epochs.ts';
import { uncleanEpochAfter, withoutRejoined } from './unclean-epochs.ts';

/**
 * Elects a master. It must be a member of the committed sync state set, since only members are sure to have
 * all acknowledged messages. The exceptions are an operator who accepts the loss, and a set that is new or
 * being adopted. The same commit gives it id 0 in the registrations, so routes and the slaves' HA addresses
 * need not wait for it to register.
 */
const brokerSetElectSchema = z.strictObject({
  type: z.literal('brokerSet.elect'),
  name: groupNameSchema,
  expectedMasterEpoch: masterEpochSchema,
  masterEpoch: masterEpochSchema,
  master: controllerIdSchema,
  reason: electionReasonSchema,
  unsafe: z.boolean(),
  recordId: recordIdSchema,
  by: textSchema,
  detail: detailSchema,
  evidence: z.array(historyEvidenceSchema),
  candidates: z.array(brokerCandidateSchema),
  predictedLossBytes: offsetSchema.nullable(),
  loss: electionLossSchema.optional(),
  fork: electionForkSchema.optional(),
  /** The floor with which the new epoch begins. */
  floor: floorSchema.optional(),
  /** Set if the elected broker is known to lack acknowledged messages. It says how much. */
  knownLoss: detailSchema.optional(),
  wallMs: wallMsSchema,
});
type BrokerSetElect = Replicated<typeof brokerSetElectSchema>;

export function brokerSetElect(store: MutableMetadata, command: BrokerSetElect): Result<null> {
  const found = requireBrokerSet(store, command.name);
  if (!found.ok) return found;
  const set = found.value;
  const fit = judgeElection(set, command);
  if (!fit.ok) return fit;
  const { master, masterEpoch } = command;
  const uncleanEpoch = omittedUncleanEpoch(store) ? null : uncleanEpochAfter(set, command);
  const elected = {
    ...patched(set, { floor: command.floor ?? null, uncleanEpoch }),
    master,
    masterEpoch,
    syncStateSet: [master],
    syncStateSetEpoch: nextSyncStateSetEpoch(store, set, command),
    unproven: false,
  };
  const brokers = brokersAfterElection(elected, command.fork);
  changeBrokerSet(store, { ...elected, brokers, degraded: isDegraded(elected) });
  moveMasterId(store, set.name, fit.value);
  const { wallMs, detail, knownLoss } = command;
  const steps = [historyStep('elected', wallMs, detail)];
  if (knownLoss !== undefined) steps.push(historyStep(MESSAGES_LOST, wallMs, knownLoss));
  addBrokerSetRecord(store, {
    id: command.recordId,
    name: set.name,
    cluster: set.cluster,
    reason: command.reason,
    masterEpoch,
    from: set.master,
    to: master,
    by: command.by,
    unsafe: command.unsafe,
    evidence: command.evidence,
    candidates: command.candidates,
    predictedLossBytes: command.predictedLossBytes,
    ...(command.loss !== undefined && { loss: command.loss }),
    steps,
    wallMs,
  });
  const { recordId, reason } = command;
  const lostBytes = lostBytesOf(store, set, command);
  const change = { recordId, reason, isPlanned: reason === 'drill', lostBytes };
  reportMaster(store, { group: set.key, isBrokerSet: true }, change);
  return accepted(null);
}

/**
 * The acknowledged bytes that an election loses, or null if unknown. Electing a member of the sync state set loses
 * none. The exception is a running master whose RocketMQ release may still acknowledge sends while it steps down.
 * Its loss stays unknown until the record gets the step `STEPPED_DOWN_CLOSED`. The leader's verdict goes before all this.
 */
function lostBytesOf(store: MutableMetadata, set: BrokerSet, command: BrokerSetElect): bigint | null {
  if (command.loss !== undefined) return command.loss === 'none' ? 0n : null;
  if (!set.syncStateSet.includes(command.master)) return command.predictedLossBytes;
  // A report gives no figure that the history lacks.
  if (!reportedUnknownLossAsNone(store) && command.predictedLossBytes === null) return null;
  const running = command.reason === 'masterLost' ? null : masterBrokerOf(set);
  return running === null || stepsDownSafely(store, running) ? 0n : null;
}

/** An upper bound for the changes of a sync state set within one master epoch. */
const CHANGES_PER_EPOCH = 65_536;
/** The cap on the jump in {@link nextSyncStateSetEpoch}. Epochs are 32-bit integers, so this leaves room to grow. */
const HIGHEST_LEAP = 2 ** 30;

/**
 * The sync state set epoch after an election. A broker ignores any such epoch that is not above the highest it has
 * seen, and for a broker from another Controller that number cannot be read. The master epoch is known, so the
 * result jumps above all sync state set epochs that this many master epochs could have used.
 */
function nextSyncStateSetEpoch(
  store: MutableMetadata,
  set: BrokerSet,
  { master, masterEpoch }: BrokerSetElect,
): number {
  // Such a master epoch counts seconds. Half of it fits above the cap, and still exceeds that of any earlier restore.
  if (!ignoredRestoredEpoch(store) && set.unproven && followsRestore(masterEpoch)) {
    const seconds = Math.min(masterEpoch, LIMITS.restoredEpoch);
    return Math.max(set.syncStateSetEpoch, HIGHEST_LEAP + Math.floor(seconds / 2)) + 1;
  }
  const hadALifeBefore = set.brokers.get(master)?.registerCheckCode === null;
  const leap = hadALifeBefore ? Math.min(masterEpoch * CHANGES_PER_EPOCH, HIGHEST_LEAP) : 0;
  return Math.max(set.syncStateSetEpoch, leap) + 1;
}

/** Validates an election, and returns the address of the new master. */
function judgeElection(set: BrokerSet, command: BrokerSetElect): Result<string> {
  const { name, master, masterEpoch, reason } = command;
  const expected = requireEpoch(set, command.expectedMasterEpoch);
  if (!expected.ok) return expected;
  if (masterEpoch <= set.masterEpoch) {
    return refused(
      set.masterEpoch === MAX_EPOCH ? 'limitReached' : 'fencedMasterEpoch',
      `The next master epoch of ${name} must be above ${set.masterEpoch}.`,
      { field: 'masterEpoch' },
    );
  }
  const broker = set.brokers.get(master);
  if (broker === undefined)
    return refused('invalidReplicas', `${name} has no broker ${master}.`, { field: 'master' });
  const begins =
    (reason === 'firstMaster' && wasNeverMastered(set)) || (reason === 'adoption' && set.unproven);
  return set.syncStateSet.includes(master) || begins || command.unsafe
    ? accepted(broker.address)
    : refused('notInSyncStateSet', `Broker ${master} of ${name} is not in its sync state set.`, {
        field: 'master',
        expected: set.syncStateSet.join(', '),
      });
}

/**
 * The master is dead and no broker can be elected, so the set has no master in the next epoch. Its sync state set stays,
 * because each of its members was sent all that was acknowledged.
 */
const brokerSetLoseMasterSchema = z.strictObject({
  type: z.literal('brokerSet.loseMaster'),
  name: groupNameSchema,
  expectedMasterEpoch: masterEpochSchema,
  recordId: recordIdSchema,
  by: textSchema,
  detail: detailSchema,
  evidence: z.array(historyEvidenceSchema),
  candidates: z.array(brokerCandidateSchema),
  wallMs: wallMsSchema,
});
type BrokerSetLoseMaster = Replicated<typeof brokerSetLoseMasterSchema>;

function brokerSetLoseMaster(store: MutableMetadata, command: BrokerSetLoseMaster): Result<null> {
  const found = requireBrokerSet(store, command.name);
  if (!found.ok) return found;
  const set = found.value;
  const expected = requireEpoch(set, command.expectedMasterEpoch);
  if (!expected.ok) return expected;
  if (set.master === null) return refused('notActive', `${set.name} has no master.`, { field: 'name' });
  if (set.masterEpoch >= MAX_EPOCH)
    return refused('limitReached', `${set.name} has used up its master epochs.`);
  const masterEpoch = set.masterEpoch + 1;
  const lost = { ...set, master: null, masterEpoch };
  changeBrokerSet(store, { ...lost, degraded: isDegraded(lost) });
  moveMasterId(store, set.name, null);
  const { wallMs, detail } = command;
  addBrokerSetRecord(store, {
    id: command.recordId,
    name: set.name,
    cluster: set.cluster,
    reason: 'masterLost',
    masterEpoch,
    from: set.master,
    to: null,
    by: command.by,
    unsafe: false,
    evidence: command.evidence,
    candidates: command.candidates,
    predictedLossBytes: null,
    steps: [historyStep('master lost', wallMs, detail)],
    wallMs,
  });
  return accepted(null);
}

/**
 * Raises the epoch of a set without a master, because a broker reported a higher one. The next election will
 * be above it. If the set has a master, only an election may raise the epoch, or one epoch could have two
 * masters.
 */
const brokerSetRaiseEpochSchema = z.strictObject({
  type: z.literal('brokerSet.raiseEpoch'),
  name: groupNameSchema,
  masterEpoch: masterEpochSchema,
});
type BrokerSetRaiseEpoch = Replicated<typeof brokerSetRaiseEpochSchema>;

function brokerSetRaiseEpoch(
  store: MutableMetadata,
  { name, masterEpoch }: BrokerSetRaiseEpoch,
): Result<null> {
  const found = requireBrokerSet(store, name);
  if (!found.ok) return found;
  const set = found.value;
  if (set.master !== null)
    return refused('masterReigns', `Broker ${set.master} is master of ${name}.`, { field: 'name' });
  if (masterEpoch > set.masterEpoch) changeBrokerSet(store, { ...set, masterEpoch });
  return accepted(null);
}

/**
 * The master proposes a new sync state set (request 1001). The leader has already checked that the members are
 * alive. This rule refuses to drop the last member outside the master's IDC, if the policy requires one.
 */
const brokerSetAlterSyncStateSetSchema = z.strictObject({
  type: z.literal('brokerSet.alterSyncStateSet'),
  name: groupNameSchema,
  masterBrokerId: controllerIdSchema,
  masterEpoch: masterEpochSchema,
  syncStateSet: syncStateSetSchema,
  syncStateSetEpoch: countSchema,
});
type BrokerSetAlterSyncStateSet = Replicated<typeof brokerSetAlterSyncStateSetSchema>;

function brokerSetAlterSyncStateSet(
  store: MutableMetadata,
  command: BrokerSetAlterSyncStateSet,
): Result<null> {
  const found = requireBrokerSet(store, command.name);
  if (!found.ok) return found;
  const after = withSyncStateSet(found.value, command);
  if (!after.ok) return after;
  changeBrokerSet(store, after.value);
  return accepted(null);
}

/** The broker set after the change of its sync state set, or the refusal of that change. */
export function withSyncStateSet(set: BrokerSet, command: BrokerSetAlterSyncStateSet): Result<BrokerSet> {
  const judged = judgeSyncStateSet(set, command);
  if (!judged.ok) return judged;
  const after = { ...set, syncStateSet: judged.value, syncStateSetEpoch: set.syncStateSetEpoch + 1 };
  if (losesLastRemoteMember(set, judged.value)) {
    return refused(
      'lastRemoteMember',
      `${set.name} would have no member outside the IDC of its master; its policy blocks that.`,
      { field: 'syncStateSet' },
    );
  }
  const brokers = brokersAfterJoining(set, judged.value);
  if (!brokers.ok) return brokers;
  return accepted({ ...withoutRejoined(after), brokers: brokers.value, degraded: isDegraded(after) });
}

/**
 * Validates a proposed sync state set, and returns it in ascending order. The checks and their order follow
 * RocketMQ's Controller protocol.
 *
 * A master with the plug-in may propose the set that is in force. It does so to withdraw an earlier proposal whose
 * outcome it does not know: once the epoch has risen, that proposal can no longer be committed.
 */
function judgeSyncStateSet(set: BrokerSet, command: BrokerSetAlterSyncStateSet): Result<readonly number[]> {
  const { masterBrokerId, masterEpoch, syncStateSetEpoch } = command;
  const wanted = [...new Set(command.syncStateSet)].sort((one, other) => one - other);
  const isInForce =
    wanted.length === set.syncStateSet.length && wanted.every((id, at) => id === set.syncStateSet[at]);
  if (isInForce && !masterBrokerOf(set)?.hasPlugIn)
    return refused('invalidSyncStateSet', `The sync state set of ${set.name} is unchanged.`);
  if (masterBrokerId !== set.master)
    return refused('notTheMaster', `The master of ${set.name} is ${set.master ?? 'nobody'}.`);
  if (masterEpoch !== set.masterEpoch)
    return refused('fencedMasterEpoch', `The master epoch of ${set.name} is ${set.masterEpoch}.`);
  if (syncStateSetEpoch !== set.syncStateSetEpoch) {
    return refused(
      'fencedSyncStateSetEpoch',
      `The sync state set epoch of ${set.name} is ${set.syncStateSetEpoch}.`,
    );
  }
  const unknown = wanted.find((id) => !set.brokers.has(id));
  if (unknown !== undefined) return refused('invalidReplicas', `${set.name} has no broker ${unknown}.`);
  return wanted.includes(masterBrokerId)
    ? accepted(wanted)
    : refused('invalidSyncStateSet', `The sync state set of ${set.name} lacks its master.`);
}

/** Changes the settings of a running broker set. */
const brokerSetSetPolicySchema = z.strictObject({
  type: z.literal('brokerSet.setPolicy'),
  name: groupNameSchema,
  policy: brokerSetPolicySchema.nullable(),
  onShortage: onShortageSchema.nullable(),
  detectionMs: detectionMsSchema.nullable(),
  uncleanElection: z.boolean().optional(),
  by: textSchema,
  wallMs: wallMsSchema,
});
type BrokerSetSetPolicy = Replicated<typeof brokerSetSetPolicySchema>;

function brokerSetSetPolicy(store: MutableMetadata, command: BrokerSetSetPolicy): Result<null> {
  const found = requireBrokerSet(store, command.name);
  if (!found.ok) return found;
  const set = found.value;
  const { uncleanElection: wasUnclean = false, ...rest } = set;
  const isUnclean = command.uncleanElection ?? wasUnclean;
  const after = {
    ...rest,
    ...(isUnclean && { uncleanElection: isUnclean }),
    policy: command.policy ?? set.policy,
    onShortage: command.onShortage ?? set.onShortage,
    detectionMs: command.detectionMs ?? set.detectionMs,
  };
  const fields = ['policy', 'onShortage', 'detectionMs', 'uncleanElection'] as const;
  const changed = fields.filter((field) => after[field] !== set[field]);
  if (changed.length === 0) return accepted(null);
  changeBrokerSet(store, { ...after, degraded: isDegraded(after) });
  addChange(store, {
    scope: { kind: 'group', group: set.key },
    change: 'groupSet',
    by: command.by,
    detail: changed.map((field) => `${field} ${set[field] ?? false} -> ${after[field] ?? false}`).join(', '),
    wallMs: command.wallMs,
  });
  return accepted(null);
}

/** Adds a step to an election's history record, such as a broker's confirmation of its new role. */
const brokerSetAddStepSchema = z.strictObject({
  type: z.literal('brokerSet.addStep'),
  recordId: recordIdSchema,
  step: detailSchema,
  detail: detailSchema,
  wallMs: wallMsSchema,
});
type BrokerSetAddStep = Replicated<typeof brokerSetAddStepSchema>;

function brokerSetAddStep(store: MutableMetadata, command: BrokerSetAddStep): Result<null> {
  const position = store.brokerSetHistory.findIndex(({ id }) => id === command.recordId);
  const record = store.brokerSetHistory[position];
  if (record === undefined)
    return refused('unknownRecord', `No record ${command.recordId} is kept.`, { field: 'recordId' });
  if (record.steps.length >= LIMITS.stepsPerRecord)
    return refused('limitReached', `Record ${record.id} holds ${LIMITS.stepsPerRecord} steps already.`);
  const step = historyStep(command.step, command.wallMs, command.detail);
  const provesNoLoss = command.step === STEPPED_DOWN_CLOSED && record.loss === 'unknown';
  store.brokerSetHistory = store.brokerSetHistory.with(position, {
    ...record,
    ...(provesNoLoss && { loss: 'none', predictedLossBytes: 0n }),
    steps: [...record.steps, step],
  });
  if (command.step === STEPPED_DOWN_CLOSED)
    reportClosedMaster(store, { group: groupKey(record.cluster, record.name), isBrokerSet: true }, record.id);
  return accepted(null);
}

/** Records whether the master takes writes. If it does not, routes send producers to other sets. */
const brokerSetNoteWritesSchema = z.strictObject({
  type: z.literal('brokerSet.noteWrites'),
  name: groupNameSchema,
  minInSyncReplicas: countSchema.optional(),
  fixedCopies: countSchema.nullish(),
  isBlocked: z.literal(true).nullish(),
});

function brokerSetNoteWrites(
  store: MutableMetadata,
  { name, minInSyncReplicas, fixedCopies, isBlocked }: Replicated<typeof brokerSetNoteWritesSchema>,
): Result<null> {
  const found = requireBrokerSet(store, name);
  if (!found.ok) return found;
  changeBrokerSet(store, patched(found.value, { minInSyncReplicas, fixedCopies, isBlocked }));
  return accepted(null);
}

export const MASTER_COMMANDS = [
  commandRule(brokerSetNoteWritesSchema, brokerSetNoteWrites, 'nothing'),
  commandRule(brokerSetElectSchema, brokerSetElect, 'nothing'),
  commandRule(brokerSetLoseMasterSchema, brokerSetLoseMaster, 'nothing'),
  commandRule(brokerSetRaiseEpochSchema, brokerSetRaiseEpoch, 'nothing'),
  commandRule(brokerSetAlterSyncStateSetSchema, brokerSetAlterSyncStateSet, 'nothing'),
  commandRule(brokerSetSetPolicySchema, brokerSetSetPolicy, 'nothing'),
  commandRule(brokerSetAddStepSchema, brokerSetAddStep, 'nothing'),
] as const;

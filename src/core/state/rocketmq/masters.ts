/** Masters of RocketMQ's broker sets, and the sync state sets that they keep. */

import { z } from 'zod';
import { MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { reportMaster } from '../rotations/reports.ts';
import type { MutableMetadata } from '../state.ts';
import {
  BROKER_SETS_LEVEL,
  countSchema,
  detailSchema,
  detectionMsSchema,
  GOVERNANCE_LEVEL,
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
  electionReasonSchema,
  masterEpochSchema,
  syncStateSetSchema,
} from './broker-set-state.ts';
import { moveMasterId } from './registration-rules.ts';

/**
 * A new master. It is a member of the committed sync state set, every one of which holds all that was acknowledged; anybody
 * else needs an operator who accepts the loss, or a set that is adopted or begins. At the same commit its address becomes
 * that of id 0, so that routes and the slaves' HA addresses never wait for the new master's own registration.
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
  const elected = {
    ...set,
    master,
    masterEpoch,
    syncStateSet: [master],
    syncStateSetEpoch: nextSyncStateSetEpoch(set, command),
    unproven: false,
  };
  changeBrokerSet(store, { ...elected, degraded: isDegraded(elected) });
  moveMasterId(store, set.name, fit.value);
  const { wallMs, detail } = command;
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
    steps: [historyStep('elected', wallMs, detail)],
    wallMs,
  });
  const { recordId, reason } = command;
  const lostBytes = lostBytesOf(store, set, command);
  const change = { recordId, reason, isPlanned: reason === 'drill', lostBytes };
  reportMaster(store, { group: set.key, isBrokerSet: true }, change);
  return accepted(null);
}

/** What the old master held beyond a member of its sync state set was not acknowledged by all of that set. */
function lostBytesOf(store: MutableMetadata, set: BrokerSet, command: BrokerSetElect): bigint | null {
  if (!set.syncStateSet.includes(command.master)) return command.predictedLossBytes;
  const running = command.reason === 'masterLost' ? null : masterBrokerOf(set);
  return running === null || stepsDownSafely(store, running) ? 0n : null;
}

/** More changes of its sync state set than any epoch sees. */
const CHANGES_PER_EPOCH = 65_536;
/** What is left to count up from there: the numbers are those of 32 bits. */
const HIGHEST_LEAP = 2 ** 30;

/**
 * A broker keeps the highest epoch of a sync state set that it ever got, and ignores any that is not above it. Nobody can read
 * that number from a broker that had its id before the tier knew it. Its master epochs can be read, and they count reigns.
 */
function nextSyncStateSetEpoch(set: BrokerSet, { master, masterEpoch }: BrokerSetElect): number {
  const hadALifeBefore = set.brokers.get(master)?.registerCheckCode === null;
  const leap = hadALifeBefore ? Math.min(masterEpoch * CHANGES_PER_EPOCH, HIGHEST_LEAP) : 0;
  return Math.max(set.syncStateSetEpoch, leap) + 1;
}

/** The address of the new master. */
function judgeElection(set: BrokerSet, command: BrokerSetElect): Result<string> {
  const { name, master, masterEpoch, reason } = command;
  const expected = requireEpoch(set, command.expectedMasterEpoch);
  if (!expected.ok) return expected;
  if (masterEpoch <= set.masterEpoch) {
    return refused(
      set.masterEpoch === MAX_EPOCH ? 'limitReached' : 'fencedMasterEpoch',
      `The next master epoch of ${name} is above ${set.masterEpoch}.`,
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
 * because each of its members holds all that was acknowledged.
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
    return refused('limitReached', `${set.name} is in the last epoch there is.`);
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
 * A broker was seen in an epoch above that of its set, which has no master: the next election will be above it. Where a
 * master reigns, only an election may go up, or two masters would epoch in one epoch.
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
 * The master says who is in sync with it (1001). The leader has asked before whether the members are alive. This rule judges
 * that a member stays outside the master's IDC, where the policy wants one and there is one now.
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
  const set = found.value;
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
  changeBrokerSet(store, { ...after, degraded: isDegraded(after) });
  return accepted(null);
}

/** The new set in ascending order; what is checked, and in which order, is the protocol's. */
function judgeSyncStateSet(set: BrokerSet, command: BrokerSetAlterSyncStateSet): Result<readonly number[]> {
  const { masterBrokerId, masterEpoch, syncStateSetEpoch } = command;
  const wanted = [...new Set(command.syncStateSet)].sort((one, other) => one - other);
  const isInForce =
    wanted.length === set.syncStateSet.length && wanted.every((id, at) => id === set.syncStateSet[at]);
  if (isInForce) return refused('invalidSyncStateSet', `The sync state set of ${set.name} is that already.`);
  if (masterBrokerId !== set.master)
    return refused('notTheMaster', `The master of ${set.name} is ${set.master ?? 'nobody'}.`);
  if (masterEpoch !== set.masterEpoch)
    return refused('fencedMasterEpoch', `The master epoch of ${set.name} is ${set.masterEpoch}.`);
  if (syncStateSetEpoch !== set.syncStateSetEpoch) {
    return refused(
      'fencedSyncStateSetEpoch',
      `The sync state set of ${set.name} is of epoch ${set.syncStateSetEpoch}.`,
    );
  }
  const unknown = wanted.find((id) => !set.brokers.has(id));
  if (unknown !== undefined) return refused('invalidReplicas', `${set.name} has no broker ${unknown}.`);
  return wanted.includes(masterBrokerId)
    ? accepted(wanted)
    : refused('invalidSyncStateSet', `The sync state set of ${set.name} lacks its master.`);
}

/** What an operator may change of a broker set while it runs. */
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

/** Adds a step to the kept record of an election: what came of it at the brokers. */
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
  store.brokerSetHistory = store.brokerSetHistory.with(position, {
    ...record,
    steps: [...record.steps, step],
  });
  return accepted(null);
}

/** What was found out about whether the master takes writes. Routes then send producers to other sets. */
const brokerSetNoteWritesSchema = z.strictObject({
  type: z.literal('brokerSet.noteWrites'),
  name: groupNameSchema,
  minInSyncReplicas: countSchema.optional(),
  isBlocked: z.literal(true).nullish(),
});

function brokerSetNoteWrites(
  store: MutableMetadata,
  { name, minInSyncReplicas, isBlocked }: Replicated<typeof brokerSetNoteWritesSchema>,
): Result<null> {
  const found = requireBrokerSet(store, name);
  if (!found.ok) return found;
  changeBrokerSet(store, patched(found.value, { minInSyncReplicas, isBlocked }));
  return accepted(null);
}

export const MASTER_COMMANDS = [
  commandRule(brokerSetNoteWritesSchema, brokerSetNoteWrites, 'nothing', { command: GOVERNANCE_LEVEL }),
  commandRule(brokerSetElectSchema, brokerSetElect, 'nothing'),
  commandRule(brokerSetLoseMasterSchema, brokerSetLoseMaster, 'nothing'),
  commandRule(brokerSetRaiseEpochSchema, brokerSetRaiseEpoch, 'nothing'),
  commandRule(brokerSetAlterSyncStateSetSchema, brokerSetAlterSyncStateSet, 'nothing'),
  commandRule(brokerSetSetPolicySchema, brokerSetSetPolicy, 'nothing', {
    fields: { uncleanElection: BROKER_SETS_LEVEL },
  }),
  commandRule(brokerSetAddStepSchema, brokerSetAddStep, 'nothing'),
] as const;

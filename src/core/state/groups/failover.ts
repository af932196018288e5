/**
 * The commands that take a broker group through a failover: fencing, promoting, and active again.
 * `core/promotion` makes the decisions, and these rules check them once more as the last line of defence.
 */
import { z } from 'zod';
import { unreachable } from '../../primitives/assert.ts';
import { MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { PROOF_NOTES } from '../../primitives/stored-details.ts';
import { groupCommandRule } from '../command-rule.ts';
import { omittedRestoreCut } from '../earlier/rules.ts';
import { activeSyncSet, findReplica, highestEpoch, isAutomaticStopped, isBeingRestored } from '../queries.ts';
import { reportMaster } from '../rotations/reports.ts';
import {
  type AbortedPromotion,
  type BrokerGroup,
  type EpochRecord,
  type FencingReason,
  fencingReasonSchema,
  type GroupPhase,
  type HistoryRecord,
  historyCandidateSchema,
  type MetadataState,
  type MutableMetadata,
  type Replica,
  replicaIncarnationSchema,
  type SyncSet,
  syncRuleSchema,
  syncSetMemberSchema,
} from '../state.ts';
import {
  detailSchema,
  epochSchema,
  groupKeySchema,
  historyEvidenceSchema,
  incarnationSchema,
  lineageSchema,
  offsetSchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import {
  addRecord,
  boundedEvidence,
  changeRecord,
  findNote,
  findRecord,
  historyLines,
  historyStep,
  wasLeftAlone,
  withStep,
} from '../tier/history.ts';
import { closedSites } from '../tier/stops.ts';
import {
  checkSyncSet,
  nextSyncSetVersion,
  refuseRulesInForce,
  refuseStale,
  refuseUnknownReplica,
  refuseWatchOnly,
  requireGroup,
  rulesThatStay,
  withIncarnations,
} from './group-changes.ts';
import { checkpointSchema, replicaListSchema } from './restart-state.ts';
import { withRetained } from './restarts.ts';

type Promoting = Extract<GroupPhase, { kind: 'promoting' }>;
type Branch = { readonly epoch: number; readonly lineage: AbortedPromotion['lineage'] };

/**
 * The group's aborted promotions after a new fencing interrupts the current phase. They are kept until the
 * next epoch is active, because their candidate may have become a master anyway. A failover must know which
 * process that was, where its replication stream branched off, and which slaves it admitted.
 */
export function abortedWith(group: Pick<BrokerGroup, 'phase' | 'givenUp' | 'syncSets'>): AbortedPromotion[] {
  const { phase, givenUp, syncSets } = group;
  if (phase.kind !== 'promoting') return [...givenUp];
  const { epoch, candidate, incarnation, cut, cutLineage, cutEpoch } = phase;
  const members = (syncSets.at(-1)?.members ?? []).map((member) => ({
    replica: member.replica,
    incarnation: member.incarnation,
  }));
  const promotion = { epoch, candidate, incarnation, cut, cutLineage, cutEpoch, members, lineage: null };
  return [...givenUp, promotion].slice(-LIMITS.abortedPromotions);
}

/**
 * Fills in the replication ids that the candidates of aborted promotions were found to have started. An id that is
 * already known is never replaced.
 */
export const withBranches = (
  givenUp: readonly AbortedPromotion[],
  branches: readonly Branch[],
): AbortedPromotion[] =>
  givenUp.map((promotion) => ({
    ...promotion,
    lineage:
      promotion.lineage ?? branches.find((branch) => branch.epoch === promotion.epoch)?.lineage ?? null,
  }));

/**
 * The group's epoch records once `epochRecord` is active. An aborted promotion gets a record of its own if the new
 * master's data descends from its candidate; the other aborted promotions are dropped. If it is unknown which epoch
 * that data came from, older offsets cannot be compared with it, so the older records are dropped too.
 */
export function epochRecordsWith(
  group: Pick<BrokerGroup, 'reigns' | 'givenUp'>,
  phase: Promoting,
  epochRecord: EpochRecord,
): EpochRecord[] {
  const chain = [epochRecord];
  let before = phase.cutEpoch;
  for (const promotion of group.givenUp.toReversed()) {
    if (promotion.epoch !== before || promotion.lineage === null) continue;
    const { epoch, candidate: master, incarnation, lineage, cut } = promotion;
    chain.unshift({ epoch, master, incarnation, lineage, cut });
    before = promotion.cutEpoch;
  }
  const isKnown = group.reigns.some((known) => known.epoch === before);
  return [...(isKnown ? group.reigns : []), ...chain].slice(-LIMITS.epochsPerGroup);
}

/**
 * FENCING(e+1): from this commit on, nothing may be done that helps an earlier epoch to acknowledge writes. The group keeps
 * `epoch` and `master` of its last active epoch until the next is activated.
 */
const groupFenceSchema = z.strictObject({
  type: z.literal('group.fence'),
  key: groupKeySchema,
  expectedEpoch: epochSchema,
  epoch: epochSchema,
  reason: fencingReasonSchema,
  preferred: replicaIdSchema.nullable(),
  unsafe: z.boolean(),
  recordId: recordIdSchema,
  by: textSchema,
  /** The operator's reason, if an operator asked for the move. */
  note: detailSchema,
  evidence: z.array(historyEvidenceSchema),
  wallMs: wallMsSchema,
});
type GroupFence = Replicated<typeof groupFenceSchema>;

/**
 * Checks that the reason fits the phase. Only a failed promotion or an operator may interrupt a failover. A
 * master can be lost, restarted or switched over only while the group is active. An adoption starts only with
 * the declaration.
 */
function checkReason(group: BrokerGroup, reason: GroupFence['reason']): Result<null> {
  const underWay = group.phase.kind !== 'active';
  switch (reason) {
    case 'operatorFailover':
      return accepted(null);
    case 'promotionFailed':
      return underWay
        ? accepted(null)
        : refused('staleEpoch', `${group.key} is active; no promotion is under way that could have failed.`);
    case 'observed':
      return refused('invalidRequest', 'A failover by another tool is recorded with group.observe.', {
        field: 'reason',
      });
    case 'adoption':
      return refused('invalidRequest', 'A group is adopted once, when it is declared.', { field: 'reason' });
    case 'masterLost':
    case 'masterRestarted':
    case 'switchover':
      return underWay
        ? refused('busy', `${group.key} is ${group.phase.kind} already.`, { field: 'reason' })
        : accepted(null);
    default:
      return unreachable(reason);
  }
}

/**
 * Refuses an automatic failover while automation is paused. This is checked at apply time, so that a pause also
 * stops a failover that was proposed before the pause but committed after it.
 */
function checkStop(store: MutableMetadata, group: BrokerGroup, reason: GroupFence['reason']): Result<null> {
  const checked = checkReason(group, reason);
  if (!checked.ok || (reason !== 'masterLost' && reason !== 'masterRestarted')) return checked;
  const stop = isAutomaticStopped(store, group);
  return stop === null
    ? checked
    : refused('automaticStopped', `${group.key}: automation is paused by ${stop.by}.`);
}

function checkFence(store: MutableMetadata, group: BrokerGroup, command: GroupFence): Result<null> {
  if (group.watchOnly) return refuseWatchOnly(group);
  const highest = highestEpoch(group);
  if (command.expectedEpoch !== highest) {
    return refuseStale(group, `epoch ${command.expectedEpoch} was expected`, `epoch ${highest}`);
  }
  if (command.epoch !== highest + 1)
    return refuseStale(group, `epoch ${command.epoch}`, `epoch ${highest + 1}`);
  if (command.epoch > MAX_EPOCH)
    return refused('limitReached', `${group.key} has used up its epochs.`, { field: 'epoch' });
  const { preferred, recordId } = command;
  if (preferred !== null && findReplica(group, preferred) === null) {
    return refuseUnknownReplica(group, preferred, 'preferred');
  }
  if (findRecord(store, recordId) !== null) {
    return refused('duplicateName', `History record ${recordId} exists already.`, { field: 'recordId' });
  }
  return checkStop(store, group, command.reason);
}

/** Whether the record is of a master that was found dead, was not replaced, and has not answered since. */
const isOpen = ({ outcome, steps }: HistoryRecord): boolean =>
  wasLeftAlone(outcome) && steps.at(-1)?.step !== 'answersAgain';

/**
 * Closes the history record of the phase that the new fencing interrupts, or the note of the suspicion that
 * led to it.
 */
function supersede(store: MutableMetadata, { phase, key, epoch }: BrokerGroup, command: GroupFence): void {
  if (phase.kind === 'active') {
    const note = findNote(store, key, epoch);
    if (note === null || !isOpen(note)) return;
    const done = historyStep('carriedOut', command.wallMs, `by ${command.recordId}: ${command.reason}`);
    changeRecord(store, note.id, (record) => ({ ...withStep(record, done), outcome: 'carriedOut' }));
    return;
  }
  const step = historyStep('superseded', command.wallMs, `by ${command.recordId}: ${command.reason}`);
  changeRecord(store, phase.recordId, (record) => ({
    ...withStep(record, step),
    outcome: 'superseded',
  }));
}

function groupFence(store: MutableMetadata, command: GroupFence): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const checked = checkFence(store, group, command);
  if (!checked.ok) return checked;
  const { epoch, reason, recordId, preferred, unsafe, by, note, wallMs } = command;
  const asked = [reason, unsafe ? PROOF_NOTES.unsafe : '', note].filter((part) => part !== '').join(', ');
  supersede(store, group, command);
  store.groups.set(group.key, {
    ...group,
    givenUp: abortedWith(group),
    phase: { kind: 'fencing', epoch, reason, recordId, preferred, unsafe },
  });
  addRecord(store, {
    id: recordId,
    group: group.key,
    reason,
    epoch,
    from: group.master,
    to: null,
    by,
    evidence: boundedEvidence(command.evidence),
    steps: [historyStep('fencing', wallMs, asked)],
    candidates: [],
    loss: { predictedBytes: null, measuredBytes: null },
    tail: null,
    outcome: 'running',
  });
  return accepted(null);
}

/**
 * PROMOTE(e+1): commits which process becomes the master, at which offset, and its sync set. The sync sets of
 * earlier epochs stay in force until `group.settleRules` removes them, so they still apply if this promotion fails.
 */
const groupPromoteSchema = z.strictObject({
  type: z.literal('group.promote'),
  key: groupKeySchema,
  epoch: epochSchema,
  candidate: replicaIdSchema,
  incarnation: incarnationSchema,
  cut: offsetSchema,
  cutLineage: lineageSchema,
  cutEpoch: epochSchema.nullable(),
  /** The replication ids that the candidates of earlier, aborted promotions were found to have started. */
  branches: z.array(z.strictObject({ epoch: epochSchema, lineage: lineageSchema })),
  members: z.array(syncSetMemberSchema),
  rule: syncRuleSchema,
  degraded: z.boolean(),
  candidates: z.array(historyCandidateSchema),
  /** The acknowledged bytes that this choice may lose, or null if that is unknown. */
  predictedLossBytes: offsetSchema.nullable(),
  incarnations: z.array(replicaIncarnationSchema),
  /** The candidate was chosen by comparing the disks of restarted servers, without a proof. */
  restarted: z.literal(true).optional(),
  /** The candidate's offset, key count and file sizes at the time when it was chosen. */
  checkpoint: checkpointSchema.optional(),
  /** All servers that are now kept out of replication, because they may hold writes that the candidate lacks. */
  retained: replicaListSchema.optional(),
  wallMs: wallMsSchema,
});
type GroupPromote = Replicated<typeof groupPromoteSchema>;
type Fencing = Extract<GroupPhase, { kind: 'fencing' }>;

/**
 * The last check against losing writes. It refuses a candidate that has the last epoch's replication id but an
 * offset below `floor`, the highest acknowledged offset. There are two exceptions: the sync set requires no
 * acknowledgements, so nothing was promised, or an operator has accepted the loss (`unsafe`).
 */
function checkFloor(group: BrokerGroup, phase: Fencing, command: GroupPromote): Result<null> {
  // The highest acknowledged offset (`floor`) counts replication pings, which an RDB file need not contain. So
  // after a restart the group's checkpoint is checked instead.
  if (command.restarted === true) return accepted(null);
  const rule = activeSyncSet(group)?.rule;
  const promised = rule !== undefined && (rule.kind === 'allOf' || rule.k > 0);
  const comparable = group.reigns.at(-1)?.lineage === command.cutLineage;
  if (phase.unsafe || !promised || !comparable || command.cut >= group.floor) return accepted(null);
  return refused(
    'unprovable',
    `${command.candidate} is at offset ${command.cut}, but writes up to ${group.floor} were acknowledged.`,
    {
      field: 'cut',
      expected: `at least ${group.floor}`,
    },
  );
}

function checkCandidate(group: BrokerGroup, command: GroupPromote): Result<null> {
  if (findReplica(group, command.candidate) === null) {
    return refuseUnknownReplica(group, command.candidate, 'candidate');
  }
  const named = command.incarnations.find(({ replica }) => replica === command.candidate);
  if (named !== undefined && named.incarnation !== command.incarnation) {
    return refused('invalidRequest', `${command.candidate} is listed with two run ids.`, {
      field: 'incarnation',
    });
  }
  if (command.candidates.length > LIMITS.replicasPerGroup) {
    return refused('limitReached', `At most ${LIMITS.replicasPerGroup} candidates.`, { field: 'candidates' });
  }
  return accepted(null);
}

/**
 * The epochs that the command refers to must be known to the group, or later offsets could not be compared with the
 * candidate's offset.
 */
function checkPlace(group: BrokerGroup, command: GroupPromote): Result<null> {
  const { cutEpoch, branches } = command;
  const knows = (number: number): boolean => group.givenUp.some(({ epoch }) => epoch === number);
  if (cutEpoch !== null && !knows(cutEpoch) && !group.reigns.some(({ epoch }) => epoch === cutEpoch)) {
    return refused('invalidRequest', `${group.key} remembers no epoch or promotion ${cutEpoch}.`, {
      field: 'cutEpoch',
    });
  }
  const unknown = branches.findIndex(({ epoch }) => !knows(epoch));
  if (unknown < 0) return accepted(null);
  return refused('invalidRequest', `${group.key} remembers no promotion ${branches[unknown]?.epoch}.`, {
    field: `branches.${unknown}.epoch`,
  });
}

/**
 * Refuses a candidate in an IDC where automation is paused. This is checked at apply time, so that a pause also
 * stops a promotion that was proposed before the pause.
 */
function checkOpen(
  state: MetadataState,
  group: BrokerGroup,
  phase: Fencing,
  command: GroupPromote,
): Result<null> {
  const epochRecord = group.reigns.at(-1);
  const goesOn = epochRecord?.master === command.candidate && epochRecord.incarnation === command.incarnation;
  const site = findReplica(group, command.candidate)?.site;
  if (goesOn || site === undefined || !closedSites(state, phase.reason).has(site)) return accepted(null);
  return refused('automaticStopped', `${command.candidate} is in ${site}, where automation is paused.`, {
    field: 'candidate',
  });
}

/** Validates the whole promotion, and returns the replicas as they will be afterwards. */
function checkPromotion(
  group: BrokerGroup,
  phase: Fencing,
  command: GroupPromote,
): Result<readonly Replica[]> {
  const candidate = checkCandidate(group, command);
  if (!candidate.ok) return candidate;
  // An operator switched `degrade` off after this was proposed. The leader will decide again.
  if (command.degraded && group.onShortage !== 'degrade')
    return refuseStale(group, 'on shortage degrade', `on shortage ${group.onShortage}`);
  const place = checkPlace(group, command);
  if (!place.ok) return place;
  const replicas = withIncarnations(group, command.incarnations);
  if (!replicas.ok) return replicas;
  const members = checkSyncSet(group, replicas.value, command.candidate, command.members, command.rule);
  if (!members.ok) return members;
  const floor = checkFloor(group, phase, command);
  if (!floor.ok) return floor;
  return replicas;
}

const promotionText = ({ candidate, cut, restarted, retained = [] }: GroupPromote): string =>
  [
    `${candidate} at offset ${cut}`,
    ...(restarted === true ? ['chosen by the disks of restarted servers, without a proof'] : []),
    ...(retained.length > 0 ? [`retained: ${retained.join(', ')}`] : []),
  ].join('; ');

function groupPromote(store: MutableMetadata, command: GroupPromote): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  if (group.watchOnly) return refuseWatchOnly(group);
  const { phase } = group;
  if (phase.kind !== 'fencing' || phase.epoch !== command.epoch) {
    return refuseStale(group, `phase ${phase.kind}`, `fencing for epoch ${command.epoch}`);
  }
  const checked = checkPromotion(group, phase, command);
  if (!checked.ok) return checked;
  const open = checkOpen(store, group, phase, command);
  if (!open.ok) return open;
  // Failed promotions can fill the list of sync sets in force. An unsafe promotion, or one after all servers have
  // restarted, then drops the oldest set. Otherwise the group could never recover.
  const rules = rulesThatStay(group);
  const full = rules.length >= LIMITS.rulesInForce;
  if (full && !phase.unsafe && command.restarted !== true) return refuseRulesInForce(group);
  const { candidate, incarnation, cut, cutLineage, cutEpoch, members, rule, degraded, wallMs } = command;
  const syncSet: SyncSet = {
    version: nextSyncSetVersion(group),
    epoch: phase.epoch,
    members,
    rule,
    author: group.capabilities.syncSetAuthor,
    degraded,
  };
  const { epoch, reason, recordId } = phase;
  const { checkpoint, retained = [] } = command;
  store.groups.set(group.key, {
    ...withRetained(group, { replicas: retained, cutLineage, cut }),
    ...(checkpoint === undefined ? {} : { checkpoint }),
    replicas: checked.value,
    givenUp: withBranches(group.givenUp, command.branches),
    phase: { kind: 'promoting', epoch, reason, recordId, candidate, incarnation, cut, cutLineage, cutEpoch },
    syncSets: [...rules.slice(full ? 1 : 0), syncSet],
  });
  const step = historyStep('promoting', wallMs, promotionText(command));
  changeRecord(store, recordId, (record) => ({
    ...withStep(record, step),
    to: candidate,
    candidates: historyLines(command.candidates),
    loss: { ...record.loss, predictedBytes: command.predictedLossBytes },
  }));
  return accepted(null);
}

/**
 * ACTIVE(e+1, lineage): the candidate is now the master. Offsets continue across a promotion, so `floor`, the
 * highest acknowledged offset, is unchanged. Only if the candidate took over at a lower offset (`cut`) is `floor`
 * lowered to it, because the later writes are given up.
 */
const groupActivateSchema = z.strictObject({
  type: z.literal('group.activate'),
  key: groupKeySchema,
  epoch: epochSchema,
  lineage: lineageSchema,
  reinstated: z.boolean(),
  wallMs: wallMsSchema,
});
type GroupActivate = Replicated<typeof groupActivateSchema>;

/** Whether a move for this reason starts the cool-down. Only automatic moves do. */
export function startsCooldown(reason: FencingReason): boolean {
  switch (reason) {
    case 'masterLost':
    case 'masterRestarted':
    case 'promotionFailed':
      return true;
    case 'adoption':
    case 'switchover':
    case 'operatorFailover':
    case 'observed':
      return false;
    default:
      return unreachable(reason);
  }
}

function groupActivate(store: MutableMetadata, command: GroupActivate): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const { phase } = group;
  if (phase.kind !== 'promoting' || phase.epoch !== command.epoch) {
    return refuseStale(group, `phase ${phase.kind}`, `promoting for epoch ${command.epoch}`);
  }
  const { epoch, reason, candidate, incarnation, cut, cutLineage, recordId } = phase;
  const endsRestore = isBeingRestored(group) && !omittedRestoreCut(store);
  const floorSinks = cut < group.floor;
  const epochRecord: EpochRecord = { epoch, master: candidate, incarnation, lineage: command.lineage, cut };
  store.groups.set(group.key, {
    ...group,
    epoch,
    master: candidate,
    replicas: group.replicas.map((replica) =>
      replica.id === candidate ? { ...replica, incarnation } : replica,
    ),
    phase: { kind: 'active' },
    reigns: epochRecordsWith(group, phase, epochRecord),
    ...(endsRestore && { restoreCut: { epoch, cutLineage, cut } }),
    givenUp: [],
    floor: floorSinks ? cut : group.floor,
    cooldown: startsCooldown(reason) ? { recordId, sinceWallMs: command.wallMs } : null,
  });
  const step = historyStep('active', command.wallMs, `${candidate}, lineage ${command.lineage}`);
  changeRecord(store, recordId, (record) => ({
    ...withStep(record, step),
    outcome: command.reinstated ? 'reinstated' : 'completed',
  }));
  const lostBytes = findRecord(store, recordId)?.loss.predictedBytes ?? null;
  reportMaster(
    store,
    { group: group.key },
    { recordId, reason, isPlanned: reason === 'switchover', lostBytes },
  );
  return accepted(null);
}

export const FAILOVER_COMMANDS = [
  groupCommandRule(groupFenceSchema, groupFence, 'phase'),
  groupCommandRule(groupPromoteSchema, groupPromote, 'phase'),
  groupCommandRule(groupActivateSchema, groupActivate, 'phase'),
] as const;

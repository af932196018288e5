/**
 * The phases of a broker group's failover: fencing, promoting and active again, with what becomes of a promotion that is
 * aborted. `core/promotion` decides; these rules are the last line of defence.
 */
import { z } from 'zod';
import { unreachable } from '../../primitives/assert.ts';
import { MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { PROOF_NOTES } from '../../primitives/proof-notes.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { activeSyncSet, findReplica, highestEpoch, isAutomaticStopped } from '../queries.ts';
import { reportMaster } from '../rotations/reports.ts';
import {
  type AbortedPromotion,
  type BrokerGroup,
  type FencingReason,
  fencingReasonSchema,
  type GroupPhase,
  type HistoryRecord,
  historyCandidateSchema,
  type MetadataState,
  type MutableMetadata,
  type EpochRecord,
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
import { checkpointSchema, RESTARTS_LEVEL, replicaListSchema } from './restart-state.ts';
import { withRetained } from './restarts.ts';

type Promoting = Extract<GroupPhase, { kind: 'promoting' }>;
type Branch = { readonly epoch: number; readonly lineage: AbortedPromotion['lineage'] };

/**
 * The group's aborted promotions once another fencing ends the phase under way. They are kept until the next epoch is
 * active, because a candidate may have been made a master all the same. A failover has to know which process that was, where
 * its stream branched off, and whom it let in.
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

/** With the lineages that were found out meanwhile. What was found first stays. */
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
 * The group's reigns once `epochRecord`, out of `phase`, is the newest. Aborted promotions that its stream runs through become
 * short reigns; all others leave the history. Where it is not known what its stream goes on from, no older place can be
 * compared with it, and the history begins with it.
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
  /** Why, in the words of the operator who asked for it. */
  note: detailSchema,
  evidence: z.array(historyEvidenceSchema),
  wallMs: wallMsSchema,
});
type GroupFence = Replicated<typeof groupFenceSchema>;

/**
 * Only its own failure or an operator ends a phase under way. A master can be lost, restarted or switched over only while it
 * reigns. Adoption starts with the declaration.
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
      return refused('invalidRequest', 'What somebody else did is committed by group.observe.', {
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

/** A stop that was committed before holds a move that was proposed before it, too. */
function checkStop(store: MutableMetadata, group: BrokerGroup, reason: GroupFence['reason']): Result<null> {
  const checked = checkReason(group, reason);
  if (!checked.ok || (reason !== 'masterLost' && reason !== 'masterRestarted')) return checked;
  const stop = isAutomaticStopped(store, group);
  return stop === null
    ? checked
    : refused('automaticStopped', `${group.key}: automatic action is stopped by ${stop.by}.`);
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

/** Somebody was found dead, was left alone, and has not answered since. */
const isOpen = ({ outcome, steps }: HistoryRecord): boolean =>
  wasLeftAlone(outcome) && steps.at(-1)?.step !== 'answersAgain';

/** The record of a phase that this one puts an end to says so; so does the note of a suspicion that was waited with. */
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
 * PROMOTE(e+1): who becomes master, as which process, from which offset, and who may acknowledge beside it. The rules
 * of earlier epochs stay in force until they are settled, so that a promotion that fails leaves all of them standing.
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
  /** Lineages that earlier aborted promotions were found to have begun. */
  branches: z.array(z.strictObject({ epoch: epochSchema, lineage: lineageSchema })),
  members: z.array(syncSetMemberSchema),
  rule: syncRuleSchema,
  degraded: z.boolean(),
  candidates: z.array(historyCandidateSchema),
  /** Acknowledged bytes that this choice may lose, by what is known; null where nobody can say. */
  predictedLossBytes: offsetSchema.nullable(),
  incarnations: z.array(replicaIncarnationSchema),
  /** The choice rests on the disks of restarted servers, and on no proof. */
  restarted: z.literal(true).optional(),
  /** What the candidate held when it was read. */
  checkpoint: checkpointSchema.optional(),
  /** All servers that are retained from now on. */
  retained: replicaListSchema.optional(),
  wallMs: wallMsSchema,
});
type GroupPromote = Replicated<typeof groupPromoteSchema>;
type Fencing = Extract<GroupPhase, { kind: 'fencing' }>;

/**
 * The last line of defence of the promise: on the lineage of the last epoch, an offset below the floor lacks writes
 * that an acknowledging set is known to hold. Where the rule in force asks for no acknowledgement at all, nothing was
 * promised; an unsafe fence is an operator's word that the loss is accepted.
 */
function checkFloor(group: BrokerGroup, phase: Fencing, command: GroupPromote): Result<null> {
  // The floor counts pings too, which no snapshot has to hold. The checkpoint stands in for it.
  if (command.restarted === true) return accepted(null);
  const rule = activeSyncSet(group)?.rule;
  const promised = rule !== undefined && (rule.kind === 'allOf' || rule.k > 0);
  const comparable = group.reigns.at(-1)?.lineage === command.cutLineage;
  if (phase.unsafe || !promised || !comparable || command.cut >= group.floor) return accepted(null);
  return refused(
    'unprovable',
    `${command.candidate} stands at ${command.cut}, ${group.floor} is held elsewhere.`,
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
    return refused('invalidRequest', `${command.candidate} is named as two processes.`, {
      field: 'incarnation',
    });
  }
  if (command.candidates.length > LIMITS.replicasPerGroup) {
    return refused('limitReached', `At most ${LIMITS.replicasPerGroup} candidates.`, { field: 'candidates' });
  }
  return accepted(null);
}

/** What the candidate's place was read from has to be what is committed, or later places could not be compared. */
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

/** A stop that was committed before keeps out a promotion that was proposed before it, too. */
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
  return refused(
    'automaticStopped',
    `${command.candidate} stands in ${site}, where automatic action is stopped.`,
    {
      field: 'candidate',
    },
  );
}

/** The replicas as they will be, once every part of the promotion is found sound. */
function checkPromotion(
  group: BrokerGroup,
  phase: Fencing,
  command: GroupPromote,
): Result<readonly Replica[]> {
  const candidate = checkCandidate(group, command);
  if (!candidate.ok) return candidate;
  // An operator took that back while this was on its way; whoever asked looks again.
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
  // Failed promotions fill the list. One without a proof drops the oldest rule, or no command could ever end this.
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
 * ACTIVE(e+1, lineage): the candidate reigns. Offsets continue over a promotion, so the floor stays what it was. Only an
 * unsafe cut below the floor lowers it to the cut, because what lies beyond was written in an epoch that is over.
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

/** Whether the group is left alone for a while now: nobody asked for this move. */
function startsCooldown(reason: FencingReason): boolean {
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
  const { epoch, reason, candidate, incarnation, cut, recordId } = phase;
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
  groupCommandRule(groupPromoteSchema, groupPromote, 'phase', {
    fields: { restarted: RESTARTS_LEVEL, checkpoint: RESTARTS_LEVEL, retained: RESTARTS_LEVEL },
  }),
  groupCommandRule(groupActivateSchema, groupActivate, 'phase'),
] as const;

/** The commands of drills, which move masters out of an IDC and back, and of the rules for their preferred IDC. */

import { z } from 'zod';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { byText, compareText } from '../../primitives/lists.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { ranksOf } from '../applications/priority.ts';
import { commandRule } from '../command-rule.ts';
import { keptMovingSetsWritable, wroteNoReports } from '../earlier/rules.ts';
import { refuseUnknownReplica, requireGroup } from '../groups/group-changes.ts';
import { setSlavesDrained } from '../groups/sync-set.ts';
import { findReplica, masterOf } from '../queries.ts';
import type { BrokerSet } from '../rocketmq/broker-set-state.ts';
import { markBrokersChanged } from '../rocketmq/registration-rules.ts';
import { runningRotation, whyHeld } from '../rotations/report-queries.ts';
import {
  type MeasuredMove,
  reportDrillBegun,
  reportDrillEnded,
  reportMove,
  turnBack,
} from '../rotations/reports.ts';
import type { BrokerGroup, MetadataState, MutableMetadata } from '../state.ts';
import {
  countSchema,
  detailSchema,
  epochSchema,
  groupKeySchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange, historyStep } from '../tier/history.ts';
import {
  activeIdcs,
  groupsToEvacuate,
  groupsToReturn,
  hostsReplica,
  movableSet,
  movableSets,
  runningDrill,
  type Standing,
  standingOfGroup,
  standingOfSet,
  standingsIn,
} from './drill-queries.ts';
import {
  type Drill,
  type DrillCounts,
  type DrillMove,
  type DrillMoveState,
  drillMoveStateSchema,
  drillTermsShape,
  type Movable,
  movableKey,
  movableShape,
  probedGapSchema,
  type ReturnRule,
  returnRuleSchema,
  returnScopeSchema,
  TIER_RULE,
} from './drill-state.ts';

export const NO_MOVES: DrillCounts = {
  waiting: 0,
  moving: 0,
  moved: 0,
  failed: 0,
  notBegun: 0,
  takenBack: 0,
};

const isTrouble = (state: DrillMoveState): boolean => state === 'failed' || state === 'takenBack';

function replaceNewest(store: MutableMetadata, change: (drill: Drill) => Drill): void {
  const newest = store.drills.at(-1);
  if (newest !== undefined) store.drills = store.drills.with(-1, change(newest));
}

/** Replaces a group's row in the drill, or removes it for null. */
export function setMove(store: MutableMetadata, key: string, move: DrillMove | null): void {
  const before = store.drillMoves.get(key);
  if (move === null) store.drillMoves.delete(key);
  else store.drillMoves.set(key, move);
  replaceNewest(store, (drill) => {
    const counts = { ...drill.counts };
    if (before !== undefined) counts[before.state] -= 1;
    if (move !== null) counts[move.state] += 1;
    const tells = move !== null && isTrouble(move.state) && drill.troubles.length < LIMITS.drillTroublesKept;
    return {
      ...drill,
      counts,
      changedWallMs: move?.changedWallMs ?? drill.changedWallMs,
      troubles: tells ? [...drill.troubles, { group: move.group, detail: move.detail }] : drill.troubles,
    };
  });
}

/** Changes a row of the running drill, and its line in the report. */
function noteMove(store: MutableMetadata, move: DrillMove, measured?: MeasuredMove): void {
  const wasMoving = store.drillMoves.get(movableKey(move))?.state === 'moving';
  setMove(store, movableKey(move), move);
  // Routes withhold the write permission of a broker set while it moves.
  if (move.isBrokerSet && wasMoving !== (move.state === 'moving') && !keptMovingSetsWritable(store))
    markBrokersChanged(store);
  const drill = runningDrill(store);
  if (drill !== null) reportMove(store, drill, move, measured);
}

/**
 * Ends the running drill once no group is waiting or moving. Every command that may finish the last group calls
 * this, so no separate command is needed to end a drill.
 */
export function endWhenDone(store: MutableMetadata): void {
  const drill = runningDrill(store);
  if (drill === null || drill.counts.waiting + drill.counts.moving > 0) return;
  const outcome = (): Drill['outcome'] => {
    if (drill.abort !== null) return 'aborted';
    if (drill.counts.notBegun > 0) return 'incomplete';
    if (drill.counts.failed > 0) return 'incomplete';
    // An IDC is drained only if no master is left, including any that a failover put there during the drill.
    const isLeft = drill.kind === 'evacuation' && standingsIn(store, drill.idc).length > 0;
    return isLeft ? 'incomplete' : 'completed';
  };
  const ended = outcome();
  const done = { ...drill, outcome: ended, endedWallMs: drill.changedWallMs };
  replaceNewest(store, () => done);
  reportDrillEnded(store, done);
  if (drill.kind === 'return') return;
  if (ended === 'completed') store.idcStates.set(drill.idc, 'drained');
  if (ended === 'aborted') store.idcStates.delete(drill.idc);
  if (ended !== 'incomplete') setSlavesDrained(store, drill.idc, ended === 'completed');
}

/**
 * Starts an evacuation or a return. The groups are derived from the state at this log index, so the command
 * stays small even for thousands of groups. A return reopens the IDC at once, whether or not any master
 * moves.
 */
const drillBeginSchema = z.strictObject({
  type: z.literal('drill.begin'),
  drillId: recordIdSchema,
  ...drillTermsShape,
  /** Null means all groups that the drill concerns at this log index. */
  groups: z.array(groupKeySchema).max(LIMITS.groupsPerNamedDrill).nullable(),
  wallMs: wallMsSchema,
});
type DrillBegin = Replicated<typeof drillBeginSchema>;

/** Refuses if a rotation, evacuation or return is running, because only one may run at a time. */
export function checkNothingRuns(state: MetadataState): Result<null> {
  const rotation = runningRotation(state);
  const running = runningDrill(state);
  if (rotation === null && running === null) return accepted(null);
  const what =
    running !== null && rotation === null
      ? `The ${running.kind} of ${running.idc}`
      : `Rotation ${rotation?.id}`;
  return refused('busy', `${what} is under way; wait for its end, or abort it (pollux drill list).`);
}

/** Checks that a drill could begin now. The preview of a drill calls this too. */
export function checkDrillBegin(
  state: MetadataState,
  command: Pick<DrillBegin, 'kind' | 'idc' | 'groups'>,
): Result<null> {
  const { idc, kind } = command;
  if (state.sites.get(idc)?.kind !== 'idc')
    return refused('unknownSite', `${idc} is not an IDC of this tier.`, { field: 'idc' });
  const isFree = checkNothingRuns(state);
  if (!isFree.ok) return isFree;
  if (kind === 'evacuation' && activeIdcs(state).every((other) => other === idc)) {
    return refused(
      'noActiveIdc',
      `No other IDC is active, so masters would have nowhere to go; pollux idc return IDC opens one again.`,
      { field: 'idc' },
    );
  }
  return unknownOf(state, command.groups ?? []);
}

function unknownOf(state: MetadataState, groups: readonly GroupKey[]): Result<null> {
  const position = groups.findIndex((key) => !state.groups.has(key) && movableSet(state, key) === null);
  if (position < 0) return accepted(null);
  return refused('unknownGroup', `No broker group ${groups[position]} is declared.`, {
    field: `groups.${position}`,
  });
}

function byRankAndKey(state: MetadataState): (one: { key: GroupKey }, other: { key: GroupKey }) => number {
  const rankOf = ranksOf(state);
  return (one, other) => rankOf(one.key) - rankOf(other.key) || compareText(one.key, other.key);
}

/** The groups that a drill would move, by the class of their topics and then by their keys. */
export function groupsOfDrill(
  state: MetadataState,
  { kind, idc, groups }: Pick<DrillBegin, 'kind' | 'idc' | 'groups'>,
): BrokerGroup[] {
  const named = groups?.flatMap((key) => state.groups.get(key) ?? []);
  const concerned = (): BrokerGroup[] => {
    if (kind === 'evacuation')
      return named?.filter((group) => masterOf(group)?.site === idc) ?? groupsToEvacuate(state, idc);
    const isAway = (group: BrokerGroup): boolean =>
      group.master !== null && masterOf(group)?.site !== idc && hostsReplica(group, idc);
    return named?.filter(isAway) ?? groupsToReturn(state, idc);
  };
  return concerned().sort(byRankAndKey(state));
}

/** The broker sets that a drill would move, ordered as groups are. A set returns into the IDC that it was taken out of. */
export function setsOfDrill(
  state: MetadataState,
  { kind, idc, groups }: Pick<DrillBegin, 'kind' | 'idc' | 'groups'>,
): BrokerSet[] {
  const isConcerned = (set: BrokerSet): boolean => {
    const site = standingOfSet(set)?.master.site;
    if (kind === 'evacuation') return site === idc;
    const isWanted = groups !== null || state.evacuatedSets.get(set.key) === idc;
    return (
      isWanted &&
      site !== undefined &&
      site !== idc &&
      [...set.brokers.values()].some((one) => one.site === idc)
    );
  };
  const sets = groups?.flatMap((key) => movableSet(state, key) ?? []) ?? movableSets(state);
  return sets.filter(isConcerned).sort(byRankAndKey(state));
}

export function drillBegin(store: MutableMetadata, command: DrillBegin): Result<null> {
  const checked = checkDrillBegin(store, command);
  if (!checked.ok) return checked;
  const { drillId: id, kind, idc, parallel, resyncs, healthyMs, by, wallMs } = command;
  if (store.drills.some((drill) => drill.id === id))
    return refused('duplicateName', `Drill ${id} exists already.`, { field: 'drillId' });
  startDrill(store, { id, kind, idc, by, parallel, resyncs, healthyMs, startedWallMs: wallMs }, [
    ...groupsOfDrill(store, command).flatMap((group) => standingOfGroup(group) ?? []),
    ...setsOfDrill(store, command).flatMap((set) => standingOfSet(set) ?? []),
  ]);
  return accepted(null);
}

type DrillHead = Omit<Drill, 'changedWallMs' | 'abort' | 'outcome' | 'endedWallMs' | 'counts' | 'troubles'>;

/** The caller must have checked that no other drill is running. */
export function startDrill(store: MutableMetadata, head: DrillHead, concerned: readonly Standing[]): void {
  const { kind, idc, startedWallMs } = head;
  const byKey = new Map(concerned.map((standing) => [movableKey(standing), standing]));
  const standings = [...byKey].sort(byText(([key]) => key)).map(([, one]) => one);
  const drill: Drill = {
    ...head,
    changedWallMs: startedWallMs,
    abort: null,
    outcome: 'running',
    endedWallMs: null,
    counts: { ...NO_MOVES, waiting: standings.length },
    troubles: [],
  };
  store.drills = [...store.drills, drill].slice(-LIMITS.drillsKept);
  store.drillMoves = new Map(standings.map((one) => [movableKey(one), waiting(one, startedWallMs)]));
  if (kind === 'evacuation') store.idcStates.set(idc, 'draining');
  else store.idcStates.delete(idc);
  if (kind === 'return') setSlavesDrained(store, idc, false);
  if (!wroteNoReports(store)) reportDrillBegun(store, drill, standings);
  endWhenDone(store);
}

const waiting = ({ group, isBrokerSet, master, epoch }: Standing, wallMs: number): DrillMove => ({
  group,
  ...(isBrokerSet && { isBrokerSet }),
  state: 'waiting',
  from: master.replica,
  to: null,
  attempts: 0,
  epoch,
  detail: '',
  changedWallMs: wallMs,
});

/**
 * Records the progress of one group in the running drill. It is committed before a move begins, so this rule
 * limits concurrent moves to `parallel` under any leader. A note is refused if the row has changed since the
 * note was made.
 */
const drillNoteSchema = z.strictObject({
  type: z.literal('drill.note'),
  drillId: recordIdSchema,
  ...movableShape,
  expected: z.strictObject({ state: drillMoveStateSchema, attempts: countSchema }),
  state: drillMoveStateSchema,
  from: replicaIdSchema,
  to: replicaIdSchema.nullable(),
  attempts: countSchema,
  epoch: epochSchema,
  detail: detailSchema,
  /** How long this attempt has kept the group from acknowledging writes; null where the leader cannot know. */
  heldMs: countSchema.nullable().optional(),
  /** Set only in the last note of a master that is at its destination. It lacks the IDCs that measured nothing. */
  gaps: z.array(probedGapSchema).max(LIMITS.sites).optional(),
  wallMs: wallMsSchema,
});
type DrillNote = Replicated<typeof drillNoteSchema>;

function checkStep(drill: Drill, kept: DrillMove, command: DrillNote): Result<null> {
  const { expected, state, attempts } = command;
  if (kept.state !== expected.state || kept.attempts !== expected.attempts) {
    return refused(
      'staleEpoch',
      `${kept.group} is ${kept.state} after ${kept.attempts} tries, not ${expected.state} after ${expected.attempts}.`,
    );
  }
  if (kept.state !== 'waiting' && kept.state !== 'moving')
    return refused('staleEpoch', `${kept.group} is ${kept.state}, which is final.`);
  if (attempts !== kept.attempts && attempts !== kept.attempts + 1)
    return refused('invalidRequest', `Tries are counted one by one.`, { field: 'attempts' });
  // The note was proposed before the abort. A row that waits in an aborted drill would never end, and neither
  // would the drill.
  if (drill.abort !== null && (state === 'moving' || state === 'waiting'))
    return refused('busy', `The ${drill.kind} of ${drill.idc} was aborted.`);
  if (state !== 'moving') return accepted(null);
  if (kept.state === 'waiting' && drill.counts.moving >= drill.parallel)
    return refused('busy', `${drill.parallel} groups are being moved already.`);
  return accepted(null);
}

function checkReplicas(state: MetadataState, { group: key, from, to }: DrillNote): Result<null> {
  const group = requireGroup(state, key);
  if (!group.ok) return group;
  for (const [field, id] of [
    ['from', from],
    ['to', to],
  ] as const) {
    if (id !== null && findReplica(group.value, id) === null)
      return refuseUnknownReplica(group.value, id, field);
  }
  return accepted(null);
}

export function drillNote(store: MutableMetadata, command: DrillNote): Result<null> {
  const drill = runningDrill(store);
  const kept = store.drillMoves.get(movableKey(command));
  if (drill?.id !== command.drillId || kept === undefined)
    return refused('staleEpoch', `No drill ${command.drillId} that concerns ${command.group} is under way.`);
  // The brokers of a set are not checked: an operator may remove them at any time, and the move must still end.
  const known = kept.isBrokerSet ? accepted(null) : checkReplicas(store, command);
  if (!known.ok) return known;
  const step = checkStep(drill, kept, command);
  if (!step.ok) return step;
  const { state, from, to, attempts, epoch, wallMs } = command;
  const rotation = runningRotation(store);
  const held = rotation && kept.state === 'waiting' && state === 'moving' ? whyHeld(rotation, wallMs) : null;
  if (held !== null) return refused('busy', held);
  const { detail } = historyStep('', wallMs, command.detail);
  noteMove(store, { ...kept, state, from, to, attempts, epoch, detail, changedWallMs: wallMs }, command);
  // A master that has arrived but takes no writes is away from its IDC all the same.
  if (state === 'failed' && command.gaps !== undefined) remember(store, drill, kept);
  if (state === 'moved') remember(store, drill, kept);
  endWhenDone(store);
  return accepted(null);
}

/** Remembers the IDC that a group was evacuated from, until it returns. A rotation leaves an earlier entry as it is. */
function remember(store: MutableMetadata, { kind, idc, rotationId }: Drill, moved: Movable): void {
  const homes = moved.isBrokerSet ? store.evacuatedSets : store.evacuatedFrom;
  const isPlain = rotationId === undefined;
  if (kind === 'return') {
    if (isPlain || homes.get(moved.group) === idc) homes.delete(moved.group);
    return;
  }
  const isAtHome = isPlain || store.reportRows.get(movableKey(moved))?.began.site === idc;
  if (isAtHome && !homes.has(moved.group)) homes.set(moved.group, idc);
}

/**
 * Aborts a drill. No further move begins, and completed moves stay. A move that has not reached its promotion
 * is undone (see `isTakenBack`).
 */
const drillAbortSchema = z.strictObject({
  type: z.literal('drill.abort'),
  idc: siteNameSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});
type DrillAbort = Replicated<typeof drillAbortSchema>;

export function drillAbort(store: MutableMetadata, { idc, by, wallMs }: DrillAbort): Result<null> {
  const drill = runningDrill(store);
  if (drill === null || drill.idc !== idc)
    return refused('notRunning', `No evacuation and no return of ${idc} is under way.`, { field: 'idc' });
  // Abort the rotation too, so that its next step does not begin. Completed moves stay, as after any abort of
  // a drill.
  const rotation = runningRotation(store);
  if (rotation !== null) turnBack(store, rotation, { by, reason: '', stay: true, wallMs });
  abortRunningDrill(store, by, wallMs);
  return accepted(null);
}

export function abortRunningDrill(store: MutableMetadata, by: string, wallMs: number): void {
  if (runningDrill(store)?.abort !== null) return;
  replaceNewest(store, (kept) => ({ ...kept, abort: { by, wallMs }, changedWallMs: wallMs }));
  for (const move of [...store.drillMoves.values()]) {
    if (move.state === 'waiting')
      noteMove(store, { ...move, state: 'notBegun', detail: `aborted by ${by}`, changedWallMs: wallMs });
  }
  endWhenDone(store);
}

/**
 * Sets the preferred IDC for masters, for the tier or one group, and whether pollux returns them there
 * automatically. Each scope has one rule; null removes it.
 */
const returnSetRuleSchema = z.strictObject({
  type: z.literal('return.setRule'),
  scope: returnScopeSchema,
  rule: returnRuleSchema.nullable(),
  by: textSchema,
  wallMs: wallMsSchema,
});
type ReturnSetRule = Replicated<typeof returnSetRuleSchema>;

function returnSetRule(store: MutableMetadata, command: ReturnSetRule): Result<null> {
  const { scope, rule, by, wallMs } = command;
  if (rule !== null && store.sites.get(rule.preferredIdc)?.kind !== 'idc') {
    return refused('unknownSite', `${rule.preferredIdc} is not an IDC of this tier.`, {
      field: 'rule.preferredIdc',
    });
  }
  if (scope.kind === 'group') {
    const group = requireGroup(store, scope.group);
    if (!group.ok) return group;
    if (rule !== null && !hostsReplica(group.value, rule.preferredIdc)) {
      return refused('unknownSite', `${scope.group} has no replica in ${rule.preferredIdc}.`, {
        field: 'rule.preferredIdc',
      });
    }
  }
  const key = scope.kind === 'all' ? TIER_RULE : scope.group;
  if (rule === null) store.returnRules.delete(key);
  else store.returnRules.set(key, rule);
  addChange(store, { scope, change: 'returnRuleSet', by, detail: inWords(rule), wallMs });
  return accepted(null);
}

function inWords(rule: ReturnRule | null): string {
  if (rule === null) return 'no IDC is preferred';
  const { preferredIdc, returnAfterMs } = rule;
  return returnAfterMs === null
    ? `${preferredIdc} is preferred`
    : `${preferredIdc} is preferred, by itself after ${returnAfterMs} ms of health`;
}

export const DRILL_COMMANDS = [
  commandRule(drillBeginSchema, drillBegin, 'nothing'),
  commandRule(drillNoteSchema, drillNote, 'nothing'),
  commandRule(drillAbortSchema, drillAbort, 'nothing'),
  commandRule(returnSetRuleSchema, returnSetRule, 'nothing'),
] as const;

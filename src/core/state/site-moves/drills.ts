/** Drills: masters are moved out of an IDC, and back into it. Rules of return say where masters belong. */
import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import type { GroupKey, SiteName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { refuseUnknownReplica, requireGroup } from '../groups/group-changes.ts';
import { setSlavesDrained } from '../groups/sync-set.ts';
import { findReplica, masterOf } from '../queries.ts';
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
import { activeIdcs, groupsToEvacuate, groupsToReturn, hostsReplica, runningDrill } from './drill-queries.ts';
import {
  type Drill,
  type DrillCounts,
  type DrillMove,
  type DrillMoveState,
  drillMoveStateSchema,
  drillTermsShape,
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

/** Puts a row in the place of the one that its group has; null takes that one out. */
export function setMove(store: MutableMetadata, group: GroupKey, move: DrillMove | null): void {
  const before = store.drillMoves.get(group);
  if (move === null) store.drillMoves.delete(group);
  else store.drillMoves.set(group, move);
  replaceNewest(store, (drill) => {
    const counts = { ...drill.counts };
    if (before !== undefined) counts[before.state] -= 1;
    if (move !== null) counts[move.state] += 1;
    const tells = move !== null && isTrouble(move.state) && drill.troubles.length < LIMITS.drillTroublesKept;
    return {
      ...drill,
      counts,
      changedWallMs: move?.changedWallMs ?? drill.changedWallMs,
      troubles: tells ? [...drill.troubles, { group, detail: move.detail }] : drill.troubles,
    };
  });
}

/** An IDC is drained when no master is left there, whoever brought it there while the drill ran. */
const hostsMaster = (store: MutableMetadata, idc: SiteName): boolean =>
  [...store.groups.values()].some((group) => masterOf(group)?.site === idc);

/**
 * Ends the newest drill as soon as none of its rows waits or moves. The command that ends the last row calls this, so that no
 * end has to be proposed.
 */
export function endWhenDone(store: MutableMetadata): void {
  const drill = runningDrill(store);
  if (drill === null || drill.counts.waiting + drill.counts.moving > 0) return;
  const outcome = (): Drill['outcome'] => {
    if (drill.abort !== null) return 'aborted';
    if (drill.counts.notBegun > 0) return 'incomplete';
    if (drill.counts.failed > 0) return 'incomplete';
    return drill.kind === 'evacuation' && hostsMaster(store, drill.idc) ? 'incomplete' : 'completed';
  };
  const ended = outcome();
  replaceNewest(store, (kept) => ({ ...kept, outcome: ended, endedWallMs: kept.changedWallMs }));
  if (drill.kind === 'return') return;
  if (ended === 'completed') store.idcStates.set(drill.idc, 'drained');
  if (ended === 'aborted') store.idcStates.delete(drill.idc);
  if (ended !== 'incomplete') setSlavesDrained(store, drill.idc, ended === 'completed');
}

/**
 * Begins to move masters out of an IDC, or back into it, and decides of which groups. Which those are follows from the
 * state at this place of the log, so that a tier of thousands needs no longer command than one of dozens. A return opens
 * the IDC at once: new masters may stand there again whether or not any is moved.
 */
const drillBeginSchema = z.strictObject({
  type: z.literal('drill.begin'),
  drillId: recordIdSchema,
  ...drillTermsShape,
  /** Null: all that it concerns at this place of the log. */
  groups: z.array(groupKeySchema).max(LIMITS.groupsPerNamedDrill).nullable(),
  wallMs: wallMsSchema,
});
type DrillBegin = Replicated<typeof drillBeginSchema>;

/** Whether it could begin now; also asked before a plan is shown. */
export function checkDrillBegin(
  state: MetadataState,
  command: Pick<DrillBegin, 'kind' | 'idc' | 'groups'>,
): Result<null> {
  const { idc, kind } = command;
  if (state.sites.get(idc)?.kind !== 'idc')
    return refused('unknownSite', `${idc} is not an IDC of this tier.`, { field: 'idc' });
  const running = runningDrill(state);
  if (running !== null) {
    return refused(
      'busy',
      `The ${running.kind} of ${running.idc} is under way; wait for its end, or abort it (pollux drill list).`,
    );
  }
  if (kind === 'evacuation' && activeIdcs(state).every((other) => other === idc)) {
    return refused(
      'noActiveIdc',
      `No other IDC is active, so masters would have nowhere to go; pollux return IDC opens one again.`,
      { field: 'idc' },
    );
  }
  return unknownOf(state, command.groups ?? []);
}

function unknownOf(state: MetadataState, groups: readonly GroupKey[]): Result<null> {
  const position = groups.findIndex((key) => !state.groups.has(key));
  if (position < 0) return accepted(null);
  return refused('unknownGroup', `No broker group ${groups[position]} is declared.`, {
    field: `groups.${position}`,
  });
}

/** The groups that a drill would move, in the order of their keys. */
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
  return concerned().sort((one, other) => (one.key < other.key ? -1 : 1));
}

export function drillBegin(store: MutableMetadata, command: DrillBegin): Result<null> {
  const checked = checkDrillBegin(store, command);
  if (!checked.ok) return checked;
  const { drillId: id, kind, idc, parallel, resyncs, healthyMs, by, wallMs } = command;
  if (store.drills.some((drill) => drill.id === id))
    return refused('duplicateName', `Drill ${id} exists already.`, { field: 'drillId' });
  const moves = new Map(groupsOfDrill(store, command).map((group) => [group.key, waiting(group, wallMs)]));
  const drill: Drill = {
    id,
    kind,
    idc,
    by,
    parallel,
    resyncs,
    healthyMs,
    startedWallMs: wallMs,
    changedWallMs: wallMs,
    abort: null,
    outcome: 'running',
    endedWallMs: null,
    counts: { ...NO_MOVES, waiting: moves.size },
    troubles: [],
  };
  store.drills = [...store.drills, drill].slice(-LIMITS.drillsKept);
  store.drillMoves = moves;
  if (kind === 'evacuation') store.idcStates.set(idc, 'draining');
  else store.idcStates.delete(idc);
  if (kind === 'return') setSlavesDrained(store, idc, false);
  endWhenDone(store);
  return accepted(null);
}

const waiting = (group: BrokerGroup, wallMs: number): DrillMove => ({
  group: group.key,
  state: 'waiting',
  from: must(group.master, 'only groups that have a master are moved'),
  to: null,
  attempts: 0,
  epoch: group.epoch,
  detail: '',
  changedWallMs: wallMs,
});

/**
 * What became of one group of the running drill. It is committed before a move begins. This rule keeps the number of moves under
 * way within `parallel`, whichever leader proposes them. A note is refused where the row has changed since it was made.
 */
const drillNoteSchema = z.strictObject({
  type: z.literal('drill.note'),
  drillId: recordIdSchema,
  group: groupKeySchema,
  expected: z.strictObject({ state: drillMoveStateSchema, attempts: countSchema }),
  state: drillMoveStateSchema,
  from: replicaIdSchema,
  to: replicaIdSchema.nullable(),
  attempts: countSchema,
  epoch: epochSchema,
  detail: detailSchema,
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
    return refused('staleEpoch', `${kept.group} is ${kept.state}; that is its end.`);
  if (attempts !== kept.attempts && attempts !== kept.attempts + 1)
    return refused('invalidRequest', `Tries are counted one by one.`, { field: 'attempts' });
  // Proposed before the abort was known: a row that waits under it would never end, and the drill with it.
  if (drill.abort !== null && (state === 'moving' || state === 'waiting'))
    return refused('busy', `The ${drill.kind} of ${drill.idc} was aborted.`);
  if (state !== 'moving') return accepted(null);
  if (kept.state === 'waiting' && drill.counts.moving >= drill.parallel)
    return refused('busy', `${drill.parallel} groups are in their move already.`);
  return accepted(null);
}

export function drillNote(store: MutableMetadata, command: DrillNote): Result<null> {
  const drill = runningDrill(store);
  const kept = store.drillMoves.get(command.group);
  if (drill?.id !== command.drillId || kept === undefined)
    return refused('staleEpoch', `No drill ${command.drillId} that concerns ${command.group} is under way.`);
  const group = requireGroup(store, command.group);
  if (!group.ok) return group;
  const { state, from, to, attempts, epoch, detail, wallMs } = command;
  for (const [field, id] of [
    ['from', from],
    ['to', to],
  ] as const) {
    if (id !== null && findReplica(group.value, id) === null)
      return refuseUnknownReplica(group.value, id, field);
  }
  const step = checkStep(drill, kept, command);
  if (!step.ok) return step;
  setMove(store, kept.group, {
    group: kept.group,
    state,
    from,
    to,
    attempts,
    epoch,
    detail: historyStep('', wallMs, detail).detail,
    changedWallMs: wallMs,
  });
  if (state === 'moved') remember(store, drill, kept);
  endWhenDone(store);
  return accepted(null);
}

/** A group that was taken out of an IDC belongs there until it is brought back. */
function remember(store: MutableMetadata, drill: Drill, { group }: DrillMove): void {
  if (drill.kind === 'return') store.evacuatedFrom.delete(group);
  else if (!store.evacuatedFrom.has(group)) store.evacuatedFrom.set(group, drill.idc);
}

/**
 * Ends a drill early. No further group is begun; what is moved stays; a move that is not promoted yet is taken back, see
 * isTakenBack.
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
  if (drill.abort !== null) return accepted(null);
  const abort = { by, wallMs };
  replaceNewest(store, (kept) => ({ ...kept, abort, changedWallMs: wallMs }));
  for (const move of [...store.drillMoves.values()]) {
    if (move.state === 'waiting')
      setMove(store, move.group, {
        ...move,
        state: 'notBegun',
        detail: `aborted by ${by}`,
        changedWallMs: wallMs,
      });
  }
  endWhenDone(store);
  return accepted(null);
}

/**
 * Says where masters should stand when all is well, for the tier or for one group, and whether pollux brings them back
 * automatically. There is one rule a scope; null removes it.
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

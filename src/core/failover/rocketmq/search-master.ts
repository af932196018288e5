/**
 * Searches for a master and elects it. All candidates are probed, and the one with the most data is committed as the
 * master of a new epoch, above every epoch seen at any broker of the set. A broker outside the committed sync state set
 * is chosen only if an operator accepts the loss, either once or through `uncleanElection`, or if every member has lost
 * messages (`last-resort.ts`).
 */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import { SITE_NODES_SILENT_MS } from '../../detection/lost-sites.ts';
import { must } from '../../primitives/assert.ts';
import type { Instant } from '../../primitives/instant.ts';
import { refused } from '../../primitives/refusal.ts';
import { allHavePlugIn, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerCandidate, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { nextMasterEpoch } from '../../state/rocketmq/restored-epochs.ts';
import {
  type AskedBroker,
  chooseAfterRestart,
  chooseMaster,
  type ElectionChoice,
  highestHeard,
  offsetsCopiedAtMs,
  type ProbedBroker,
} from './choose-master.ts';
import { isCollected, startCollection } from './collection.ts';
import { inheritedFloorOf, risksOf } from './election-risks.ts';
import {
  electsUncleanly,
  eligibility,
  objectionTo,
  objectionToChoice,
  withObjections,
} from './eligibility.ts';
import { chooseFullest, needsLastResort, objectionToLastResort } from './last-resort.ts';
import { followsRestart } from './master-role.ts';
import { floorAfterRestart, heardGapsOf } from './objections.ts';
import {
  DEFAULT_HEARTBEAT_MS,
  HEARTBEAT_SLACK_MS,
  heartbeatIntervalMs,
  missedHeartbeatsMs,
} from './periods.ts';
import { acceptLoss, closedIdcs, noteSuspicion } from './records.ts';
import { objectionToTakeover } from './restored-sets.ts';
import { beginHold } from './send-hold.ts';
import type { Search, SetContext, SetRun } from './set-context.ts';

/** One heartbeat interval at default settings. Once a candidate has answered, the others are awaited only this long. */
const ONE_HEARTBEAT_MS = DEFAULT_HEARTBEAT_MS + HEARTBEAT_SLACK_MS;

/**
 * The earliest time from which a broker's heartbeat may be used in place of its answer to a probe. A member may have
 * died together with its master, and electing it would remove the live members from the sync state set. So its
 * heartbeat must be newer than the start of the search. Without a running master, one interval earlier is enough,
 * because a broker sends a heartbeat just before it asks for an election. A drill accepts only answers, because it must
 * be able to notify the running master at once.
 */
function heartbeatsCountFromMs(set: BrokerSet, { reason, unsafe, sinceMs }: Search): number {
  if (reason === 'drill') return Number.POSITIVE_INFINITY;
  // Any heartbeat counts here: brokers that wait for a role send them rarely, and no live member can be displaced.
  const isForced = reason === 'operator' && unsafe && set.master === null;
  if (reason === 'adoption' || isForced) return Number.NEGATIVE_INFINITY;
  return set.master === null || reason === 'masterBack' ? sinceMs - ONE_HEARTBEAT_MS : sinceMs;
}

/** A probed broker. `isAwaited`: it has not answered, but a heartbeat that could be used instead is still expected. */
type Asked = AskedBroker & { readonly isAwaited: boolean };

/**
 * A master with the plug-in acknowledges a message only once every member has it. A member that has run since the master's
 * last heartbeat cannot have lost any of those in a restart. All brokers need the plug-in, because the one with the longer
 * log then has to truncate it.
 */
function hasAllAcknowledged(sets: SetContext, set: BrokerSet, { reason }: Search, broker: Broker): boolean {
  if ((reason !== 'masterLost' && reason !== 'handover') || !set.syncStateSet.includes(broker.id))
    return false;
  if (!allHavePlugIn(set)) return false;
  return sets.runsSinceMs(sets.refOf(set, broker)) <= sets.floors.heardAtMs(set);
}

export function askedOf(
  sets: SetContext,
  set: BrokerSet,
  search: Search,
  broker: Broker,
  now: Instant,
): Asked {
  const ref = sets.refOf(set, broker);
  const answer = search.collection.answers.get(broker.id) ?? null;
  const heartbeat = sets.heartbeatOf(ref);
  const periods = sets.periodsOf(ref);
  const priority = heartbeat?.priority ?? Number.MAX_SAFE_INTEGER;
  const report = sets.plugInReportOf(ref);
  const asked = {
    id: broker.id,
    site: broker.site,
    priority,
    serves: false,
    answer,
    heardFault: report?.fault,
    isHeardStopping: report?.isStopping === true,
    offsetsCopiedAtMs: offsetsCopiedAtMs(report),
    gaps: heardGapsOf(sets, set, broker),
    hasAllAcknowledged: hasAllAcknowledged(sets, set, search, broker),
    isAwaited: false,
  };
  if (heartbeat === null || periods === null || !sets.isAlive(ref, now)) return asked;
  const { epoch, maxOffset, grows, atMs } = heartbeat;
  const ageMs = Math.max(0, now.monotonicMs - atMs);
  const heartbeatMs = Math.max(DEFAULT_HEARTBEAT_MS, periods.heartbeatMs ?? 0);
  const serves = heartbeat.serves && ageMs < missedHeartbeatsMs({ ...periods, heartbeatMs });
  const fromMs = heartbeatsCountFromMs(set, search);
  if (answer?.kind === 'answered' && answer.epochs !== null && (answer.brokerName ?? set.name) === set.name)
    return { ...asked, serves };
  // Distrust a heartbeat from around the time when the connection closed here: other nodes report the close a little later.
  const closedAtMs = sets.evidenceStore.of(ref)?.closedAtMs ?? Number.NEGATIVE_INFINITY;
  if (fromMs === Number.POSITIVE_INFINITY || atMs < closedAtMs + HEARTBEAT_SLACK_MS)
    return { ...asked, serves };
  const isDue = ageMs < heartbeatIntervalMs(periods) + HEARTBEAT_SLACK_MS;
  // An error answer proves that the broker is alive. Its next heartbeat would only give a more exact offset.
  const refuses = answer?.kind === 'answeredError' && now.monotonicMs - search.sinceMs >= ONE_HEARTBEAT_MS;
  if (atMs < fromMs && !(refuses && isDue)) return { ...asked, serves, isAwaited: isDue };
  const actsAsMaster = sets.context.state().registrations.get(broker.address)?.brokerId === 0;
  return { ...asked, serves, heard: { epoch, maxOffset, grows, ageMs, actsAsMaster } };
}

/**
 * Whether to wait for an expected heartbeat, whose broker may hold more. If the best candidate has answered, the wait
 * is short.
 */
function waitsForHeartbeats(
  search: Search,
  asked: readonly Asked[],
  { chosen }: ElectionChoice,
  now: Instant,
): boolean {
  const hasAnswer = chosen !== null && chosen.byHeartbeat === undefined;
  if (hasAnswer && now.monotonicMs - search.sinceMs >= ONE_HEARTBEAT_MS) return false;
  return asked.some(({ id, isAwaited }) => isAwaited && (search.candidates.includes(id) || !hasAnswer));
}

/** How long to search for a dead master's successor before committing that the set has no master. */
const LOSE_AFTER_MS = 3_000;
/** The minimum time between the starts of two rounds of probes in one search for a master. */
const AGAIN_MS = 300;
/**
 * Answers to probes that are older than this are discarded. That matters if the leader was without its lease for a
 * while.
 */
const ANSWERS_KEPT_MS = 3_000;
/** A search that waits for heartbeats repeats its probes after this time, before their answers expire. */
const ANSWERS_RENEWED_MS = 2_000;

export type JudgeAgain = (set: BrokerSet, now: Instant) => void;
export type NewSearch = Omit<Search, 'sinceMs' | 'collection' | 'floor'>;

export function beginSearch(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: NewSearch,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  sets.context.log('info', 'brokerSet.searching', {
    set: set.name,
    reason: search.reason,
    candidates: search.candidates,
  });
  run.search = {
    ...search,
    sinceMs: now.monotonicMs,
    floor: search.reason === 'masterBack' ? floorAfterRestart(sets, set) : sets.floors.of(set),
    collection: collect(sets, set, search, now, judgeAgain),
  };
  driveSearch(sets, set, run, now, judgeAgain);
}

/**
 * Starts a round of probes to the candidates. A live master is probed too, because its offset shows what a planned move
 * would lose.
 */
function collect(
  sets: SetContext,
  set: BrokerSet,
  { candidates, wanted, reason }: Pick<Search, 'candidates' | 'wanted' | 'reason'>,
  now: Instant,
  judgeAgain: JudgeAgain,
): Search['collection'] {
  const asksMaster = set.master !== null && reason !== 'masterLost';
  const ids = new Set([
    ...candidates,
    ...(wanted === null ? [] : [wanted]),
    ...(asksMaster ? [set.master] : []),
  ]);
  return startCollection(
    sets,
    set,
    [...ids].filter((id) => id !== null),
    now,
    (name, at) => {
      const again = sets.setOf(name);
      if (again !== null) judgeAgain(again, at);
    },
  );
}

function allAsked(sets: SetContext, set: BrokerSet, search: Search, now: Instant): Asked[] {
  const ids = new Set([...search.collection.paths.keys(), ...search.candidates]);
  const brokers = [...ids].flatMap((id) => set.brokers.get(id) ?? []);
  return brokers.map((broker) => askedOf(sets, set, search, broker, now));
}

/** Beside a proven successor, a broker at a site that is still in contact has this long to answer. It may be the better choice. */
const OTHERS_ANSWER_MS = 200;

/** Whether the search can end before all answers are in, because a ready member with all acknowledged messages has answered. */
function hasProvenSuccessor(sets: SetContext, set: BrokerSet, search: Search, now: Instant): boolean {
  const { answers, paths, startedMs } = search.collection;
  const isAwaited = (id: number): boolean => {
    const site = set.brokers.get(id)?.site ?? null;
    const isOver = answers.get(id)?.kind === 'answered' || answers.get(id)?.kind === 'refused';
    const { context } = sets;
    const isSiteLost =
      site !== null &&
      site !== context.options.site &&
      context.hearsSite(site, now, SITE_NODES_SILENT_MS) === false;
    return !isOver && !isSiteLost;
  };
  if (now.monotonicMs - startedMs < OTHERS_ANSWER_MS && [...paths.keys()].some(isAwaited)) return false;
  const asked = allAsked(sets, set, search, now);
  const { chosen } = choose(set, search, asked, eligibility(sets, set, search, now));
  const best = asked.find(({ id }) => id === chosen?.id);
  return chosen?.byHeartbeat === undefined && best?.hasAllAcknowledged === true && best.gaps?.length === 0;
}

export function driveSearch(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const { search } = run;
  if (search === null || search.hold === 'asked') return;
  const isProven = hasProvenSuccessor(sets, set, search, now);
  if (!isProven && !isCollected(search.collection, now)) return;
  if (now.monotonicMs - search.collection.startedMs >= ANSWERS_KEPT_MS) {
    run.search = null;
    run.death = null;
    return;
  }
  if (search.reason === 'masterLost' && answersAgain(sets, set, now)) {
    sets.context.log('info', 'brokerSet.answersAgain', { set: set.name, broker: set.master });
    run.search = null;
    run.death = null;
    return;
  }
  const asked = allAsked(sets, set, search, now);
  const choice = withObjections(set, search, choose(set, search, asked, eligibility(sets, set, search, now)));
  if (!isProven && waitsForHeartbeats(search, asked, choice, now)) {
    if (now.monotonicMs - search.collection.startedMs >= ANSWERS_RENEWED_MS)
      run.search = { ...search, collection: collect(sets, set, search, now, judgeAgain) };
    return;
  }
  if (needsLastResort(set, search, choice)) {
    const detail =
      'every member of the sync state set has lost acknowledged messages, so the fullest log is taken';
    const candidates = [...set.brokers.keys()];
    beginSearch(
      sets,
      set,
      run,
      { ...search, detail, candidates, unsafe: true, isLastResort: true },
      now,
      judgeAgain,
    );
    return;
  }
  const problem =
    objectionToChoice(set, search, choice) ??
    objectionToLastResort(set, search, choice) ??
    objectionToTakeover(sets, set, choice.chosen);
  if (problem !== null || choice.chosen === null)
    giveUp(sets, set, run, search, choice, problem, now, judgeAgain);
  else if (search.hold === 'due') holdSends(sets, set, run, search, now, judgeAgain);
  else elect(sets, set, run, search, choice, choice.chosen, now);
}

/** Suspends the search until the master holds its sends. */
function holdSends(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: Search,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const suspended = { ...search, hold: 'asked' } as const;
  run.search = suspended;
  beginHold(
    sets,
    set,
    run,
    must(masterBrokerOf(set), 'a planned search has a master'),
    now,
    (isDrained, at) => {
      const current = sets.setOf(set.name);
      if (current === null || run.search !== suspended) return;
      const detail = `${search.detail}; ${isDrained ? 'the master held its sends' : 'sends in flight may have failed'}`;
      // A slave that confirms nothing may have failed since its answer, so it is asked again.
      run.search = isDrained
        ? { ...search, detail, hold: 'drained' }
        : { ...search, detail, hold: undefined, collection: collect(sets, current, search, at, judgeAgain) };
      judgeAgain(current, at);
    },
  );
}

function choose(
  set: BrokerSet,
  search: Search,
  asked: readonly AskedBroker[],
  isEligible: (broker: ProbedBroker) => boolean,
): ElectionChoice {
  // If the fullest broker is not eligible, only an operator may give up what it holds.
  if (search.isLastResort) return chooseFullest(set, asked, isEligible, () => true);
  if (followsRestart(set, search)) return chooseAfterRestart(set, asked, isEligible);
  // An unclean election also takes a member that has lost its log, whose epoch file must not make it look the fullest.
  if (search.unsafe && search.reason === 'masterBack')
    return chooseFullest(set, asked, isEligible, isEligible);
  return chooseMaster(set, asked, isEligible, search.reason === 'adoption' || search.reason === 'epochAhead');
}

/** Whether the master has shown a sign of life again, which cancels its confirmed death. */
function answersAgain(sets: SetContext, set: BrokerSet, now: Instant): boolean {
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined) return false;
  const ref = sets.refOf(set, master);
  return sets.masterSuspicion(set, ref, now).kind === 'alive';
}

/** The search for a set that has lost its master, and whose sync state set is known. */
export function searchForSuccessor(
  sets: SetContext,
  set: BrokerSet,
  by: string,
  detail: string,
  now: Instant,
): NewSearch {
  const search = { reason: 'masterBack', wanted: null, by, evidence: [] } as const;
  if (!electsUncleanly(sets, set, now))
    return { ...search, detail, candidates: set.syncStateSet, unsafe: false };
  const why = `no member of the sync state set (${set.syncStateSet.join(', ')}) is heard and fit to be elected, and unclean election is on`;
  return { ...search, detail: why, candidates: [...set.brokers.keys()], unsafe: true };
}

function elect(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: Search,
  choice: ElectionChoice,
  chosen: ProbedBroker,
  now: Instant,
): void {
  const { candidates, highestEpoch } = choice;
  const highestSeen = Math.max(highestEpoch, highestHeard(set, sets.heartbeatsOf(set)));
  const masterEpoch = nextMasterEpoch(set, highestSeen, now.wallMs);
  const election = { set, run, search, choice, chosen };
  const risks = risksOf(sets, election);
  sets.context.log('warn', 'brokerSet.electing', {
    set: set.name,
    from: set.master,
    to: chosen.id,
    masterEpoch,
    reason: search.reason,
  });
  run.search = null;
  run.death = null;
  const { reason, by, detail, evidence } = search;
  const isOutsider = !set.syncStateSet.includes(chosen.id);
  const unsafe = risks.knownLoss !== undefined || (search.unsafe && (reason === 'operator' || isOutsider));
  sets.propose(
    run,
    {
      type: 'brokerSet.elect',
      name: set.name,
      expectedMasterEpoch: set.masterEpoch,
      masterEpoch,
      master: chosen.id,
      reason,
      unsafe,
      recordId: sets.context.newRecordId(),
      by,
      detail,
      evidence,
      candidates,
      ...risks,
      floor: inheritedFloorOf(sets, election, masterEpoch),
      wallMs: now.wallMs,
    },
    now,
  );
}

function giveUp(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: Search,
  { candidates, read }: ElectionChoice,
  problem: string | null,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const objectionOf = (id: number | null): string | null => {
    const broker = id === null ? undefined : read.get(id);
    return broker === undefined ? null : objectionTo(set, search, broker);
  };
  const why =
    problem ??
    candidates
      .map(
        ({ id, detail }) =>
          `broker ${id}: ${read.has(id) ? (objectionOf(id) ?? 'may not be chosen') : detail}`,
      )
      .join('; ');
  if (search.reason === 'masterLost') {
    const closed = closedIdcs(sets.context.state());
    const waits = [...read.values()].filter(
      ({ id, site }) =>
        set.syncStateSet.includes(id) && objectionOf(id) === null && site !== null && closed.has(site),
    );
    if (waits.length > 0) {
      waitForStoppedIdc(sets, set, run, waits, now);
      return;
    }
    if (search.candidates.length > 0 && now.monotonicMs - search.sinceMs < LOSE_AFTER_MS) {
      if (now.monotonicMs - search.collection.startedMs < AGAIN_MS) return;
      run.search = { ...search, collection: collect(sets, set, search, now, judgeAgain) };
      return;
    }
    // A master that one node still reaches would be elected again at once, and then be found dead again.
    if (search.evidence.some(({ verdict }) => verdict === 'alive')) confirmAgainLater(set, run, now);
    else loseMaster(sets, set, run, search, candidates, why, now);
    return;
  }
  if (
    followsRestart(set, search) &&
    candidates.some(({ id, epoch }) => id === set.master && epoch !== null)
  ) {
    const shortfall = 'it has lost messages, and automatic action is stopped for the members that hold them';
    loseMaster(sets, set, run, search, candidates, objectionOf(set.master) === null ? shortfall : why, now);
    return;
  }
  run.search = null;
  run.emptySearches += 1;
  if (search.reason === 'drill') run.abortedMove = why;
  sets.context.log('info', 'brokerSet.nobody', { set: set.name, reason: search.reason, why });
  if (search.reason === 'adoption')
    sets.context.alerts.raise(
      'unprovable',
      aboutBrokerSet(set.key),
      `Broker set ${set.name} gets no master yet: ${why}. ${acceptLoss(set)}`,
      now,
    );
  const isUnfit = objectionOf(search.wanted) !== null;
  const code =
    (problem !== null || isUnfit) && search.reason === 'operator' ? 'notCaughtUp' : 'brokerUnreachable';
  const isStopping = search.wanted !== null && read.get(search.wanted)?.isStopping === true;
  const remedy = isStopping ? 'Start that broker again once its process has ended.' : acceptLoss(set);
  const nextStep = isUnfit ? ` ${remedy}` : '';
  sets.answerAll(run, refused(code, `No master was elected for broker set ${set.name}: ${why}.${nextStep}`));
}

function waitForStoppedIdc(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  successors: readonly ProbedBroker[],
  now: Instant,
): void {
  const message =
    `Master ${set.master} of broker set ${set.name} is dead, and every broker that could replace it ` +
    `(${successors.map(({ id, site }) => `${id} in ${site}`).join(', ')}) is in an IDC where automatic action is stopped. Lift that stop; to see who set it, run 'pollux automation list'.`;
  sets.context.alerts.raise('automaticStopped', aboutBrokerSet(set.key), message, now);
  noteSuspicion(sets, set, run, { outcome: 'automaticStopped', detail: message }, now);
  confirmAgainLater(set, run, now);
}

/** Requires a new confirmation, after a pause. Otherwise every answer would start another search. */
function confirmAgainLater(set: BrokerSet, run: SetRun, now: Instant): void {
  run.search = null;
  run.death = null;
  run.nextRoundMs = now.monotonicMs + set.detectionMs;
}

function loseMaster(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: Search,
  candidates: readonly BrokerCandidate[],
  why: string,
  now: Instant,
): void {
  sets.context.log('error', 'brokerSet.masterLost', { set: set.name, broker: set.master, why });
  run.search = null;
  run.death = null;
  sets.propose(
    run,
    {
      type: 'brokerSet.loseMaster',
      name: set.name,
      expectedMasterEpoch: set.masterEpoch,
      recordId: sets.context.newRecordId(),
      by: search.by,
      detail: `${search.detail}; ${why === '' ? 'its sync state set has no other member' : why}`,
      evidence: search.evidence,
      candidates,
      wallMs: now.wallMs,
    },
    now,
  );
}

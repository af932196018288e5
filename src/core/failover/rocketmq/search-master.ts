/**
 * Searches for a master and elects it. All candidates are probed, and the one with the most data is committed as the
 * master of a new epoch, above every epoch seen at any broker of the set. A broker outside the committed sync state set
 * is chosen only if an operator accepts the loss, either once or through `uncleanElection`.
 */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { refused } from '../../primitives/refusal.ts';
import { stopOfBrokerSet } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerCandidate, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { nextMasterEpoch } from '../../state/rocketmq/restored-epochs.ts';
import {
  type AskedBroker,
  chooseAfterRestart,
  chooseMaster,
  type ElectionChoice,
  highestHeard,
  type ProbedBroker,
} from './choose-master.ts';
import { isCollected, startCollection } from './collection.ts';
import { risksOf } from './election-risks.ts';
import { followsRestart } from './master-role.ts';
import { DEFAULT_HEARTBEAT_MS, heartbeatIntervalMs, missedHeartbeatsMs } from './periods.ts';
import { acceptLoss, closedIdcs, noteSuspicion } from './records.ts';
import { objectionToTakeover } from './restored-sets.ts';
import type { Search, SetContext, SetRun } from './set-context.ts';

/** Allows for a heartbeat's jitter, and for the delay when another node passes it on. */
const HEARTBEAT_SLACK_MS = 700;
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
  const asked = { id: broker.id, site: broker.site, priority, serves: false, answer, isAwaited: false };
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
  const reigns = sets.context.state().registrations.get(broker.address)?.brokerId === 0;
  return { ...asked, serves, heard: { epoch, maxOffset, grows, ageMs, reigns } };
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
/** A planned move is refused if its target lags the running master by more than this. */
const PLANNED_LAG_BYTES = 1_048_576n;

export type JudgeAgain = (set: BrokerSet, now: Instant) => void;
export type NewSearch = Omit<Search, 'sinceMs' | 'collection'>;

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

export function driveSearch(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const { search } = run;
  if (search === null || !isCollected(search.collection, now)) return;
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
  const ids = [...search.collection.paths.keys()];
  const unasked = search.candidates.filter((id) => !search.collection.paths.has(id));
  const brokers = [...ids, ...unasked].flatMap((id) => set.brokers.get(id) ?? []);
  const asked = brokers.map((broker) => askedOf(sets, set, search, broker, now));
  const prefersMaster = search.reason === 'adoption' || search.reason === 'epochAhead';
  const isEligible = eligibility(sets, set, search, now);
  const choice = followsRestart(set, search)
    ? chooseAfterRestart(set, asked, isEligible)
    : chooseMaster(set, asked, isEligible, prefersMaster);
  if (waitsForHeartbeats(search, asked, choice, now)) {
    if (now.monotonicMs - search.collection.startedMs >= ANSWERS_RENEWED_MS)
      run.search = { ...search, collection: collect(sets, set, search, now, judgeAgain) };
    return;
  }
  const problem = objection(set, search, choice) ?? objectionToTakeover(sets, set, choice.chosen);
  if (problem === null && choice.chosen !== null) {
    elect(sets, set, run, search, choice, choice.chosen, now);
    return;
  }
  giveUp(sets, set, run, search, choice, problem, now, judgeAgain);
}

/** Whether the master has shown a sign of life again, which cancels its confirmed death. */
function answersAgain(sets: SetContext, set: BrokerSet, now: Instant): boolean {
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined) return false;
  const ref = sets.refOf(set, master);
  return sets.suspicion(ref, sets.masterSilenceMs(set, ref), now).kind === 'alive';
}

/** Whether the set allows unclean elections, and no member of its sync state set is in contact. */
const electsUncleanly = (sets: SetContext, set: BrokerSet, now: Instant): boolean =>
  set.uncleanElection === true &&
  !set.syncStateSet.some((id) => {
    const member = set.brokers.get(id);
    return member !== undefined && sets.isHeard(set, sets.refOf(set, member), now);
  });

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
  const why = `no member of the sync state set (${set.syncStateSet.join(', ')}) is heard, and unclean election is on`;
  return { ...search, detail: why, candidates: [...set.brokers.keys()], unsafe: true };
}

function eligibility(
  sets: SetContext,
  set: BrokerSet,
  search: Search,
  now: Instant,
): (broker: ProbedBroker) => boolean {
  const { wanted, candidates, unsafe, reason } = search;
  const closed = reason === 'operator' || reason === 'drill' ? new Set() : closedIdcs(sets.context.state());
  // Check against the current state: the master may have shrunk its sync state set since the search began.
  const takesAnybody = unsafe && (reason === 'operator' || electsUncleanly(sets, set, now));
  const members = set.unproven || takesAnybody ? candidates : set.syncStateSet;
  const isPaused = stopOfBrokerSet(sets.context.state(), set) !== null;
  return ({ id, site }) => {
    // A pause of automation forbids moving the master, but a restarted master may keep its role.
    if (followsRestart(set, search) && isPaused) return id === set.master;
    if (wanted !== null && id !== wanted) return false;
    return candidates.includes(id) && members.includes(id) && (site === null || !closed.has(site));
  };
}

/**
 * Ids that may belong to brokers that have not appeared yet. Ids are assigned consecutively. So if a broker has an id
 * from another controller, the lower ids exist too, unless they were removed there. Only an operator can know that.
 */
function idsNotSeen({ brokers, nextBrokerId }: BrokerSet): number[] {
  if ([...brokers.values()].every(({ registerCheckCode }) => registerCheckCode !== null)) return [];
  const most = Math.min(nextBrokerId - 1, LIMITS.brokersPerSet);
  return Array.from({ length: most }, (_, index) => index + 1).filter((id) => !brokers.has(id));
}

/** The reason why the best candidate must not be elected; null if nothing speaks against it. */
function objection(
  set: BrokerSet,
  search: Search,
  { chosen, read, highestEpoch }: ElectionChoice,
): string | null {
  if (chosen === null) return null;
  switch (search.reason) {
    case 'adoption': {
      const missing = [...set.brokers.values()].filter(({ id, address }) => address !== '' && !read.has(id));
      if (missing.length > 0)
        return `${missing.map(({ id }) => `broker ${id}`).join(', ')} did not answer, and may hold more`;
      // Heartbeats are sent at different times, so a slave may seem to be ahead of its running master.
      const growing = [...read.values()].find(({ byHeartbeat }) => byHeartbeat?.grows === true);
      if (!chosen.reigns && growing !== undefined && read.size > 1)
        return `broker ${growing.id} takes messages, and cannot be asked whether it is the master`;
      const absent = chosen.reigns ? [] : idsNotSeen(set);
      if (absent.length === 0) return null;
      return `${absent.map((id) => `broker ${id}`).join(', ')} has not contacted any node yet, and may hold more`;
    }
    case 'epochAhead':
      if (highestEpoch <= set.masterEpoch) return 'no broker is ahead any more';
      return chosen.epoch === highestEpoch || set.syncStateSet.includes(chosen.id)
        ? null
        : 'the broker with the higher epoch is not in the sync state set';
    case 'drill':
    case 'operator': {
      const master = set.master === null ? undefined : read.get(set.master);
      if (master === undefined && search.reason === 'drill') return `master ${set.master} did not answer`;
      if (search.unsafe || master === undefined || master.id === chosen.id) return null;
      // Offsets from different times cannot measure the lag. Rely on the target's membership in the sync state set instead.
      const isComparable = master.byHeartbeat === undefined && chosen.byHeartbeat === undefined;
      const isClose = !isComparable || master.maxOffset - chosen.maxOffset <= PLANNED_LAG_BYTES;
      // A member's epoch file can lack the committed epoch, if that epoch or the one before it has no messages.
      if (isClose && master.epoch <= Math.max(chosen.epoch, set.masterEpoch)) return null;
      return `broker ${chosen.id} is ${master.maxOffset - chosen.maxOffset} bytes behind the running master`;
    }
    default:
      return null;
  }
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
  const risks = risksOf(sets, { set, run, search, choice, chosen });
  sets.context.log('warn', 'brokerSet.electing', {
    set: set.name,
    from: set.master,
    to: chosen.id,
    masterEpoch,
    reason: search.reason,
  });
  run.electingAfter = search.reason === 'masterLost' ? (run.death?.kind ?? null) : null;
  run.search = null;
  run.death = null;
  const { reason, by, detail, evidence } = search;
  const unsafe = search.unsafe && (reason === 'operator' || !set.syncStateSet.includes(chosen.id));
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
  { candidates }: ElectionChoice,
  problem: string | null,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const why =
    problem ??
    candidates
      .map(({ id, detail, epoch }) => `broker ${id}: ${epoch === null ? detail : 'may not be chosen'}`)
      .join('; ');
  if (search.reason === 'masterLost') {
    const hasCandidates = search.candidates.length > 0;
    const closed = closedIdcs(sets.context.state());
    const waits = candidates.filter(
      ({ id, site, maxOffset }) =>
        maxOffset !== null && set.syncStateSet.includes(id) && site !== null && closed.has(site),
    );
    if (waits.length > 0) {
      const message =
        `Master ${set.master} of broker set ${set.name} is dead, and every broker that could replace it ` +
        `(${waits.map(({ id, site }) => `${id} in ${site}`).join(', ')}) is in an IDC where automatic action is stopped. Lift that stop; to see who set it, run 'pollux automation list'.`;
      sets.context.alerts.raise('automaticStopped', aboutBrokerSet(set.key), message, now);
      noteSuspicion(sets, set, run, { outcome: 'automaticStopped', detail: message }, now);
      run.search = null;
      // Require a new confirmation, after a pause. Otherwise every answer would start another search.
      run.death = null;
      run.nextRoundMs = now.monotonicMs + set.detectionMs;
      return;
    }
    if (hasCandidates && now.monotonicMs - search.sinceMs < LOSE_AFTER_MS) {
      if (now.monotonicMs - search.collection.startedMs < AGAIN_MS) return;
      run.search = { ...search, collection: collect(sets, set, search, now, judgeAgain) };
      return;
    }
    loseMaster(sets, set, run, search, candidates, why, now);
    return;
  }
  if (
    followsRestart(set, search) &&
    candidates.some(({ id, epoch }) => id === set.master && epoch !== null)
  ) {
    const shortfall = 'it has lost messages, and automatic action is stopped for the members that hold them';
    loseMaster(sets, set, run, search, candidates, shortfall, now);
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
  const code = problem !== null && search.reason === 'operator' ? 'notCaughtUp' : 'brokerUnreachable';
  sets.answerAll(run, refused(code, `No master was elected for broker set ${set.name}: ${why}.`));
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

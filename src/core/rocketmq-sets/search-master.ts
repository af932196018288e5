/**
 * From the search for a master to its election. Everybody who may be chosen is asked afresh; whoever holds most is
 * committed as master of the next epoch, above every epoch that any broker of the set was seen in. Nobody outside of the
 * committed sync state set is ever chosen but where an operator accepts the loss, once or by `uncleanElection`.
 */

import { aboutBrokerSet } from '../alerts/subject.ts';
import type { BrokerAnswer } from '../context/rocketmq-port.ts';
import type { GroupName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { refused } from '../primitives/refusal.ts';
import type { Broker, BrokerCandidate, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import {
  type AskedBroker,
  type Choice,
  chooseMaster,
  highestHeard,
  type ReadBroker,
} from './choose-master.ts';
import { DEFAULT_HEARTBEAT_MS, heartbeatIntervalMs, missedHeartbeatsMs } from './periods.ts';
import { acceptLoss, closedIdcs, noteSuspicion } from './records.ts';
import type { Collection, Search, SetContext, SetRun } from './set-context.ts';

/*
 * Asks brokers afresh for their epochs and offsets before one of them is chosen, on all paths at once: directly, and
 * through every node that is heard. A broker that refuses the question, or that no node reaches, is read from its next
 * heartbeat instead.
 */

/** How long a broker may take to answer. */
const ANSWER_MS = 400;
/** A collection ends then, with whoever has answered. */
const COLLECTION_MS = 1_000;

function startCollection(
  sets: SetContext,
  set: BrokerSet,
  ids: readonly number[],
  now: Instant,
  onAnswer: (name: GroupName, now: Instant) => void,
): Collection {
  const collection: Collection = { startedMs: now.monotonicMs, paths: new Map(), answers: new Map() };
  for (const id of ids) {
    const broker = set.brokers.get(id);
    if (broker === undefined || broker.address === '') continue;
    const ref = sets.refOf(set, broker);
    const question = { address: broker.address, ask: { kind: 'probe' }, timeoutMs: ANSWER_MS } as const;
    const paths = [null, ...sets.pathsTo(ref, now)];
    collection.paths.set(id, paths.length);
    for (const via of paths) {
      const isAsked = sets.asks.ask(question, via, now, (answer, at) => {
        const isIt = answer.kind === 'answered' && (answer.brokerName ?? set.name) === set.name;
        if (via === null && isIt) sets.evidenceStore.answered(ref, at);
        note(collection, id, answer);
        onAnswer(set.name, at);
      });
      if (!isAsked) note(collection, id, { kind: 'silent', waitedMs: 0 });
    }
  }
  return collection;
}

function note({ paths, answers }: Collection, id: number, answer: BrokerAnswer): void {
  paths.set(id, (paths.get(id) ?? 1) - 1);
  const before = answers.get(id);
  // A path on which it cannot be reached says nothing against one on which it answered.
  if (before?.kind === 'answered') return;
  if (before === undefined || answer.kind === 'answered' || answer.kind === 'answeredError')
    answers.set(id, answer);
}

function isCollected({ startedMs, paths, answers }: Collection, now: Instant): boolean {
  if (now.monotonicMs - startedMs >= COLLECTION_MS) return true;
  return [...paths].every(([id, out]) => out <= 0 || answers.get(id)?.kind === 'answered');
}

/** For a heartbeat's jitter, and for its way through another node. */
const HEARTBEAT_SLACK_MS = 700;
/** One heartbeat of a broker with default settings: so long the others are waited for where somebody could be elected. */
const ONE_HEARTBEAT_MS = DEFAULT_HEARTBEAT_MS + HEARTBEAT_SLACK_MS;

/**
 * From when on a heartbeat may stand in for an answer. A member may have died with its master, and to elect it would take
 * the living members out of the sync state set. So it has to be heard after the search began. A broker that asks for a
 * master has sent its heartbeat just before. A drill takes answers only, since it has to tell the running master at once.
 */
function heartbeatsCountFromMs(set: BrokerSet, { reason, unsafe, sinceMs }: Search): number {
  if (reason === 'drill') return Number.POSITIVE_INFINITY;
  // Brokers that wait for a role are heard rarely, and here no member loses its place to them.
  const isForced = reason === 'operator' && unsafe && set.master === null;
  if (reason === 'adoption' || isForced) return Number.NEGATIVE_INFINITY;
  return set.master === null ? sinceMs - ONE_HEARTBEAT_MS : sinceMs;
}

/** `isAwaited`: it has not answered, and a heartbeat that would count is still due. */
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
  // The other nodes tell a little later that its connections have ended.
  const closedAtMs = sets.evidenceStore.of(ref)?.closedAtMs ?? Number.NEGATIVE_INFINITY;
  if (fromMs === Number.POSITIVE_INFINITY || atMs < closedAtMs + HEARTBEAT_SLACK_MS)
    return { ...asked, serves };
  const isDue = ageMs < heartbeatIntervalMs(periods) + HEARTBEAT_SLACK_MS;
  // A refusal shows that it lives. Its next heartbeat would only say more exactly what it holds.
  const refuses = answer?.kind === 'answeredError' && now.monotonicMs - search.sinceMs >= ONE_HEARTBEAT_MS;
  if (atMs < fromMs && !(refuses && isDue)) return { ...asked, serves, isAwaited: isDue };
  const reigns = sets.context.state().registrations.get(broker.address)?.brokerId === 0;
  return { ...asked, serves, heard: { epoch, maxOffset, grows, ageMs, reigns } };
}

/** Whoever is still to be heard may hold more. A broker that has answered is not kept waiting for a slow one. */
function waitsForHeartbeats(
  search: Search,
  asked: readonly Asked[],
  { chosen }: Choice,
  now: Instant,
): boolean {
  const hasAnswer = chosen !== null && chosen.byHeartbeat === undefined;
  if (hasAnswer && now.monotonicMs - search.sinceMs >= ONE_HEARTBEAT_MS) return false;
  return asked.some(({ id, isAwaited }) => isAwaited && (search.candidates.includes(id) || !hasAnswer));
}

/** How long a confirmed death is searched a successor for before the set is without a master. */
const LOSE_AFTER_MS = 3_000;
/** Between two collections of one search. */
const AGAIN_MS = 300;
/** A leader that had no lease for a while must not decide by what was answered before. */
const ANSWERS_KEPT_MS = 3_000;
/** While heartbeats are waited for, answers are renewed before they are too old. */
const ANSWERS_RENEWED_MS = 2_000;
/** A planned move is refused where the one that is wanted lags further behind the running master. */
const PLANNED_LAG_BYTES = 1_048_576n;

type JudgeAgain = (set: BrokerSet, now: Instant) => void;
type NewSearch = Omit<Search, 'sinceMs' | 'collection'>;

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

/** A living master is asked as well: how far it is says what a planned move would cost. */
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
  const heedEpoch = search.reason === 'adoption' || search.reason === 'epochAhead';
  const choice = chooseMaster(set, asked, eligibility(sets, set, search, now), heedEpoch);
  if (waitsForHeartbeats(search, asked, choice, now)) {
    if (now.monotonicMs - search.collection.startedMs >= ANSWERS_RENEWED_MS)
      run.search = { ...search, collection: collect(sets, set, search, now, judgeAgain) };
    return;
  }
  const problem = objection(set, search, choice);
  if (problem === null && choice.chosen !== null) {
    elect(sets, set, run, search, choice, choice.chosen, now);
    return;
  }
  giveUp(sets, set, run, search, choice, problem, now, judgeAgain);
}

/** A death that was confirmed is void as soon as anything speaks for the master again. */
function answersAgain(sets: SetContext, set: BrokerSet, now: Instant): boolean {
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined) return false;
  const ref = sets.refOf(set, master);
  return sets.suspicion(ref, sets.masterSilenceMs(set, ref), now).kind === 'alive';
}

/** The set lets a broker outside of its sync state set be elected, and no member is heard. */
const electsUncleanly = (sets: SetContext, set: BrokerSet, now: Instant): boolean =>
  set.uncleanElection === true &&
  !set.syncStateSet.some((id) => {
    const member = set.brokers.get(id);
    return member !== undefined && sets.isHeard(set, sets.refOf(set, member), now);
  });

/** The search of a set that has lost its master, and knows who holds what was acknowledged. */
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
): (broker: ReadBroker) => boolean {
  const { wanted, candidates, unsafe, reason } = search;
  const closed = reason === 'operator' || reason === 'drill' ? new Set() : closedIdcs(sets.context.state());
  // Checked against what is committed now: the master may have shrunk its sync state set since the search began.
  const takesAnybody = unsafe && (reason === 'operator' || electsUncleanly(sets, set, now));
  const members = set.unproven || takesAnybody ? candidates : set.syncStateSet;
  return ({ id, site }) => {
    if (wanted !== null && id !== wanted) return false;
    return candidates.includes(id) && members.includes(id) && (site === null || !closed.has(site));
  };
}

/**
 * Ids are given one after the other: where brokers come that we gave none, those below theirs are somewhere too, unless
 * they were cleaned away by somebody who knew; only an operator can tell.
 */
function idsNotSeen({ brokers, nextBrokerId }: BrokerSet): number[] {
  if ([...brokers.values()].every(({ registerCheckCode }) => registerCheckCode !== null)) return [];
  const most = Math.min(nextBrokerId - 1, LIMITS.brokersPerSet);
  return Array.from({ length: most }, (_, index) => index + 1).filter((id) => !brokers.has(id));
}

/** Why nobody may be elected although somebody could be; null where nothing speaks against it. */
function objection(set: BrokerSet, search: Search, { chosen, read, highestEpoch }: Choice): string | null {
  if (chosen === null) return null;
  switch (search.reason) {
    case 'adoption': {
      const missing = [...set.brokers.values()].filter(({ id, address }) => address !== '' && !read.has(id));
      if (missing.length > 0)
        return `${missing.map(({ id }) => `broker ${id}`).join(', ')} did not answer, and may hold more`;
      // Heartbeats are of different moments, so a slave may seem to be ahead of its running master.
      const growing = [...read.values()].find(({ byHeartbeat }) => byHeartbeat?.grows === true);
      if (!chosen.reigns && growing !== undefined && read.size > 1)
        return `broker ${growing.id} takes messages, and cannot be asked whether it is the master`;
      const absent = chosen.reigns ? [] : idsNotSeen(set);
      if (absent.length === 0) return null;
      return `${absent.map((id) => `broker ${id}`).join(', ')} has not come yet, and may hold more`;
    }
    case 'epochAhead':
      if (highestEpoch <= set.masterEpoch) return 'no broker is ahead any more';
      return chosen.epoch === highestEpoch || set.syncStateSet.includes(chosen.id)
        ? null
        : 'whoever is ahead is not in the sync state set';
    case 'drill':
    case 'operator': {
      const master = set.master === null ? undefined : read.get(set.master);
      if (master === undefined && search.reason === 'drill') return `master ${set.master} did not answer`;
      if (search.unsafe || master === undefined || master.id === chosen.id) return null;
      // Offsets of different moments show no lag. The sync state set vouches for the one that is wanted.
      const isComparable = master.byHeartbeat === undefined && chosen.byHeartbeat === undefined;
      if (!isComparable && chosen.epoch >= master.epoch) return null;
      if (chosen.epoch >= master.epoch && master.maxOffset - chosen.maxOffset <= PLANNED_LAG_BYTES)
        return null;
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
  choice: Choice,
  chosen: ReadBroker,
  now: Instant,
): void {
  const { candidates, highestEpoch } = choice;
  const masterEpoch = Math.max(set.masterEpoch, highestEpoch, highestHeard(set, sets.heartbeatsOf(set))) + 1;
  const lossBytes = predictedLossBytes(sets, set, search, choice, chosen);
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
      predictedLossBytes: lossBytes,
      wallMs: now.wallMs,
    },
    now,
  );
}

/**
 * What the old master was last known to have beyond the chosen one: at most so much is lost, and of what all of the sync
 * state set acknowledged nothing is. Null where nobody knows how far it was.
 */
function predictedLossBytes(
  sets: SetContext,
  set: BrokerSet,
  { reason }: Search,
  { candidates, read }: Choice,
  chosen: ReadBroker,
): bigint | null {
  if (reason === 'firstMaster') return 0n;
  const furthest = candidates.flatMap(({ maxOffset }) => (maxOffset === null ? [] : [maxOffset]));
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  const isOutsider = !set.syncStateSet.includes(chosen.id) && reason !== 'adoption';
  // What an outsider lacks is known only from somebody who holds everything.
  if (isOutsider && !set.syncStateSet.some((id) => read.has(id))) return null;
  // A running master that cannot be told takes writes until it asks for its role.
  const untold = [...read.values()].find(
    ({ id, reigns, byHeartbeat }) => byHeartbeat !== undefined && (reigns || id === set.master),
  );
  if (untold !== undefined && untold.id !== chosen.id) return null;
  if (master !== undefined) {
    const heard = sets.heartbeatOf(sets.refOf(set, master))?.maxOffset;
    const isRead = candidates.some(({ id, maxOffset }) => id === master.id && maxOffset !== null);
    if (heard === undefined && !isRead) return null;
    if (heard !== undefined) furthest.push(heard);
  }
  let most = chosen.maxOffset;
  for (const offset of furthest) if (offset > most) most = offset;
  return most - chosen.maxOffset;
}

function giveUp(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  search: Search,
  { candidates }: Choice,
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
        `Master ${set.master} of broker set ${set.name} is dead, and whoever could follow it ` +
        `(${waits.map(({ id, site }) => `${id} in ${site}`).join(', ')}) stands where automatic action is stopped. 'pollux automation list' says by whom: lift that stop.`;
      sets.context.alerts.raise('automaticStopped', aboutBrokerSet(set.key), message, now);
      noteSuspicion(sets, set, run, { outcome: 'automaticStopped', detail: message }, now);
      run.search = null;
      // It has to be confirmed again, and not at once: every answer would begin the next search.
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

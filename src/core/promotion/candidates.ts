/**
 * Chooses the new master. Servers are first revoked (stopped from acknowledging writes) and then read. The one whose
 * data reaches furthest in the group's committed history wins: it has the best `HistoryPosition` (`history-place.ts`). That
 * outranks every preference, because only that server is sure to hold every acknowledged write. IDC, priority and id
 * break ties, and an IDC that is being evacuated comes last.
 *
 * If the old master answers as the same process before a promotion is committed, it holds everything. It is reinstated,
 * unless the move is meant to replace it and another server holds as much.
 */

import { assert, must } from '../primitives/assert.ts';
import { epoch, type ReplicaId, type SiteName } from '../primitives/identifiers.ts';
import { retainedOf } from '../state/groups/restarts.ts';
import { acknowledgingCount, activeSyncSet } from '../state/queries.ts';
import type { BrokerGroup, HistoryCandidate, Replica } from '../state/state.ts';
import { type CandidateInput, type Fencing, type Ground, isSilent, type PromotionChoice } from './choice.ts';
import {
  type CountedRead,
  coverageOf,
  describeUncovered,
  missingOf,
  promisesNothing,
  type ServerRead,
  type SyncSetCoverage,
} from './coverage.ts';
import {
  comparePlaces,
  type HistoryPosition,
  holdsBeginning,
  lastTakenInBy,
  sharedUpTo,
} from './history-place.ts';
import {
  byRank,
  isAtRest,
  isEmpty,
  keysOf,
  leadOf,
  leastLoss,
  mayHoldMoreThan,
  reasonToName,
} from './holdings.ts';
import { judgeRestart } from './restart.ts';

type Fit = { readonly replica: Replica; readonly read: ServerRead };
type Pick = { readonly fit: Fit | null; readonly shortfall: string | null };

const isComplete = ({ read }: Fit): boolean =>
  read.report.follows?.syncing !== true && read.wasSyncing !== true;

const furtherFirst = (one: Fit, other: Fit): number => {
  const mine = one.read.report.offset;
  const theirs = other.read.report.offset;
  if (mine !== theirs) return mine > theirs ? -1 : 1;
  if (one.replica.priority !== other.replica.priority) return one.replica.priority - other.replica.priority;
  return one.replica.id < other.replica.id ? -1 : 1;
};

function pick(group: BrokerGroup, fits: readonly Fit[], phase: Fencing): Pick {
  if (phase.preferred !== null) {
    const named = fits.find((fit) => fit.replica.id === phase.preferred) ?? null;
    if (named === null) return { fit: null, shortfall: `${phase.preferred}, the first master, was not read` };
    // An earlier attempt at adoption may have recorded the server's run id. A different process may have started
    // without the data.
    const committed = named.replica.incarnation;
    if (committed !== null && committed !== named.read.report.incarnation) {
      return { fit: named, shortfall: `${phase.preferred} was restarted while it was being adopted` };
    }
    if (!isComplete(named)) return { fit: null, shortfall: `${phase.preferred} was in a full resync` };
    // Preflight refuses an empty first master while another server has data. If that is so now, the first master has
    // lost its data since, or the other server has taken writes.
    const other = fits.find(
      ({ read }) => read.report.lineage !== named.read.report.lineage && (keysOf(read) ?? 0) > 0,
    );
    if (committed === null && other !== undefined && isEmpty(group, named.read))
      return { fit: named, shortfall: `${phase.preferred} is empty, and ${other.replica.id} holds data` };
    const ahead = fits.find(
      (fit) =>
        fit.read.report.lineage === named.read.report.lineage &&
        fit.read.report.offset > named.read.report.offset,
    );
    const shortfall = ahead === undefined ? null : `${ahead.replica.id} holds more of the same stream`;
    return { fit: named, shortfall };
  }
  const [first] = [...fits].sort(furtherFirst);
  const half = fits.find((fit) => !isComplete(fit));
  if (half !== undefined) return { fit: null, shortfall: `${half.replica.id} was in a full resync` };
  if (first === undefined) return { fit: null, shortfall: 'no replica was read' };
  const streams = new Set(fits.map((fit) => fit.read.report.lineage));
  const shortfall = streams.size > 1 ? 'the replicas hold different histories: name the first master' : null;
  return { fit: first, shortfall };
}

/**
 * Chooses the first master of a group, in its first fencing phase. There is no committed history yet, so every declared
 * replica must be read. The master is the replica on which preflight found the data, or the one that the operator
 * named.
 *
 * Failing both, the highest offset wins, provided that all replicas share one stream. Offsets of different streams do
 * not show which server holds the data, and the others would be overwritten. A replica that was revoked during a full
 * resync holds partial data. That blocks the choice only if it is the named master, or if the offsets must decide.
 */
function chooseFirstMaster(input: CandidateInput, phase: Fencing): PromotionChoice {
  const { group, reads, collectionOver } = input;
  const fits: Fit[] = [];
  for (const replica of group.replicas) {
    const read = reads.findLast((one) => one.replica === replica.id);
    if (read !== undefined && !read.report.loading) fits.push({ replica, read });
  }
  const picked = pick(group, fits, phase);
  const missing = group.replicas
    .filter((replica) => !fits.some((fit) => fit.replica.id === replica.id))
    .map((replica) => replica.id);
  // If an operator names a master among servers with different histories, that choice is not proven.
  const overruled = phase.unsafe && picked.fit !== null ? mayHoldMoreThan(group, picked.fit.read, reads) : [];
  const doubt = overruled.length > 0 ? `${overruled.join(', ')} may hold more` : null;
  const shortfall = missing.length > 0 ? `not read: ${missing.join(', ')}` : (picked.shortfall ?? doubt);
  const forced = phase.unsafe && collectionOver ? bestUnproven(input, phase) : null;
  const chosen =
    shortfall === null ? picked.fit : (fits.filter(isComplete).find(({ read }) => read === forced) ?? null);
  const candidates: HistoryCandidate[] = fits.map(({ replica, read }) => ({
    replica: replica.id,
    site: replica.site,
    offset: read.report.offset,
    epoch: epoch(0),
    chosen: replica.id === chosen?.replica.id,
    detail: `stream ${read.report.lineage}`,
  }));
  if (chosen === null) {
    const detail = shortfall ?? 'no replica was read';
    const kind = missing.length > 0 && !collectionOver ? 'wait' : 'unprovable';
    return { kind, missing, bestOffset: null, detail, candidates };
  }
  const { report } = chosen.read;
  const ground = shortfall === null ? 'proven' : 'unsafe';
  return {
    kind: 'promote',
    candidate: chosen.replica.id,
    incarnation: report.incarnation,
    cut: report.offset,
    cutLineage: report.lineage,
    cutEpoch: null,
    branches: [],
    reinstated: false,
    ground,
    retained: retainedAfter(input, chosen.read, ground),
    detail: shortfall === null ? 'first master' : `an operator accepted the loss: ${shortfall}`,
    candidates,
  };
}

/**
 * The newest epoch whose acknowledged writes this server may hold: the epoch in which it may have acknowledged writes
 * itself, or the one before an epoch whose initial data it holds in full.
 */
function speaksFor(read: CountedRead, { branches, history }: SyncSetCoverage): number {
  const { replica, incarnation, report, place } = read;
  const named =
    branches.get(report.lineage) ??
    history.reigns.findLast(({ lineage }) => lineage === report.lineage)?.epoch ??
    lastTakenInBy(history.givenUp, { replica, incarnation })?.epoch ??
    history.reigns.at(-1)?.epoch ??
    0;
  const vouched = [...history.reigns, ...history.givenUp]
    .filter(({ epoch }) => holdsBeginning(place, epoch, history))
    .map(({ epoch }) => epoch - 1);
  return Math.max(named, ...vouched);
}

type Beginning = { readonly epoch: number; readonly place: HistoryPosition };

/** The position in the replication history at which each epoch and each aborted promotion is known to have begun. */
const beginningsOf = ({ history: { reigns, givenUp } }: SyncSetCoverage): readonly Beginning[] => [
  ...reigns.map(({ epoch, cut }) => ({ epoch, place: { epoch, offset: cut } })),
  ...givenUp.flatMap(({ epoch, cutEpoch, cut }) =>
    cutEpoch === null ? [] : [{ epoch, place: { epoch: cutEpoch, offset: cut } }],
  ),
];

/**
 * Whether `candidate` holds every acknowledged write that any of the servers read may hold. Another server may hold
 * bytes that the candidate lacks, on a branch of the history that the candidate is not on. Being on the newer branch
 * does not settle that: a later promotion, also aborted, may have continued the other branch, and those bytes may have
 * been acknowledged then.
 *
 * Take a write that was acknowledged under a sync set of epoch e, and that the other server holds. The write was
 * acknowledged before any later promotion was proven, because nothing is acknowledged under that sync set after such a
 * proof. So every promotion of a later epoch began with the write. Now take a promotion later than the epoch that
 * `speaksFor` gives for the other server. Any of that server's bytes that this promotion did not begin with were
 * therefore never acknowledged.
 */
export function leavesNothing(candidate: CountedRead, coverage: SyncSetCoverage): boolean {
  const { history, counted } = coverage;
  const beginnings = beginningsOf(coverage);
  return counted.every((other) => {
    const shared = sharedUpTo(candidate.place, other.place, history);
    if (shared >= other.place.offset) return true;
    const newest = speaksFor(other, coverage);
    return beginnings.some(
      ({ epoch, place }) => epoch > newest && sharedUpTo(place, other.place, history) <= shared,
    );
  });
}

const replicaOf = (group: BrokerGroup, id: ReplicaId): Replica =>
  must(
    group.replicas.find((replica) => replica.id === id),
    `${id} is no replica of ${group.key}`,
  );

const siteOfMaster = (group: BrokerGroup): SiteName | null =>
  group.replicas.find((replica) => replica.id === group.master)?.site ?? null;

const movesAway = (phase: Fencing): boolean =>
  phase.reason === 'switchover' || phase.reason === 'operatorFailover';

/** Whether this is the master of the ending epoch, and still the same process. */
const goesOn = (group: BrokerGroup, read: ServerRead): boolean =>
  read.replica === group.master &&
  group.reigns.at(-1)?.master === read.replica &&
  group.reigns.at(-1)?.incarnation === read.report.incarnation;

/** Sorts the better candidate first: the one whose data reaches further. All other criteria only break ties. */
function byMerit(input: CandidateInput, phase: Fencing, counted: readonly CountedRead[]) {
  const { group, closedSites, avoided } = input;
  const site = siteOfMaster(group);
  const followers = (read: CountedRead): number =>
    counted.filter((other) => other.report.lineage === read.report.lineage).length;
  const rank = (read: CountedRead): number[] => {
    const replica = replicaOf(group, read.replica);
    const isMaster = read.replica === group.master && read.masterOfEpoch?.epoch === group.epoch;
    const { bar = null, drift = 0, release = 0, priority = 0 } = input.eligibility?.get(read.replica) ?? {};
    return [
      Number(bar !== null),
      Number(closedSites?.has(replica.site) === true && !goesOn(group, read)),
      Number(read.replica !== phase.preferred),
      Number(avoided?.has(replica.site) === true),
      movesAway(phase) ? Number(isMaster) : Number(!isMaster),
      drift,
      release,
      // Prefer a candidate whose replication id many servers share: they can follow it without a full resync.
      -followers(read),
      Number(replica.site !== site),
      priority,
      replica.priority,
    ];
  };
  return (one: CountedRead, other: CountedRead): number => {
    const place = comparePlaces(other.place, one.place);
    if (place !== 0) return place;
    return byRank(rank)(one, other);
  };
}

/**
 * The offset that a candidate must reach: `group.floor`, the highest offset known to be acknowledged. It counts only if
 * it lies beyond `cut`, the offset at which the newest epoch began, because only then was it seen on enough slaves.
 * Otherwise the data before it need not have been acknowledged, and the result is 0. If the replication id changed
 * during the epoch, the `cut` of its first record is used.
 */
const provenFloor = (group: BrokerGroup): bigint => {
  const newest = group.reigns.at(-1)?.epoch;
  const cut = group.reigns.find(({ epoch }) => epoch === newest)?.cut ?? 0n;
  return group.floor > cut ? group.floor : 0n;
};

/**
 * The offset that this candidate must reach. On the newest epoch's replication id, the state refuses any promotion
 * below `group.floor`, so such a choice must not count as proven.
 */
function floorFor(group: BrokerGroup, { report }: CountedRead): bigint {
  const set = activeSyncSet(group);
  const isPromised = set !== null && acknowledgingCount(set) > 0;
  return isPromised && report.lineage === group.reigns.at(-1)?.lineage ? group.floor : provenFloor(group);
}

type Judged = {
  readonly best: CountedRead | null;
  readonly coverage: SyncSetCoverage;
  readonly shortfall: string | null;
};

function judgeReads(input: CandidateInput, phase: Fencing, coverage: SyncSetCoverage): Judged {
  const { group } = input;
  const ordered = [...coverage.counted].sort(byMerit(input, phase, coverage.counted));
  const best = ordered.find((read) => leavesNothing(read, coverage)) ?? ordered[0] ?? null;
  const judged = { ...coverage, counted: ordered.filter((read) => read !== best) };
  if (best !== null) judged.counted.unshift(best);
  if (best === null)
    return { best, coverage: judged, shortfall: 'no server was read that counts for a lossless promotion' };
  const uncovered = coverage.uncovered[0];
  if (uncovered !== undefined)
    return { best, coverage: judged, shortfall: describeUncovered(uncovered, coverage) };
  if (!leavesNothing(best, coverage)) {
    const why = 'aborted promotions left separate branches, and each may hold what was acknowledged';
    return { best, coverage: judged, shortfall: why };
  }
  const floor = floorFor(group, best);
  const shortfall =
    best.place.offset < floor
      ? `the best candidate ends at offset ${best.place.offset}, before the acknowledged offset ${floor}`
      : null;
  return { best, coverage: judged, shortfall };
}

/**
 * A report that is not believed may contradict the master's, and either may be the wrong one. So the master's offset
 * proves nothing about a slave: the other slaves prove a promotion alone, or the master is reinstated.
 */
function judgeDisputed(input: CandidateInput, phase: Fencing): Judged {
  const { group, reads } = input;
  const slaves = reads.filter((read) => !goesOn(group, read));
  const moved = judgeReads(input, phase, coverageOf(group, slaves));
  if (moved.shortfall === null) return moved;
  const master = reads.filter((read) => goesOn(group, read));
  const reinstated = judgeReads(input, phase, coverageOf(group, master));
  return reinstated.shortfall === null ? reinstated : moved;
}

/**
 * Finds the best candidate, and what is missing to prove its promotion lossless. For an operator's failover, it first
 * tries without the old master, so that the old master is reinstated only if there is no other way, or if it was named.
 */
function judge(input: CandidateInput, phase: Fencing): Judged {
  const { group, reads } = input;
  if (reads.some(({ report }) => report.impossible !== undefined)) return judgeDisputed(input, phase);
  const all = judgeReads(input, phase, coverageOf(group, reads));
  const leavesMaster = phase.reason === 'operatorFailover' && phase.preferred !== group.master;
  if (!leavesMaster || all.best?.replica !== group.master) return all;
  const others = reads.filter((read) => read.replica !== group.master);
  const moved = judgeReads(input, phase, coverageOf(group, others));
  return moved.shortfall === null ? moved : all;
}

const unreadOf = (group: BrokerGroup, reads: readonly ServerRead[]): Replica[] =>
  group.replicas.filter(({ id }) => !reads.some(({ replica }) => replica === id));

/** One history row for each replica: its offset, and why it was not chosen. */
export function candidateRows(
  group: BrokerGroup,
  reads: readonly ServerRead[],
  coverage: SyncSetCoverage,
  chosen: ReplicaId | null,
): HistoryCandidate[] {
  const rows = [...new Map(reads.map((read) => [read.replica, read])).values()].map((read) => {
    const counted = coverage.counted.find((one) => one.replica === read.replica);
    const why = coverage.excluded.find((one) => one.replica === read.replica)?.why;
    const best = coverage.counted[0];
    const behind =
      best === undefined || counted === undefined ? 0n : best.place.offset - counted.place.offset;
    const standing = behind > 0n ? `${behind} bytes behind the best` : 'as far as the best';
    return {
      replica: read.replica,
      site: replicaOf(group, read.replica).site,
      offset: read.report.offset,
      epoch: counted?.place.epoch ?? epoch(0),
      chosen: read.replica === chosen,
      detail: counted === undefined ? `does not count: ${why ?? 'left out of this move'}` : standing,
    };
  });
  return [...rows, ...unreadOf(group, reads).map(({ id, site }) => notRead(id, site))];
}

const notRead = (replica: ReplicaId, site: SiteName): HistoryCandidate => ({
  replica,
  site,
  offset: null,
  epoch: epoch(0),
  chosen: false,
  detail: 'not read: it has not answered',
});

/** The server to promote once an operator has accepted the loss: the named one, or else the one that loses least. */
function bestUnproven({ group, reads }: CandidateInput, phase: Fencing): ServerRead | null {
  if (phase.preferred !== null)
    return reads.filter(isAtRest).find((read) => read.replica === phase.preferred) ?? null;
  const best = leastLoss(group, reads);
  return best === null || reasonToName(group, best, reads) !== null ? null : best;
}

/**
 * The servers that stay fenced after this promotion ("retained"), because they may hold data that `chosen` lacks. After
 * an accepted loss, that is every such server. Otherwise it is only those already retained or listed in `further`.
 */
function retainedAfter(
  { group, reads }: CandidateInput,
  chosen: ServerRead,
  ground: Ground,
  further: readonly ReplicaId[] = [],
): ReplicaId[] {
  const isForced = group.phase.kind === 'fencing' && group.phase.unsafe;
  const acceptsLoss = ground === 'unsafe' || (ground === 'async' && isForced);
  const named = [...retainedOf(group), ...further];
  return mayHoldMoreThan(group, chosen, reads).filter((id) => acceptsLoss || named.includes(id));
}

function decline(input: CandidateInput, judged: Judged): PromotionChoice {
  const { group, reads, whyUnread = isSilent } = input;
  const { coverage } = judged;
  const best = judged.best;
  const missing = [...new Set(coverage.uncovered.flatMap((set) => missingOf(set, coverage)))];
  const master = group.master;
  const askable = master !== null && !reads.some((read) => read.replica === master) ? [master] : [];
  const lost = new Set(coverage.excluded.map((one) => one.replica));
  const isForced = group.phase.kind === 'fencing' && group.phase.unsafe;
  const hopeful = isForced || [...missing, ...askable].some((replica) => !lost.has(replica));
  return {
    kind: (hopeful || judged.shortfall === null) && !input.collectionOver ? 'wait' : 'unprovable',
    missing: [...new Set([...missing, ...askable])],
    bestOffset: best?.place.offset ?? null,
    detail: [
      judged.shortfall ?? 'not all servers were read',
      ...coverage.excluded.map((one) => `${one.replica}: ${one.why}`),
      ...unreadOf(group, reads).map(({ id }) => `${id}: ${whyUnread(id)}`),
    ].join('; '),
    candidates: candidateRows(group, reads, coverage, null),
  };
}

/** The outcome when the best candidate is in an IDC where an operator has paused automation: nobody is promoted. */
function keepOut({ group, reads }: CandidateInput, { coverage }: Judged, best: ServerRead): PromotionChoice {
  const { site } = replicaOf(group, best.replica);
  return {
    kind: 'closed',
    missing: [],
    bestOffset: best.report.offset,
    detail: `${best.replica} holds everything and is in ${site}, where automatic action is stopped`,
    candidates: candidateRows(group, reads, coverage, null),
  };
}

function reasonFor({ shortfall, coverage }: Judged, ground: Ground): string {
  if (ground === 'restarted') return 'the servers are back with their disks, and none holds more';
  if (ground === 'unsafe') return `an operator accepted the loss: ${shortfall ?? ''}`;
  return `best offset of ${coverage.counted.length} that count`;
}

function promote(
  input: CandidateInput,
  judged: Judged,
  read: ServerRead,
  ground: Ground,
  toRetain: readonly ReplicaId[] = [],
): PromotionChoice {
  const { group, reads } = input;
  const { report, replica } = read;
  const reinstated = goesOn(group, read);
  const isClosed = input.closedSites?.has(replicaOf(group, replica).site) === true;
  if (isClosed && !reinstated && ground !== 'unsafe') return keepOut(input, judged, read);
  const detail = reinstated
    ? 'the old master is still the same process and holds everything'
    : reasonFor(judged, ground);
  const { counted, branches } = judged.coverage;
  return {
    kind: 'promote',
    candidate: replica,
    incarnation: report.incarnation,
    cut: report.offset,
    cutLineage: report.lineage,
    cutEpoch: counted.find((one) => one.replica === replica)?.place.epoch ?? null,
    branches: [...branches].map(([lineage, epoch]) => ({ epoch, lineage })),
    reinstated,
    ground,
    retained: retainedAfter(input, read, ground, toRetain),
    detail,
    candidates: candidateRows(group, reads, judged.coverage, replica),
  };
}

/**
 * The promotion that the disks of restarted servers justify. Null if there is none, or if an operator named another
 * server.
 */
function resume(input: CandidateInput, phase: Fencing, judged: Judged): PromotionChoice | null {
  const { group, reads } = input;
  const restart = judgeRestart(group, reads);
  if (restart?.kind !== 'resume') return null;
  const { read, retained } = restart;
  if (phase.unsafe && (phase.preferred ?? read.replica) !== read.replica) return null;
  // Under `async`, a running slave is good enough. A restarted server is preferred only if it holds more than that
  // slave.
  if (judged.best !== null && judged.shortfall === null) {
    if (goesOn(group, read) || (leadOf(group, read, judged.best)?.bytes ?? 0) <= 0) return null;
  }
  return promote(input, judged, read, 'restarted', retained);
}

/**
 * Handles a choice that is not proven lossless: promotes if an operator has accepted the loss, and declines otherwise.
 */
function force(input: CandidateInput, phase: Fencing, judged: Judged): PromotionChoice {
  const read = phase.unsafe && input.collectionOver ? bestUnproven(input, phase) : null;
  return read === null ? decline(input, judged) : promote(input, judged, read, 'unsafe');
}

function groundOf({ syncSets }: BrokerGroup, { counted }: SyncSetCoverage): Ground {
  if (syncSets.every(promisesNothing)) return 'async';
  return counted.some(({ report }) => report.mayNotTruncate === true) ? 'unverified' : 'proven';
}

/** Whether to wait for unread servers that could lead to a better choice, although `best` could be promoted already. */
function waitsForMore(input: CandidateInput, phase: Fencing, best: CountedRead, ground: Ground): boolean {
  const { group, avoided, collectionOver } = input;
  if (collectionOver) return false;
  const unread = (replica: ReplicaId | null): boolean =>
    replica !== null && !input.reads.some((read) => read.replica === replica);
  // Under `async`, any unread server may hold more, so wait for all of them.
  if (ground === 'async') return group.replicas.some((replica) => unread(replica.id));
  if (movesAway(phase) && (unread(phase.preferred) || unread(group.master))) return true;
  const isAvoided = (replica: Replica): boolean => avoided?.has(replica.site) === true;
  if (best.replica === phase.preferred || !isAvoided(replicaOf(group, best.replica))) return false;
  return group.replicas.some((replica) => !isAvoided(replica) && unread(replica.id));
}

/**
 * Chooses a candidate, waits, or reports what is missing. Call it only for a group in phase `fencing`, and again after
 * every further read. Before the first epoch, all declared replicas must have been read.
 */
export function chooseCandidate(given: CandidateInput): PromotionChoice {
  const { group } = given;
  const phase = group.phase;
  assert(phase.kind === 'fencing', `${group.key} is ${phase.kind}: candidates are chosen while fencing`);
  // A server that still answers as a master has not been revoked, so its read does not count.
  const input = { ...given, reads: given.reads.filter((read) => read.report.role === 'slave') };
  if (group.reigns.length === 0) return chooseFirstMaster(input, phase);
  const judged = judge(input, phase);
  // An operator who names a server that was kept fenced for its data (retained) reverses an earlier choice. The current
  // master must not be chosen instead, even though its promotion is provable.
  if (phase.unsafe && phase.preferred !== null && retainedOf(group).includes(phase.preferred)) {
    const overruled = {
      ...judged,
      shortfall: `${phase.preferred} is retained, and lacks what was written since`,
    };
    return force(input, phase, overruled);
  }
  if (judged.best !== null && judged.shortfall === null) {
    const ground = groundOf(group, judged.coverage);
    if (!waitsForMore(input, phase, judged.best, ground))
      return (
        (ground === 'async' ? resume(input, phase, judged) : null) ??
        promote(input, judged, judged.best, ground)
      );
  } else {
    const resumed = resume(input, phase, judged);
    if (resumed !== null) return resumed;
  }
  return force(input, phase, judged);
}

/**
 * Decides which of the servers that were read count for the proof that a promotion loses no acknowledged write, and
 * which sync sets in force they satisfy. The prediction before fencing (`predict.ts`) and the choice after it
 * (`candidates.ts`) both use this code, so that a group is never fenced for a proof that the choice would then reject.
 *
 * A set is satisfied in any of three cases. (1) The members that were read intersect every acknowledging set. (2) Its
 * master was read as the same process, and so holds everything. (3) A server was read that holds all the data that a
 * later epoch began with; that epoch's candidate was proven over this set.
 *
 * An aborted promotion counts as an epoch here, and its candidate as that epoch's master.
 */

import type { ServerReport } from '../detection/evidence.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import { acknowledgingCount } from '../state/queries.ts';
import type { AbortedPromotion, BrokerGroup, EpochRecord, SyncSet, SyncSetMember } from '../state/state.ts';
import {
  type Branches,
  branchesOf,
  comparePlaces,
  continuationOf,
  type HistoryPosition,
  holdsBeginning,
  isCandidateOf,
  lastTakenInBy,
  placeInHistory,
} from './history-place.ts';

/** A server that was read, with the process that answered. */
type ReadMember = { readonly replica: ReplicaId; readonly incarnation: Incarnation };

type Rules = Pick<SyncSet, 'members' | 'rule' | 'leaving'>;

/**
 * How many members must be read so that they intersect every acknowledging set: n - k + 1. This is the only place with
 * the quorum arithmetic. A write is acknowledged once the master and k of the set's n members hold it, and Redis' WAIT
 * reports how many do, but not which. Any n - k + 1 members include one that holds the write; fewer may not. The master
 * is not a member of the set.
 *
 * With k = 0 the result exceeds the number of members, because the master alone acknowledges. With k > n it is zero or
 * less, because nothing is acknowledged.
 */
export const neededReads = (set: Rules): number => set.members.length - acknowledgingCount(set) + 1;

/** The set's members that are among `read`. A server whose run id differs from the recorded one does not count. */
export function countedMembers(set: Pick<SyncSet, 'members'>, read: readonly ReadMember[]): SyncSetMember[] {
  return set.members.filter((member) =>
    read.some((one) => one.replica === member.replica && one.incarnation === member.incarnation),
  );
}

/**
 * Whether `read` also covers the members that stay while others are leaving the set. That is needed because the
 * master's `min-replicas-to-write` then relies on the staying members only.
 */
function coversStaying({ members, leaving }: Rules, read: readonly ReadMember[]): boolean {
  if (leaving === undefined) return true;
  const staying = members.filter(({ replica }) => !leaving.replicas.includes(replica));
  return covers({ members: staying, rule: { kind: 'anyOf', k: leaving.k } }, read);
}

/** Whether every write acknowledged under this set is held by at least one of `read`. */
export const covers = (set: Rules, read: readonly ReadMember[]): boolean =>
  countedMembers(set, read).length >= neededReads(set) && coversStaying(set, read);

/**
 * Whether this set never promised that a slave holds an acknowledged write (policy `async`). A set that was degraded to
 * no members does not qualify: its acknowledged writes are on the master alone, and losing them needs an operator's
 * consent.
 */
export const promisesNothing = (set: SyncSet): boolean => !set.degraded && acknowledgingCount(set) === 0;

/**
 * A server's report. To choose a master, it must have been read after the server was stopped from acknowledging writes.
 * A prediction may use any report.
 */
export type ServerRead = {
  readonly replica: ReplicaId;
  readonly report: ServerReport;
  /**
   * The last probe before the server was fenced showed a full resync or a load under way. Interrupting that leaves an
   * empty or partial data set, although the server still reports its old replication id and offset.
   */
  readonly wasSyncing?: boolean;
};

/**
 * A server that counts for a promotion's proof: it has the recorded run id, and complete data from the group's history.
 */
export type CountedRead = {
  readonly replica: ReplicaId;
  readonly incarnation: Incarnation;
  readonly report: ServerReport;
  readonly place: HistoryPosition;
  /** The epoch of which this same process was the master, so that it holds all of that epoch's writes; null if none. */
  readonly masterOfEpoch: EpochRecord | null;
  /**
   * The newest aborted promotion whose candidate was this same process. It holds all that was written under that
   * promotion.
   */
  readonly tried: AbortedPromotion | null;
};

export type SyncSetCoverage = {
  /** The servers that count for the proof, the one whose data reaches furthest first. */
  readonly counted: readonly CountedRead[];
  readonly excluded: readonly { readonly replica: ReplicaId; readonly why: string }[];
  /** The sync sets in force of which too few members were read. */
  readonly uncovered: readonly SyncSet[];
  /** The replication ids that aborted promotions have started, as far as is known. */
  readonly branches: Branches;
  /** The group's history, to which the `place` of each counted server refers. */
  readonly history: GroupHistory;
};

type GroupHistory = Pick<BrokerGroup, 'reigns' | 'givenUp' | 'syncSets'>;

const isMember = (group: GroupHistory, read: ServerRead): boolean =>
  group.syncSets.some((set) =>
    set.members.some(
      (member) => member.replica === read.replica && member.incarnation === read.report.incarnation,
    ),
  );

/**
 * Whether a server at offset 0 may have lost its data. A full resync that is cut short drops the old data and leaves offset 0
 * behind, and a later leader cannot know of it. Where anything was ever written, such a server may once have held acknowledged
 * writes, and must not count as one that still does.
 */
function holdsNothingKnown(group: GroupHistory, reads: readonly ServerRead[], report: ServerReport): boolean {
  if (report.offset > 0n) return false;
  return (group.reigns.at(-1)?.cut ?? 0n) > 0n || reads.some((one) => one.report.offset > 0n);
}

function count(group: GroupHistory, branches: Branches, reads: readonly ServerRead[], read: ServerRead) {
  const { report, replica } = read;
  const exclude = (why: string) => ({ replica, why });
  if (report.loading) return exclude('it is loading its data');
  if (report.impossible !== undefined) return exclude(`it is not believed, as ${report.impossible.detail}`);
  if (read.wasSyncing === true || report.follows?.syncing === true) return exclude('it was in a full resync');
  if (holdsNothingKnown(group, reads, report)) {
    return exclude(
      'it holds no known part of the stream: restarted, never synchronised, or a full resync was cut short',
    );
  }
  const masterOfEpoch =
    group.reigns.findLast(
      (epochRecord) => epochRecord.master === replica && epochRecord.incarnation === report.incarnation,
    ) ?? null;
  const process = { replica, incarnation: report.incarnation };
  const tried = group.givenUp.findLast((promotion) => isCandidateOf(promotion, process)) ?? null;
  if (masterOfEpoch === null && tried === null && !isMember(group, read)) {
    const isNamed =
      group.reigns.at(-1)?.master === replica ||
      group.syncSets.some(({ members }) => members.some((member) => member.replica === replica));
    return exclude(
      isNamed
        ? 'it was restarted, so it is not the process that the nodes have on record'
        : 'it is not a member of a sync set in force',
    );
  }
  const placed = placeInHistory(report, group, branches);
  if (placed.place === null) return exclude(placed.why);
  return { ...process, report, place: placed.place, masterOfEpoch, tried };
}

/** Whether one read holds everything that was acknowledged under `set`, however little of the set was read. */
function holdsAllOf(set: SyncSet, read: CountedRead, group: GroupHistory): boolean {
  const { masterOfEpoch, tried, place } = read;
  if (masterOfEpoch !== null && masterOfEpoch.epoch >= set.epoch) return true;
  if (tried !== null && tried.epoch >= set.epoch && holdsBeginning(place, tried.epoch, group)) return true;
  return [...group.reigns, ...group.givenUp].some(
    (later) => later.epoch > set.epoch && holdsBeginning(place, later.epoch, group),
  );
}

/**
 * Adds the master's new lineage to the history, if the master shows one that is not committed yet. Nothing is added if
 * an aborted promotion has involved the master since, because the lineage may come from that promotion.
 */
function withContinuation(group: GroupHistory, reads: readonly ServerRead[]): GroupHistory {
  const epochRecord = group.reigns.at(-1);
  if (epochRecord === undefined) return group;
  const process = { replica: epochRecord.master, incarnation: epochRecord.incarnation };
  if (lastTakenInBy(group.givenUp, process) !== null) return group;
  const [continuation] = reads.flatMap(
    ({ replica, report }) => continuationOf(epochRecord, replica, report) ?? [],
  );
  return continuation === undefined ? group : { ...group, reigns: [...group.reigns, continuation] };
}

/**
 * Works out which servers count for a proof, and which sync sets in force they leave unsatisfied. A replica that was
 * read twice counts by its last report.
 */
export function coverageOf(committed: GroupHistory, reads: readonly ServerRead[]): SyncSetCoverage {
  const counted: CountedRead[] = [];
  const excluded: { replica: ReplicaId; why: string }[] = [];
  const newest = [...new Map(reads.map((read) => [read.replica, read])).values()];
  const group = withContinuation(committed, newest);
  const branches = branchesOf(group, newest);
  for (const read of newest) {
    const outcome = count(group, branches, newest, read);
    if ('why' in outcome) excluded.push(outcome);
    else counted.push(outcome);
  }
  counted.sort((one, other) => comparePlaces(other.place, one.place));
  const uncovered = group.syncSets.filter(
    (set) =>
      !promisesNothing(set) && !covers(set, counted) && !counted.some((read) => holdsAllOf(set, read, group)),
  );
  return { counted, excluded, uncovered, branches, history: group };
}

/** One line for operators: what the set requires, and which members have not been read. */
export function describeUncovered(set: SyncSet, coverage: SyncSetCoverage): string {
  const missing = missingOf(set, coverage);
  const names = missing.length === 0 ? 'none is left to read' : `not read: ${missing.join(', ')}`;
  const k = acknowledgingCount(set);
  const asks =
    k === 0
      ? 'was acknowledged by the master alone, so no slave is proven to hold its last writes'
      : `takes ${k} of ${set.members.length} to acknowledge, so ${neededReads(set)} must be read`;
  return `sync set ${set.version} of epoch ${set.epoch} ${asks}; ${names}`;
}

/** The members of a set that were not read, have restarted, or do not count for the proof for another reason. */
export const missingOf = (set: SyncSet, coverage: SyncSetCoverage): ReplicaId[] =>
  set.members
    .filter(
      (member) =>
        !coverage.counted.some(
          (read) => read.replica === member.replica && read.incarnation === member.incarnation,
        ),
    )
    .map((member) => member.replica);

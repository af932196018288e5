/**
 * Where a server's data stands in the committed history of its group.
 *
 * The epochs form one chain: each began at its `cut` of the stream before it, and offsets go on counting over a
 * promotion. A server on that chain holds exactly the chain's bytes up to its offset, whichever lineage it names (a
 * slave that has just attached to a new master names the new lineage while it still lacks bytes of the old one), so
 * offsets on the chain compare. A tail beyond a later cut has left the chain: such a server holds something that the
 * group's history does not, and counts for nothing until it has been resynchronised.
 *
 * A master that goes on under another replication id continues its epoch: that is a further one of the same epoch.
 *
 * Promotions that were aborted since the newest epoch may have begun branches, each off the chain or off an earlier
 * branch. Beyond its cut a branch outranks whatever came before, because its candidate held everything acknowledged
 * until then.
 */
import type { ServerReport } from '../detection/evidence.ts';
import type { Epoch, Incarnation, Lineage, ReplicaId } from '../primitives/identifiers.ts';
import type { AbortedPromotion, BrokerGroup, EpochRecord } from '../state/state.ts';

/** Epoch of the promotion that began each known lineage. */
export type Branches = ReadonlyMap<Lineage, Epoch>;

type Process = { readonly replica: ReplicaId; readonly incarnation: Incarnation };
type Named = { readonly replica: ReplicaId; readonly report: ServerReport };
type GroupHistory = Pick<BrokerGroup, 'reigns' | 'givenUp'>;

const isSame = (one: Process, other: Process): boolean =>
  one.replica === other.replica && one.incarnation === other.incarnation;

export const isCandidateOf = ({ candidate, incarnation }: AbortedPromotion, process: Process): boolean =>
  isSame({ replica: candidate, incarnation }, process);

/** The newest aborted promotion that this process was to be the master of, or was let in by. */
export const lastTakenInBy = (
  givenUp: readonly AbortedPromotion[],
  process: Process,
): AbortedPromotion | null =>
  givenUp.findLast(
    (promotion) =>
      isCandidateOf(promotion, process) || promotion.members.some((member) => isSame(member, process)),
  ) ?? null;

/** The bound is the first byte that is not shared for some servers and the last that is for others. */
function branchedOff({ replica, report }: Named, from: AbortedPromotion): boolean {
  const { incarnation, secondLineage, secondOffset, offset } = report;
  const began = offset === from.cut ? offset : offset - BigInt(report.holds?.backlogBytes ?? 0);
  if (secondLineage === null) return isCandidateOf(from, { replica, incarnation }) && began === from.cut;
  return secondLineage === from.cutLineage && secondOffset <= from.cut + 1n;
}

/** Lineages that are known to be none that the servers read could have begun. */
function lineagesBefore({ reigns, givenUp }: GroupHistory): ReadonlySet<Lineage> {
  const recorded = givenUp.flatMap(({ lineage, cutLineage }) => [lineage ?? cutLineage, cutLineage]);
  return new Set([...reigns.map(({ lineage }) => lineage), ...recorded]);
}

/**
 * Which lineage each aborted promotion began, by what is committed and by what these servers report. Possibly nobody saw the
 * lineage begin, because the candidate died or did not answer. Then the servers that are on it tell.
 *
 * A promotion's candidate and members were revoked and read on one lineage, `cutLineage`, none beyond the cut. Until the
 * next epoch is active, a revoked process can get onto another lineage in two ways only. Made a master by a promotion, it
 * begins one. Let in as a member of a promotion, it takes the one that the candidate began. So a process that is not on the
 * `cutLineage` of the last promotion that took it in names the lineage which that promotion began.
 *
 * Its second lineage has to agree. A candidate without a backlog has no second lineage, as Redis forgets it when the stream
 * of the new master begins; such a candidate has to stand exactly at the cut, or its backlog has to begin there.
 *
 * A lineage counts for nothing where two promotions would have begun it, or where one promotion would have begun several:
 * then somebody has controlled a server by hand.
 */
export function branchesOf(history: GroupHistory, reads: readonly Named[]): Branches {
  const branches = new Map<Lineage, Epoch>();
  const settled = new Set<Epoch>();
  for (const { epoch, lineage } of history.givenUp) {
    if (lineage === null) continue;
    branches.set(lineage, epoch);
    settled.add(epoch);
  }
  const before = lineagesBefore(history);
  const told: { readonly lineage: Lineage; readonly epoch: Epoch }[] = [];
  for (const { replica, report } of reads) {
    const { incarnation, lineage } = report;
    const promotion = lastTakenInBy(history.givenUp, { replica, incarnation });
    if (promotion === null || before.has(lineage) || settled.has(promotion.epoch)) continue;
    if (branchedOff({ replica, report }, promotion)) told.push({ lineage, epoch: promotion.epoch });
  }
  for (const { lineage, epoch } of told) {
    const isDisputed = told.some((one) => (one.lineage === lineage) !== (one.epoch === epoch));
    if (!isDisputed) branches.set(lineage, epoch);
  }
  return branches;
}

/** Epoch of the epoch (or aborted promotion) that wrote the last byte held, and the offset of that byte. */
export type Place = { readonly epoch: Epoch; readonly offset: bigint };

type Placed = { readonly place: Place } | { readonly place: null; readonly why: string };

/** Oldest first; at least the newest epoch. */
type History = Pick<BrokerGroup, 'reigns' | 'givenUp'>;

export const comparePlaces = (one: Place, other: Place): number => {
  if (one.epoch !== other.epoch) return one.epoch - other.epoch;
  return one.offset === other.offset ? 0 : one.offset < other.offset ? -1 : 1;
};

const outside = (why: string): Placed => ({ place: null, why });

/** A place on the chain for bytes up to `offset`, named by the epoch at `index`. */
function onChain({ reigns }: History, index: number, offset: bigint): Placed {
  const named = reigns[index];
  if (named === undefined) return outside('the group has no epoch yet');
  const passed = reigns.slice(index + 1).find((bound) => offset > bound.cut);
  if (passed !== undefined) {
    return outside(
      `its history left the committed one at offset ${passed.cut}, where epoch ${passed.epoch} began`,
    );
  }
  const owner = reigns.slice(0, index + 1).findLast((epochRecord) => offset > epochRecord.cut) ?? reigns[0] ?? named;
  return { place: { epoch: owner.epoch, offset } };
}

const promotionOf = ({ givenUp }: History, epoch: Epoch | null): AbortedPromotion | null =>
  givenUp.find((promotion) => promotion.epoch === epoch) ?? null;

/** A place for bytes up to `offset` of the stream that `epoch` wrote, or of what that one went on from. */
function onStream(history: History, epoch: Epoch | null, offset: bigint): Placed {
  const promotion = promotionOf(history, epoch);
  if (promotion === null) {
    const index = history.reigns.findLastIndex((epochRecord) => epochRecord.epoch === epoch);
    return index < 0
      ? outside('what its history goes on from is not known')
      : onChain(history, index, offset);
  }
  const place = { epoch: promotion.epoch, offset };
  if (offset > promotion.cut) return { place };
  const before = onStream(history, promotion.cutEpoch, offset);
  // Wherever it began, this is all of what it began with.
  return before.place === null && offset === promotion.cut ? { place } : before;
}

const epochRecordOf = (reigns: readonly EpochRecord[], lineage: Lineage | null): number =>
  lineage === null ? -1 : reigns.findLastIndex((epochRecord) => epochRecord.lineage === lineage);

/** On the lineage of an epoch or of a known branch; null where it is neither. */
function onLineage(
  history: History,
  branches: Branches,
  lineage: Lineage | null,
  offset: bigint,
): Placed | null {
  if (lineage === null) return null;
  const named = epochRecordOf(history.reigns, lineage);
  if (named >= 0) return onChain(history, named, offset);
  const branch = branches.get(lineage);
  if (branch !== undefined) return onStream(history, branch, offset);
  // A candidate was read on this very lineage, at least as far.
  const read = history.givenUp.find(({ cutLineage, cut }) => cutLineage === lineage && offset <= cut);
  return read === undefined ? null : onStream(history, read.epoch, offset);
}

/** Places one server. */
export function placeInHistory(report: ServerReport, history: History, branches: Branches): Placed {
  const { lineage, secondLineage, secondOffset, offset } = report;
  const named = onLineage(history, branches, lineage, offset);
  if (named !== null && named.place !== null) return named;
  // Promoted, but nothing written since: all that it holds is of the lineage before. The bound is the first byte
  // that is not shared for some servers and the last that is for others; no command is one byte long.
  const before = offset <= secondOffset ? onLineage(history, branches, secondLineage, offset) : null;
  if (before !== null) return before;
  return named ?? outside(`its history (${lineage}) is not one of this group, as far as is known`);
}

/**
 * The running epoch under the replication id that its own process answers with, where that is a new one: it went on from
 * the epoch's lineage without another process in between. Null where there is nothing to add, or the process had a
 * lineage in between that nobody knows.
 */
export function continuationOf(epochRecord: EpochRecord, replica: ReplicaId, report: ServerReport): EpochRecord | null {
  const { incarnation, lineage, secondLineage, secondOffset } = report;
  if (replica !== epochRecord.master || incarnation !== epochRecord.incarnation || report.loading) return null;
  if (lineage === epochRecord.lineage || secondLineage !== epochRecord.lineage) return null;
  const cut = secondOffset - 1n;
  return cut < epochRecord.cut || cut > report.offset ? null : { ...epochRecord, lineage, cut };
}

/** What somebody at a place holds: up to which offset of the chain (null), and of each branch on the way there. */
type Stretch = { readonly branch: AbortedPromotion | null; readonly upTo: bigint };

function stretchesTo(place: Place, history: History): Stretch[] {
  const stretches: Stretch[] = [];
  let upTo = place.offset;
  let epoch: Epoch | null = place.epoch;
  for (let branch = promotionOf(history, epoch); branch !== null; branch = promotionOf(history, epoch)) {
    stretches.push({ branch, upTo });
    if (branch.cut < upTo) upTo = branch.cut;
    epoch = branch.cutEpoch;
  }
  if (history.reigns.some((epochRecord) => epochRecord.epoch === epoch)) stretches.push({ branch: null, upTo });
  return stretches;
}

/** Up to which offset what leads to the one place and what leads to the other are the same bytes. */
export function sharedUpTo(one: Place, other: Place, history: History): bigint {
  const others = stretchesTo(other, history);
  let shared = 0n;
  for (const { branch, upTo } of stretchesTo(one, history)) {
    const met = others.find((stretch) => stretch.branch === branch);
    if (met === undefined) continue;
    let until = upTo;
    if (met.upTo < until) until = met.upTo;
    if (until > shared) shared = until;
  }
  return shared;
}

/** Whether a server at this place holds all that the epoch, or the aborted promotion, of `epoch` began with. */
export function holdsBeginning(place: Place, epoch: Epoch, history: History): boolean {
  const stretches = stretchesTo(place, history);
  const promotion = promotionOf(history, epoch);
  const epochRecord = history.reigns.find((one) => one.epoch === epoch);
  const began = promotion ?? epochRecord;
  if (began === undefined) return false;
  if (promotion !== null && stretches.some(({ branch }) => branch === promotion)) return true;
  const base = promotion === null ? null : promotionOf(history, promotion.cutEpoch);
  const isOnChain = history.reigns.some((one) => one.epoch === (promotion?.cutEpoch ?? epoch));
  if (base === null && !isOnChain) return false;
  return stretches.some(({ branch, upTo }) => branch === base && upTo >= began.cut);
}

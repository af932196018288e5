/**
 * Places a server's data in the committed history of its group.
 *
 * The epochs form one chain. Each began at some offset of the previous epoch's replication stream, called its `cut`,
 * and offsets keep counting across a promotion. A server on the chain holds exactly the chain's bytes up to its offset,
 * so offsets on the chain are comparable. That is true whichever lineage it reports: a slave that has just attached to
 * a new master reports the new lineage while it still lacks bytes of the old one. A server with data beyond a later
 * epoch's cut has left the chain, and counts for nothing until it is resynchronised.
 *
 * If a master continues under a new replication id, `reigns` gets a further record with the same epoch.
 *
 * Promotions that were aborted since the newest epoch may have begun branches, each off the chain or off an earlier
 * branch. Beyond its cut, a branch outranks everything earlier, because its candidate held all writes acknowledged
 * until then.
 */
import type { ServerReport } from '../detection/evidence.ts';
import type { Epoch, Incarnation, Lineage, ReplicaId } from '../primitives/identifiers.ts';
import type { AbortedPromotion, BrokerGroup, EpochRecord } from '../state/state.ts';

/** For each replication id that an aborted promotion started, the epoch number of that promotion. */
export type Branches = ReadonlyMap<Lineage, Epoch>;

type Process = { readonly replica: ReplicaId; readonly incarnation: Incarnation };
type Named = { readonly replica: ReplicaId; readonly report: ServerReport };
type GroupHistory = Pick<BrokerGroup, 'reigns' | 'givenUp'>;

const isSame = (one: Process, other: Process): boolean =>
  one.replica === other.replica && one.incarnation === other.incarnation;

export const isCandidateOf = ({ candidate, incarnation }: AbortedPromotion, process: Process): boolean =>
  isSame({ replica: candidate, incarnation }, process);

/** The newest aborted promotion in which this process was the candidate or a member. */
export const lastTakenInBy = (
  givenUp: readonly AbortedPromotion[],
  process: Process,
): AbortedPromotion | null =>
  givenUp.findLast(
    (promotion) =>
      isCandidateOf(promotion, process) || promotion.members.some((member) => isSame(member, process)),
  ) ?? null;

/**
 * Whether the server's replication id was started by this promotion, at the offset where its candidate took over.
 * `secondOffset` is the first byte that is not shared on some servers, and the last shared byte on others, so both are
 * accepted.
 */
function branchedOff({ replica, report }: Named, from: AbortedPromotion): boolean {
  const { incarnation, secondLineage, secondOffset, offset } = report;
  const began = offset === from.cut ? offset : offset - BigInt(report.holds?.backlogBytes ?? 0);
  if (secondLineage === null) return isCandidateOf(from, { replica, incarnation }) && began === from.cut;
  return secondLineage === from.cutLineage && secondOffset <= from.cut + 1n;
}

/** The replication ids that are already on record, and so cannot be new branches of the history. */
function lineagesBefore({ reigns, givenUp }: GroupHistory): ReadonlySet<Lineage> {
  const recorded = givenUp.flatMap(({ lineage, cutLineage }) => [lineage ?? cutLineage, cutLineage]);
  return new Set([...reigns.map(({ lineage }) => lineage), ...recorded]);
}

/**
 * Finds the lineage (replication id) that each aborted promotion began, from the committed state and from these
 * servers' reports. A lineage may not be on record, because the candidate died or did not answer. Then it is inferred
 * from the servers that are on it.
 *
 * A promotion's candidate and members were revoked and read on one lineage, `cutLineage`, and none beyond `cut`, the
 * candidate's offset. Until the next epoch is active, a revoked process can change its lineage in only two ways. As the
 * candidate of a promotion, it begins a new one. As a member, it takes the one that the candidate began. So a process
 * that is no longer on the `cutLineage` of its last promotion reports the lineage which that promotion began.
 *
 * The process's previous lineage (`master_replid2`) must be that `cutLineage`. A candidate without a backlog has no
 * second lineage, because Redis forgets it when the new master's stream begins. Such a candidate must be exactly at the
 * cut, or its backlog must begin there.
 *
 * A lineage is ignored if two promotions seem to have begun it, or if its promotion seems to have begun several. That
 * happens only if a server was reconfigured by hand.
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

/** The epoch (or aborted promotion) that wrote the last byte that a server holds, and the offset of that byte. */
export type HistoryPosition = { readonly epoch: Epoch; readonly offset: bigint };

type Placed = { readonly place: HistoryPosition } | { readonly place: null; readonly why: string };

/** A group's epochs and aborted promotions, oldest first. `reigns` holds at least the newest epoch. */
type History = Pick<BrokerGroup, 'reigns' | 'givenUp'>;

export const comparePlaces = (one: HistoryPosition, other: HistoryPosition): number => {
  if (one.epoch !== other.epoch) return one.epoch - other.epoch;
  return one.offset === other.offset ? 0 : one.offset < other.offset ? -1 : 1;
};

const outside = (why: string): Placed => ({ place: null, why });

/**
 * The position in the history of a server at `offset` that reports the replication id of the epoch record at `index`.
 */
function onChain({ reigns }: History, index: number, offset: bigint): Placed {
  const named = reigns[index];
  if (named === undefined) return outside('the group has no epoch yet');
  const passed = reigns.slice(index + 1).find((bound) => offset > bound.cut);
  if (passed !== undefined) {
    return outside(
      `its history left the committed one at offset ${passed.cut}, where epoch ${passed.epoch} began`,
    );
  }
  const owner =
    reigns.slice(0, index + 1).findLast((epochRecord) => offset > epochRecord.cut) ?? reigns[0] ?? named;
  return { place: { epoch: owner.epoch, offset } };
}

const promotionOf = ({ givenUp }: History, epoch: Epoch | null): AbortedPromotion | null =>
  givenUp.find((promotion) => promotion.epoch === epoch) ?? null;

/**
 * The position in the history of `offset` on the stream of `epoch`, or on the earlier stream from which that one
 * branched.
 */
function onStream(history: History, epoch: Epoch | null, offset: bigint): Placed {
  const promotion = promotionOf(history, epoch);
  if (promotion === null) {
    const index = history.reigns.findLastIndex((epochRecord) => epochRecord.epoch === epoch);
    return index < 0
      ? outside('the origin of its replication history is not known')
      : onChain(history, index, offset);
  }
  const place = { epoch: promotion.epoch, offset };
  if (offset > promotion.cut) return { place };
  const before = onStream(history, promotion.cutEpoch, offset);
  // The branch's origin may be unknown, but a server exactly at its starting offset holds all that the branch began
  // with.
  return before.place === null && offset === promotion.cut ? { place } : before;
}

const epochRecordOf = (reigns: readonly EpochRecord[], lineage: Lineage | null): number =>
  lineage === null ? -1 : reigns.findLastIndex((epochRecord) => epochRecord.lineage === lineage);

/**
 * The position in the history of `offset` under this replication id; null if no epoch or aborted promotion is known to
 * have used the id.
 */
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
  // An aborted promotion's candidate was read on this lineage, at this offset or beyond.
  const read = history.givenUp.find(({ cutLineage, cut }) => cutLineage === lineage && offset <= cut);
  return read === undefined ? null : onStream(history, read.epoch, offset);
}

/** Finds where a server's data ends in the group's history, or says why the data is not part of that history. */
export function placeInHistory(report: ServerReport, history: History, branches: Branches): Placed {
  const { lineage, secondLineage, secondOffset, offset } = report;
  const named = onLineage(history, branches, lineage, offset);
  if (named !== null && named.place !== null) return named;
  // The server was promoted but has written nothing since, so all its data is from its previous replication id. Servers
  // differ by one byte in the meaning of `secondOffset`, which is harmless because no command is one byte long.
  const before = offset <= secondOffset ? onLineage(history, branches, secondLineage, offset) : null;
  if (before !== null) return before;
  return named ?? outside(`its history (${lineage}) is not one of this group, as far as is known`);
}

/**
 * The record that continues the running epoch, if its master's process now reports a new replication id that directly
 * follows the epoch's id. Null if the id is unchanged, or if the process had an unknown id in between.
 */
export function continuationOf(
  epochRecord: EpochRecord,
  replica: ReplicaId,
  report: ServerReport,
): EpochRecord | null {
  const { incarnation, lineage, secondLineage, secondOffset } = report;
  if (replica !== epochRecord.master || incarnation !== epochRecord.incarnation || report.loading)
    return null;
  if (lineage === epochRecord.lineage || secondLineage !== epochRecord.lineage) return null;
  const cut = secondOffset - 1n;
  return cut < epochRecord.cut || cut > report.offset ? null : { ...epochRecord, lineage, cut };
}

/**
 * One segment of a server's data, up to an offset: written under the aborted promotion `branch`, or under the committed
 * epochs if that is null.
 */
type Stretch = { readonly branch: AbortedPromotion | null; readonly upTo: bigint };

function stretchesTo(place: HistoryPosition, history: History): Stretch[] {
  const stretches: Stretch[] = [];
  let upTo = place.offset;
  let epoch: Epoch | null = place.epoch;
  for (let branch = promotionOf(history, epoch); branch !== null; branch = promotionOf(history, epoch)) {
    stretches.push({ branch, upTo });
    if (branch.cut < upTo) upTo = branch.cut;
    epoch = branch.cutEpoch;
  }
  if (history.reigns.some((epochRecord) => epochRecord.epoch === epoch))
    stretches.push({ branch: null, upTo });
  return stretches;
}

/** The offset up to which servers at these two positions in the history hold the same bytes. */
export function sharedUpTo(one: HistoryPosition, other: HistoryPosition, history: History): bigint {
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

/**
 * Whether a server at this position in the history holds all the data that this epoch, or aborted promotion, began
 * with.
 */
export function holdsBeginning(place: HistoryPosition, epoch: Epoch, history: History): boolean {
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

/**
 * Says what is known of the writes that a group's master lacks and that other servers hold or held. "There are none",
 * "they could not be saved" and "nobody has looked yet" are different answers, because an operator decides by them
 * whether a server may be overwritten.
 */
import type { ServerReport } from '../detection/evidence.ts';
import { counted } from '../primitives/figure-text.ts';
import type { Epoch, ReplicaId } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { lower, sum } from '../primitives/lists.ts';
import { sizeText } from '../primitives/size-text.ts';
import {
  OLD_MASTER_FENCED,
  TAIL_KEPT,
  type TailFailure,
  tailFailureIn,
} from '../primitives/stored-details.ts';
import { retainedOf } from '../state/groups/restarts.ts';
import { findReplica, isAwaySinceRestore, isNamedByRules } from '../state/queries.ts';
import {
  type BrokerGroup,
  EARLIER_TAILS_KEPT,
  type HistoryRecord,
  type KeptTail,
  type MetadataState,
} from '../state/state.ts';
import { findMove } from '../state/tier/history.ts';

export type WritesFinding = {
  readonly replica: string;
  /** The epoch whose master took over without these writes. Null if that is unknown. */
  readonly epoch: Epoch | null;
  readonly state: 'none' | 'saved' | 'notSaved' | 'unknown' | 'notExamined';
  /** The finding in whole sentences. */
  readonly detail: string;
};

/** The offset up to which a server shares its replication stream with the master of `epoch`. */
export type StreamFork = { readonly epoch: Epoch; readonly cut: bigint };

const isAway = (group: BrokerGroup, id: ReplicaId): boolean => {
  const replica = findReplica(group, id);
  return replica !== null && isAwaySinceRestore(group, replica);
};

/** Where a restored group's first master took over. A group that a release before 0.6.0 restored has only its latest promotion on record. */
function restoreCutOf({ restoreCut, retained, epoch }: BrokerGroup): BrokerGroup['restoreCut'] {
  return restoreCut ?? (retained && { epoch, cutLineage: retained.cutLineage, cut: retained.cut });
}

/**
 * The fork of a server that the replaced tier has managed, whose epochs are not on record. That tier may have failed
 * over once more: the server's stream then continues the one from which this tier's first master took over.
 */
export function forkAtRestore(group: BrokerGroup, id: ReplicaId, report: ServerReport): StreamFork | null {
  const restoreCut = restoreCutOf(group);
  if (restoreCut === undefined || !isAway(group, id)) return null;
  const { epoch, cutLineage, cut } = restoreCut;
  if (report.secondLineage === cutLineage) return { epoch, cut: lower(report.secondOffset, cut) };
  return report.lineage === cutLineage ? { epoch, cut } : null;
}

/** The fork of a server from the present master. Null if their offsets cannot be compared. */
function forkOf(group: BrokerGroup, id: ReplicaId, report: ServerReport): StreamFork | null {
  const { reigns } = group;
  const own = reigns.findLastIndex(({ lineage }) => lineage === report.lineage);
  const fork = own < 0 ? forkAtRestore(group, id, report) : (reigns[own + 1] ?? null);
  if (fork === null) return null;
  // A later unsafe failover may have chosen a master that lacks even the shared part of the stream.
  const position = reigns.findLastIndex(({ epoch }) => epoch === fork.epoch);
  return position >= 0 && reigns.slice(position + 1).every(({ cut }) => cut >= fork.cut) ? fork : null;
}

/** A deletion may be the master's own expiry of a key, and counts all the same. */
const writesIn = ({ writes, perhapsExpiries }: KeptTail): number => writes + perhapsExpiries;

const savedWallMs = ({ steps }: HistoryRecord): number =>
  steps.findLast(({ step }) => step === TAIL_KEPT)?.wallMs ?? 0;

/** Whether the file counts as lost, because its node has left the tier, or may have made room for newer files. */
function isFileGone({ members, history }: MetadataState, move: HistoryRecord, tail: KeptTail): boolean {
  const sinceThen = history
    .filter((record) => record.tail?.node === tail.node && savedWallMs(record) >= savedWallMs(move))
    .toSorted((one, other) => savedWallMs(one) - savedWallMs(other));
  const wasTooMany = sinceThen.some(({ tailsKept = EARLIER_TAILS_KEPT }, before) => before >= tailsKept);
  const bytes = sum(sinceThen.map((record) => record.tail?.bytes ?? 0));
  return !members.has(tail.node) || wasTooMany || bytes > LIMITS.tailBytesKept;
}

/** Why the attempt to save the unreplicated writes of this move has left no complete copy. */
function failureOf(state: MetadataState, move: HistoryRecord | null): TailFailure | null {
  if (move === null) return null;
  const { tail } = move;
  const failure = tailFailureIn(move.steps);
  if (tail === null) return failure;
  const { replica } = tail;
  if (!tail.complete) return { replica, why: `only the first ${sizeText(tail.bytes)} fit into the file` };
  if (writesIn(tail) > 0 && isFileGone(state, move, tail)) {
    const fate = state.members.has(tail.node)
      ? 'may have deleted the file for newer ones'
      : 'has left the tier';
    return { replica, why: `${tail.node} had saved them, but ${fate}` };
  }
  return failure?.replica === replica ? null : failure;
}

const ONLY_FROM_MASTER = 'pollux can read them only from a server that still runs as a master';
const NOT_READ_YET = 'it still runs as a master, and pollux has not read them yet';
const ONLY_COPY = 'The retained servers hold the only copy.';

function judgeMeasured(
  state: MetadataState,
  group: BrokerGroup,
  id: ReplicaId,
  { lineage, offset, role }: ServerReport,
  { epoch, cut }: StreamFork,
): WritesFinding {
  const finding = { replica: id, epoch };
  const none = { ...finding, state: 'none', detail: `${id} holds no write that the master lacks.` } as const;
  if (offset <= cut) return none;
  const move = findMove(state, group.key, epoch);
  const tail = move?.tail ?? null;
  if (move !== null && tail?.complete === true && tail.lineage === lineage && offset <= tail.offset) {
    const writes = writesIn(tail);
    if (writes === 0) return none;
    const detail = `${id} holds ${counted(writes, 'write')} that the master lacks, and ${tail.node} has saved a copy.`;
    if (!isFileGone(state, move, tail)) return { ...finding, state: 'saved', detail };
  }
  const why = failureOf(state, move)?.why ?? (role === 'master' ? NOT_READ_YET : ONLY_FROM_MASTER);
  const detail = `${id} holds ${sizeText(Number(offset - cut))} of writes and pings that the master lacks, and they are not saved: ${why}. ${ONLY_COPY}`;
  return { ...finding, state: 'notSaved', detail };
}

/** What a retained server holds that the master lacks. `report` is null if the server does not answer. */
export function judgeRetained(
  state: MetadataState,
  group: BrokerGroup,
  id: ReplicaId,
  report: ServerReport | null,
): WritesFinding {
  const isLoaded = report !== null && !report.loading;
  const isAtRest = isLoaded && report.role === 'slave';
  const fork = isLoaded ? forkOf(group, id, report) : null;
  // A server that still runs as a master can take further writes, so its offset cannot prove that it has none.
  if (isLoaded && fork !== null && (isAtRest || report.offset > fork.cut))
    return judgeMeasured(state, group, id, report, fork);
  const mayHold = `${id} may hold writes that the master lacks`;
  const epoch = isAway(group, id) ? (restoreCutOf(group)?.epoch ?? null) : null;
  const failure = epoch === null ? null : failureOf(state, findMove(state, group.key, epoch));
  const finding = { replica: id, epoch };
  if (failure !== null) {
    const detail = `${mayHold}. Those of ${failure.replica} are not saved: ${failure.why}. ${ONLY_COPY}`;
    return { ...finding, state: 'notSaved', detail };
  }
  if (isAtRest) {
    const detail = `${mayHold}. pollux cannot list or save them, because the two replication offsets cannot be compared, as after a restart.`;
    return { ...finding, state: 'unknown', detail };
  }
  const why =
    report === null ? 'does not answer' : report.loading ? 'is loading its data' : 'is not fenced yet';
  return {
    ...finding,
    state: 'notExamined',
    detail: `${mayHold}. pollux has not examined it yet, because it ${why}.`,
  };
}

/**
 * Whether a resync of this retained server has to be confirmed. An unsafe failover has accepted the loss of the writes
 * that were made before it. But after a recovery the replaced tier goes on acknowledging writes, and nobody has given those up.
 * A server that was examined without a result needs no confirmation: that is the usual state after a power cut, in which
 * the scripts of earlier releases have to go on.
 */
export const needsConfirmation = (group: BrokerGroup, id: ReplicaId, { state }: WritesFinding): boolean =>
  (state === 'notSaved' || state === 'notExamined') && isAway(group, id);

/** How many bytes the old master had beyond its successor. Null if that was not measured. */
function leadOfOldMaster({ from, candidates, loss, reason }: HistoryRecord): bigint | null {
  if (loss.measuredBytes !== null) return loss.measuredBytes;
  const own = candidates.find(({ replica }) => replica === from)?.offset ?? null;
  const chosen = candidates.find((candidate) => candidate.chosen)?.offset ?? null;
  return own === null || chosen === null || own < chosen || reason === 'masterRestarted'
    ? null
    : own - chosen;
}

/** What became of the unreplicated writes of the master that a move has replaced. Null if it had none, or they are saved. */
function judgeMove(state: MetadataState, group: BrokerGroup, move: HistoryRecord): WritesFinding | null {
  const { epoch, to, tail, steps } = move;
  const from = epoch === group.restoreCut?.epoch ? (group.restored?.master ?? null) : move.from;
  const subject = (replica: string): string => `The writes of ${replica} that epoch ${epoch} began without`;
  const failure = failureOf(state, move);
  if (failure !== null) {
    const { replica, why } = failure;
    return { replica, epoch, state: 'notSaved', detail: `${subject(replica)} are not saved: ${why}.` };
  }
  if (tail !== null || from === null || from === to) return null;
  const finding = { replica: from, epoch };
  const bytes = leadOfOldMaster(move);
  if (bytes === 0n) return null;
  if (bytes !== null) {
    const detail = `${subject(from)}, ${sizeText(Number(bytes))} with pings, are not saved: it was fenced before they could be read.`;
    return { ...finding, state: 'notSaved', detail };
  }
  const mayHaveHad = `${from} may have had writes that epoch ${epoch} began without`;
  const hasReturned =
    from === group.master ||
    isNamedByRules(group, from) ||
    steps.some(({ step }) => step === OLD_MASTER_FENCED);
  if (!hasReturned && !group.watchOnly && findReplica(group, from) !== null) {
    const detail = `${mayHaveHad}. pollux has not examined it yet, because it has not returned.`;
    return { ...finding, state: 'notExamined', detail };
  }
  const why =
    move.reason === 'observed'
      ? 'because another tool made that failover'
      : 'as when the server has restarted';
  return { ...finding, state: 'unknown', detail: `${mayHaveHad}. pollux has no record of them, ${why}.` };
}

/** The findings about former masters that are not retained, newest first. */
export function judgeFormerMasters(state: MetadataState, group: BrokerGroup): WritesFinding[] {
  const retained: readonly string[] = retainedOf(group);
  return state.history
    .filter((record) => record.group === group.key && record.outcome === 'completed')
    .flatMap((move) => judgeMove(state, group, move) ?? [])
    .filter(({ replica }) => !retained.includes(replica))
    .reverse();
}

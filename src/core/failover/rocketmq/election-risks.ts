/** What an election may cost: the acknowledged messages that it can lose, and the place where it forks the log. */

import { lower } from '../../primitives/lists.ts';
import {
  allHavePlugIn,
  formerMasterEpoch,
  stepsDownSafely,
} from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet, ElectionLoss, Floor } from '../../state/rocketmq/broker-set-state.ts';
import type { ElectionFork } from '../../state/rocketmq/forks.ts';
import { waitsForConsent } from '../../state/rocketmq/predictions.ts';
import type { ElectionChoice, ProbedBroker } from './choose-master.ts';
import { floorObjection, hasCurrentPlugIn } from './objections.ts';
import { forkAfterRestore } from './restored-sets.ts';
import type { Search, SetContext, SetRun } from './set-context.ts';

/** An election that the leader is about to propose. */
type Election = {
  readonly set: BrokerSet;
  readonly run: SetRun;
  readonly search: Search;
  readonly choice: ElectionChoice;
  readonly chosen: ProbedBroker;
};

type ElectionRisks = {
  readonly predictedLossBytes: bigint | null;
  readonly loss?: ElectionLoss;
  readonly fork?: ElectionFork;
  readonly knownLoss?: string;
};

const hasRunningMaster = (set: BrokerSet, { read }: ElectionChoice): boolean =>
  set.master !== null && read.get(set.master)?.actsAsMaster === true;

export function risksOf(sets: SetContext, election: Election): ElectionRisks {
  const { set, search, choice, chosen } = election;
  const risks = risksByMembership(sets, election);
  const unknown = { ...risks, predictedLossBytes: null, loss: 'unknown' } as const;
  const shortfall = floorObjection(set, search.floor, chosen);
  // A slave of a running master may still copy what it lacks before it takes its role.
  const mayCatchUp = hasRunningMaster(set, choice);
  if (shortfall !== null && !mayCatchUp && chosen.byHeartbeat?.grows !== true)
    return { ...unknown, knownLoss: `broker ${chosen.id} was elected although ${shortfall}` };
  if (shortfall !== null || (chosen.fault !== null && !chosen.actsAsMaster)) return unknown;
  if (!mayLackLastMessages(sets, election)) return risks;
  const { loss, ...withoutVerdict } = risks;
  return { ...(loss === 'none' ? withoutVerdict : risks), predictedLossBytes: null };
}

/**
 * Whether the chosen broker may lack what was confirmed after the master's last heartbeat, which the floor does not cover.
 * A member that has restarted since then may have lost the unflushed end of its log. So only a member that has run all
 * that time shows where the acknowledged messages end.
 */
function mayLackLastMessages(sets: SetContext, { set, search, choice, chosen }: Election): boolean {
  const isMasterGone =
    search.reason === 'masterLost' ||
    search.reason === 'masterBack' ||
    ((search.reason === 'operator' || search.reason === 'handover') && !hasRunningMaster(set, choice));
  if (!isMasterGone) return false;
  const lastConfirmedMs = sets.floors.heardAtMs(set);
  return !set.syncStateSet.some((id) => {
    const member = set.brokers.get(id);
    const read = choice.read.get(id);
    if (member === undefined || id === set.master || !read?.serves) return false;
    return read.maxOffset <= chosen.maxOffset && sets.runsSinceMs(sets.refOf(set, member)) <= lastConfirmedMs;
  });
}

/** The floor with which the new epoch begins. It is lowered to the elected broker's log, because a loss is final now. */
export function inheritedFloorOf(sets: SetContext, { set, chosen }: Election, masterEpoch: number): Floor {
  const before = sets.floors.of(set);
  const offset = lower(before?.offset ?? 0n, chosen.maxOffset);
  // A broker that has lost its log may still have its epoch file. Slaves do not copy an epoch without messages, so no
  // epoch can be demanded of them after such an election.
  const logEpoch =
    floorObjection(set, before, chosen) === null ? Math.min(before?.logEpoch ?? 0, chosen.epoch) : 0;
  return { masterEpoch, offset, logEpoch, isInherited: true };
}

/** The risks that follow from the sync state set and from the way in which the old master acknowledges messages. */
function risksByMembership(sets: SetContext, election: Election): ElectionRisks {
  const { set, run, search, choice, chosen } = election;
  const state = sets.context.state();
  const formerId = set.master ?? formerMasterEpoch(state, set)?.brokerId;
  const former = formerId === undefined ? undefined : set.brokers.get(formerId);
  const predicted = predictedLossBytes(sets, set, search, choice, chosen);
  const retaining = forkAfterRestore(set, search, chosen);
  if (retaining !== null) return { predictedLossBytes: null, loss: 'unknown', fork: retaining };
  // Slaves stay connected to a master that is elected again, so their logs do not fork.
  if (formerId === chosen.id || search.reason === 'adoption') return { predictedLossBytes: predicted };
  const loss = former === undefined ? 'unknown' : lossOf(sets, election, former);
  const bytes = loss === null ? predicted : LOSS_BYTES[loss];
  const isDrained = run.closure?.phase === 'drained';
  // Brokers that register only at other name servers get the master's address there, before any check.
  const canWithhold = set.brokers.get(chosen.id)?.haAddress != null;
  const fork = {
    offset: chosen.maxOffset,
    mayBeHidden: canWithhold && mayHideFork(election),
    tailOf: canWithhold && loss === 'unknown' && !isDrained ? (former?.id ?? null) : null,
  };
  return { predictedLossBytes: bytes, ...(loss !== null && { loss }), fork };
}

const LOSS_BYTES = { none: 0n, unknown: null } as const;

/** The verdict on an election that replaces `former`. Null if the brokers' offsets are all that is known. */
function lossOf(
  sets: SetContext,
  { set, run, search, chosen }: Election,
  former: Broker,
): ElectionLoss | null {
  const state = sets.context.state();
  // A member of the sync state set has every acknowledged message. That is not certain in an election that follows the
  // master's restart (`masterBack`): the same power cut may have cost the chosen member its unflushed messages.
  const holdsAll = set.syncStateSet.includes(chosen.id) && search.reason !== 'masterBack';
  // A slave without the current plug-in was never compared, so its equal offset proves nothing about its consume queues.
  const elected = set.brokers.get(chosen.id);
  const isCompared = elected !== undefined && hasCurrentPlugIn(sets, set, elected);
  if (former.hasPlugIn) return holdsAll && isCompared ? 'none' : null;
  if (search.reason === 'masterLost' && run.death?.kind === 'processEnded') return null;
  const isRunning = search.reason !== 'masterLost' && search.reason !== 'masterBack';
  if (isRunning && !stepsDownSafely(state, former)) return 'unknown';
  return waitsForConsent(state, set, former) ? null : 'unknown';
}

/**
 * Whether the chosen broker may hold no message of the epoch that ends. Its epoch file may lack that epoch now, and
 * still get it from the old master before the promotion. The plug-in records epochs without messages, but any broker
 * without it could pass on a misleading epoch file as a later master.
 */
function mayHideFork({ set, run, search, chosen }: Election): boolean {
  if (allHavePlugIn(set)) return false;
  const answer = search.collection.answers.get(chosen.id);
  const epochs = chosen.byHeartbeat === undefined && answer?.kind === 'answered' ? answer.epochs : null;
  const start = epochs?.find(({ epoch }) => epoch === set.masterEpoch)?.startOffset ?? run.offsetInEpoch;
  return start === null || chosen.maxOffset <= start;
}

/**
 * An upper bound on the loss: how far the old master's last known offset is beyond the chosen broker's. Messages that
 * the whole sync state set acknowledged are never part of it. Null if the old master's offset is unknown.
 */
function predictedLossBytes(
  sets: SetContext,
  set: BrokerSet,
  { reason }: Search,
  { candidates, read }: ElectionChoice,
  chosen: ProbedBroker,
): bigint | null {
  if (reason === 'firstMaster') return 0n;
  const furthest = candidates.flatMap(({ maxOffset }) => (maxOffset === null ? [] : [maxOffset]));
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  const isOutsider = !set.syncStateSet.includes(chosen.id) && reason !== 'adoption';
  // For a broker outside the sync state set, the loss can be measured only against a member.
  if (isOutsider && !set.syncStateSet.some((id) => read.has(id))) return null;
  // A running master that cannot be notified takes writes until it polls for its role, so the loss has no bound.
  const untold = [...read.values()].find(
    ({ id, actsAsMaster, byHeartbeat }) => byHeartbeat !== undefined && (actsAsMaster || id === set.master),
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

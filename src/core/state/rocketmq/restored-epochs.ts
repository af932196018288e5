/**
 * The epochs of a broker set after a recovery or a restore. A broker obeys whoever names the highest master epoch, so that
 * epoch is the only fence against the replaced tier. The first election therefore leaps to the tier's restored epoch. The
 * replaced tier finds that epoch implausible, in every release, and does not try to outbid it.
 */
import { LIMITS } from '../../primitives/limits.ts';
import { epochByClock } from '../tier/succession.ts';
import type { BrokerSet } from './broker-set-state.ts';

/**
 * How far a broker's epoch may plausibly be above the committed one. If pollux has lost its state, it is behind by as
 * many epochs as the brokers have seen elections. An epoch further ahead is ignored: electing above it could exhaust
 * the range of epochs, and then no election would be possible.
 */
const MOST_EPOCHS_AHEAD = 1_000_000;

export type SetEpochs = Pick<BrokerSet, 'masterEpoch' | 'restoredEpoch'> & { readonly unproven?: boolean };

/** Whether this master epoch is too high to have been reached by elections alone. */
export const followsRestore = (epoch: number): boolean => epoch > MOST_EPOCHS_AHEAD;

/**
 * The highest master epoch that this tier accepts from a broker, and exceeds in its next election. A restored tier accepts
 * none above its own, because only a tier that was restored later, and has replaced this one, can have assigned it.
 */
export function highestPlausibleEpoch({ masterEpoch, restoredEpoch, unproven }: SetEpochs): number {
  if (restoredEpoch !== undefined) return Math.max(masterEpoch, restoredEpoch);
  const byElections = masterEpoch + MOST_EPOCHS_AHEAD;
  // The brokers of a set that is being adopted may come from a restored tier.
  return unproven === true ? Math.max(byElections, LIMITS.restoredEpoch) : byElections;
}

/** The epoch of the set's next election. `highestSeen` is the highest plausible epoch of its brokers. */
export function nextMasterEpoch(set: SetEpochs, highestSeen: number, wallMs: number): number {
  const highest = Math.max(set.masterEpoch, highestSeen);
  // Brokers that come from a restored tier need another leap, which also lifts the sync state set epoch above theirs.
  const adoptsRestored = set.unproven === true && followsRestore(highest);
  const byClock = Math.min(epochByClock(wallMs), LIMITS.restoredEpoch);
  return Math.max(highest, set.restoredEpoch ?? (adoptsRestored ? byClock : 0)) + 1;
}

/** Whether the set comes from a backup, and has had no election since. */
export const awaitsRestoredElection = ({ masterEpoch, restoredEpoch }: SetEpochs): boolean =>
  restoredEpoch !== undefined && masterEpoch <= restoredEpoch;

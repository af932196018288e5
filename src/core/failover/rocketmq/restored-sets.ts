/** The leader's rules for a broker set that two tiers know, because one of them was recovered or restored from the other. */
import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { ElectionFork } from '../../state/rocketmq/forks.ts';
import {
  awaitsRestoredElection,
  followsRestore,
  highestPlausibleEpoch,
} from '../../state/rocketmq/restored-epochs.ts';
import type { ProbedBroker } from './choose-master.ts';
import type { Search, SetContext } from './set-context.ts';

/** A rehearsed restore may reach the production brokers, but gets no heartbeats from them. It must not elect one. */
export function objectionToTakeover(
  sets: SetContext,
  set: BrokerSet,
  chosen: ProbedBroker | null,
): string | null {
  const broker = chosen === null ? undefined : set.brokers.get(chosen.id);
  if (broker === undefined || !awaitsRestoredElection(set)) return null;
  if (sets.heartbeatOf(sets.refOf(set, broker)) !== null) return null;
  return `broker ${broker.id} has sent no heartbeat to this tier yet. If that lasts, add these nodes to its controllerAddr`;
}

/**
 * The fork of a restored set's first election, if other brokers may hold messages that a replaced tier has acknowledged.
 * They may if an operator chooses the master, or may have chosen it after an earlier restore.
 */
export function forkAfterRestore(
  set: BrokerSet,
  { reason }: Search,
  chosen: ProbedBroker,
): ElectionFork | null {
  if (!awaitsRestoredElection(set) || (reason === 'adoption' && !followsRestore(chosen.epoch))) return null;
  return { offset: chosen.maxOffset, mayBeHidden: true, tailOf: null, retainedAfterEpoch: chosen.epoch };
}

/** Heartbeats need not be signed, so a successor's epoch in one raises an alert, and does not stop this tier. */
export function alertOnOtherController(sets: SetContext, set: BrokerSet, now: Instant): void {
  const taken = [...set.brokers.values()].find((broker) => {
    const epoch = sets.heartbeatOf(sets.refOf(set, broker))?.epoch ?? 0;
    return epoch > highestPlausibleEpoch(set) && epoch <= LIMITS.restoredEpoch;
  });
  const message =
    taken === undefined
      ? null
      : `Broker set ${set.name} may have two masters: broker ${taken.id} (${taken.address}) is in an epoch that a later recovery or restore has begun, and ignores this tier. If that tier has replaced this one, stop these nodes.`;
  sets.context.alerts.set('secondController', aboutBrokerSet(set.key), message, now);
}

/**
 * Why a broker must not be elected although it may be in the sync state set: its plug-in reports a fault, or its log ends
 * below the set's floor. An objection is a clause that begins with "it", for the history, refusals, plans and alerts.
 */

import { type BrokerFault, faultText } from '../../primitives/broker-fault.ts';
import { allHavePlugIn, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet, Floor } from '../../state/rocketmq/broker-set-state.ts';
import { type ReadinessGap, readinessGapsOf } from '../../state/rocketmq/readiness.ts';
import { HEARTBEAT_SLACK_MS } from './periods.ts';
import type { SetContext } from './set-context.ts';

type LogEnd = { readonly epoch: number; readonly maxOffset: bigint };

export const faultObjection = (fault: BrokerFault | null | undefined): string | null =>
  fault == null ? null : `it reports the fault ${faultText(fault)}`;

export function floorObjection(
  set: BrokerSet,
  floor: Floor | null,
  { epoch, maxOffset }: LogEnd,
): string | null {
  if (floor === null) return null;
  if (maxOffset < floor.offset)
    return `it lacks at least ${floor.offset - maxOffset} bytes of acknowledged messages: its log ends at offset ${maxOffset}, and the master had confirmed ${floor.offset}`;
  // Only the plug-in records every epoch, and a broker without it passes on an incomplete epoch file.
  if (!allHavePlugIn(set) || Math.max(0, epoch) >= floor.logEpoch) return null;
  return `it lacks the acknowledged messages of epoch ${floor.logEpoch}: its log ends in epoch ${epoch}`;
}

/**
 * The floor that an election after a restart applies. A master that is the only member acknowledges whatever it stores. So
 * what a slave outside the set has copied from it counts too, and is newer than that master's last heartbeat.
 */
export function floorAfterRestart(sets: SetContext, set: BrokerSet): Floor | null {
  const floor = sets.floors.of(set);
  const [member, ...others] = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []);
  if (floor === null || others.length > 0 || !member?.hasPlugIn) return floor;
  let { offset } = floor;
  for (const broker of set.brokers.values()) {
    const heartbeat = broker === member ? null : sets.heartbeatOf(sets.refOf(set, broker));
    if (heartbeat?.epoch === floor.masterEpoch && heartbeat.maxOffset > offset) offset = heartbeat.maxOffset;
  }
  return { ...floor, offset };
}

/** The objection to a member whose newest heartbeat is below the floor. */
export function heardFloorObjection(sets: SetContext, set: BrokerSet, broker: Broker): string | null {
  const heartbeat = sets.heartbeatOf(sets.refOf(set, broker));
  if (heartbeat === null || !set.syncStateSet.includes(broker.id)) return null;
  // A heartbeat from before the floor's last rise is below it even if the member is complete. A member that really lacks
  // messages keeps its master from confirming more, so the floor stops rising and a later heartbeat is judged.
  if (heartbeat.atMs < sets.floors.changedAtMs(set) + HEARTBEAT_SLACK_MS) return null;
  const floor = set.master === null ? floorAfterRestart(sets, set) : sets.floors.of(set);
  return floorObjection(set, floor, heartbeat);
}

export const heardFaultOf = (sets: SetContext, set: BrokerSet, broker: Broker): BrokerFault | null =>
  sets.plugInReportOf(sets.refOf(set, broker))?.fault ?? null;

export const hasCurrentPlugIn = (sets: SetContext, set: BrokerSet, broker: Broker): boolean =>
  broker.hasPlugIn === true && sets.plugInReportOf(sets.refOf(set, broker))?.isOutdated !== true;

/** A gap is no objection: the broker has every message, and is elected if no better member is left. */
export const heardGapsOf = (sets: SetContext, set: BrokerSet, broker: Broker): ReadinessGap[] =>
  readinessGapsOf(set, broker, sets.plugInReportOf(sets.refOf(set, broker))?.isOutdated === true);

/** Only under a master with the current plug-in is a slave compared, and can repair itself. */
export function masterComparesSlaves(sets: SetContext, set: BrokerSet): boolean {
  const master = masterBrokerOf(set);
  return master !== null && hasCurrentPlugIn(sets, set, master);
}

/** The objection to a broker by its heartbeats. An election judges by the answers to its probes, which are newer. */
export const heardObjection = (sets: SetContext, set: BrokerSet, broker: Broker): string | null =>
  faultObjection(heardFaultOf(sets, set, broker)) ?? heardFloorObjection(sets, set, broker);

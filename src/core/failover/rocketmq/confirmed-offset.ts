/** Finds the offset up to which enough slaves have copied a master's messages for the master to answer SEND_OK. */

import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { SetContext, SetRun } from './set-context.ts';

/**
 * The master's newest heartbeat, with a `confirmOffset` that stays behind while sends wait for slaves. A master that waits
 * for a fixed number of copies reports its own `maxOffset` there, so the offset is then taken from its slaves' heartbeats.
 */
export function masterHeartbeatOf(
  sets: SetContext,
  set: BrokerSet,
  master: Broker,
): ReturnType<SetContext['heartbeatOf']> {
  const heartbeat = sets.heartbeatOf(sets.refOf(set, master));
  const awaitedSlaves = (set.fixedCopies ?? 1) - 1;
  if (heartbeat === null || awaitedSlaves < 1) return heartbeat;
  const slaveOffsets = set.syncStateSet
    .flatMap((id) => (id === master.id ? [] : (set.brokers.get(id) ?? [])))
    .map((slave) => sets.heartbeatOf(sets.refOf(set, slave))?.maxOffset ?? 0n)
    .sort((one, other) => Number(other - one));
  const copied = slaveOffsets[awaitedSlaves - 1] ?? 0n;
  return { ...heartbeat, confirmOffset: copied < heartbeat.maxOffset ? copied : heartbeat.maxOffset };
}

/** The slaves in the sync state set whose newest heartbeat shows less than this offset. */
export const membersBehind = (sets: SetContext, set: BrokerSet, offset: bigint): Broker[] =>
  set.syncStateSet
    .flatMap((id) => (id === set.master ? [] : (set.brokers.get(id) ?? [])))
    .filter((slave) => (sets.heartbeatOf(sets.refOf(set, slave))?.maxOffset ?? 0n) < offset);

/** The members that lack messages whose sends have timed out. */
export const lateMembers = (sets: SetContext, set: BrokerSet, { lag }: SetRun): Broker[] =>
  lag.overdue === null ? [] : membersBehind(sets, set, lag.overdue.offset);

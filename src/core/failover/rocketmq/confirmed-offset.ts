/** Finds the offset up to which enough slaves have copied a master's messages for the master to answer SEND_OK. */

import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { SetContext } from './set-context.ts';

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

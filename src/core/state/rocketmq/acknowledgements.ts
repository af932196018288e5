/** The conditions under which a RocketMQ master takes writes: its own settings, and the policy that its plug-in enforces. */

import { isRemote, masterBrokerOf } from './broker-set-queries.ts';
import type { Broker, BrokerSet } from './broker-set-state.ts';

/**
 * The broker's `minInSyncReplicas`. If its own value is unknown, the value that was last read from a master of the set
 * stands for it. Null if that is unknown too.
 */
export const minInSyncReplicasOf = (set: BrokerSet, broker: Broker): number | null =>
  broker.minInSyncReplicas ?? set.minInSyncReplicas ?? null;

/**
 * The ids of the brokers of which one has to be in the sync state set before `broker`, as the master, may take writes.
 * The list is empty if the policy allows writes without any of them. Only a broker with the plug-in obeys this list.
 */
export function requiredMembersOf(set: BrokerSet, broker: Broker): number[] {
  if (set.policy !== 'cross-idc' || set.onShortage !== 'block') return [];
  return [...set.brokers.values()].filter((other) => isRemote(broker, other)).map(({ id }) => id);
}

export type WriteRefusal =
  /** The sync state set is smaller than the master's `minInSyncReplicas`. */
  | 'tooFewInSync'
  /** The master's plug-in enforces `onShortage: block`, and no member is outside the master's IDC. */
  | 'noRemoteMember';

/** Why the master refuses writes with the set's sync state set. Null if it takes them, or if the set has no master. */
export function writeRefusalOf(set: BrokerSet): WriteRefusal | null {
  const master = masterBrokerOf(set);
  if (master === null) return null;
  if (set.syncStateSet.length < (minInSyncReplicasOf(set, master) ?? 0)) return 'tooFewInSync';
  const required = master.hasPlugIn ? requiredMembersOf(set, master) : [];
  const isMet = required.length === 0 || required.some((id) => set.syncStateSet.includes(id));
  return isMet ? null : 'noRemoteMember';
}

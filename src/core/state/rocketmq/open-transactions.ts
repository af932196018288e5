import { masterBrokerOf } from './broker-set-queries.ts';
import type { Broker, BrokerSet } from './broker-set-state.ts';
import { predictWrites, withElected } from './predictions.ts';

/**
 * Whether an open transaction on the master can keep its successor from taking writes. That takes a master without the
 * plug-in, and a successor that needs the old master as its slave.
 */
export function needsOldMaster(set: BrokerSet, successor: Broker): boolean {
  if (masterBrokerOf(set)?.hasPlugIn) return false;
  const others = set.syncStateSet.filter((id) => id !== set.master);
  return predictWrites(withElected(set, successor), successor, others).state === 'blocked';
}

/**
 * An open transaction can keep a RocketMQ master busy for 60 s while it steps down, so pollux suspends the master's
 * transaction checks during a move. `governance/brokers/rocketmq/transaction-checks.ts` explains the details.
 */
import type { MetadataState } from '../state.ts';
import { masterBrokerOf } from './broker-set-queries.ts';
import type { Broker, BrokerSet } from './broker-set-state.ts';
import { predictWrites, withElected } from './predictions.ts';

/**
 * The feature level from which transaction checks are suspended. A leader of an older release would not resume the
 * checks if another node had left them suspended.
 */
const SUSPENDED_CHECKS_LEVEL = 9;

export const suspendsTransactionChecks = ({ featureLevel }: MetadataState): boolean =>
  featureLevel >= SUSPENDED_CHECKS_LEVEL;

/**
 * Whether an open transaction on the master can keep its successor from taking writes. That takes a master without the
 * plug-in, and a successor that needs the old master as its slave.
 */
export function needsOldMaster(set: BrokerSet, successor: Broker): boolean {
  if (masterBrokerOf(set)?.hasPlugIn) return false;
  const others = set.syncStateSet.filter((id) => id !== set.master);
  return predictWrites(withElected(set, successor), successor, others).state === 'blocked';
}

/**
 * An open transaction can keep a RocketMQ master busy for 60 s while it steps down, so pollux suspends the master's
 * transaction checks during a move. `brokers/rocketmq/transaction-checks.ts` explains the details.
 */
import type { MetadataState } from '../state.ts';
import type { BrokerSet } from './broker-set-state.ts';

/**
 * The feature level from which transaction checks are suspended. A leader of an older release would not resume the
 * checks if another node had left them suspended.
 */
const SUSPENDED_CHECKS_LEVEL = 9;

export const suspendsTransactionChecks = ({ featureLevel }: MetadataState): boolean =>
  featureLevel >= SUSPENDED_CHECKS_LEVEL;

/** Whether a new master takes no writes until the old one has become its slave. */
export const needsOldMaster = ({ syncStateSet, minInSyncReplicas = 1 }: BrokerSet): boolean =>
  minInSyncReplicas > 1 && syncStateSet.length <= minInSyncReplicas;

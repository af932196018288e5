/** The warnings that the plans of evacuations, returns and rotations share. */
import type { DrillPlanRow } from '../../core/leader/requests.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { stepsDownSafely } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { needsOldMaster, suspendsTransactionChecks } from '../../core/state/rocketmq/open-transactions.ts';
import { movableSet } from '../../core/state/site-moves/drill-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';

/** The maximum number of groups that one warning names. */
const NAMES_SHOWN = 3;

export function warningOf(rows: readonly DrillPlanRow[], what: string): string[] {
  const names = rows.slice(0, NAMES_SHOWN).map(({ group }) => group);
  const more = rows.length > names.length ? ` and ${counted(rows.length - names.length, 'other')}` : '';
  return rows.length === 0 ? [] : [`${what}: ${names.join(', ')}${more}.`];
}

/**
 * Warns of the effects that moving the masters of the plan's RocketMQ broker sets has on producers and
 * brokers.
 */
export function brokerSetWarnings(state: MetadataState, rows: readonly DrillPlanRow[]): string[] {
  const setsWhere = (isConcerned: (set: BrokerSet) => boolean): DrillPlanRow[] =>
    rows.filter(({ group, isBrokerSet }) => {
      const set = isBrokerSet ? movableSet(state, group) : null;
      return set !== null && isConcerned(set);
    });
  const all = setsWhere(() => true);
  const prevention = suspendsTransactionChecks(state)
    ? "pollux prevents that by raising the master's transactionTimeOut during the move, unless the transaction sets CHECK_IMMUNITY_TIME_IN_SECONDS or the broker refuses the change"
    : 'pollux prevents that only after `pollux tier upgrade finish`';
  return [
    ...warningOf(
      all,
      'RocketMQ moves without loss only with allAckInSyncStateSet=true or an inSyncReplicas of all brokers, which pollux doctor checks',
    ),
    ...warningOf(
      all,
      'A moving set refuses sends for some seconds. Synchronous and transactional sends are retried on another set, if their topic has one. Asynchronous and ordered sends are not retried and fail, and one-way sends vanish without an error. This concerns producers that still send to',
    ),
    ...warningOf(
      setsWhere(needsOldMaster),
      `An open transaction can keep an old master busy for 60 s. ${prevention}. These sets would take no writes for that time, because their minInSyncReplicas needs the old master`,
    ),
    ...warningOf(
      setsWhere(({ brokers }) => [...brokers.values()].some((broker) => !stepsDownSafely(state, broker))),
      'A master newer than 5.3.3 is closed for sends before it moves, which makes it rewrite its configuration file. This may affect',
    ),
  ];
}

/** The warnings that the plans of evacuations, returns and rotations share. */
import type { DrillPlanRow } from '../../core/leader/requests.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { allHandOver, stepsDownSafely } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { needsOldMaster } from '../../core/state/rocketmq/open-transactions.ts';
import { brokersAtRisk } from '../../core/state/rocketmq/predictions.ts';
import { movableSet } from '../../core/state/site-moves/drill-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';

/** The maximum number of groups that one warning names. */
const NAMES_SHOWN = 3;

export function warningOf(rows: readonly Pick<DrillPlanRow, 'group'>[], what: string): string[] {
  const names = rows.slice(0, NAMES_SHOWN).map(({ group }) => group);
  const more = rows.length > names.length ? ` and ${counted(rows.length - names.length, 'other')}` : '';
  return rows.length === 0 ? [] : [`${what}: ${names.join(', ')}${more}.`];
}

/** Warns of the groups and broker sets that need the evacuated IDC for their writes, with the reason of the first. */
export function switchOffWarnings(rows: readonly DrillPlanRow[]): string[] {
  const blocked = rows.filter(({ move }) => move?.withoutOldIdc?.state === 'blocked');
  const warningAbout = (what: string, concerned: readonly DrillPlanRow[]): string[] =>
    warningOf(concerned, `${what} if the evacuated IDC is switched off`).map(
      (warning) => `${warning} In ${concerned[0]?.group}, ${concerned[0]?.move?.withoutOldIdc?.detail}.`,
    );
  const isUnknown = ({ move }: DrillPlanRow): boolean => move?.withoutOldIdc?.isUnknown === true;
  return [
    ...warningAbout(
      'These groups acknowledge no writes',
      blocked.filter((row) => !isUnknown(row)),
    ),
    ...warningAbout('It is unknown whether these groups acknowledge writes', blocked.filter(isUnknown)),
  ];
}

/** The move of a RocketMQ master. `to` is undefined if the set cannot be moved now. */
export type SetMove = { readonly set: BrokerSet; readonly to: Broker | undefined };

export const setMovesOf = (state: MetadataState, rows: readonly DrillPlanRow[]): SetMove[] =>
  rows.flatMap(({ group, isBrokerSet, move }) => {
    const set = isBrokerSet ? movableSet(state, group) : null;
    return set === null ? [] : { set, to: set.brokers.get(Number(move?.to.replica)) };
  });

/** Warns of the effects that moving the masters of RocketMQ's broker sets has on clients and brokers. */
export function brokerSetWarnings(state: MetadataState, moves: readonly SetMove[]): string[] {
  const setsWhere = (isConcerned: (set: BrokerSet, successor?: Broker) => boolean) =>
    moves.filter(({ set, to }) => isConcerned(set, to)).map(({ set }) => ({ group: set.key }));
  const refusing = setsWhere((set) => !allHandOver(set));
  const prevention =
    "pollux prevents that by raising the master's transactionTimeOut during the move, unless the transaction sets CHECK_IMMUNITY_TIME_IN_SECONDS or the broker refuses the change";
  return [
    ...warningOf(
      setsWhere((set) => brokersAtRisk(state, set, 'countsCopies').length > 0),
      'A move can lose messages, or make consumers skip some, because brokers have allAckInSyncStateSet=false in',
    ),
    ...warningOf(
      setsWhere((set) => brokersAtRisk(state, set, 'unread').length > 0),
      'RocketMQ moves without loss only with allAckInSyncStateSet=true, and pollux has not read that setting from all brokers of',
    ),
    ...warningOf(
      refusing,
      'Without the current plug-in on every broker, a moving set refuses sends for some seconds. Synchronous and transactional sends are retried on another set, if their topic has one. Asynchronous and ordered sends are not retried and fail, and one-way sends vanish without an error. This concerns producers that still send to',
    ),
    ...warningOf(
      setsWhere(() => true),
      "Delayed messages and retries that fell due shortly before a move can be delivered twice, because a slave copies its master's progress with them only about every 10 s. This concerns the consumers of",
    ),
    ...warningOf(
      setsWhere((set, successor) => successor !== undefined && needsOldMaster(set, successor)),
      `An open transaction can keep an old master busy for 60 s. ${prevention}. These sets would take no writes for that time, because their new master needs the old one as its slave`,
    ),
    ...warningOf(
      setsWhere(({ brokers }) =>
        [...brokers.values()].some((broker) => !broker.handsOver && !stepsDownSafely(state, broker)),
      ),
      'A master newer than 5.3.3 is closed for sends before it moves, which makes it rewrite its configuration file. Edits that it has not loaded are lost. This may affect',
    ),
  ];
}

/**
 * Predicts what a RocketMQ broker set does with some of its brokers: whether it takes writes, what a failover can lose,
 * and how long consumers wait. `what-if`, the plans of drills, the status of an evacuated IDC and the alerts all use these
 * predictions, so that they cannot contradict each other.
 */

import { commandLine, shellWord } from '../../primitives/command-line.ts';
import { brokersText, counted } from '../../primitives/figure-text.ts';
import type { MetadataState } from '../state.ts';
import { minInSyncReplicasOf, writeRefusalOf } from './acknowledgements.ts';
import { dropsSlavesUnasked, isDegraded, losesLastRemoteMember } from './broker-set-queries.ts';
import type { Broker, BrokerSet } from './broker-set-state.ts';

export type WritePrediction = {
  /** `unknown`: the master is alone, and pollux does not know its `minInSyncReplicas`. */
  readonly state: 'met' | 'degraded' | 'blocked' | 'unknown';
  /** The reason, as a clause without a full stop. */
  readonly detail: string;
  /** The command that lets a blocked set take writes with fewer copies, if there is one. */
  readonly command: string | null;
};

/** The number of copies that the broker counts in place of its sync state set; null if it is not known to count. */
export const fixedCopiesOf = (set: BrokerSet, { settings }: Broker): number | null =>
  settings === undefined ? (set.fixedCopies ?? null) : settings.fixedCopies;

/** The set just after this broker's election, when the new master is the only member. */
export const withElected = (set: BrokerSet, { id }: Broker): BrokerSet => ({
  ...set,
  master: id,
  syncStateSet: [id],
});

function minimumText(set: BrokerSet, master: Broker): string {
  const setting = `minInSyncReplicas=${minInSyncReplicasOf(set, master)}`;
  return master.minInSyncReplicas === undefined
    ? `broker ${master.id} is assumed to have ${setting}, the last value that pollux read from a master of the set`
    : `broker ${master.id} has ${setting}`;
}

function predictBlock(set: BrokerSet, master: Broker, members: readonly number[]): WritePrediction | null {
  const refusal = writeRefusalOf({ ...set, syncStateSet: members });
  const inSync = `only ${counted(members.length, 'broker is', 'brokers are')} in sync`;
  const fixedCopies = fixedCopiesOf(set, master) ?? 1;
  if (members.length < fixedCopies) {
    const detail = `broker ${master.id} waits for ${fixedCopies} copies of each message (inSyncReplicas), and ${inSync}`;
    return { state: 'blocked', detail, command: null };
  }
  if (refusal === 'tooFewInSync') {
    const command = `mqadmin updateBrokerConfig -b ${shellWord(master.address)} -k minInSyncReplicas -v ${members.length}`;
    return { state: 'blocked', detail: `${minimumText(set, master)}, and ${inSync}`, command };
  }
  if (refusal === null && !losesLastRemoteMember(set, members)) return null;
  return {
    state: 'blocked',
    detail: `no broker outside the IDC of broker ${master.id} is in sync, and the set blocks writes on shortage`,
    command: commandLine('broker-set set', [set.name], { 'on-shortage': 'degrade' }),
  };
}

/** Whether `master`, which is the master of `set`, takes writes once only `members` are left to be in sync. */
export function predictWrites(set: BrokerSet, master: Broker, members: readonly number[]): WritePrediction {
  const block = predictBlock(set, master, members);
  if (block !== null) return block;
  if (members.length > 1 || set.brokers.size === 1) {
    const isShort = isDegraded({ ...set, syncStateSet: members });
    const detail = `the policy ${set.policy} is ${isShort ? 'not met' : 'met'} with ${brokersText(members)} in sync`;
    return { state: isShort ? 'degraded' : 'met', detail, command: null };
  }
  // The value of an earlier master, or of this broker before its restart, would only be a guess.
  if (master.minInSyncReplicas === undefined) {
    const detail = `broker ${master.id} has no slave, and pollux has not read whether its minInSyncReplicas allows writes then`;
    return { state: 'unknown', detail, command: null };
  }
  const detail = `${minimumText(set, master)}, so it takes writes alone, with one copy of each message`;
  return { state: 'degraded', detail, command: null };
}

/** Why the replacement of a master can lose messages that got SEND_OK. Each text follows the name of that master. */
export const LOSS_RISKS = {
  countsCopies:
    'has allAckInSyncStateSet=false, so its successor may lack messages, and consumers can skip messages that got SEND_OK',
  dropsSlaves:
    'is not known to run the plug-in, so it can answer SEND_OK while it is cut off and replaced, and those messages are lost',
  unread: 'loses no message only with allAckInSyncStateSet=true, and pollux has not read its settings',
} as const;
export type LossRisk = keyof typeof LOSS_RISKS;

/** The risks of replacing this broker as a master. Only a running plug-in counts, and not the setting that names it. */
export function lossRisksOf(
  state: Pick<MetadataState, 'registrations'>,
  set: BrokerSet,
  broker: Broker,
): LossRisk[] {
  const risks: LossRisk[] = [];
  if (fixedCopiesOf(set, broker) !== null) risks.push('countsCopies');
  if (dropsSlavesUnasked(state, broker)) risks.push('dropsSlaves');
  if (broker.settings === undefined && !broker.hasPlugIn) risks.push('unread');
  return risks;
}

/**
 * Whether this broker, as a master, is known to wait for each member of its sync state set until the nodes have
 * committed that member's removal. The release of a broker that is not registered is unknown.
 */
export const waitsForConsent = (
  state: Pick<MetadataState, 'registrations'>,
  set: BrokerSet,
  broker: Broker,
): boolean =>
  broker.hasPlugIn === true ||
  (fixedCopiesOf(set, broker) === null &&
    state.registrations.has(broker.address) &&
    !dropsSlavesUnasked(state, broker));

export const brokersAtRisk = (
  state: Pick<MetadataState, 'registrations'>,
  set: BrokerSet,
  risk: LossRisk,
): number[] =>
  [...set.brokers.values()]
    .filter((broker) => lossRisksOf(state, set, broker).includes(risk))
    .map(({ id }) => id);

/** RocketMQ's default for `channelExpiredTimeout`. */
export const DEFAULT_CHANNEL_EXPIRED_MS = 120_000;
/** A broker looks for expired consumers this often. No setting changes that. */
const EXPIRY_SCAN_MS = 10_000;
/** The other consumers notice an expiry at their next rebalance. The tier cannot see that period, so it takes the default. */
const REBALANCE_MS = 20_000;

/** How long it can take until stock consumers read the queues that a silent consumer has held on this broker. */
const consumerWaitMsOf = (broker: Broker | null): number =>
  (broker?.settings?.channelExpiredMs ?? DEFAULT_CHANNEL_EXPIRED_MS) + EXPIRY_SCAN_MS + REBALANCE_MS;

/**
 * Says how long the queues of a lost IDC's consumers stay unread on these masters. Null stands for the master of a set
 * whose controller is not pollux. The result is empty without a master.
 */
export function consumerWaitSentences(masters: readonly (Broker | null)[]): string[] {
  if (masters.length === 0) return [];
  const waitMs = Math.max(...masters.map(consumerWaitMsOf));
  const source = masters.some((master) => master?.settings === undefined)
    ? 'if the brokers whose settings pollux has not read have the default channelExpiredTimeout'
    : "by the brokers' channelExpiredTimeout";
  return [
    `The queues of stock RocketMQ consumers in that IDC stay unread for up to ${Math.ceil(waitMs / 1_000)} s after the loss, ${source}.`,
  ];
}

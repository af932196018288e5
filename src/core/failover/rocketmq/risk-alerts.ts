/** The warnings about a broker set that may take writes, but whose next failure can cost messages or stop those writes. */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import { isRightValue } from '../../broker-config/judge.ts';
import { shellWord } from '../../primitives/command-line.ts';
import { brokersText } from '../../primitives/figure-text.ts';
import type { Instant } from '../../primitives/instant.ts';
import { hasNewMaster, isBeingMoved, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { brokersAtRisk, predictWrites } from '../../state/rocketmq/predictions.ts';
import { setUpOf } from '../../state/rocketmq/set-up.ts';
import { stateOfIdc } from '../../state/site-moves/drill-queries.ts';
import { type AlertRule, applyAlertRules } from './alert-rules.ts';
import type { SetContext } from './set-context.ts';

/** How long a broker may be unheard, or a new master without a slave, before that is an alert. */
const ALERT_AFTER_MS = 5_000;

function isDown(sets: SetContext, set: BrokerSet, broker: Broker, now: Instant): boolean {
  const { state, stalledUntilMs } = sets.context;
  // A dead master has a critical alert until it is replaced. A broker without an address has given way to another one.
  if (broker.id === set.master || broker.address === '') return false;
  // The brokers of an evacuated IDC may be shut down on purpose.
  if (broker.site !== null && stateOfIdc(state(), broker.site) === 'drained') return false;
  const ref = sets.refOf(set, broker);
  if (sets.isHeard(set, ref, now)) return false;
  // This node hears no broker while it starts or stalls. That must neither raise the alert nor clear it.
  const isRaised = sets.context.alerts.find('brokerDown', aboutBrokerSet(set.key)) !== null;
  const listeningSinceMs = isRaised ? -Infinity : Math.max(sets.watchingSinceMs, stalledUntilMs ?? -Infinity);
  return now.monotonicMs - Math.max(sets.heardAtMs(ref), listeningSinceMs) >= ALERT_AFTER_MS;
}

function brokerDown(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const down = [...set.brokers.values()].filter((broker) => isDown(sets, set, broker, now));
  if (down.length === 0) return null;
  const addresses = down.map(({ address }) => address).join(', ');
  return (
    `No node hears ${brokersText(down.map(({ id }) => id))} of broker set ${set.name} (${addresses}). ` +
    'Check the process, the host and the network. A broker that is back rejoins by itself.'
  );
}

function singleCopy({ context }: SetContext, set: BrokerSet, now: Instant): string | null {
  const master = masterBrokerOf(set);
  if (master === null || set.syncStateSet.length > 1) return null;
  if (predictWrites(set, master, set.syncStateSet).state === 'blocked') return null;
  // Every election leaves the new master alone for a moment.
  const state = context.state();
  if (isBeingMoved(state, set) || hasNewMaster(state, set.name, now.wallMs, ALERT_AFTER_MS)) return null;
  return (
    `Master ${master.id} of broker set ${set.name} has no slave in sync, so each message that it acknowledges has only one copy. ` +
    'No broker can replace this master, and the loss of its disk loses those messages. Bring a slave back.'
  );
}

function brokerDropsSlaves({ context }: SetContext, set: BrokerSet): string | null {
  const ids = brokersAtRisk(context.state(), set, 'dropsSlaves');
  if (ids.length === 0) return null;
  // An operator may have lowered this setting during an outage, and the broker keeps it over restarts.
  const lowered = ids.filter((id) => set.brokers.get(id)?.minInSyncReplicas === 1);
  const alone =
    lowered.length === 0
      ? ''
      : ` With minInSyncReplicas=1, ${brokersText(lowered)} can do that even without a slave, so set it to 2 while the plug-in is missing.`;
  return (
    `Broker set ${set.name} runs RocketMQ 5.4.0 or newer on ${brokersText(ids)}, and the heartbeats from there show no running plug-in. ` +
    'Without the plug-in, a master that is cut off and replaced can answer SEND_OK until the cut ends, and all those messages are lost.' +
    alone +
    ' Add the jar pollux-rocketmq-broker, set messageStorePlugIn=pollux.rocketmq.LosslessPlugIn, and restart one broker at a time.'
  );
}

function brokerCountsCopies({ context }: SetContext, set: BrokerSet): string | null {
  const ids = brokersAtRisk(context.state(), set, 'countsCopies');
  if (ids.length === 0) return null;
  return (
    `Broker set ${set.name} has allAckInSyncStateSet=false on ${brokersText(ids)}, so consumers read messages that only the master has. ` +
    'After a failover they skip as many messages that got SEND_OK, and no backlog shows that. ' +
    'Set allAckInSyncStateSet=true, and install the plug-in on brokers of 5.4.0 or newer.'
  );
}

/**
 * An operator ends an outage by lowering `minInSyncReplicas` on one broker, which then keeps that value over restarts. The other
 * brokers still have the former value, unless that was too high or the installation of the plug-in explains the difference.
 */
function minInSyncLowered({ context }: SetContext, set: BrokerSet): string | null {
  const brokers = [...set.brokers.values()];
  for (const { id, address, hasPlugIn, minInSyncReplicas: own } of brokers) {
    if (own === undefined || address === '') continue;
    const other = brokers.find(
      (one) =>
        one.address !== '' &&
        one.hasPlugIn === hasPlugIn &&
        (one.minInSyncReplicas ?? own) > own &&
        isRightValue(setUpOf(context.state(), set, one), 'minInSyncReplicas', String(one.minInSyncReplicas)),
    );
    if (other === undefined) continue;
    return (
      `Broker ${id} of broker set ${set.name} has minInSyncReplicas=${own}, and broker ${other.id} has ${other.minInSyncReplicas}. ` +
      `As the master, broker ${id} acknowledges messages with fewer copies. Once enough brokers are in sync, restore the value with ` +
      `mqadmin updateBrokerConfig -b ${shellWord(address)} -k minInSyncReplicas -v ${other.minInSyncReplicas}`
    );
  }
  return null;
}

const RULES: readonly AlertRule[] = [
  { name: 'brokerDown', messageOf: brokerDown },
  { name: 'singleCopy', messageOf: singleCopy },
  { name: 'brokerDropsSlaves', messageOf: brokerDropsSlaves },
  { name: 'brokerCountsCopies', messageOf: brokerCountsCopies },
  { name: 'minInSyncLowered', messageOf: minInSyncLowered },
];

/** Raises and clears the alerts of this file. Called on the leader only. */
export function setRiskAlerts(sets: SetContext, now: Instant): void {
  // A set of one broker has neither slaves nor failovers.
  const replicated = [...sets.context.state().brokerSets.values()].filter(({ brokers }) => brokers.size > 1);
  applyAlertRules(sets, RULES, replicated, now);
}

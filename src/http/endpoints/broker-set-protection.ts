/** Says which clients of a RocketMQ broker set are protected against loss, by what the tier knows of each broker. */

import { brokersText } from '../../core/primitives/figure-text.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import { hasRemoteMember, masterBrokerOf } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../../core/state/rocketmq/broker-set-state.ts';
import {
  brokersAtRisk,
  LOSS_RISKS,
  lossRisksOf,
  predictWrites,
} from '../../core/state/rocketmq/predictions.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { ProtectionLine } from './groups.ts';

const whoFollows = ({ uncleanElection }: BrokerSet): string =>
  uncleanElection === true
    ? 'but unclean election is on: while no member is alive, a broker that may lack it becomes master'
    : 'and only a member becomes master without --unsafe';

function whereNow(set: BrokerSet): string {
  const master = masterBrokerOf(set);
  if (master === null) return 'it has no master now, so nothing is acknowledged';
  const { state, detail } = predictWrites(set, master, set.syncStateSet);
  if (state === 'blocked') return `now nothing is acknowledged, because ${detail}`;
  if (set.syncStateSet.length < 2) return 'now the master is its only member, so a message has one copy';
  if (hasRemoteMember(set)) return 'now one of them is in another IDC';
  return 'now none of them is known to be in another IDC, so the loss of one IDC can destroy all copies';
}

/** One line for the brokers whose SEND_OK survives a failover, and one for each risk of the others. */
function producerLines(state: MetadataState, set: BrokerSet): ProtectionLine[] {
  const brokers = [...set.brokers.values()];
  const byRisk = groupBy(brokers, (broker) => {
    // Only its registration tells a broker's release, and so whether it needs the plug-in.
    const isKnown = broker.hasPlugIn === true || state.registrations.has(broker.address);
    return lossRisksOf(state, set, broker)[0] ?? (isKnown ? 'none' : 'unregistered');
  });
  const protections = {
    none: `every member of the sync state set has the message, ${whoFollows(set)}; ${whereNow(set)}`,
    countsCopies: `nothing: such a master ${LOSS_RISKS.countsCopies} (pollux alerts explain brokerCountsCopies)`,
    dropsSlaves: `not against a cut: such a master ${LOSS_RISKS.dropsSlaves} (pollux alerts explain brokerDropsSlaves)`,
    unread: `unknown: such a master ${LOSS_RISKS.unread}`,
    unregistered: 'unknown until the broker registers again: from 5.4.0 on, it needs the plug-in',
  };
  return [...byRisk].map(([risk, alike]) => ({
    client: `producers that got SEND_OK from ${brokersText(alike.map(({ id }) => id))}`,
    protection: protections[risk],
  }));
}

export function brokerSetProtection(state: MetadataState, set: BrokerSet | null): ProtectionLine[] {
  if (set === null) {
    return [
      {
        client: 'all clients',
        protection:
          'nothing: pollux is not its Controller (that takes enableControllerMode=true and controllerAddr on its brokers), so it lists them in routes but elects no master',
      },
    ];
  }
  const delivery =
    brokersAtRisk(state, set, 'countsCopies').length > 0
      ? 'nothing: after a failover they can skip messages that got SEND_OK'
      : 'at least once for every protected message';
  return [
    ...producerLines(state, set),
    {
      client: 'producers that got any other status, such as FLUSH_SLAVE_TIMEOUT',
      protection: 'nothing: the message may or may not have been stored; send it again',
    },
    {
      client: 'consumers',
      protection: `${delivery}; they see a new master when they poll their route (pollNameServerInterval, 30 s unless set)`,
    },
  ];
}

/** What an operator is told about a broker set without a master. */

import { commandLine } from '../../primitives/command-line.ts';
import { brokersText } from '../../primitives/figure-text.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { heardFloorObjection, heardObjection } from './objections.ts';
import { acceptLoss } from './records.ts';
import type { SetContext } from './set-context.ts';

/** Says which brokers a set without a master waits for, and why it does not elect the others. */
export function awaitedText(sets: SetContext, set: BrokerSet): string {
  const brokers = [...set.brokers.values()].filter(({ id }) => set.unproven || set.syncStateSet.includes(id));
  const objections = new Map(brokers.map((broker) => [broker.id, heardObjection(sets, set, broker)]));
  const refusals = [...objections]
    .flatMap(([id, objection]) =>
      objection === null ? [] : `Broker ${id} cannot be elected: ${objection}. `,
    )
    .join('');
  if (set.unproven)
    return `It is not known which broker holds all acknowledged messages, so the election waits for an answer from ${brokersText([...objections.keys()])}. ${refusals}`;
  const awaited = set.syncStateSet.filter((id) => objections.get(id) === null);
  if (awaited.length > 0)
    return `The set gets a master as soon as ${awaited.map((id) => `broker ${id}`).join(' or ')} is back with everything that was acknowledged. Start ${awaited.length === 1 ? 'that broker' : 'one of them'}. ${refusals}`;
  if (brokers.some((broker) => heardFloorObjection(sets, set, broker) === null))
    return `${refusals}A broker cannot repair its store without a master, so an operator has to choose one. Start every broker that is down, and find the fullest log with ${commandLine('broker-set show', [set.name])}. `;
  return `${refusals}Start all of ${brokersText([...set.brokers.keys()])}. Once they all answer, the one that holds the most is elected, unless it reports a fault. `;
}

export const masterlessMessage = (sets: SetContext, set: BrokerSet): string =>
  `Broker set ${set.name} has no master. ${awaitedText(sets, set)}` +
  (set.uncleanElection === true && !set.unproven
    ? 'Unclean election is on: while no member can be elected, any other broker without a fault becomes the master.'
    : acceptLoss(set));

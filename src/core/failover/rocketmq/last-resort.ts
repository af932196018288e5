/**
 * The election for a set whose members are all back, and all below the floor. Waiting cannot bring their messages back, so
 * the broker that holds the most is elected, whether it is a member or not. That happens only once every broker of the set
 * has reported, because the others truncate their logs to the new master's.
 */

import { brokersText } from '../../primitives/figure-text.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { type AskedBroker, chooseMaster, type ElectionChoice, type ProbedBroker } from './choose-master.ts';
import { floorObjection } from './objections.ts';
import type { Search } from './set-context.ts';

/** The brokers that can still return. One without an address has given way to another broker. */
const presentIds = ({ brokers }: BrokerSet): number[] =>
  [...brokers.values()].filter(({ address }) => address !== '').map(({ id }) => id);

export function needsLastResort(set: BrokerSet, search: Search, { read }: ElectionChoice): boolean {
  if (set.master !== null || search.reason !== 'masterBack' || search.unsafe) return false;
  const members = presentIds(set).filter((id) => set.syncStateSet.includes(id));
  const isBelowFloor = (id: number): boolean => {
    const member = read.get(id);
    // A log that was still growing at its last heartbeat may have reached the floor since.
    if (member === undefined || member.byHeartbeat?.grows === true) return false;
    return floorObjection(set, search.floor, member) !== null;
  };
  return members.length > 0 && members.every(isBelowFloor);
}

/** The last epoch of which the broker holds a message. Its epoch file may have outlived the end of its log. */
function writtenEpochOf(
  { id, epoch, maxOffset, byHeartbeat }: ProbedBroker,
  asked: readonly AskedBroker[],
): number {
  const answer = asked.find((broker) => broker.id === id)?.answer;
  if (byHeartbeat !== undefined || answer?.kind !== 'answered') return maxOffset > 0n ? epoch : 0;
  return answer.epochs?.findLast(({ startOffset }) => startOffset < maxOffset)?.epoch ?? 0;
}

/** Chooses an eligible broker whose log is as full as that of every rival. */
export function chooseFullest(
  set: BrokerSet,
  asked: readonly AskedBroker[],
  eligible: (broker: ProbedBroker) => boolean,
  isRival: (broker: ProbedBroker) => boolean,
): ElectionChoice {
  const rivals = [...chooseMaster(set, asked, eligible, false).read.values()].filter(isRival);
  const newestEpoch = Math.max(...rivals.map((broker) => writtenEpochOf(broker, asked)));
  const newest = rivals.filter((broker) => writtenEpochOf(broker, asked) === newestEpoch);
  const isFullest = ({ id, maxOffset }: ProbedBroker): boolean =>
    newest.some((one) => one.id === id) && newest.every((one) => one.maxOffset <= maxOffset);
  return chooseMaster(set, asked, (broker) => eligible(broker) && isFullest(broker), false);
}

export function objectionToLastResort(
  set: BrokerSet,
  search: Search,
  { read }: ElectionChoice,
): string | null {
  const absent = search.isLastResort ? presentIds(set).filter((id) => !read.has(id)) : [];
  return absent.length === 0
    ? null
    : `${brokersText(absent)} did not answer, and may hold more than the members`;
}

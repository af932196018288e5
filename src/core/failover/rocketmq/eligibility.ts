/** Which brokers a search may elect, and what speaks against its best candidate. */

import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { stopOfBrokerSet } from '../../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, Floor } from '../../state/rocketmq/broker-set-state.ts';
import type { ElectionChoice, ProbedBroker } from './choose-master.ts';
import { followsRestart } from './master-role.ts';
import { faultObjection, floorObjection, heardObjection } from './objections.ts';
import { closedIdcs } from './records.ts';
import type { Search, SetContext } from './set-context.ts';

/** A planned move is refused if its target lags the running master by more than this. */
const PLANNED_LAG_BYTES = 1_048_576n;

/** Whether the set allows unclean elections, and no member of its sync state set that could be elected is in contact. */
export const electsUncleanly = (sets: SetContext, set: BrokerSet, now: Instant): boolean =>
  set.uncleanElection === true &&
  !set.syncStateSet
    .flatMap((id) => set.brokers.get(id) ?? [])
    .filter((member) => sets.isHeard(set, sets.refOf(set, member), now))
    .some((member) => heardObjection(sets, set, member) === null);

/** Whether the election would only give a running master a new epoch. A fault of its own does not depose that master. */
const keepsRole = ({ reason }: Search, { actsAsMaster }: ProbedBroker): boolean =>
  actsAsMaster && (reason === 'adoption' || reason === 'epochAhead');

export function eligibility(
  sets: SetContext,
  set: BrokerSet,
  search: Search,
  now: Instant,
): (broker: ProbedBroker) => boolean {
  const { wanted, candidates, unsafe, reason } = search;
  const closed = reason === 'operator' || reason === 'drill' ? new Set() : closedIdcs(sets.context.state());
  const isForced = unsafe && reason === 'operator';
  // Check against the current state: the master may have shrunk its sync state set since the search began.
  const takesAnybody = isForced || search.isLastResort || (unsafe && electsUncleanly(sets, set, now));
  const members = set.unproven || takesAnybody ? candidates : set.syncStateSet;
  // The floor makes an election wait for a fuller broker. An adoption needs none, because it waits for all brokers anyway.
  const floor = takesAnybody || reason === 'adoption' ? null : search.floor;
  const isPaused = stopOfBrokerSet(sets.context.state(), set) !== null;
  return (broker) => {
    const { id, site, fault } = broker;
    if (fault !== null && !isForced && !keepsRole(search, broker)) return false;
    if (broker.isStopping || floorObjection(set, floor, broker) !== null) return false;
    // A pause of automation forbids moving the master, but a restarted master may keep its role.
    if (followsRestart(set, search) && isPaused) return id === set.master;
    if (wanted !== null && id !== wanted) return false;
    return candidates.includes(id) && members.includes(id) && (site === null || !closed.has(site));
  };
}

/** What the search has found wrong with a broker, even if an operator overrules that. */
export const objectionTo = (
  set: BrokerSet,
  { floor }: Pick<Search, 'floor'>,
  broker: ProbedBroker,
): string | null =>
  faultObjection(broker.fault) ??
  shortfallOf(set, floor, broker) ??
  (broker.isStopping ? 'it is being stopped' : null);

/** A log that was still growing at its last heartbeat may have reached the floor since, so no loss is claimed for it. */
function shortfallOf(set: BrokerSet, floor: Floor | null, broker: ProbedBroker): string | null {
  if (floor === null || broker.maxOffset >= floor.offset || broker.byHeartbeat?.grows !== true)
    return floorObjection(set, floor, broker);
  return `it may lack acknowledged messages: its log was still growing at offset ${broker.maxOffset}, and the master had confirmed ${floor.offset}`;
}

/** Adds to each candidate's line in the history what is wrong with that broker. */
export function withObjections(set: BrokerSet, search: Search, choice: ElectionChoice): ElectionChoice {
  const candidates = choice.candidates.map((candidate) => {
    const broker = choice.read.get(candidate.id);
    const objection = broker === undefined ? null : objectionTo(set, search, broker);
    if (objection === null) return candidate;
    const detail = candidate.detail === '' ? objection : `${objection}; ${candidate.detail}`;
    return { ...candidate, detail: detail.slice(0, LIMITS.textCharacters) };
  });
  return { ...choice, candidates };
}

/**
 * Ids that may belong to brokers that have not appeared yet. Ids are assigned consecutively. So if a broker has an id
 * from another controller, the lower ids exist too, unless they were removed there. Only an operator can know that.
 */
function idsNotSeen({ brokers, nextBrokerId }: BrokerSet): number[] {
  if ([...brokers.values()].every(({ registerCheckCode }) => registerCheckCode !== null)) return [];
  const most = Math.min(nextBrokerId - 1, LIMITS.brokersPerSet);
  return Array.from({ length: most }, (_, index) => index + 1).filter((id) => !brokers.has(id));
}

/** The reason why the best candidate must not be elected; null if nothing speaks against it. */
export function objectionToChoice(
  set: BrokerSet,
  search: Search,
  { chosen, read, highestEpoch }: ElectionChoice,
): string | null {
  if (chosen === null) return null;
  switch (search.reason) {
    case 'adoption': {
      const missing = [...set.brokers.values()].filter(({ id, address }) => address !== '' && !read.has(id));
      if (missing.length > 0)
        return `${missing.map(({ id }) => `broker ${id}`).join(', ')} did not answer, and may hold more`;
      // Heartbeats are sent at different times, so a slave may seem to be ahead of its running master.
      const growing = [...read.values()].find(({ byHeartbeat }) => byHeartbeat?.grows === true);
      if (!chosen.actsAsMaster && growing !== undefined && read.size > 1)
        return `broker ${growing.id} takes messages, and cannot be asked whether it is the master`;
      const fuller = [...read.values()].find((one) => one.fault !== null && one.maxOffset > chosen.maxOffset);
      if (!chosen.actsAsMaster && fuller !== undefined)
        return `broker ${fuller.id} holds more than broker ${chosen.id}, but ${faultObjection(fuller.fault)}`;
      const absent = chosen.actsAsMaster ? [] : idsNotSeen(set);
      if (absent.length === 0) return null;
      return `${absent.map((id) => `broker ${id}`).join(', ')} has not contacted any node yet, and may hold more`;
    }
    case 'epochAhead':
      if (highestEpoch <= set.masterEpoch) return 'no broker is ahead any more';
      return chosen.epoch === highestEpoch || set.syncStateSet.includes(chosen.id)
        ? null
        : 'the broker with the higher epoch is not in the sync state set';
    case 'drill':
    case 'operator': {
      const master = set.master === null ? undefined : read.get(set.master);
      if (master === undefined && search.reason === 'drill') return `master ${set.master} did not answer`;
      if (search.unsafe || master === undefined || master.id === chosen.id) return null;
      // Offsets from different times cannot measure the lag. Rely on the target's membership in the sync state set instead.
      // While a hold is due or drained, the offsets are from before the hold, in which the slave catches up.
      const isComparable =
        search.hold === undefined && master.byHeartbeat === undefined && chosen.byHeartbeat === undefined;
      const isClose = !isComparable || master.maxOffset - chosen.maxOffset <= PLANNED_LAG_BYTES;
      // A member's epoch file can lack the committed epoch, if that epoch or the one before it has no messages.
      if (isClose && master.epoch <= Math.max(chosen.epoch, set.masterEpoch)) return null;
      return `broker ${chosen.id} is ${master.maxOffset - chosen.maxOffset} bytes behind the running master`;
    }
    default:
      return null;
  }
}

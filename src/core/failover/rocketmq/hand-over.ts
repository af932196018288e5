/**
 * Moves the role of a running master that cannot go on: it is being stopped, its disk is full, or its log is damaged. The
 * master says so in every heartbeat, so a new leader takes up a handover that the old one has left unfinished.
 */

import { DISK_FULL, faultText, LOG_DAMAGED } from '../../primitives/broker-fault.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { masterBrokerOf, stopOfBrokerSet } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { beginPlannedSearch } from './master-closure.ts';
import { hasTakenMasterRole } from './master-role.ts';
import { heardObjection } from './objections.ts';
import { closedIdcs } from './records.ts';
import type { JudgeAgain } from './search-master.ts';
import type { SetContext, SetRun } from './set-context.ts';

/** Pauses between attempts that elect nobody. They double, because each attempt holds the master's sends. */
const NEXT_ATTEMPT_MS = { first: 500, longest: 30_000 } as const;
/**
 * A broker that was replaced for a damaged log gets no handover for this long. A slave may have copied the damage, and the
 * two would otherwise pass the role back and forth.
 */
const DAMAGE_COUNTS_MS = 600_000;

const reportOf = (sets: SetContext, set: BrokerSet, broker: Broker) =>
  sets.plugInReportOf(sets.refOf(set, broker));

/** The other brokers that could take over from the master, if necessary once they have joined its sync state set. */
export function possibleSuccessors(sets: SetContext, set: BrokerSet, now: Instant): Broker[] {
  const state = sets.context.state();
  if (stopOfBrokerSet(state, set) !== null) return [];
  const closed = closedIdcs(state);
  return [...set.brokers.values()].filter(
    (broker) =>
      broker.id !== set.master &&
      (broker.site === null || !closed.has(broker.site)) &&
      sets.isHeard(set, sets.refOf(set, broker), now) &&
      reportOf(sets, set, broker)?.isStopping !== true &&
      heardObjection(sets, set, broker) === null,
  );
}

/** Starts the election of a successor if the master needs one, and a member of the sync state set can take over. */
export function handOver(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const master = masterBrokerOf(set);
  const isMoving = run.closure?.masterEpoch === set.masterEpoch;
  if (master?.handsOver !== true || isMoving || now.monotonicMs < run.handover.nextMs) return;
  const { isStopping = false, fault } = reportOf(sets, set, master) ?? {};
  const disablingFault = fault?.kind === DISK_FULL || fault?.kind === LOG_DAMAGED ? fault : null;
  if (!isStopping && disablingFault === null) return;
  if (!sets.isHeard(set, sets.refOf(set, master), now) || !hasTakenMasterRole(sets, set)) return;
  const wasDamaged = (id: number): boolean =>
    now.monotonicMs - (run.damagedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) < DAMAGE_COUNTS_MS;
  const candidates = possibleSuccessors(sets, set, now)
    .map(({ id }) => id)
    .filter((id) => set.syncStateSet.includes(id) && (isStopping || !wasDamaged(id)));
  if (candidates.length === 0) return;
  if (disablingFault?.kind === LOG_DAMAGED) run.damagedAtMs.set(master.id, now.monotonicMs);
  const attempts = run.handover.attempts + 1;
  run.handover = { attempts, nextMs: now.monotonicMs + pauseMs(NEXT_ATTEMPT_MS, attempts) };
  const why = disablingFault === null ? 'is being stopped' : `reports the fault ${faultText(disablingFault)}`;
  const search = { reason: 'handover', candidates, wanted: null, unsafe: false, by: 'pollux' } as const;
  const detail = `master ${master.id} ${why}`;
  beginPlannedSearch(sets, set, { ...search, detail, evidence: [] }, now, judgeAgain);
}

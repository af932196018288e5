/**
 * Answers the requests about a broker set that depend on the leader's evidence: elections, and changes of the sync
 * state set.
 */

import type { Requester } from '../../leader/effects.ts';
import type { BrokerSetRequest } from '../../leader/requests.ts';
import { proposeForClient } from '../../leader/rules.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, refused } from '../../primitives/refusal.ts';
import {
  masterBrokerOf,
  stopOfBrokerSet,
  wasNeverMastered,
} from '../../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { withSyncStateSet } from '../../state/rocketmq/masters.ts';
import { firstMaster } from './choose-master.ts';
import { beginPlannedSearch } from './master-closure.ts';
import { hasLostItsLog, hasTakenMasterRole } from './master-role.ts';
import { faultObjection, heardFaultOf, masterComparesSlaves } from './objections.ts';
import { heedRefusal, logAlterRefused } from './records.ts';
import { beginSearch, type JudgeAgain, searchForSuccessor } from './search-master.ts';
import { isFoundDead, type SetContext, type SetRun } from './set-context.ts';

/** A request that waits longer than this for an election is refused, and can be repeated. A broker's own timeout is 3 s. */
const REQUESTER_MS = 2_500;

type ElectMaster = Extract<BrokerSetRequest, { kind: 'electMaster' }>;
type AlterSyncStateSet = Extract<BrokerSetRequest, { kind: 'alterSyncStateSet' }>;

export function brokerSetRequest(
  sets: SetContext,
  requester: Requester,
  request: BrokerSetRequest,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const { context } = sets;
  // Without the lease, another leader may already have elected a different master, so this node's state may be stale.
  if (!context.leads(now)) {
    const why = 'This node cannot confirm that it still leads; nothing was changed. Try again shortly.';
    context.emit({ kind: 'reply', requester, reply: refused('noLeader', why) });
    return;
  }
  const set = sets.setOf(request.name);
  if (set === null || set.cluster !== request.cluster) {
    const reply = refused(
      'unknownBrokerSet',
      `No broker set ${request.name} of cluster ${request.cluster} is known.`,
    );
    context.emit({ kind: 'reply', requester, reply });
    return;
  }
  if (request.kind === 'alterSyncStateSet') alterSyncStateSet(sets, requester, set, request, now);
  else electMaster(sets, requester, set, request, now, judgeAgain);
}

/**
 * Detects a race in the master's reports. When two slaves catch up together, the master reports each as an addition to
 * the set that it knew then. The second report carries the epoch that the first one produced, and would remove the
 * first slave again, although the master keeps acknowledging messages that only this slave has confirmed. In no other
 * case does a master without the plug-in add and drop members in one report.
 */
function dropsByMistake(
  sets: SetContext,
  set: BrokerSet,
  { masterBrokerId, masterEpoch, syncStateSet, syncStateSetEpoch }: AlterSyncStateSet,
  now: Instant,
): boolean {
  const goesOn =
    masterBrokerId === set.master &&
    masterEpoch === set.masterEpoch &&
    syncStateSetEpoch === set.syncStateSetEpoch;
  if (!goesOn || syncStateSet.every((id) => set.syncStateSet.includes(id))) return false;
  return set.syncStateSet.some((id) => {
    const broker = set.brokers.get(id);
    const isDropped = id !== masterBrokerId && !syncStateSet.includes(id);
    return isDropped && broker !== undefined && sets.isAlive(sets.refOf(set, broker), now);
  });
}

/**
 * Checks that all members of the new set are alive, and that no new member reports a fault; the command's rule checks the
 * rest. The request itself shows that the master is alive, unless a quorum has just found it dead. Then the request
 * predates its death, and could remove its successor from the set.
 */
function alterSyncStateSet(
  sets: SetContext,
  requester: Requester,
  set: BrokerSet,
  request: AlterSyncStateSet,
  now: Instant,
): void {
  const { context } = sets;
  const { name, masterBrokerId, masterEpoch, syncStateSet, syncStateSetEpoch } = request;
  const refuse = (reply: ReturnType<typeof refused>): void => {
    logAlterRefused(sets, name, masterBrokerId, reply.refusal);
    context.emit({ kind: 'reply', requester, reply });
  };
  if (isFoundDead(sets.run(set, now))) {
    refuse(refused('brokerNotAlive', `Master ${set.master} of ${name} was found dead by a quorum.`));
    return;
  }
  const dead = syncStateSet.find((id) => {
    const broker = set.brokers.get(id);
    return broker !== undefined && id !== masterBrokerId && !sets.isAlive(sets.refOf(set, broker), now);
  });
  if (dead !== undefined) {
    refuse(refused('brokerNotAlive', `Broker ${dead} of ${name} has not contacted any node lately.`));
    return;
  }
  // A master without the current plug-in knows of no faults. It would repeat its whole proposal for ever,
  // so that no healthy slave could join or be dropped. A member with a fault is still not elected.
  const newcomersChecked = masterComparesSlaves(sets, set) ? set.brokers.values() : [];
  for (const broker of newcomersChecked) {
    const isAdded = syncStateSet.includes(broker.id) && !set.syncStateSet.includes(broker.id);
    const objection = isAdded ? faultObjection(heardFaultOf(sets, set, broker)) : null;
    if (objection === null) continue;
    refuse(refused('invalidReplicas', `Broker ${broker.id} of ${name} cannot join: ${objection}.`));
    return;
  }
  if (!masterBrokerOf(set)?.hasPlugIn && dropsByMistake(sets, set, request, now)) {
    const why = `A report about ${name} would take out a living member that was added while it was under way.`;
    refuse(refused('fencedSyncStateSetEpoch', why));
    return;
  }
  const type = 'brokerSet.alterSyncStateSet' as const;
  const ids = [...syncStateSet].sort((one, other) => one - other);
  const command = { type, name, masterBrokerId, masterEpoch, syncStateSet: ids, syncStateSetEpoch };
  // A stock master that has missed an answer repeats its request with each acknowledgement of a slave, dozens of times a
  // second. So a change that the state would refuse stays out of the log.
  const after = withSyncStateSet(set, command);
  if (after.ok) {
    proposeForClient(context, requester, command);
    return;
  }
  heedRefusal(sets, command, after.refusal, now);
  refuse(after);
}

function electMaster(
  sets: SetContext,
  requester: Requester,
  set: BrokerSet,
  request: ElectMaster,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const { context } = sets;
  const run = sets.run(set, now);
  const reply = (answer: ReturnType<typeof refused>): void =>
    context.emit({ kind: 'reply', requester, reply: answer });
  const { brokerId, designated } = request;
  if (brokerId !== null && !set.brokers.has(brokerId)) {
    reply(refused('invalidReplicas', `Broker set ${set.name} has no broker ${brokerId}.`));
    return;
  }
  // A running master never asks for an election.
  const isMaster = !designated && brokerId === set.master;
  const hasRestarted = (isMaster && hasTakenMasterRole(sets, set)) || (isMaster && hasLostItsLog(sets, set));
  if (set.master !== null && !hasRestarted && (!designated || set.master === brokerId)) {
    const value = { kind: 'applied', index: context.state().appliedIndex, changed: false } as const;
    context.emit({ kind: 'reply', requester, reply: accepted(value) });
    return;
  }
  if (run.requesters.length >= LIMITS.brokerSetRequesters) {
    reply(
      refused('overloaded', `Too many requests are waiting for a master of ${set.name}; try again shortly.`),
    );
    return;
  }
  const waiting = { requester, sinceMs: now.monotonicMs };
  run.requesters.push(waiting);
  const beginForBroker = hasRestarted ? renewEpoch : volunteer;
  const begin = designated ? designate : beginForBroker;
  const problem = begin(sets, set, run, request, now, judgeAgain);
  if (problem !== null) {
    run.requesters = run.requesters.filter((one) => one !== waiting);
    reply(problem);
  }
  judgeAgain(set, now);
}

/**
 * Starts the election of a broker that an operator has chosen, even if the current master is alive. Returns a refusal,
 * or null.
 */
function designate(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  request: ElectMaster,
  now: Instant,
  judgeAgain: JudgeAgain,
): ReturnType<typeof refused> | null {
  const { brokerId, unsafe, by } = request;
  if (brokerId === null)
    return refused('invalidRequest', 'Say which broker is to become master.', { field: 'brokerId' });
  if (!unsafe && !wasNeverMastered(set) && !set.syncStateSet.includes(brokerId))
    return refused('notInSyncStateSet', `Broker ${brokerId} of ${set.name} is not in its sync state set.`);
  if (sets.awaitsProposal(run, now))
    return refused('busy', `Broker set ${set.name} is getting a master already.`);
  if (wasNeverMastered(set)) return firstMaster(sets, set, run, request, now);
  const isClosed =
    !unsafe && (run.closure?.masterEpoch === set.masterEpoch || run.search?.hold !== undefined);
  if (run.search?.reason === 'operator' || isClosed)
    return refused('busy', `A move of ${set.name} is under way.`);
  const search = {
    reason: 'operator',
    candidates: [brokerId],
    wanted: brokerId,
    unsafe,
    by,
    evidence: [],
  } as const;
  beginPlannedSearch(sets, set, { ...search, detail: `broker ${brokerId} was asked for` }, now, judgeAgain);
  return null;
}

/**
 * Handles an election request for a set without a master. The request either comes from a broker that offers itself, or
 * names no broker. Returns a refusal, or null.
 */
function volunteer(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  request: ElectMaster,
  now: Instant,
  judgeAgain: JudgeAgain,
): ReturnType<typeof refused> | null {
  const { brokerId, by } = request;
  if (sets.awaitsProposal(run, now) || run.search !== null) return null;
  if (wasNeverMastered(set)) return firstMaster(sets, set, run, request, now);
  const stop = stopOfBrokerSet(sets.context.state(), set);
  if (stop !== null) return refused('automaticStopped', `Automatic action is stopped by ${stop.by}.`);
  const detail = brokerId === null ? 'a master was asked for' : `broker ${brokerId} asks to become master`;
  const search = searchForSuccessor(sets, set, by, detail, now);
  if (!set.unproven && brokerId !== null && !search.candidates.includes(brokerId))
    return refused('notInSyncStateSet', `Broker ${brokerId} of ${set.name} is not in its sync state set.`);
  // A set whose brokers ran before pollux knew them waits until all of those brokers have appeared.
  if (set.unproven) return refused('notActive', `Broker set ${set.name} has no master yet; see its alerts.`);
  beginSearch(sets, set, run, search, now, judgeAgain);
  return null;
}

/**
 * Starts an election in the sync state set when a restarted master asks for its role, so that the set gets a new epoch.
 * With its former epoch, the broker would move that epoch's start in its epoch file, and its slaves would truncate messages.
 */
function renewEpoch(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  { by }: ElectMaster,
  now: Instant,
  judgeAgain: JudgeAgain,
): null {
  // The master's return cancels the search for its successor. Any other election gives the set a new epoch too.
  if (sets.awaitsProposal(run, now) || (run.search !== null && run.search.reason !== 'masterLost'))
    return null;
  const search = { reason: 'masterBack', wanted: null, unsafe: false, by, evidence: [] } as const;
  const detail = `master ${set.master} has restarted`;
  beginSearch(sets, set, run, { ...search, candidates: set.syncStateSet, detail }, now, judgeAgain);
  return null;
}

/** Refuses the requests that have waited too long. Brokers retry by themselves. */
export function expireRequesters(sets: SetContext, run: SetRun, { monotonicMs }: Instant): void {
  const overdue = run.requesters.filter(({ sinceMs }) => monotonicMs - sinceMs >= REQUESTER_MS);
  if (overdue.length === 0) return;
  run.requesters = run.requesters.filter((waiting) => !overdue.includes(waiting));
  const goesOn =
    run.search?.reason === 'operator'
      ? '. The election goes on, and waits for the next heartbeat of a broker that cannot be asked'
      : run.closure?.phase === 'closing'
        ? '. The election goes on once the sends in flight have finished'
        : '';
  const reply = refused('timedOut', `No master was elected in time; ask again${goesOn}.`);
  for (const { requester } of overdue) sets.context.emit({ kind: 'reply', requester, reply });
}

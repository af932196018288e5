/**
 * Judges whether a group can take writes, from its committed phase and its master's progress, and only then looks for
 * the cause. So it also finds an outage that none of the failover rules has foreseen.
 */

import { ACKNOWLEDGED_WITHIN_MS } from '../../../detection/acknowledgements.ts';
import { type ServerReport, wasNotAsked } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import { commandFor, commandLine } from '../../../primitives/command-line.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { acknowledgingCount, activeSyncSet, isLostToOtherTier, masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, GroupPhase, Replica, SyncSet } from '../../../state/state.ts';
import { lostGroupText } from '../identity/unknown-server-texts.ts';
import { heldAdvice } from './master-texts.ts';
import { feedsSlave, neededAcknowledgements, receivesFrom, recordProgress } from './progress.ts';

type Subject = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly master: Replica;
  readonly now: Instant;
};

/** Why the group takes no writes, and what an operator can do. Null if nothing shows an outage. */
export function outageOf(context: Context, group: BrokerGroup, now: Instant): string | null {
  if (isLostToOtherTier(group)) return lostGroupText(group);
  if (group.phase.kind !== 'active') return stalledText(context, group, group.phase);
  const master = masterOf(group);
  if (master === null) return null;
  const subject = { context, group, master, now };
  const report = context.freshReport(group, master.id, now);
  const fault = report === null ? faultOfSilentMaster(subject) : faultOfMaster(subject, report);
  if (fault !== null)
    return `Clients cannot write to ${group.key}, as far as the nodes can tell: master ${master.id} (${master.endpoints.client}) ${fault}. ${heldAdvice(context, group, now)}`;
  const set = activeSyncSet(group);
  if (set === null || group.watchOnly) return null;
  return missingAcknowledgements(subject, set) ?? missingGrant(subject, set);
}

type UnderWay = Exclude<GroupPhase, { kind: 'active' }>;

function stalledText(context: Context, group: BrokerGroup, phase: UnderWay): string {
  const show = commandLine('history show', [phase.recordId]);
  const force = commandFor(group, 'group failover', { unsafe: true, reason: 'why the loss is accepted' });
  const candidate = phase.kind === 'promoting' ? phase.candidate : group.givenUp.at(-1)?.candidate;
  // A forced failover would choose the same candidate again, as long as it answers.
  const repair =
    candidate === undefined
      ? 'If that cannot be repaired'
      : `Repair ${candidate}, or stop it. If that does not help`;
  return `Clients cannot write to ${group.key}, because the change of master is stalled: ${awaitedText(context, group, phase)} ('${show}'). ${repair}, force a failover: ${force}`;
}

function awaitedText(context: Context, group: BrokerGroup, phase: UnderWay): string {
  const refused = context.refusedCommands.lastingRefusalOf(group.key);
  if (refused !== null) return `its step ${refused.type} is refused with "${refused.refusal.message}"`;
  if (phase.kind === 'promoting') return `it waits for ${phase.candidate} to take over`;
  if (phase.reason === 'promotionFailed') return 'the last promotion has failed';
  const reads = context.runs.get(group.key)?.reads;
  const unfenced = group.replicas.map(({ id }) => id).filter((id) => reads?.has(id) !== true);
  return unfenced.length > 0 ? `it waits for the fence of ${unfenced.join(', ')}` : 'no master is chosen yet';
}

function faultOfMaster({ group, master }: Subject, report: ServerReport): string | null {
  if (master.stranger !== undefined)
    return 'is not the server that pollux manages, so no client is sent to it';
  if (report.loading) return 'is loading its data';
  if (report.role !== 'master') return 'answers as a slave, and is not replaced';
  return report.diskFailure !== undefined && group.watchOnly ? 'cannot write to its disk' : null;
}

/** A master that no node reaches may still serve its clients. Slaves that receive from it show that it runs. */
function faultOfSilentMaster({ context, group, master, now }: Subject): string | null {
  const set = activeSyncSet(group);
  const needsLease =
    group.kind === 'http' && group.timeFenceSeconds > 0 && set !== null && acknowledgingCount(set) === 0;
  if (needsLease) return 'reaches no node, so its lease is not renewed';
  const outcome = context.evidenceStore.of({ group: group.key, replica: master.id })?.newest.outcome;
  // This node could not even send its probe. That says nothing about the master, and another alert reports it.
  if (wasNotAsked(outcome)) return null;
  if (feedsSlave(context, group, master, now)) return null;
  return 'answers no pollux node, and no slave is known to receive new writes from it';
}

/** Whether a member's own report fails to show that it receives from the master. */
function seemsAbsent({ context, group, master, now }: Subject, replica: Replica['id']): boolean {
  const report = context.freshReport(group, replica, now);
  if (report !== null) return !receivesFrom(master, report) || report.impossible?.kind === 'frozen';
  return !wasNotAsked(context.evidenceStore.of({ group: group.key, replica })?.newest.outcome);
}

function missingAcknowledgements(subject: Subject, set: SyncSet): string | null {
  const { context, group, master, now } = subject;
  const watch = recordProgress(context, group, now)?.acknowledgements;
  if (watch?.verdict === 'inTime') return null;
  const needed = neededAcknowledgements(group);
  const members = set.members.map(({ replica }) => replica);
  const suspects = members.filter((id) => watch?.isLate(id) === true || seemsAbsent(subject, id));
  // The slaves' reports decide only if the master cannot be read, or does not list its slaves' acknowledgements.
  if (watch?.verdict !== 'late' && members.length - suspects.length >= needed) return null;
  return (
    `Clients of ${group.key} get no write acknowledged in time: each write needs ${needed} of the slaves, and fewer are known to answer master ${master.id} within ${ACKNOWLEDGED_WITHIN_MS / 1_000} s. ` +
    `Check ${suspects.join(', ') || 'the slaves'}, and the network to ${master.endpoints.replication} in both directions. See: ${commandFor(group, 'group show')}`
  );
}

/**
 * Producers log in with an ACL user that is named after the newest sync set's version. They cannot write until that
 * user exists on the master.
 */
function missingGrant({ context, group, master, now }: Subject, set: SyncSet): string | null {
  const run = context.runs.get(group.key);
  // Older sync sets are dropped only after the master has the new user. So if only one sync set is left, the user
  // exists.
  if (run === undefined || group.syncSets.length === 1 || run.granted?.version === set.version) return null;
  return `The SDK's producers cannot write to ${group.key}: master ${master.id} has not confirmed sync set ${set.version}, under which they log in. ${heldAdvice(context, group, now)}`;
}

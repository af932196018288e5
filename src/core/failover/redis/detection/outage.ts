/**
 * Judges whether a group can take writes, from its committed phase and its servers' reports. The judgement does not
 * depend on the alerts of the failover rules, so it also finds an outage that none of those rules has foreseen.
 */

import { type ServerReport, wasNotAsked } from '../../../detection/evidence.ts';
import { isReceiving } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import { commandFor, commandLine } from '../../../primitives/command-line.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { acknowledgingCount, activeSyncSet, isLostToOtherTier, masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, GroupPhase, Replica, SyncSet } from '../../../state/state.ts';
import { heldAdvice } from './master-texts.ts';

type Subject = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly master: Replica;
  readonly now: Instant;
};

/** Why the group takes no writes, and what an operator can do. Null if nothing shows an outage. */
export function outageOf(context: Context, group: BrokerGroup, now: Instant): string | null {
  if (isLostToOtherTier(group)) return null;
  if (group.phase.kind !== 'active') return stalledText(context, group, group.phase);
  const master = masterOf(group);
  if (master === null) return null;
  const subject = { context, group, master, now };
  const report = context.freshReport(group, master.id, now);
  const fault = report === null ? faultOfSilentMaster(subject) : faultOfMaster(subject, report);
  if (fault !== null)
    return `Master ${master.id} (${master.endpoints.client}) ${fault}. ${heldAdvice(context, group, now)}`;
  const set = activeSyncSet(group);
  if (set === null || group.watchOnly) return null;
  return missingAcknowledgements(subject, set, report) ?? missingGrant(subject, set);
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
  return `The change of master is stalled: ${awaitedText(context, group, phase)} ('${show}'). ${repair}, force a failover: ${force}`;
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

const receivesFrom = ({ endpoints }: Replica, report: ServerReport | null): boolean =>
  report !== null && isReceiving(report) && report.follows?.address === endpoints.replication;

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
  const feedsSlave = group.replicas.some(({ id }) => {
    const report = context.freshReport(group, id, now);
    // The master of a watch-only group need not ping its slaves every second, and they may know it by another address.
    return group.watchOnly ? report?.follows?.linkUp === true : receivesFrom(master, report);
  });
  return feedsSlave ? null : 'answers no pollux node, and no slave is known to receive from it';
}

function missingAcknowledgements(
  subject: Subject,
  set: SyncSet,
  ofMaster: ServerReport | null,
): string | null {
  const { context, group, master, now } = subject;
  const needed = set.leaving?.k ?? acknowledgingCount(set);
  // A slave that no node reaches may still acknowledge writes. Only the master's count of good slaves shows whether it
  // does.
  const counted = ofMaster?.goodSlaves;
  const absent = set.members.filter(({ replica }) => {
    const report = context.freshReport(group, replica, now);
    if (report !== null) return !receivesFrom(master, report) || report.impossible?.kind === 'frozen';
    const outcome = context.evidenceStore.of({ group: group.key, replica })?.newest.outcome;
    return counted === undefined && !wasNotAsked(outcome);
  });
  const present = Math.min(set.members.length - absent.length, counted ?? Infinity);
  if (present >= needed) return null;
  const names = absent.map(({ replica }) => replica).join(', ') || 'the slaves';
  return (
    `Each write needs the acknowledgement of ${needed} of the slaves, and master ${master.id} is known to get ${present}. ` +
    `Check ${names}, and the network to ${master.endpoints.replication} in both directions. See: ${commandFor(group, 'group show')}`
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
  return `Master ${master.id} has not confirmed sync set ${set.version}, under which producers write. ${heldAdvice(context, group, now)}`;
}

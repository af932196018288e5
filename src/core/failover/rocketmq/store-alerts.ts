/** The alerts about the content of the brokers' stores. Most follow from what their plug-ins report in heartbeats. */

import { isCritical } from '../../alerts/board.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import { DISK_FULL, faultText, LOG_DAMAGED } from '../../primitives/broker-fault.ts';
import { commandLine } from '../../primitives/command-line.ts';
import { brokersText } from '../../primitives/figure-text.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { lossStepOf, MESSAGES_LOST, MESSAGES_UNREADABLE } from '../../primitives/stored-details.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { type AlertRule, applyAlertRules } from './alert-rules.ts';
import { heardFaultOf, masterComparesSlaves } from './objections.ts';
import { addLine, recordOf } from './records.ts';
import type { SetContext } from './set-context.ts';

/** A master under heavy load dispatches messages to its consume queues late, but not this late. */
const UNREADABLE_MS = 10_000;
/** How long an election that has lost messages stays an alert. */
const LOSS_SHOWN_MS = 600_000;
/**
 * A member's consumer offsets are stale from `ageMs` on. The alert is raised once that has lasted for `raiseMs` without
 * another explanation, and is cleared when it has not been seen for `clearMs`.
 */
const STALE_OFFSETS = { ageMs: 20_000, raiseMs: 10_000, clearMs: 60_000 } as const;
/** A running slave that has not caught up within this time is worth a warning. */
const JOINS_WITHIN_MS = 60_000;

/** A slave differs, and has reason to think that its master has the wrong copy. */
const MASTER_DISPUTED = 'masterDisputed';
/** The faults of a slave whose copy is not its master's. A former master may have a damaged log. */
const DIVERGENCES: readonly string[] = ['logDiffers', 'queuesDiffer', LOG_DAMAGED, MASTER_DISPUTED];

/** On a master, these faults raise `messagesUnreadable` and `takesNoWrites`. */
const PAGED_ON_MASTER: readonly string[] = [LOG_DAMAGED, DISK_FULL];
const EMPTY_THE_STORE =
  "Stop it, move everything but brokerIdentity out of its store directory, and start it. It then copies the master's log, and rejoins by itself.";

const joined = (parts: readonly (string | null)[]): string | null =>
  parts.filter((part) => part !== null).join(' ') || null;

const reportOf = (sets: SetContext, set: BrokerSet, broker: Broker) =>
  sets.plugInReportOf(sets.refOf(set, broker));

/** The faults of the brokers that are in contact. A broker that is down has an alert of its own. */
function faultsOf(sets: SetContext, set: BrokerSet, now: Instant) {
  return [...set.brokers.values()].flatMap((broker) => {
    const fault = heardFaultOf(sets, set, broker);
    if (fault === null || !sets.isHeard(set, sets.refOf(set, broker), now)) return [];
    const sentence = `Broker ${broker.id} (${broker.address}) of broker set ${set.name} reports the fault ${faultText(fault)}.`;
    return { kind: fault.kind, isMaster: broker.id === set.master, sentence };
  });
}

function repairOf(sets: SetContext, set: BrokerSet, isMasterDisputed: boolean): string {
  if (set.master !== null && !masterComparesSlaves(sets, set))
    return `It cannot repair itself, because master ${set.master} lacks the current plug-in. ${EMPTY_THE_STORE}`;
  if (set.master !== null && isMasterDisputed)
    return (
      `The copy of master ${set.master} may be the wrong one, so keep the stores of all brokers. ` +
      `If a slave is in sync, move the master to it with ${commandLine('broker-set elect', [set.name], { to: 'ID' })}. ` +
      "Otherwise read the lines of the brokers' broker.log that begin with 'pollux:'."
    );
  return (
    'It repairs itself from a running master once the other slaves have voted, which takes longer with a large log. ' +
    'If it waits for a broker that is down, start that broker, or remove it with mqadmin cleanBrokerMetadata. ' +
    "If the alert lasts, read the lines of its broker.log that begin with 'pollux:'."
  );
}

/** The divergences that the slaves' plug-ins have found by comparing their stores with the master's. */
function reportedDivergence(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const found = faultsOf(sets, set, now).filter(
    ({ kind, isMaster }) => !isMaster && DIVERGENCES.includes(kind),
  );
  if (found.length === 0) return null;
  const isDisputed = found.some(({ kind }) => kind === MASTER_DISPUTED);
  return `${found.map(({ sentence }) => sentence).join(' ')} Such a broker is not elected. ${repairOf(sets, set, isDisputed)}`;
}

/** The divergences that the nodes have found by comparing epoch files; see `admit-slaves.ts`. */
function forkedLogs({ name, brokers }: BrokerSet): string | null {
  const findings = [...brokers.values()].flatMap(({ id, address, fork }) =>
    fork?.verdict === 'diverged'
      ? `The log of broker ${id} (${address}) of broker set ${name} may differ from its master's after offset ${fork.offset}.`
      : [],
  );
  if (findings.length === 0) return null;
  const why = [...brokers.values()].some(({ fork }) => fork?.retainedAfterEpoch !== undefined)
    ? 'The tier that this one has replaced may have acknowledged those messages'
    : 'The epoch files do not show that RocketMQ would truncate those messages';
  return (
    `${findings.join(' ')} ${why}, so the nodes keep such a broker out of the sync state set. ` +
    EMPTY_THE_STORE
  );
}

const brokerDiverged = (sets: SetContext, set: BrokerSet, now: Instant): string | null =>
  joined([forkedLogs(set), reportedDivergence(sets, set, now)]);

function reportedUnfitness(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const found = faultsOf(sets, set, now).filter(({ kind, isMaster }) =>
    isMaster ? !PAGED_ON_MASTER.includes(kind) : !DIVERGENCES.includes(kind),
  );
  if (found.length === 0) return null;
  const nextStep = found.every(({ kind }) => kind === DISK_FULL)
    ? 'Free space on its disk, and restart it if a write has failed. It then copies from its master again.'
    : "Read the lines of its broker.log that begin with 'pollux:'.";
  return `${found.map(({ sentence }) => sentence).join(' ')} Such a broker is not elected. ${nextStep}`;
}

/** The heard slaves without a fault whose consumer offsets are at least this old, unless an outage explains that. */
function slavesWithStaleOffsets(sets: SetContext, set: BrokerSet, ageMs: number, now: Instant): number[] {
  const isHeard = (broker: Broker): boolean => sets.isHeard(set, sets.refOf(set, broker), now);
  const master = masterBrokerOf(set);
  if (master === null || !isHeard(master)) return [];
  if (sets.context.alerts.about(aboutBrokerSet(set.key)).some(isCritical)) return [];
  return [...set.brokers.values()].flatMap((slave) => {
    const report = slave === master || !isHeard(slave) ? null : reportOf(sets, set, slave);
    return report?.fault === undefined && (report?.offsetsAgeMs ?? 0) >= ageMs ? slave.id : [];
  });
}

/** The slaves that have run outside the sync state set for a long time, under one running master and without a known cause. */
function longOutsiders(sets: SetContext, set: BrokerSet, now: Instant): number[] {
  const { outsideSinceMs } = sets.run(set, now);
  const isHeard = (broker: Broker | null): boolean =>
    broker !== null && sets.isHeard(set, sets.refOf(set, broker), now);
  return [...set.brokers.values()].flatMap((broker) => {
    const { id, fork } = broker;
    const hasOtherAlert = heardFaultOf(sets, set, broker) !== null || fork?.verdict === 'diverged';
    if (set.syncStateSet.includes(id) || hasOtherAlert || !isHeard(broker) || !isHeard(masterBrokerOf(set))) {
      outsideSinceMs.delete(id);
      return [];
    }
    // A new leader keeps the alert of its predecessor, which has waited already.
    const isInherited = sets.context.alerts.isInherited('brokerUnfit', aboutBrokerSet(set.key));
    const sinceMs = outsideSinceMs.get(id) ?? (isInherited ? Number.NEGATIVE_INFINITY : now.monotonicMs);
    outsideSinceMs.set(id, sinceMs);
    return now.monotonicMs - sinceMs >= JOINS_WITHIN_MS ? id : [];
  });
}

function slavesThatCannotJoin(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const ids = longOutsiders(sets, set, now);
  if (sets.context.alerts.about(aboutBrokerSet(set.key)).some(isCritical)) return null;
  if (ids.length === 0) return null;
  return (
    `In broker set ${set.name}, ${brokersText(ids)} did not catch up with master ${set.master} for at least ${JOINS_WITHIN_MS / 1_000} s. Such a broker runs, but is outside the sync state set, and is not elected. ` +
    `Wait if ${commandLine('broker-set show', [set.name])} shows that it is still copying the log. Otherwise open the master's client port and replication port to it, check that the master's ACL accepts it, and read the lines of its broker.log that begin with 'pollux:'. ` +
    `A broker that was away for longer than the master keeps its log cannot catch up. ${EMPTY_THE_STORE}`
  );
}

const brokerUnfit = (sets: SetContext, set: BrokerSet, now: Instant): string | null =>
  joined([reportedUnfitness(sets, set, now), slavesThatCannotJoin(sets, set, now)]);

/** For how long the master has had a confirmed message that nobody can read. Null unless that is worth an alert. */
function unreadableMsOf(sets: SetContext, set: BrokerSet, now: Instant): number | null {
  const master = masterBrokerOf(set);
  if (master === null || !sets.isHeard(set, sets.refOf(set, master), now)) return null;
  const unreadableMs = reportOf(sets, set, master)?.unreadableMs ?? 0;
  return unreadableMs >= UNREADABLE_MS ? unreadableMs : null;
}

function messagesUnreadable(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const damage = faultsOf(sets, set, now).find(({ kind, isMaster }) => isMaster && kind === LOG_DAMAGED);
  const unreadableMs = unreadableMsOf(sets, set, now);
  if (damage === undefined && unreadableMs === null) return null;
  const finding =
    unreadableMs === null
      ? `${damage?.sentence} It is the master, so consumers can get damaged messages, or none.`
      : `Master ${set.master} of broker set ${set.name} has acknowledged messages that consumers have been unable to read for ${Math.round(unreadableMs / 1_000)} s, because its consume queues lack them.`;
  return `${finding} Move the master to a slave that is in sync with ${commandLine('broker-set elect', [set.name], { to: 'ID' })}. The old master then repairs itself as a slave.`;
}

/** Corrects the record of the master's election, which may say that nothing was lost. */
function noteUnreadable(sets: SetContext, set: BrokerSet, now: Instant): void {
  const record = unreadableMsOf(sets, set, now) === null ? null : recordOf(sets, set);
  if (record === null || lossStepOf(record.steps) !== undefined) return;
  if (record.steps.length >= LIMITS.stepsPerRecord) return;
  const detail = `broker ${set.master} has acknowledged messages that consumers could not read`;
  addLine(sets, record, MESSAGES_UNREADABLE, detail, now);
}

/** An operator who has forced an election knows of its loss. Of an automatic one, somebody has to be told. */
function electionLostMessages(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const subject = aboutBrokerSet(set.key);
  // Only an unclean epoch begins with a loss, so the history is searched for few sets.
  if (set.uncleanEpoch === undefined && sets.context.alerts.find('electionLostMessages', subject) === null)
    return null;
  for (const { id, name, reason, steps, wallMs } of sets.context.state().brokerSetHistory.toReversed()) {
    if (name !== set.name || reason === 'operator' || now.wallMs - wallMs >= LOSS_SHOWN_MS) continue;
    const loss = steps.find(({ step }) => step === MESSAGES_LOST);
    if (loss === undefined) continue;
    return `Broker set ${name} has lost messages: ${loss.detail}. Tell the owners of its topics, and find out why the brokers' disks lost data. The candidates are in ${commandLine('broker-set election', [id])}.`;
  }
  return null;
}

function offsetsNotCopied(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const run = sets.run(set, now);
  const nowMs = now.monotonicMs;
  const ids = slavesWithStaleOffsets(sets, set, STALE_OFFSETS.ageMs, now).filter((id) =>
    set.syncStateSet.includes(id),
  );
  if (ids.length > 0) {
    const message =
      `In broker set ${set.name}, ${brokersText(ids)} copied no consumer offsets from master ${set.master} for at least ${(STALE_OFFSETS.ageMs + STALE_OFFSETS.raiseMs) / 1_000} s. ` +
      'After a failover to such a broker, consumers get every message again that they have consumed since its last copy. ' +
      "Open the master's client port to its slaves, and read the lines of their broker.log that begin with 'pollux:'. " +
      `This alert clears ${STALE_OFFSETS.clearMs / 1_000} s after the copy works again.`;
    run.staleOffsets = { sinceMs: run.staleOffsets?.sinceMs ?? nowMs, seenMs: nowMs, message };
  }
  if (run.staleOffsets === null) return null;
  const { sinceMs, seenMs, message } = run.staleOffsets;
  if (seenMs - sinceMs >= STALE_OFFSETS.raiseMs && nowMs - seenMs < STALE_OFFSETS.clearMs) return message;
  if (ids.length === 0) run.staleOffsets = null;
  return null;
}

function plugInOutdated(sets: SetContext, set: BrokerSet): string | null {
  const ids = [...set.brokers.values()]
    .filter((broker) => reportOf(sets, set, broker)?.isOutdated)
    .map(({ id }) => id);
  if (ids.length === 0) return null;
  return (
    `Broker set ${set.name} runs the plug-in of pollux 0.5.0 on ${brokersText(ids)}. That plug-in can lose acknowledged messages: ` +
    "POP redeliveries and committed transactions under --on-shortage block, a message's second retry in a failover, the messages of a topic that was deleted and created again, " +
    "a successor's messages if the replaced master is restarted and elected again, and up to RocketMQ 5.3.1 the messages of a master that was promoted inside a file's padding. " +
    'A master with the jar of 0.7.0 or newer admits no such slave, and a slave with it is not elected under such a master. ' +
    "Replace the jar pollux-rocketmq-broker in RocketMQ's lib folder. If the master has that of 0.5.0, install that of 0.6.0 first, on one broker at a time: " +
    "begin with the slaves, and move the master's role before you restart it. Or stop the set, and replace all its jars."
  );
}

function releaseUntested(sets: SetContext, set: BrokerSet): string | null {
  const found = [...set.brokers.values()].flatMap((broker) => {
    const release = reportOf(sets, set, broker)?.untestedRelease;
    return release === undefined ? [] : `RocketMQ ${release} on broker ${broker.id}`;
  });
  if (found.length === 0) return null;
  return (
    `Broker set ${set.name} runs ${found.join(', ')}. The plug-in is not tested on that release, and runs because polluxAcceptRelease names it. ` +
    'So the promise that no acknowledged message is lost rests on your own qualification. Install a jar that is made for that release once there is one.'
  );
}

const RULES: readonly AlertRule[] = [
  { name: 'messagesUnreadable', messageOf: messagesUnreadable },
  { name: 'electionLostMessages', messageOf: electionLostMessages },
  { name: 'brokerDiverged', messageOf: brokerDiverged },
  { name: 'brokerUnfit', messageOf: brokerUnfit },
  { name: 'offsetsNotCopied', messageOf: offsetsNotCopied },
  { name: 'plugInOutdated', messageOf: plugInOutdated },
  { name: 'releaseUntested', messageOf: releaseUntested },
];

/** Raises and clears the alerts of this file. Called on the leader only. */
export function setStoreAlerts(sets: SetContext, now: Instant): void {
  const all = [...sets.context.state().brokerSets.values()];
  for (const set of all) noteUnreadable(sets, set, now);
  applyAlertRules(sets, RULES, all, now);
}

/**
 * The history, logs and alerts of broker sets, and the cool-down between their elections. The history record of an
 * epoch has lines for acknowledged role changes, and for suspicions that led to no election. A lasting suspicion is
 * recorded less and less often, and never uses up the record's room for the role changes.
 */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import { cooldownSilenceOfSet } from '../../detection/cooldown.ts';
import { isTurn, lineText, withLine } from '../../detection/notes.ts';
import { authorOf, lifting } from '../../leader/brakes.ts';
import { commandLine } from '../../primitives/command-line.ts';
import type { GroupName, SiteName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { Refusal, Result } from '../../primitives/refusal.ts';
import { isRoleStepOf, roleStep, STEPPED_DOWN_CLOSED } from '../../primitives/stored-details.ts';
import type { Command } from '../../state/command.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, BrokerSetRecord } from '../../state/rocketmq/broker-set-state.ts';
import type { AutomaticStop, MetadataState } from '../../state/state.ts';
import { lateMembers } from './confirmed-offset.ts';
import type { SetContext, SetDoubt, SetRun } from './set-context.ts';

/** The history record of the election, or the loss of a master, with which the current master epoch began. */
export function recordOf(sets: SetContext, { name, masterEpoch }: BrokerSet): BrokerSetRecord | null {
  const { brokerSetHistory } = sets.context.state();
  return brokerSetHistory.findLast((kept) => kept.name === name && kept.masterEpoch === masterEpoch) ?? null;
}

export function addLine(
  sets: SetContext,
  { id }: BrokerSetRecord,
  step: string,
  detail: string,
  now: Instant,
): void {
  const command = { type: 'brokerSet.addStep', recordId: id, step, detail, wallMs: now.wallMs } as const;
  sets.context.emit({ kind: 'propose', command, requester: null });
}

export function noteSuspicion(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  { outcome, detail }: { readonly outcome: SetDoubt; readonly detail: string },
  now: Instant,
): void {
  sets.context.log('info', 'brokerSet.suspicionEnded', { set: set.name, outcome, detail });
  const { doubt } = run;
  if (doubt !== null && !isTurn(doubt, outcome, now)) {
    run.doubt = { ...doubt, unwritten: doubt.unwritten + 1 };
    return;
  }
  const record = recordOf(sets, set);
  if (record === null || record.steps.length >= LIMITS.stepsPerRecord - LIMITS.brokersPerSet) return;
  if (!sets.context.mayNote(now)) return;
  run.doubt = withLine(doubt, outcome, now);
  addLine(sets, record, outcome, lineText(doubt, detail).slice(0, LIMITS.textCharacters), now);
}

/** Records that a broker has taken its role, unless this or an earlier leader has already recorded it. */
export function noteRoleTaken(
  sets: SetContext,
  set: BrokerSet,
  broker: number,
  how: string,
  now: Instant,
): void {
  const record = recordOf(sets, set);
  if (record === null || record.steps.length >= LIMITS.stepsPerRecord) return;
  if (record.steps.some((step) => isRoleStepOf(step, broker))) return;
  const { step, detail } = roleStep(broker, how);
  addLine(sets, record, step, detail, now);
}

export function noteSteppedDownClosed(sets: SetContext, record: BrokerSetRecord, now: Instant): void {
  addLine(
    sets,
    record,
    STEPPED_DOWN_CLOSED,
    `broker ${record.from} refused sends until it had stepped down`,
    now,
  );
}

/**
 * Logs applied commands about broker sets, on the leader only. The counters in `/metrics` are derived from these lines,
 * so their sum over all nodes counts each command once.
 */
export function logApplied(sets: SetContext, command: Command, result: Result<null>, now: Instant): void {
  const { context } = sets;
  if (!context.leads(now)) return;
  switch (command.type) {
    case 'brokerSet.elect': {
      if (!result.ok) return;
      const { name: set, master, masterEpoch, reason, by, recordId } = command;
      context.log('warn', 'brokerSet.elected', { set, broker: master, masterEpoch, reason, by, recordId });
      return;
    }
    case 'brokerSet.loseMaster': {
      if (!result.ok) return;
      const { name: set, detail: why, recordId } = command;
      context.log('error', 'brokerSet.masterless', { set, why, recordId });
      return;
    }
    case 'brokerSet.alterSyncStateSet': {
      const { name: set, masterBrokerId: broker, syncStateSet } = command;
      if (result.ok) context.log('info', 'brokerSet.inSync', { set, broker, syncStateSet });
      else logAlterRefused(sets, set, broker, result.refusal);
      return;
    }
    case 'brokerSet.applyId':
    case 'brokerSet.registerBroker': {
      const { name: set, brokerId: broker, address, site } = command;
      if (result.ok) context.log('info', 'brokerSet.brokerKnown', { set, broker, address, site });
      return;
    }
    case 'registration.set': {
      const { name: set, address, brokerId, topicCount } = command;
      if (result.ok) context.log('info', 'registration.taken', { set, address, brokerId, topicCount });
      else context.log('warn', 'registration.refused', { set, address, ...whyOf(result.refusal) });
      return;
    }
    case 'registration.remove': {
      if (result.ok)
        context.log('info', 'registration.removed', { set: command.name, address: command.address });
      return;
    }
    default:
      return;
  }
}

/**
 * Logs a refused change of the sync state set. The level is only info, because a master repeats its request every few
 * seconds. An alert covers the cases that need attention.
 */
export function logAlterRefused(sets: SetContext, set: GroupName, broker: number, refusal: Refusal): void {
  sets.context.log('info', 'brokerSet.alterRefused', { set, broker, ...whyOf(refusal) });
}

const whyOf = ({ code, message }: Refusal) => ({ code, why: message });

/*
 * Alerts that are caused by refused requests: another cluster claims a broker name, or a master wants to drop its last
 * remote member. Each repeated request renews the alert, and the alert is cleared when the requests stop.
 */

type Renewed = 'duplicateName' | 'shortage';

/**
 * How long each of these alerts stays raised after the last refused request. Brokers register every 30 s, and masters
 * repeat a change of their sync state set every 5 s.
 */
const KEPT_MS: ReadonlyMap<Renewed, number> = new Map([
  ['duplicateName', 90_000],
  ['shortage', 20_000],
]);

export function heedRefusal(sets: SetContext, command: Command, { code }: Refusal, now: Instant): void {
  if (!sets.context.leads(now)) return;
  if (command.type === 'brokerSet.alterSyncStateSet' && code === 'lastRemoteMember') {
    const set = sets.setOf(command.name);
    if (set !== null)
      renew(
        sets,
        set,
        'shortage',
        `Master ${set.master} of broker set ${set.name} waits for a slave in another IDC, as its write policy demands, and each of those is down or too far behind. Check with 'pollux status' that they run, and check the line between the IDCs. If writes cannot wait, accept fewer copies with ${commandLine('broker-set set', [set.name], { 'on-shortage': 'degrade' })}.`,
        now,
      );
    return;
  }
  const isClaim =
    command.type === 'registration.set' ||
    command.type === 'brokerSet.applyId' ||
    command.type === 'brokerSet.registerBroker';
  if (!isClaim || code !== 'brokerNameTaken') return;
  const set = sets.setOf(command.name);
  if (set === null) return;
  sets.run(set, now).claimant = command.address;
  renew(
    sets,
    set,
    'duplicateName',
    `A broker at ${command.address} claims the name of broker set ${set.name} for cluster ${command.cluster}; it is refused. Broker names are unique over all clusters: give that broker another brokerName.`,
    now,
  );
}

/** The offset in the broker's newest heartbeat. */
function offsetOf(sets: SetContext, set: BrokerSet, id: number | null): bigint | null {
  const broker = id === null ? undefined : set.brokers.get(id);
  return broker === undefined ? null : (sets.heartbeatOf(sets.refOf(set, broker))?.maxOffset ?? null);
}

export function renew(sets: SetContext, set: BrokerSet, code: Renewed, message: string, now: Instant): void {
  const run = sets.run(set, now);
  run.alertedMs.set(code, now.monotonicMs);
  if (code === 'shortage')
    run.shortAt = { masterEpoch: set.masterEpoch, offset: offsetOf(sets, set, set.master) };
  sets.context.alerts.raise(code, aboutBrokerSet(set.key), message, now);
}

/** Whether the master that waited has been replaced, or every member has since received a newer message in time. */
function hasShortageEnded(sets: SetContext, set: BrokerSet, run: SetRun): boolean {
  const { shortAt } = run;
  if (shortAt?.masterEpoch !== set.masterEpoch) return true;
  if (lateMembers(sets, set, run).length > 0) return false;
  const { offset } = shortAt;
  return offset !== null && set.syncStateSet.every((id) => (offsetOf(sets, set, id) ?? 0n) > offset);
}

/** Whether the alert's cause is known to be gone, so that it need not expire. */
function isRepaired(sets: SetContext, set: BrokerSet, run: SetRun, code: Renewed): boolean {
  const { claimant = '', waitsForAllSlaves } = run;
  if (code === 'shortage')
    return (set.onShortage === 'degrade' && !waitsForAllSlaves) || hasShortageEnded(sets, set, run);
  return (sets.context.state().registrations.get(claimant)?.name ?? set.name) !== set.name;
}

/**
 * Clears a former leader's `shortage` once every member has received a message that is newer than this leader's first
 * look at the master. Otherwise that critical alert would stay for its whole recheck time.
 */
function reviewInheritedShortage(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const { alerts } = sets.context;
  const subject = aboutBrokerSet(set.key);
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined || alerts.find('shortage', subject) === null) return;
  const ref = sets.refOf(set, master);
  const heartbeat = sets.heartbeatOf(ref);
  // An old heartbeat may have an offset from before the shortage, which the slaves have long passed.
  if (heartbeat == null || now.monotonicMs - heartbeat.atMs > sets.masterSilenceMs(set, ref)) return;
  run.shortAt ??= { masterEpoch: set.masterEpoch, offset: heartbeat.maxOffset };
  if (hasShortageEnded(sets, set, run)) alerts.clear('shortage', subject);
}

export function clearExpiredAlerts(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  if (!run.alertedMs.has('shortage')) reviewInheritedShortage(sets, set, run, now);
  for (const [code, keptMs] of KEPT_MS) {
    const atMs = run.alertedMs.get(code);
    if (atMs === undefined || (now.monotonicMs - atMs < keptMs && !isRepaired(sets, set, run, code)))
      continue;
    run.alertedMs.delete(code);
    sets.context.alerts.clear(code, aboutBrokerSet(set.key));
  }
}

/** The IDCs in which an operator has paused automation. No broker there is elected automatically. */
export const closedIdcs = ({ stops }: Pick<MetadataState, 'stops'>): ReadonlySet<SiteName> =>
  new Set(stops.flatMap(({ scope }) => (scope.kind === 'idc' ? [scope.site] : [])));

/** For how much longer the master has to stay silent, because the set has just failed over. */
export function cooldownLeftMs(sets: SetContext, set: BrokerSet, now: Instant): number {
  const master = masterBrokerOf(set);
  if (master === null) return 0;
  const heardAtMs = Math.max(sets.heardAtMs(sets.refOf(set, master)), sets.watchingSinceMs);
  return Math.max(
    0,
    cooldownSilenceOfSet(sets.context.state(), set, now.wallMs) - (now.monotonicMs - heardAtMs),
  );
}

export const stopMessage = (set: BrokerSet, stop: AutomaticStop): string =>
  `Broker set ${set.name} has no master that answers, but automatic action is stopped by ${authorOf(stop)}. ` +
  `Lift that with ${lifting(stop, set)}, or move by hand with ${commandLine('broker-set elect', [set.name], { to: 'ID' })}.`;

export const cooldownMessage = (set: BrokerSet, leftMs: number): string =>
  `Master ${set.master} of broker set ${set.name} is silent, but the set has just failed over. So the master is replaced only if it stays silent ` +
  `for another ${Math.ceil(leftMs / 1_000)} s. Check the network and the load. To move it at once, run ${commandLine('broker-set elect', [set.name], { to: 'ID' })}.`;

/** The last resort that alerts offer to an operator who cannot wait. */
export const acceptLoss = ({ name }: Pick<BrokerSet, 'name'>): string =>
  `Only if writes cannot wait: ${commandLine('broker-set elect', [name], { to: 'ID', unsafe: true })} makes any broker of the set the master, and accepts the loss of the messages that this broker lacks.`;

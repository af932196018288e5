/**
 * Raises an alert for each slave that acknowledges no writes. It does so even while the policy is met, because the
 * group then survives fewer failures than it was set up for.
 */

import { isNamed } from '../../../alerts/board.ts';
import type { AlertName } from '../../../alerts/catalogue.ts';
import { aboutGroup, aboutServer } from '../../../alerts/subject.ts';
import { LOCKED_OUT, type ServerReport, wasNotAsked } from '../../../detection/evidence.ts';
import { isReceiving, silentLinkForMs } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { PROMISED } from '../../../primitives/paging-times.ts';
import { isMember } from '../../../promotion/change-view.ts';
import { isSetAside } from '../../../promotion/draining.ts';
import { activeSyncSet } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { progressOf } from '../detection/progress.ts';
import {
  ABSENCE_SUMMARIES,
  type Diagnosis,
  diagnoseDetached,
  diagnoseLag,
  diagnoseLink,
  diagnoseProbe,
} from './absence-causes.ts';
import { type Absence, absencesOf } from './absence-state.ts';
import { canFeed, NO_FINDINGS, reportBeforeStall, upstreamOf } from './link-repair.ts';
import { pacedMs } from './tasks.ts';

/** A slave must be absent this long before its alert is raised, so that a quick restart raises none. */
const ALERT_AFTER_MS = 5_000;
const REWORD_EVERY_MS = 1_000;
/** A slave's absence is forgotten once it has been back this long. A flapping link thus counts as one absence. */
const STABLE_AFTER_MS = 2_000;

/** The causes that say that the line to a slave is too slow for the writes. */
const OF_SLOW_LINE: readonly AlertName[] = ['lagging', 'outputBuffer', 'backlog', 'replTimeout'];
/** A slave behind a slow line passes through these states in turn, as it falls behind, is dropped and resyncs. */
const PHASES_ON_SLOW_LINE: readonly AlertName[] = [
  ...OF_SLOW_LINE,
  'silentLink',
  'linkDown',
  'resyncing',
  'loading',
  'catchingUp',
  'noAnswer',
];

const acknowledges = (group: BrokerGroup, replica: ReplicaId, report: ServerReport | null): boolean =>
  report !== null &&
  isReceiving(report) &&
  upstreamOf(group, report)?.id === group.master &&
  isMember(group, { replica, incarnation: report.incarnation });

/** A drained server that keeps replicating is outside the sync set on purpose, so it is not absent. */
const isDrained = (group: BrokerGroup, replica: ReplicaId, report: ServerReport | null): boolean =>
  report !== null && isReceiving(report) && isSetAside(group, { replica, incarnation: report.incarnation });

const newAbsence = (nowMs: number): Absence => ({
  seenMs: nowMs,
  silence: null,
  repair: null,
  queuedMs: null,
  shown: null,
  otherCause: null,
  alertDueMs: nowMs + ALERT_AFTER_MS,
});

/** Tracks which slaves of an active group are absent, and updates their alerts. */
export function alertOnAbsentSlaves(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const absences = absencesOf(run);
  const nowMs = now.monotonicMs;
  for (const slave of group.replicas) {
    if (slave.id === group.master) continue;
    const report = context.freshReport(group, slave.id, now);
    const isLagging = progressOf(context, group).acknowledgements.isLagging(slave.id);
    const isPresent =
      !isLagging && (acknowledges(group, slave.id, report) || isDrained(group, slave.id, report));
    const isNew = !absences.has(slave.id);
    if (isPresent && isNew) continue;
    const absence = absences.get(slave.id) ?? newAbsence(nowMs);
    absences.set(slave.id, absence);
    if (report !== null) noteSilence(absence, report, nowMs);
    if (isPresent) {
      clearAlert(context, group, slave.id, absence);
      if (nowMs - absence.seenMs >= STABLE_AFTER_MS) absences.delete(slave.id);
      continue;
    }
    absence.seenMs = nowMs;
    const answersAgain = report !== null && absence.shown?.cause === 'noAnswer';
    // A lag has already lasted for seconds when it is found.
    const beginsToLag = isLagging && isNew;
    if (answersAgain || beginsToLag || nowMs >= absence.alertDueMs)
      reword(context, group, slave, absence, now);
  }
}

function noteSilence(absence: Absence, report: ServerReport, nowMs: number): void {
  const silentMs = silentLinkForMs(report);
  if (silentMs > 0) absence.silence ??= { sinceMs: nowMs - silentMs, noticedMs: nowMs };
  else if (isReceiving(report)) absence.silence = null;
}

/** Why the slave is absent. Null if the fault is its upstream's, or if another alert covers the cause. */
function diagnose(
  context: Context,
  group: BrokerGroup,
  id: ReplicaId,
  absence: Absence,
  now: Instant,
): Diagnosis | null {
  const hasResynced = (absence.repair?.findings.resyncs ?? null) !== null;
  const report =
    context.freshReport(group, id, now) ?? (hasResynced ? reportBeforeStall(context, group, id, now) : null);
  if (report === null) {
    const outcome = context.evidenceStore.of({ group: group.key, replica: id })?.newest.outcome ?? null;
    if (wasNotAsked(outcome)) return null;
    return outcome?.kind === 'refused' && outcome.error.startsWith(LOCKED_OUT)
      ? null
      : diagnoseProbe(outcome);
  }
  const upstream = upstreamOf(group, report);
  const source = upstream?.id ?? group.master;
  if (source === null || !canFeed(context.freshReport(group, source, now))) return null;
  if (upstream === null)
    return diagnoseDetached(report, now.monotonicMs - (absence.queuedMs ?? -Infinity) < REWORD_EVERY_MS);
  const findings = absence.repair?.upstream === upstream.id ? absence.repair.findings : NO_FINDINGS;
  const { acknowledgements } = progressOf(context, group);
  const lag = isReceiving(report) ? diagnoseLag(id, upstream, acknowledgements) : null;
  return lag ?? diagnoseLink(group, report, upstream, findings);
}

/** Whether another alert already explains why the server is outside the sync set. */
const isExplained = (context: Context, { key }: BrokerGroup, id: ReplicaId): boolean =>
  context.alerts
    .about(aboutServer(key, id))
    .some((alert) => alert.code === 'brokerRefused' || isNamed(alert, 'retained', 'cannotLoadSnapshot'));

function isRefused({ evidenceStore }: Context, { key }: BrokerGroup, replica: ReplicaId): boolean {
  return evidenceStore.of({ group: key, replica })?.newest.outcome.kind === 'refused';
}

/**
 * An alert about a slow line gives way to another of its phases only once that has lasted as long as a warning has to
 * last. Otherwise each phase would be a new alert, and none would get old enough to reach the operators.
 */
function keepsShownCause(
  absence: Absence,
  cause: AlertName,
  isDown: boolean,
  { monotonicMs }: Instant,
): boolean {
  const shown = absence.shown?.cause ?? cause;
  // The causes of endless resyncs name the setting that helps, so they replace `lagging` at once.
  const saysMore = shown === 'lagging' && OF_SLOW_LINE.includes(cause);
  if (
    shown === cause ||
    isDown ||
    saysMore ||
    !OF_SLOW_LINE.includes(shown) ||
    !PHASES_ON_SLOW_LINE.includes(cause)
  ) {
    absence.otherCause = null;
    return false;
  }
  if (absence.otherCause?.cause !== cause) absence.otherCause = { cause, sinceMs: monotonicMs };
  return monotonicMs - absence.otherCause.sinceMs < PROMISED.warningMs;
}

function reword(context: Context, group: BrokerGroup, slave: Replica, absence: Absence, now: Instant): void {
  const { id, endpoints } = slave;
  absence.alertDueMs = now.monotonicMs + pacedMs(context, REWORD_EVERY_MS);
  const diagnosis = diagnose(context, group, id, absence, now);
  if (diagnosis === null || (diagnosis.cause !== 'noAnswer' && isExplained(context, group, id))) {
    clearAlert(context, group, id, absence);
    return;
  }
  const { cause, advice } = diagnosis;
  if (keepsShownCause(absence, cause, isRefused(context, group, id), now)) return;
  if (absence.shown?.cause !== cause) clearAlert(context, group, id, absence);
  const summary = ABSENCE_SUMMARIES[cause];
  absence.shown = { cause, summary };
  const isKept = activeSyncSet(group)?.members.some(({ replica }) => replica === id) === true;
  const standing = isKept
    ? `acknowledges nothing${cause === 'lagging' ? ' in time' : ''}`
    : 'is outside of the sync set';
  const message = `${id} (${endpoints.client}) ${standing}: it ${summary}. ${advice}`;
  context.alerts.raise(cause, aboutServer(group.key, id), message, now);
}

function clearAlert(context: Context, group: BrokerGroup, replica: ReplicaId, absence: Absence): void {
  if (absence.shown === null) return;
  context.alerts.clear(absence.shown.cause, aboutServer(group.key, replica));
  absence.shown = null;
}

/**
 * Forgets all absences and clears their alerts. During a failover no slave has a link, and the failover's own alerts
 * say which servers are missing.
 */
export function forgetAbsences(context: Context, group: BrokerGroup, run: GroupRun): void {
  for (const [id, absence] of absencesOf(run)) clearAlert(context, group, id, absence);
  absencesOf(run).clear();
  context.alerts.clear(['degraded', 'shortage', 'masterFull'], aboutGroup(group.key));
}

/** Lists the absent slaves with their causes, for alerts about the whole group. Null if none is known. */
export function absencesText(run: GroupRun, now: Instant): string | null {
  const lines = [...absencesOf(run)]
    .filter(([, { seenMs }]) => seenMs === now.monotonicMs)
    .map(([id, { shown }]) => `${id} ${shown?.summary ?? 'does not acknowledge'}`);
  return lines.length > 0 ? lines.join('; ') : null;
}

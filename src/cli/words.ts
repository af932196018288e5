/** How values are worded for people. Times are UTC, so that the pages of two operators agree. */

import { type NestedAlert, nestByCause, subjectDetail } from '../contract/alert-fields.ts';
import type { AlertAnswer } from '../contract/alerts.ts';
import type { ProbeOutcomeAnswer } from '../contract/evidence.ts';
import type { GroupPhaseAnswer, GroupSummary } from '../contract/groups.ts';
import type { StopAnswer } from '../contract/stops.ts';
import { firstStepOf, type Severity } from '../core/alerts/catalogue.ts';
import { durationText } from '../core/primitives/figure-text.ts';
import { firstNames, groupBy } from '../core/primitives/lists.ts';
import { openTable, unknownValueText } from '../core/primitives/unknown-values.ts';
import type { Paint } from './terminal.ts';
import { oneLine, section, table } from './terminal.ts';

export const timeText = (wallMs: number): string => new Date(wallMs).toISOString().replace('T', ' ');

export const yesNo = (value: boolean): string => (value ? 'yes' : 'no');

export const countText = (count: number | null): string => (count === null ? '-' : String(count));

export const timeFenceText = (seconds: number): string => (seconds === 0 ? 'off' : `${seconds} s`);

export function phaseText(phase: GroupPhaseAnswer): string {
  switch (phase.kind) {
    case 'active':
      return 'active';
    case 'fencing':
      return `fencing, epoch ${phase.epoch} (${phase.reason})`;
    case 'promoting':
      return `promoting ${phase.candidate}, epoch ${phase.epoch} (${phase.reason})`;
    default:
      return unknownValueText(phase);
  }
}

/** The status text of a group that was declared and has had no master yet. */
export const NO_MASTER_YET = 'waiting for its first master';

/**
 * Whether the group has an active master. The phase alone does not tell: a new group is `active` before it has its
 * first master.
 */
export const isServing = (group: Pick<GroupSummary, 'phase' | 'master'>): boolean =>
  group.phase.kind === 'active' && group.master !== null;

export function paintedPhase(
  paint: Paint,
  group: Pick<GroupSummary, 'phase' | 'master' | 'watchOnly'>,
): string {
  if (group.watchOnly) return paint.warning(isServing(group) ? 'watched' : 'waiting to see its master');
  if (isServing(group)) return paint.good('active');
  return paint.warning(group.phase.kind === 'active' ? NO_MASTER_YET : phaseText(group.phase));
}

/** Says whether automatic failover is on for the group, is stopped, or does not apply because it is watch-only. */
export function automaticText(
  paint: Paint,
  { watchOnly, automaticStopped }: Pick<GroupSummary, 'watchOnly' | 'automaticStopped'>,
): string {
  if (watchOnly) return paint.warning('watch-only');
  return automaticStopped ? paint.warning('stopped') : 'on';
}

export function masterText({ master }: Pick<GroupSummary, 'master'>): string {
  return master === null ? 'none yet' : `${master.replica} (${master.site}, ${master.address})`;
}

export function outcomeText(outcome: ProbeOutcomeAnswer): string {
  switch (outcome.kind) {
    case 'answered': {
      const { report } = outcome;
      if (report.loading) return 'loading its data';
      if (report.follows === null) return `${report.role}, ${report.connectedSlaves} attached`;
      const link = report.follows.syncing ? 'syncing' : report.follows.linkUp ? 'up' : 'down';
      return `${report.role} of ${report.follows.address}, link ${link}`;
    }
    case 'answeredError':
      return `answered an error: ${outcome.error}`;
    case 'disconnected':
      return `connection lost: ${outcome.error}`;
    case 'refused':
      return `refused: ${outcome.error}`;
    case 'silent':
      if (outcome.obstacle !== undefined) return `not asked (${outcome.obstacle.cause})`;
      return `silent for ${durationText(outcome.waitedMs)}`;
    default:
      return unknownValueText(outcome);
  }
}

export function scopeText(scope: StopAnswer['scope']): string {
  switch (scope.kind) {
    case 'all':
      return 'everywhere';
    case 'idc':
      return `IDC ${scope.site}`;
    case 'group':
      return `group ${scope.cluster}/${scope.group}`;
    default:
      return unknownValueText(scope);
  }
}

/** Lists each kind of client with its protection against lost writes. The texts are too long for a table. */
export const protectionSection = (
  paint: Paint,
  protection: readonly { readonly client: string; readonly protection: string }[],
): string =>
  section(
    paint,
    'WHO IS PROTECTED',
    protection.map((line) => `${line.client}:\n  ${line.protection}`).join('\n'),
  );

export function severityText(paint: Paint, severity: Severity): string {
  const brushes = { critical: paint.bad, warning: paint.warning, notice: String };
  return openTable(brushes, () => paint.warning)[severity](severity);
}

function placeOf({ node, subject, cluster, group }: AlertAnswer): string {
  if (subject.idc !== undefined) return `IDC ${subject.idc}`;
  return node === undefined ? `${subject.cluster ?? cluster}/${group}` : `node ${node}`;
}

function alertText(paint: Paint, alert: AlertAnswer): string {
  const { name, severity, owner, silenced } = alert;
  const details = [subjectDetail(alert), owner && `owner ${owner}`, silenced && 'silenced'];
  const detail = oneLine(details.filter(Boolean).join(', '));
  const head = `${placeOf(alert)} ${name} since ${timeText(alert.sinceWallMs)} (${severityText(paint, severity)}${detail && `, ${detail}`})`;
  return `${paint.bad('!')} ${head}\n  ${[firstStepOf(name), oneLine(alert.message)].filter(Boolean).join('\n  ')}`;
}

const beneath = (text: string): string => text.replace(/^/gm, '    ');

/** Every alert in full, with the consequences indented beneath their cause. */
export const alertLines = (paint: Paint, alerts: readonly AlertAnswer[]): string =>
  nestByCause(alerts)
    .flatMap(({ alert, consequences }) => [
      alertText(paint, alert),
      ...consequences.map((one) => beneath(alertText(paint, one))),
    ])
    .join('\n');

/** A summary shows this many critical consequences in full, and names this many subjects for each kind of the others. */
const CONSEQUENCES_SHOWN = 3;

/** An alert with a summary of its consequences. The first critical ones keep their text, which says how to end the outage. */
export function alertSummary(paint: Paint, { alert, consequences }: NestedAlert): string {
  const inFull = consequences.filter(({ severity }) => severity === 'critical').slice(0, CONSEQUENCES_SHOWN);
  const byKind = groupBy(
    consequences.filter((one) => !inFull.includes(one)),
    ({ name, severity }) => `${name} (${severityText(paint, severity)})`,
  );
  const lines = inFull.map((one) => alertText(paint, one));
  for (const [kind, alike] of byKind) {
    const subjects = alike.map((one) => one.subject.server ?? placeOf(one));
    lines.push(`${kind}: ${oneLine(firstNames(subjects.sort(), CONSEQUENCES_SHOWN))}`);
  }
  return [alertText(paint, alert), ...lines.map(beneath)].join('\n');
}

export const ALERTS_HEADING = 'NEEDS AN OPERATOR';

export const alertSection = (paint: Paint, alerts: readonly AlertAnswer[]): string =>
  section(paint, ALERTS_HEADING, alertLines(paint, alerts));

export function stopTable(paint: Paint, stops: readonly StopAnswer[]): string {
  const rows = table(
    paint,
    ['STOPPED', 'SINCE', 'UNTIL', 'BY', 'REASON'],
    stops.map(({ scope, sinceWallMs, untilWallMs, by, reason }) => [
      scopeText(scope),
      timeText(sinceWallMs),
      untilWallMs === null ? 'until lifted' : timeText(untilWallMs),
      by,
      reason,
    ]),
  );
  return `${rows}\n'pollux automation resume' with --all, --idc or --group lifts a stop`;
}

export function groupTable(paint: Paint, groups: readonly GroupSummary[]): string {
  return table(
    paint,
    ['GROUP', 'KIND', 'PHASE', 'EPOCH', 'MASTER', 'POLICY', 'ON SHORTAGE', 'WAIT', 'REPLICAS', 'AUTOMATIC'],
    groups.map((group) => [
      `${group.cluster}/${group.name}`,
      group.kind,
      paintedPhase(paint, group),
      String(group.epoch),
      masterText(group),
      group.degraded ? paint.warning(`${group.policy}, degraded`) : group.policy,
      group.onShortage,
      countText(group.waitCount),
      String(group.replicas),
      automaticText(paint, group),
    ]),
  );
}

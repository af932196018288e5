/**
 * Decides which alerts are consequences of a lost IDC or of a cut line, so that one failure pages the operators only once. Such an alert
 * stays raised under its own name, and gets the field `causedBy`. An alert with that field is shown beneath its cause,
 * and is not sent to the operators' pager.
 */

import type { SiteName } from '../primitives/identifiers.ts';
import { IDC_TIMES, PAGE_TIMES } from '../primitives/paging-times.ts';
import { type Alert, isNamed } from './board.ts';
import type { AlertName } from './catalogue.ts';

/** The alerts that a group or a broker set can get merely because some of its servers are gone. */
const OF_GROUPS: readonly AlertName[] = [
  'unprovable',
  'masterless',
  'takesNoWrites',
  'automaticStopped',
  'coolingDown',
  'wouldHave',
  'shortage',
  'tooFewInSync',
  'noRemoteMember',
  'masterRefuses',
  'masterBusy',
  'held',
  'degraded',
  'singleCopy',
  'brokerDown',
  'brokerUnreachable',
  'probeFails',
  'upkeepFails',
  'declarationsNotApplied',
  'brokerGroupNotSampled',
  'brokerSetNotSampled',
];

/** The alerts about a server or a node that is gone. */
const OF_HOSTS: readonly AlertName[] = ['noAnswer', 'cannotConnect', 'nameNotResolved', 'nodeSilent'];

/** The alerts that a group or a broker set can get merely because the line between its servers is cut. */
const OF_SPLIT_GROUPS: readonly AlertName[] = [
  'shortage',
  'tooFewInSync',
  'noRemoteMember',
  'takesNoWrites',
  'masterRefuses',
  'degraded',
  'singleCopy',
  'probeFails',
];

/** The alerts about a slave whose master is beyond a cut line. */
const OF_CUT_LINKS: readonly AlertName[] = ['silentLink', 'linkDown', 'upstreamUnreachable', 'lagging'];

export const mayFollowCutLine = (alert: Alert): boolean =>
  isNamed(alert, ...OF_SPLIT_GROUPS, ...OF_CUT_LINKS);

export const followsCutLine = ({ causedBy }: Alert): boolean =>
  causedBy?.startsWith('idcsPartitioned/') === true;

/** Whether other alerts can be listed beneath this one. */
export const hasConsequences = (alert: Pick<Alert, 'name'>): boolean =>
  isNamed(alert, 'idcLost', 'idcsPartitioned');

/** How long the page about such an alert is delayed, so that its text names the groups that have stopped. */
export const pageDelayMsOf = (cause: Pick<Alert, 'name'>): number =>
  isNamed(cause, 'idcLost') ? PAGE_TIMES.idcLostMs : PAGE_TIMES.cutLineMs;

export const mayFollowLostIdc = (alert: Alert): boolean => isNamed(alert, ...OF_GROUPS, ...OF_HOSTS);

/** The alerts `idcLost` among `alerts`, by their IDC. */
export function lostIdcsIn(alerts: readonly Alert[]): ReadonlyMap<SiteName, Alert> {
  const lost = new Map<SiteName, Alert>();
  for (const alert of alerts)
    if (alert.subject.kind === 'idc' && isNamed(alert, 'idcLost')) lost.set(alert.subject.idc, alert);
  return lost;
}

/**
 * Returns the `causedBy` of an alert whose subject is affected by `cause`, a lost IDC or a cut line. That is the id of
 * `cause` if it can cause this kind of alert, and the alert did not begin long before. Otherwise it is undefined.
 */
export function causeOf(alert: Alert, cause: Alert | null): string | undefined {
  if (cause === null) return undefined;
  const mayFollow = isNamed(cause, 'idcLost') ? mayFollowLostIdc(alert) : mayFollowCutLine(alert);
  return mayFollow && cause.sinceWallMs - alert.sinceWallMs <= IDC_TIMES.earliestMs ? cause.id : undefined;
}

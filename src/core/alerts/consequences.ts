/**
 * Decides which alerts are consequences of a lost IDC, so that one failure pages the operators only once. Such an alert
 * stays raised under its own name, and gets the field `causedBy`. An alert with that field is shown beneath its cause,
 * and is not sent to the operators' pager.
 */
import { IDC_TIMES } from './paging-times.ts';
import type { SiteName } from '../primitives/identifiers.ts';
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

export const mayFollowLostIdc = (alert: Alert): boolean => isNamed(alert, ...OF_GROUPS, ...OF_HOSTS);

/** The alerts `idcLost` among `alerts`, by their IDC. */
export function lostIdcsIn(alerts: readonly Alert[]): ReadonlyMap<SiteName, Alert> {
  const lost = new Map<SiteName, Alert>();
  for (const alert of alerts)
    if (alert.subject.kind === 'idc' && isNamed(alert, 'idcLost')) lost.set(alert.subject.idc, alert);
  return lost;
}

/**
 * Returns the `causedBy` of an alert whose subject is affected by a lost IDC. That is the id of `idcLost` if a lost IDC
 * can cause this kind of alert, and the alert did not begin long before. Otherwise it is undefined.
 */
export function causeOf(alert: Alert, idcLost: Alert | null): string | undefined {
  if (idcLost === null || !mayFollowLostIdc(alert)) return undefined;
  return idcLost.sinceWallMs - alert.sinceWallMs > IDC_TIMES.earliestMs ? undefined : idcLost.id;
}

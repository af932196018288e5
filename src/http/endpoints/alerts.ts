/** Lists the active alerts: this node's own alerts about nodes, and the leader's alerts. */

import type { AlertAnswer } from '../../contract/alerts.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { type Alert, mostSevere } from '../../core/alerts/board.ts';
import { releasedGroup, releasedName } from '../../core/alerts/released.ts';
import type { AlertSubject } from '../../core/alerts/subject.ts';
import { keyParts, parseGroupKey } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { ownerOfAlerts } from '../../governance/paging/alert-owners.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { type HttpListenerPorts, serve } from '../endpoint.ts';

/** The two names in an application's key `cluster/name`. */
export function applicationParts(key: string): { readonly cluster: string; readonly application: string } {
  const { cluster, group: application } = keyParts(parseGroupKey(key));
  return { cluster, application };
}

function subjectAnswer(subject: AlertSubject): NonNullable<AlertAnswer['subject']> {
  if (subject.kind === 'idc') return { kind: 'node', idc: subject.idc };
  if (subject.kind === 'application') return { ...subject, ...applicationParts(subject.application) };
  return subject.group === undefined ? subject : { ...subject, ...keyParts(subject.group) };
}

export function alertAnswer(alert: Alert): AlertAnswer {
  const { id, name, severity, subject, message, sinceWallMs, causedBy } = alert;
  return {
    id,
    name,
    severity,
    subject: subjectAnswer(subject),
    ...keyParts(releasedGroup(subject)),
    ...(subject.node === undefined ? {} : { node: subject.node }),
    ...releasedName(alert),
    message,
    sinceWallMs,
    ...(causedBy !== undefined && { causedBy }),
  };
}

export function* listedAlerts(
  all: readonly Alert[],
  { nodeApi, clock }: Pick<HttpListenerPorts, 'nodeApi' | 'clock'>,
): Steps<{ readonly alerts: AlertAnswer[]; readonly leftOut: number }> {
  const ownerOf = ownerOfAlerts(nodeApi.state(), clock.now().wallMs);
  const alerts = yield* mapInSteps(mostSevere(all, LIMITS.alertsListed), (alert): AlertAnswer => {
    const found = ownerOf(alert);
    if (found === null) return alertAnswer(alert);
    const { name: application, owner, class: serviceClass } = found.application;
    return {
      ...alertAnswer(alert),
      application,
      owner,
      class: serviceClass,
      silenced: found.silence !== null,
    };
  });
  return { alerts, leftOut: all.length - alerts.length };
}

export const alertList = serve(ENDPOINTS.alertList, async ({ ports: { nodeApi, nodeAlerts, clock } }) =>
  accepted({
    ...(await inSlices(listedAlerts([...nodeAlerts(), ...nodeApi.alerts()], { nodeApi, clock }))),
    stale: !nodeApi.isCurrent(),
  }),
);

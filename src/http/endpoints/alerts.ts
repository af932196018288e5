/** Lists the active alerts: this node's own alerts about nodes, and the leader's alerts. */
import type { AlertAnswer } from '../../contract/alerts.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { type Alert, mostSevere } from '../../core/alerts/board.ts';
import { releasedGroup, releasedName } from '../../core/alerts/released.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { keyParts, serve } from '../endpoint.ts';

export function alertAnswer(alert: Alert): AlertAnswer {
  const { id, name, severity, subject, message, sinceWallMs } = alert;
  return {
    id,
    name,
    severity,
    subject: subject.group === undefined ? subject : { ...subject, ...keyParts(subject.group) },
    ...keyParts(releasedGroup(subject)),
    ...(subject.node === undefined ? {} : { node: subject.node }),
    ...releasedName(alert),
    message,
    sinceWallMs,
  };
}

export function listedAlerts(all: readonly Alert[]): {
  readonly alerts: AlertAnswer[];
  readonly leftOut: number;
} {
  const alerts = mostSevere(all, LIMITS.alertsListed).map(alertAnswer);
  return { alerts, leftOut: all.length - alerts.length };
}

export const alertList = serve(ENDPOINTS.alertList, ({ ports: { nodeApi, nodeAlerts } }) =>
  accepted({ ...listedAlerts([...nodeAlerts(), ...nodeApi.alerts()]), stale: !nodeApi.isCurrent() }),
);

/**
 * Finds the alerts that follow from the replicated state and the passing of time: about requests that wait for
 * approval, tokens that expire, and masters that stay down.
 */
import { applicationsIn } from '../../core/access/roles.ts';
import type { Alert, AlertFinding } from '../../core/alerts/board.ts';
import { isOutage } from '../../core/alerts/outages.ts';
import { consentText } from '../../core/primitives/applications.ts';
import { dateText, dayAt } from '../../core/primitives/calendar.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { firstNames, groupBy } from '../../core/primitives/lists.ts';
import { applicationKey } from '../../core/state/applications/application.ts';
import { isOpen } from '../../core/state/applications/request.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { findTopicView } from '../../core/state/topic-view.ts';

export const REMINDERS = ['grantRequested', 'approvalRequested', 'tokenExpires', 'topicMasterDown'] as const;

/**
 * `tokenExpires` is raised `longestMs` before a token expires, or `share` of the token's lifetime before if that is
 * shorter. The alert stays for the same time after the expiry.
 */
const TOKEN_WARNING = { longestMs: 14 * 86_400_000, share: 1 / 5 } as const;
const NAMED = 5;
/**
 * How long an outage has to last before the owners of the group's topics are alerted. A failover takes seconds, so owners are
 * alerted only if no failover happens.
 */
const MASTER_DOWN_MS = 60_000;

function requestAlerts({ requests }: MetadataState, wallMs: number): AlertFinding[] {
  const waiting = [...requests.values()]
    .filter((request) => isOpen(request, wallMs))
    .flatMap((request) =>
      request.consents
        .filter(({ approvedBy }) => approvedBy === undefined)
        .map((consent) => {
          const { approver, name: topic } = consent;
          const alert =
            approver === null
              ? ({
                  name: 'approvalRequested',
                  subject: { kind: 'application', application: applicationKey(request) },
                } as const)
              : ({
                  name: 'grantRequested',
                  subject: { kind: 'application', application: approver, topic },
                } as const);
          return {
            alert,
            text: `${applicationKey(request)} asks to ${consentText(consent)} (${request.id})`,
          };
        }),
    );
  return [...groupBy(waiting, ({ alert }) => JSON.stringify(alert)).values()].flatMap((alike) => {
    const message = `Approve or decline these requests, which \`pollux application requests\` shows in full: ${firstNames(
      alike.map(({ text }) => text),
      NAMED,
    )}.`;
    return alike[0] === undefined ? [] : { ...alike[0].alert, message };
  });
}

/**
 * Finds the alerts about expiring tokens: one for each application concerned, and one for the operators. The subject of
 * the operators' alert is the leading node, because released clients know no subject for the whole tier.
 */
function tokenAlerts(
  { tokens, applications }: MetadataState,
  leader: NodeName,
  wallMs: number,
): AlertFinding[] {
  const ending = [...tokens.values()].flatMap(({ id, grant, createdWallMs }) => {
    if (grant?.expiresWallMs == null) return [];
    const endsMs = grant.expiresWallMs;
    if (
      Math.abs(endsMs - wallMs) >
      Math.min(TOKEN_WARNING.longestMs, TOKEN_WARNING.share * (endsMs - createdWallMs))
    )
      return [];
    const text = `${id} ${wallMs < endsMs ? 'expires' : 'has expired'} on ${dateText(dayAt('UTC', endsMs))} (UTC)`;
    return [null, ...applicationsIn(grant).filter((key) => applications.has(key))].map((application) => ({
      application,
      text,
    }));
  });
  return [...groupBy(ending, ({ application }) => application)].map(([application, alike]) => ({
    name: 'tokenExpires',
    subject: application === null ? { kind: 'node', node: leader } : { kind: 'application', application },
    message: `Have an admin replace or revoke these tokens: ${firstNames(
      alike.map(({ text }) => text),
      NAMED,
    )}.`,
  }));
}

function masterAlerts(state: MetadataState, alerts: readonly Alert[], wallMs: number): AlertFinding[] {
  const lasting = alerts.filter((alert) => isOutage(alert) && wallMs - alert.sinceWallMs >= MASTER_DOWN_MS);
  const down = new Set<string | undefined>(lasting.map(({ subject }) => subject.group));
  if (down.size === 0) return [];
  return [...state.applications].flatMap(([application, { cluster, topics }]) => {
    const places = topics
      .flatMap(({ name }) => findTopicView(state, cluster, name)?.places ?? [])
      .flatMap((place) =>
        down.has(`${place.cluster}/${place.group}`) ? `${place.topic} on ${place.group}` : [],
      );
    const message = `Ask the operators when the master will be back. For over a minute, the master of these queues has been down or has taken no writes: ${firstNames(places, NAMED)}. Sends that cannot use other queues fail, and consumers may have to wait too.`;
    return places.length === 0
      ? []
      : { name: 'topicMasterDown', subject: { kind: 'application', application }, message };
  });
}

export const remindersOf = (
  state: MetadataState,
  alerts: readonly Alert[],
  leader: NodeName,
  wallMs: number,
): AlertFinding[] => [
  ...requestAlerts(state, wallMs),
  ...tokenAlerts(state, leader, wallMs),
  ...masterAlerts(state, alerts, wallMs),
];

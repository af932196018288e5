/** The release of a Redis group: its plan, its progress, and the servers that could not be restored yet. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { handBackToSentinels } from '../../core/adoption/hand-back.ts';
import { isNamed } from '../../core/alerts/board.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { planRelease } from '../../core/state/groups/release-plan.ts';
import { keyOf, propose, requireGroup, serve, serveBody } from '../endpoint.ts';
import { requireServers } from './group-access.ts';

export const releaseGet = serve(ENDPOINTS.releaseGet, ({ parameters, query, ports: { nodeApi } }) => {
  const key = keyOf(query, parameters.group);
  const declared = requireGroup(nodeApi.state(), key);
  const release = declared.ok ? undefined : nodeApi.state().releases.get(key);
  const found = release === undefined ? declared : accepted(release.group);
  if (!found.ok) return found;
  const group = found.value;
  // Alerts from before the operator's last request describe earlier attempts, so they are ignored.
  const sinceWallMs = release?.requestedWallMs ?? Number.POSITIVE_INFINITY;
  const alerts = nodeApi
    .alerts()
    .filter(
      (alert) =>
        alert.subject.group === key && isNamed(alert, 'notReleased') && alert.sinceWallMs >= sinceWallMs,
    );
  const changed = group.kind === 'redis' && !group.watchOnly ? group.replicas : [];
  const servers = changed.map(({ id, endpoints }) => {
    const { changes, warnings } = planRelease(group, id, release !== undefined);
    const givenBack = release?.givenBack.find(({ replica }) => replica === id);
    const alert = givenBack === undefined ? alerts.find(({ subject }) => subject.server === id) : undefined;
    return {
      replica: id,
      address: endpoints.client,
      changes,
      warnings: [...(givenBack?.notes ?? []), ...warnings],
      done: givenBack !== undefined,
      problem: alert?.message ?? null,
    };
  });
  return accepted({ begun: release !== undefined, servers });
});

export const releaseRetry = serve(ENDPOINTS.releaseRetry, ({ parameters, query, ports }) =>
  propose(ports, {
    type: 'release.retry',
    key: keyOf(query, parameters.group),
    wallMs: ports.clock.now().wallMs,
  }),
);

export const releaseForget = serve(ENDPOINTS.releaseForget, ({ parameters, query, ports }) =>
  propose(ports, { type: 'release.forget', key: keyOf(query, parameters.group) }),
);

export const releaseToSentinels = serveBody(
  ENDPOINTS.releaseToSentinels,
  async ({ parameters, query, body, ports }) => {
    const key = keyOf(query, parameters.group);
    const servers = requireServers(ports);
    if (!servers.ok) return servers;
    const declared = requireGroup(ports.nodeApi.state(), key);
    const release = declared.ok ? undefined : ports.nodeApi.state().releases.get(key);
    const found = release === undefined ? declared : accepted(release.group);
    if (!found.ok) return found;
    const group = found.value;
    const from = group.fromSentinels;
    if (from === undefined || group.watchOnly || group.master === null)
      return refused('invalidRequest', `${key} was not taken over from Sentinels.`);
    // Otherwise pollux and the Sentinels would both manage the master.
    if (!body.plan && release?.givenBack.some(({ replica }) => replica === group.master) !== true)
      return refused('busy', `The master of ${key} is not released yet.`);
    const handBack = { group, from, servers: servers.value, timers: ports.timers };
    return accepted({ sentinels: await handBackToSentinels(handBack, body.plan) });
  },
);

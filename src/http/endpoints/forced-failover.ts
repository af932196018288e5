/**
 * The plan of a forced failover, and the resync of a server that such a failover has kept detached to preserve its
 * data.
 */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { replicaId } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { checkLevels } from '../../core/state/command-rule.ts';
import { RESTARTS_LEVEL } from '../../core/state/groups/restart-state.ts';
import { highestEpoch } from '../../core/state/queries.ts';
import {
  keyOf,
  propose,
  requireGroup,
  serve,
  serveBody,
  unexpectedReply,
  withFieldNamed,
} from '../endpoint.ts';

export const failoverPlan = serveBody(
  ENDPOINTS.failoverPlan,
  async ({ parameters, query, body, ports: { nodeApi } }) => {
    // Check the feature level first, because a leader of an older release does not know this request.
    const known = checkLevels(
      { type: 'failover plans' },
      { command: RESTARTS_LEVEL },
      nodeApi.state().featureLevel,
    );
    if (!known.ok) return known;
    const reply = await nodeApi.submit({
      type: 'failoverPlan',
      group: keyOf(query, parameters.group),
      to: body.to === undefined ? null : replicaId(body.to),
      unsafe: body.unsafe,
    });
    if (!reply.ok) return withFieldNamed(reply, 'key', 'group');
    const plan = reply.value;
    return plan.kind === 'failoverPlan' ? accepted(plan) : unexpectedReply('failoverPlan', plan);
  },
);

export const replicaRelease = serve(ENDPOINTS.replicaRelease, async ({ parameters, query, by, ports }) => {
  const key = keyOf(query, parameters.group);
  const group = requireGroup(ports.nodeApi.state(), key);
  if (!group.ok) return group;
  return await propose(ports, {
    type: 'group.releaseReplica',
    key,
    epoch: highestEpoch(group.value),
    replica: replicaId(parameters.replica),
    by,
    wallMs: ports.clock.now().wallMs,
  });
});

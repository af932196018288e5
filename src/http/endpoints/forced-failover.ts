/**
 * The plan of a forced failover, and the resync of a server that such a failover has kept detached to preserve its
 * data.
 */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { replicaId } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { judgeRetained, needsConfirmation } from '../../core/promotion/unreplicated-writes.ts';
import { retainedOf } from '../../core/state/groups/restarts.ts';
import { highestEpoch } from '../../core/state/queries.ts';
import {
  keyOf,
  propose,
  readBarrier,
  requireGroup,
  serve,
  serveBody,
  unexpectedReply,
  withFieldNamed,
} from '../endpoint.ts';

export const failoverPlan = serveBody(
  ENDPOINTS.failoverPlan,
  async ({ parameters, query, body, ports: { nodeApi } }) => {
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
  const replica = replicaId(parameters.replica);
  // A lagging node may not know yet that the server's writes could not be saved.
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const state = ports.nodeApi.state();
  const found = requireGroup(state, key);
  if (!found.ok) return found;
  const group = found.value;
  const finding = judgeRetained(state, group, replica, ports.nodeApi.figures().reportOf(key, replica));
  const isRetained = retainedOf(group).includes(replica);
  if (isRetained && query.unsafe !== 'true' && needsConfirmation(group, replica, finding))
    return refused('unprovable', `Nothing was changed. ${finding.detail}`, { field: 'unsafe' });
  const released = await propose(ports, {
    type: 'group.releaseReplica',
    key,
    epoch: highestEpoch(group),
    replica,
    by,
    wallMs: ports.clock.now().wallMs,
  });
  return released.ok ? accepted({ ...released.value, finding }) : released;
});

/**
 * Sessions of producers and consumers. The leader keeps the sessions, and decides how long the answer to a client's
 * long poll is held.
 */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ClientList } from '../../core/leader/session-requests.ts';
import { type ClusterName, clusterName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { SESSION_LIMITS } from '../../core/sessions/limits.ts';
import { planStreams } from '../../core/sessions/plan.ts';
import { assignmentWithoutLeader } from '../../core/sessions/roster.ts';
import type { SessionAssignment, SessionReport } from '../../core/streams/session-messages.ts';
import { inSlices } from '../../platform/turns.ts';
import { withinGrants } from '../applications/session-grants.ts';
import {
  type HttpListenerPorts,
  requireIdc,
  requireTopic,
  serve,
  serveBody,
  unexpectedReply,
} from '../endpoint.ts';
import { idcOfClient } from '../routes.ts';

/**
 * Whether this node assigns queues itself, because there has been no Raft leader for a while. Masters stay readable
 * without a leader, so consumers must be able to start.
 */
export const rebalancesWithoutLeader = ({ nodeApi }: Pick<HttpListenerPorts, 'nodeApi'>): boolean =>
  !nodeApi.isCurrent() &&
  (nodeApi.status().leaderHeardMsAgo ?? process.uptime() * 1_000) >= SESSION_LIMITS.leaderlessMs;

async function assignmentFor(
  ports: HttpListenerPorts,
  cluster: ClusterName,
  report: SessionReport,
): Promise<Result<SessionAssignment>> {
  // Without a leader, only a consumer's first report is answered here. Later ones fail, so that the consumer keeps
  // looking for a leader.
  if (report.consumer !== null && report.ordersSeen === null && rebalancesWithoutLeader(ports)) {
    const consumer = assignmentWithoutLeader(ports.nodeApi.state(), cluster, {
      ...report,
      ...report.consumer,
    });
    const { wallMs } = ports.clock.now();
    if (consumer.ok)
      return accepted({
        orders: 'leaderless',
        consumer: consumer.value,
        routesIndex: 0,
        problems: [],
        wallMs,
      });
  }
  const reply = await ports.nodeApi.submit({ type: 'clientSession', cluster, report });
  if (!reply.ok) return reply;
  return reply.value.kind === 'sessionOrders'
    ? accepted(reply.value.orders)
    : unexpectedReply('clientSession', reply.value);
}

export const clientSession = serveBody(
  ENDPOINTS.clientSession,
  async ({ query, body, address, caller, ports }) => {
    const state = ports.nodeApi.state();
    // Skip the check of the IDC on a node that has just started, because it knows no IDCs yet.
    const known =
      body.idc === null || state.tierId === null ? accepted(null) : requireIdc(state, body.idc, 'idc');
    if (!known.ok) return known;
    if (body.refusedLogin !== undefined && caller === null)
      return refused('unauthorized', 'A report of a refused login raises an alert, so it needs a token.');
    const cluster = clusterName(query.cluster);
    const { report, denied } = withinGrants(
      state,
      cluster,
      { ...body, idc: body.idc ?? idcOfClient(ports, address) },
      caller,
    );
    const assignment = await assignmentFor(ports, cluster, report);
    if (!assignment.ok || denied.size === 0) return assignment;
    const problems = [...denied.values(), ...assignment.value.problems].slice(
      0,
      SESSION_LIMITS.problemsPerSession,
    );
    const deniedTopics = [...denied.keys()];
    return {
      ...accepted({ ...assignment.value, problems, deniedTopics }),
      audited: { outcome: 'denied' as const, reason: problems[0]?.message ?? '' },
    };
  },
);

export async function listClients(
  { nodeApi }: HttpListenerPorts,
  {
    cluster,
    consumerGroup,
  }: { readonly cluster?: string | undefined; readonly consumerGroup?: string | undefined },
): Promise<Result<ClientList>> {
  const reply = await nodeApi.submit({
    type: 'clientList',
    cluster: cluster === undefined ? null : clusterName(cluster),
    consumerGroup: consumerGroup ?? null,
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'clientList'
    ? accepted(reply.value.list)
    : unexpectedReply('clientList', reply.value);
}

export const clientList = serve(ENDPOINTS.clientList, async ({ query, ports }) => {
  const [heard, sampled] = await Promise.all([listClients(ports, query), ports.governance.clients(query)]);
  if (!heard.ok) return heard;
  if (!sampled.ok) return accepted({ ...heard.value, problems: [sampled.refusal] });
  const { clients, leftOff, undeclared, problems } = sampled.value;
  return accepted({
    ...heard.value,
    clients: [...heard.value.clients, ...clients],
    leftOff: heard.value.leftOff + leftOff,
    undeclared: [...heard.value.undeclared, ...undeclared],
    ...(problems.length > 0 && { problems }),
  });
});

export const streamPlan = serveBody(ENDPOINTS.streamPlan, async ({ query: { cluster }, body, ports }) => {
  const { consumerGroup, members = [], join, leaveIdcs } = body;
  const list =
    consumerGroup === undefined ? accepted(null) : await listClients(ports, { cluster, consumerGroup });
  if (!list.ok) return list;
  const { isComplete = true, leftOff = 0, clients = [] } = list.value ?? {};
  if (!isComplete)
    return refused(
      'noLeader',
      'The leader is new and does not know all members yet; try again in a few seconds.',
    );
  if (leftOff > 0) return refused('limitReached', 'The consumer group is too large for a plan.');
  const state = ports.nodeApi.state();
  const topic = requireTopic(state, cluster, body.topic);
  if (!topic.ok) return topic;
  const named = { members: members.map(({ idc }) => idc), join: join.map(({ idc }) => idc), leaveIdcs };
  for (const [field, idcs] of Object.entries(named)) {
    for (const idc of new Set(idcs)) {
      const known = idc === null ? accepted(null) : requireIdc(state, idc, field);
      if (!known.ok) return known;
    }
  }
  const plan = await inSlices(planStreams(state, topic.value, clients, body));
  return plan.ok
    ? accepted({ topic: body.topic, consumerGroup: consumerGroup ?? null, ...plan.value })
    : plan;
});

export const gatewayList = serve(ENDPOINTS.gatewayList, async ({ parameters, query, ports }) => {
  const list = await listClients(ports, { ...query, ...parameters });
  if (!list.ok) return list;
  const gateways = list.value.clients.flatMap(({ session, gateway }) =>
    session && gateway ? { session, ...gateway } : [],
  );
  return accepted({ isComplete: list.value.isComplete, gateways });
});

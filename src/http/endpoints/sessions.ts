/** Sessions of producers and consumers. The leader keeps them, and decides how long it holds an answer. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ClientList } from '../../core/context/session-requests.ts';
import { clusterName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { type HttpListenerPorts, requireIdc, serve, serveBody, unexpectedReply } from '../endpoint.ts';

const clientSession = serveBody(ENDPOINTS.clientSession, async ({ query, body, ports }) => {
  const state = ports.face.state();
  // A node that has just started knows no IDC yet.
  const known =
    body.idc === null || state.tierId === null ? accepted(null) : requireIdc(state, body.idc, 'idc');
  if (!known.ok) return known;
  const reply = await ports.face.submit({
    type: 'clientSession',
    cluster: clusterName(query.cluster),
    report: body,
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'sessionOrders'
    ? accepted(reply.value.orders)
    : unexpectedReply('clientSession', reply.value);
});

export async function listClients(
  { face }: HttpListenerPorts,
  {
    cluster,
    consumerGroup,
  }: { readonly cluster?: string | undefined; readonly consumerGroup?: string | undefined },
): Promise<Result<ClientList>> {
  const reply = await face.submit({
    type: 'clientList',
    cluster: cluster === undefined ? null : clusterName(cluster),
    consumerGroup: consumerGroup ?? null,
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'clientList'
    ? accepted(reply.value.list)
    : unexpectedReply('clientList', reply.value);
}

const clientList = serve(ENDPOINTS.clientList, ({ query, ports }) => listClients(ports, query));

export const sessionHandlers = { clientSession, clientList };

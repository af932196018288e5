/** Heartbeats of brokers that register over HTTP. The node decides how long it holds an answer. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { HeartbeatAnswer } from '../../contract/heartbeat.ts';
import type { HeartbeatOrders } from '../../core/context/requests.ts';
import { incarnation, lineage, replicaId } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { keyOf, serveBody, unexpectedReply } from '../endpoint.ts';

const ordersView = (orders: HeartbeatOrders): HeartbeatAnswer => ({ ...orders, accept: [...orders.accept] });

export const heartbeat = serveBody(ENDPOINTS.heartbeat, async ({ query, body, ports }) => {
  const { report } = body;
  const reply = await ports.nodeApi.submit({
    type: 'heartbeat',
    heartbeat: {
      group: keyOf(query, body.group),
      replica: replicaId(body.replica),
      report: {
        ...report,
        incarnation: incarnation(report.incarnation),
        lineage: lineage(report.lineage),
        secondLineage: report.secondLineage === null ? null : lineage(report.secondLineage),
        secondOffset: BigInt(report.secondOffset),
        offset: BigInt(report.offset),
      },
      ordersSeen: body.ordersSeen,
      holdMs: body.holdMs,
    },
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'orders'
    ? accepted(ordersView(reply.value.orders))
    : unexpectedReply('heartbeat', reply.value);
});

/** Heartbeats of brokers that register over HTTP. The node decides how long it holds an answer. */

import type { z } from 'zod';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { HeartbeatAnswer, heartbeatRequestSchema } from '../../contract/heartbeat.ts';
import type { Heartbeat, HeartbeatOrders } from '../../core/leader/requests.ts';
import { incarnation, lineage, replicaId } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { keyOf, serveBody, unexpectedReply } from '../endpoint.ts';

const ordersView = ({ accept, history, acknowledge, ...orders }: HeartbeatOrders): HeartbeatAnswer => ({
  ...orders,
  accept: [...accept],
  history: history && {
    lineage: history.lineage,
    keep: history.keep.map((one) => ({ lineage: one.lineage, offset: one.offset.toString() })),
  },
  acknowledge: acknowledge && { count: acknowledge.count, from: [...acknowledge.from] },
});

function reportOf(body: z.output<typeof heartbeatRequestSchema>): Pick<Heartbeat, 'report' | 'kept'> {
  const report = {
    ...body.report,
    incarnation: incarnation(body.report.incarnation),
    lineage: lineage(body.report.lineage),
    secondLineage: body.report.secondLineage === null ? null : lineage(body.report.secondLineage),
    secondOffset: BigInt(body.report.secondOffset),
    offset: BigInt(body.report.offset),
  };
  if (body.protocol !== 2) return { report };
  if (body.kept == null) return { report, kept: null };
  const kept = { lineage: lineage(body.kept.lineage), offset: BigInt(body.kept.offset) };
  return { report: { ...report, secondLineage: kept.lineage, secondOffset: kept.offset }, kept };
}

export const heartbeat = serveBody(ENDPOINTS.heartbeat, async ({ query, body, ports }) => {
  if (body.protocol !== 2 && body.kept !== undefined)
    return refused('invalidRequest', 'A heartbeat with `kept` needs `"protocol": 2`.', { field: 'protocol' });
  const reply = await ports.nodeApi.submit({
    type: 'heartbeat',
    heartbeat: {
      group: keyOf(query, body.group),
      replica: replicaId(body.replica),
      ...reportOf(body),
      ordersSeen: body.ordersSeen,
      holdMs: body.holdMs,
    },
  });
  if (!reply.ok) return reply;
  return reply.value.kind === 'orders'
    ? accepted(ordersView(reply.value.orders))
    : unexpectedReply('heartbeat', reply.value);
});

/**
 * One control connection: once a session of a newer term, or of a later path to the server in the same term, has been on a
 * server, no older one does anything there. Nor does an earlier connection of the same session, whatever was under way.
 */
import type { ServerProcess } from '../../redis/server-process.ts';
import type { Session } from '../../redis/session.ts';
import { demand } from '../../world/violation.ts';
import { type BrokerOracle, sessionIn } from './broker-oracle.ts';

/** Compared from the left. */
type Order = readonly [term: number, path: number, connection: number];

function orderOf(session: Session): Order | null {
  const steering = sessionIn(session.user?.name);
  return steering === null ? null : [steering.term, steering.path, session.id];
}

function isBefore(one: Order, other: Order): boolean {
  const differs = one.findIndex((value, index) => value !== other[index]);
  return differs >= 0 && (one[differs] ?? 0) < (other[differs] ?? 0);
}

export function controlConnections(): BrokerOracle {
  const newest = new WeakMap<ServerProcess, Order>();
  return {
    server: {
      executing(process, session, name) {
        const order = orderOf(session);
        if (order === null) return;
        const before = newest.get(process) ?? order;
        demand(
          !isBefore(order, before),
          'a newer session silences the older ones',
          () =>
            `${name} of session ${order.join('/')} on ${process.host.address}, after session ${before.join('/')}`,
        );
        newest.set(process, order);
      },
    },
  };
}

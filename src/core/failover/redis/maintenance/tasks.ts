/** Issues maintenance tasks, and limits their rate. */

import type { Context } from '../../../leader/context.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { ControlOutcome } from '../../../promotion/control.ts';
import type { MaintenanceTask } from '../../../promotion/maintenance.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

/** The most groups for which a task is repeated in one second. With more groups, `pacedMs` lengthens the interval. */
const GROUPS_PER_SECOND = 100;

export const pacedMs = (context: Context, wantedMs: number): number =>
  Math.max(wantedMs, (context.state().groups.size * 1_000) / GROUPS_PER_SECOND);

export const hasMaintenance = (group: BrokerGroup): boolean => group.kind === 'redis' && !group.watchOnly;

export type MaintenanceOrder = {
  readonly server: Replica;
  /** If set, the task goes to this outside replica instead of `server`, through a node that reaches `server`. */
  readonly outside?: { readonly id: Replica['id']; readonly address: string };
  readonly task: MaintenanceTask;
  /** Receives the task's outcome. It is not called if a more urgent action on the server overtakes the task. */
  readonly onOutcome: (outcome: ControlOutcome) => void;
};

/** Returns false if nothing was issued: the leader has no lease, or another action is in flight for that server. */
export function issueMaintenance(
  context: Context,
  group: BrokerGroup,
  order: MaintenanceOrder,
  now: Instant,
): boolean {
  if (!context.leads(now)) return false;
  const { server, task, onOutcome } = order;
  const { id, address } = order.outside ?? { id: server.id, address: server.endpoints.client };
  const via = context.viaFor(group, server.id, now);
  const effect = context.dispatcher.issue(
    { ref: { group: group.key, replica: id }, address, broker: group.kind },
    { kind: 'upkeep', task },
    { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'upkeep' },
    onOutcome,
  );
  if (effect !== null) context.emit(effect);
  return effect !== null;
}

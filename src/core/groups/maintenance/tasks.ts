/** Issues maintenance tasks, and limits their rate. */

import type { Context } from '../../context/context.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ControlOutcome } from '../../promotion/control.ts';
import { MAINTENANCE_LEVEL, type MaintenanceTask } from '../../promotion/maintenance.ts';
import type { BrokerGroup, Replica } from '../../state/state.ts';

/** A tier with many groups repeats a task less often, so that it stays within this rate. */
const GROUPS_PER_SECOND = 100;

export const pacedMs = (context: Context, wantedMs: number): number =>
  Math.max(wantedMs, (context.state().groups.size * 1_000) / GROUPS_PER_SECOND);

export const hasMaintenance = (context: Context, group: BrokerGroup): boolean =>
  group.kind === 'redis' && !group.watchOnly && context.state().featureLevel >= MAINTENANCE_LEVEL;

export type MaintenanceOrder = {
  readonly server: Replica;
  /** The task goes to this outside replica instead, through a node that reaches `server`. */
  readonly outside?: { readonly id: Replica['id']; readonly address: string };
  readonly task: MaintenanceTask;
  /** Not called if a more urgent action overtakes the task. */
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

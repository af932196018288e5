/**
 * Raises an alert when a node cannot open a connection to a server, and briefly raises `maxclients` on a server that is
 * full. Established connections hide such problems until a failover needs a new one.
 */

import { aboutServer } from '../../../alerts/subject.ts';
import type { ConnectionObstacle } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import type { NodeName, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { hasMaintenance, issueMaintenance, pacedMs } from './tasks.ts';

const LOOK_EVERY_MS = 500;
/** An obstacle raises its alert after this time. A first DNS lookup, or raising `maxclients`, takes less. */
const ALERT_AFTER_MS = 2_500;
const ROOM_EVERY_MS = 10_000;

/** The alert for an obstacle. An unknown cause, which a node of a later release may report, gets `cannotConnect`. */
const alertNameOf = (cause: string) =>
  (['nameNotResolved', 'certificate', 'serverFull', 'noDescriptor'] as const).find(
    (name) => name === cause,
  ) ?? 'cannotConnect';

/** The reason why some node cannot connect to a server, and since when. */
type ObstacleWatch = { readonly cause: string; readonly sinceMs: number; roomDueMs: number };

const obstaclesOf = featureState({
  create: () => ({ dueMs: 0, servers: new Map<ReplicaId, ObstacleWatch>() }),
});

type Blocked = ConnectionObstacle & { readonly node: NodeName };

function blockedNodes(
  context: Context,
  group: BrokerGroup,
  { id }: Replica,
  now: Instant,
): readonly Blocked[] {
  const ref = { group: group.key, replica: id };
  const own = { node: context.options.self, said: context.evidenceStore.of(ref)?.newest.outcome };
  const isReached = context.freshReport(group, id, now) !== null;
  const isWitness = (node: NodeName): boolean => {
    const site = context.state().members.get(node)?.site;
    return site !== undefined && context.state().sites.get(site)?.kind === 'witness';
  };
  return (
    [own, ...context.observerReports.of(ref).filter(({ node }) => context.hears(node, now))]
      .flatMap(({ node, said }) => (said?.obstacle === undefined ? [] : [{ ...said.obstacle, node }]))
      // Dropped connections mean a full server only if a node reaches it: a proxy for a dead server drops them too.
      .filter(({ cause }) => cause !== 'serverFull' || isReached)
      // A witness needs no access to servers, and often does not know their names.
      .filter(({ cause, node }) => cause !== 'nameNotResolved' || !isWitness(node) || node === own.node)
  );
}

export function watchObstacles(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const nowMs = now.monotonicMs;
  const obstacles = obstaclesOf(run);
  if (group.kind !== 'redis' || nowMs < obstacles.dueMs) return;
  obstacles.dueMs = nowMs + LOOK_EVERY_MS;
  const former = obstacles.servers;
  obstacles.servers = new Map();
  for (const server of group.replicas) {
    const blocked = blockedNodes(context, group, server, now);
    if (blocked[0] === undefined) continue;
    const { cause, detail } = blocked[0];
    const known = former.get(server.id);
    const watch = known?.cause === cause ? known : { cause, sinceMs: nowMs, roomDueMs: nowMs };
    obstacles.servers.set(server.id, watch);
    const needsRoom = blocked.some((one) => one.cause === 'serverFull') && nowMs >= watch.roomDueMs;
    if (needsRoom && makeRoom(context, group, run, server, now))
      watch.roomDueMs = nowMs + pacedMs(context, ROOM_EVERY_MS);
    if (nowMs - watch.sinceMs < ALERT_AFTER_MS) continue;
    const nodes = blocked.filter((one) => one.detail === detail).map(({ node }) => node);
    const message = `${nodes.sort().join(', ')} cannot open a connection to ${server.id} (${server.endpoints.client}): ${detail}`;
    context.alerts.raise(alertNameOf(cause), aboutServer(group.key, server.id), message, now);
  }
  for (const [replica, { cause }] of former)
    if (obstacles.servers.get(replica)?.cause !== cause)
      context.alerts.clear(alertNameOf(cause), aboutServer(group.key, replica));
}

/**
 * Briefly raises `maxclients` on a full server, and returns whether the task was issued. That blocks other actions on
 * the server for a second, so it is skipped during a failover or a move.
 */
function makeRoom(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  server: Replica,
  now: Instant,
): boolean {
  if (!hasMaintenance(group) || group.phase.kind !== 'active' || group.master === null || run.move !== null)
    return false;
  if (run.round !== null || context.freshReport(group, group.master, now) === null) return false;
  // The task ends early once the named slave connects. No server is its own slave, so `maxclients` stays raised for the
  // full time.
  const task = { kind: 'makeRoom', slave: server.id } as const;
  return issueMaintenance(context, group, { server, task, onOutcome: () => undefined }, now);
}

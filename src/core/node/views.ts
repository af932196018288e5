/** Reads a node's measurements group by group: the health of servers, and the views that `core/what-if` takes. */

import { periodsOfRows } from '../failover/rocketmq/evidence.ts';
import { type GroupName, groupKey, replicaId } from '../primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import { lossRisksOf, waitsForConsent } from '../state/rocketmq/predictions.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import type { ServerView, View } from '../what-if/present.ts';
import type { NodeApi } from './node-api.ts';
import type { GroupFigures, ServerFigures, ServerHealth } from './server-health.ts';

/** The write rate is averaged over this time, so that one burst does not decide whether an IDC can carry the load. */
const LOAD_OVER_MS = 10_000;

const NO_ANSWER: ReadonlySet<ServerHealth['state']> = new Set(['down', 'silent', 'unknown']);

const seenAs = ({ id, site, address, state }: ServerHealth) => ({
  id,
  site,
  address,
  isUp: !NO_ANSWER.has(state),
});

/** The view of a Redis group. A caller that already has the group's figures can pass them as `servers`. */
export const viewOfGroup = (
  figures: GroupFigures,
  group: BrokerGroup,
  servers = figures.ofGroup(group),
): View => ({
  kind: 'group',
  group,
  servers: servers.map(({ health }) => ({
    ...seenAs(health),
    reachedBy: figures.reachedBy(group.key, replicaId(health.id)),
    report: figures.reportOf(group.key, replicaId(health.id)),
    heartbeat: null,
  })),
  bytesPerSecond: figures.bytesPerSecond(group.key, LOAD_OVER_MS),
});

function brokerView(figures: GroupFigures, { health }: ServerFigures): ServerView {
  const rows = figures.brokerEvidence({
    cluster: health.cluster,
    name: health.group,
    address: health.address,
  });
  const { heartbeat = null, priority = null, objection, gaps } = rows[0] ?? {};
  return {
    ...seenAs(health),
    reachedBy: rows.map(({ observer }) => observer),
    report: null,
    heartbeat: heartbeat === null ? null : { ...heartbeat, priority },
    periods: periodsOfRows(rows),
    objection,
    gaps,
  };
}

/** The view of a RocketMQ broker set. Null if the state has no set of that name. */
export function viewOfBrokerSet(
  figures: GroupFigures,
  state: Pick<MetadataState, 'brokerSets' | 'namedSets' | 'registrations'>,
  name: GroupName,
  brokers = figures.ofBrokerSet(name),
): View | null {
  const servers = brokers.map((broker) => brokerView(figures, broker));
  const set = state.brokerSets.get(name);
  if (set !== undefined) {
    const bytesPerSecond = figures.bytesPerSecond(set.key, LOAD_OVER_MS);
    const elected = masterBrokerOf(set);
    return {
      kind: 'brokerSet',
      set,
      servers,
      bytesPerSecond,
      isUnaskable: figures.hasUnaskableBrokers(set.key),
      lossRisks: elected === null ? [] : lossRisksOf(state, set, elected),
      waitsForConsent: elected !== null && waitsForConsent(state, set, elected),
    };
  }
  const cluster = state.namedSets.get(name)?.cluster;
  if (cluster === undefined) return null;
  const master = brokers.find(({ health }) => health.role === 'master')?.health.id ?? null;
  return { kind: 'routesOnly', set: { key: groupKey(cluster, name), cluster, name }, servers, master };
}

/** The views of all groups and broker sets. It yields after each one, and counts its work in groups. */
export function* viewsOf(nodeApi: Pick<NodeApi, 'state' | 'figures'>): Steps<View[]> {
  const { groups, brokerSets, namedSets } = nodeApi.state();
  const setNames = new Set([...brokerSets.keys(), ...namedSets.keys()]);
  const views: View[] = [];
  for (const key of [...groups.keys()]) {
    const group = nodeApi.state().groups.get(key);
    if (group !== undefined) views.push(viewOfGroup(nodeApi.figures(), group));
    yield 1;
  }
  for (const name of setNames) {
    const view = viewOfBrokerSet(nodeApi.figures(), nodeApi.state(), name);
    if (view !== null) views.push(view);
    yield 1;
  }
  return views;
}

/** The rows of `NodeApi.serverHealth`, with a pause after each group and broker set. */
export function* healthOfServers(
  nodeApi: Pick<NodeApi, 'state' | 'figures' | 'serverHealth'>,
): Steps<readonly ServerHealth[]> {
  const rows: ServerHealth[] = [];
  for (const key of [...nodeApi.state().groups.keys()]) {
    const group = nodeApi.state().groups.get(key);
    if (group !== undefined) for (const { health } of nodeApi.figures().ofGroup(group)) rows.push(health);
    yield VALUE_WORK_BYTES;
  }
  const { brokerSets, namedSets, registrations } = nodeApi.state();
  const unlisted = new Set(registrations.keys());
  for (const name of new Set([...brokerSets.keys(), ...namedSets.keys()])) {
    for (const { health } of nodeApi.figures().ofBrokerSet(name)) {
      rows.push(health);
      unlisted.delete(health.address);
    }
    yield VALUE_WORK_BYTES;
  }
  // A registered broker that has no id in its set is known only to the walk through all servers.
  return unlisted.size === 0 ? rows : nodeApi.serverHealth();
}

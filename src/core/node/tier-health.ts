/** One word for the whole tier, with its reasons: the first line of `pollux status`, its `--check`, and `pollux_health`. */

import { isUrgent } from '../context/alerts.ts';
import { activeSyncSet } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import type { NodeFace } from './face.ts';
import { CRITICAL_NODE_CAUSES, type NodeFinding } from './node-health.ts';
import type { ServerHealth } from './server-health.ts';

/** `critical`: writes stand still somewhere, or no failover could come. `warning`: anything else that is amiss. */
export type TierHealth = { readonly level: 'ok' | 'warning' | 'critical'; readonly reasons: string[] };

const NAMES_PER_REASON = 3;

type Trouble = { readonly isCritical: boolean; readonly what: string; readonly who: string };

export const isServerWell = ({ state, role }: ServerHealth): boolean => state === 'up' && role !== 'outside';

function groupTroubles(group: BrokerGroup): Trouble[] {
  const { phase, master, key: who } = group;
  if (phase.kind !== 'active' && (phase.reason === 'switchover' || phase.reason === 'adoption'))
    return [{ isCritical: false, what: phase.reason, who }];
  if (phase.kind !== 'active' || master === null) return [{ isCritical: true, what: 'no master', who }];
  return activeSyncSet(group)?.degraded === true ? [{ isCritical: false, what: 'degraded', who }] : [];
}

function stateTroubles({ groups, brokerSets, namedSets, stops }: MetadataState): Trouble[] {
  const masterless = [
    ...[...brokerSets.values()].filter(({ master }) => master === null),
    ...[...namedSets.values()].filter(({ name, addresses }) => !brokerSets.has(name) && !addresses.has(0)),
  ];
  return [
    ...[...groups.values()].flatMap(groupTroubles),
    ...masterless.map(({ cluster, name }) => ({
      isCritical: true,
      what: 'no master',
      who: `${cluster}/${name}`,
    })),
    ...stops.map(({ by }) => ({ isCritical: false, what: 'automatic action stopped by', who: by })),
  ];
}

const serverTrouble = ({ role, state, group, id }: ServerHealth): Trouble => ({
  isCritical: role === 'master' && state !== 'unknown',
  what: state === 'up' ? 'outside of the sync set' : `${role === 'master' ? role : 'slave'} ${state}`,
  who: id.startsWith(group) ? id : `${id} of ${group}`,
});

/** One line for each kind of trouble, the critical ones first. */
function reasonsOf(troubles: readonly Trouble[]): string[] {
  const names = new Map<string, Set<string>>();
  for (const { what, who } of troubles.toSorted(
    (one, other) => Number(other.isCritical) - Number(one.isCritical),
  ))
    names.set(what, (names.get(what) ?? new Set<string>()).add(who));
  return [...names].map(([what, all]) => {
    const more = all.size > NAMES_PER_REASON ? ` and ${all.size - NAMES_PER_REASON} more` : '';
    return `${what}: ${[...all].slice(0, NAMES_PER_REASON).join(', ')}${more}`;
  });
}

export function tierHealth(
  face: Pick<NodeFace, 'state' | 'isCurrent' | 'alerts' | 'nodeHealth'>,
  servers: readonly ServerHealth[],
  findings: readonly NodeFinding[],
): TierHealth {
  const state = face.state();
  const { self, nodes } = face.nodeHealth();
  const troubles: Trouble[] = [
    ...findings.map(({ node, cause }) => ({
      isCritical: CRITICAL_NODE_CAUSES.includes(cause),
      what: cause,
      who: node,
    })),
    ...nodes
      .filter((one) => one.state === 'unknown')
      .map(({ node }) => ({ isCritical: false, what: 'not heard yet', who: node })),
    ...servers.filter((server) => !isServerWell(server)).map(serverTrouble),
    ...stateTroubles(state),
    ...face.alerts().map((alert) => ({ isCritical: isUrgent(alert), what: alert.code, who: alert.group })),
  ];
  if (state.tierId === null) troubles.push({ isCritical: true, what: 'in no tier yet', who: self });
  else if (!face.isCurrent()) troubles.push({ isCritical: false, what: 'not current', who: self });
  if (troubles.length === 0) return { level: 'ok', reasons: [] };
  return {
    level: troubles.some(({ isCritical }) => isCritical) ? 'critical' : 'warning',
    reasons: reasonsOf(troubles),
  };
}

/**
 * The overall health level of the nodes and all their groups, with its reasons: the first line of `pollux status`, its
 * `--check`, and `pollux_health`.
 */

import { type Alert, isCritical, isTrouble } from '../alerts/board.ts';
import { lostIdcsIn } from '../alerts/consequences.ts';
import { releasedGroup } from '../alerts/released.ts';
import { firstNames } from '../primitives/lists.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { activeSyncSet } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';
import { isBelowBaseLevel } from '../state/tier/upgrade.ts';
import type { NodeApi } from './node-api.ts';
import type { ServerHealth } from './server-health.ts';

/** `critical`: some group takes no writes, an IDC is lost, or no failover would be possible. `warning`: any other problem. */
export type TierHealth = { readonly level: 'ok' | 'warning' | 'critical'; readonly reasons: string[] };

const NAMES_PER_REASON = 3;

export type Trouble = { readonly isCritical: boolean; readonly what: string; readonly who: string };

export const isServerWell = ({ state, role }: ServerHealth): boolean => state === 'up' && role !== 'outside';

export const noMaster = ({ cluster, name }: Pick<BrokerGroup, 'cluster' | 'name'>): Trouble => ({
  isCritical: true,
  what: 'no master',
  who: `${cluster}/${name}`,
});

export function groupTrouble(group: BrokerGroup): Trouble | null {
  const { phase, master, key: who } = group;
  if (phase.kind !== 'active' && (phase.reason === 'switchover' || phase.reason === 'adoption'))
    return { isCritical: false, what: phase.reason, who };
  if (phase.kind !== 'active' || master === null) return noMaster(group);
  return activeSyncSet(group)?.degraded === true ? { isCritical: false, what: 'degraded', who } : null;
}

/** Yielding costs more than checking a healthy group, so this many are checked between two yields. */
const CALM_GROUPS_PER_STEP = 16;

/** Yields the problems that the replicated state shows, and null for healthy groups, so that the caller can pause. */
function* stateTroubles({ groups, brokerSets, namedSets, stops }: MetadataState): Generator<Trouble | null> {
  let looked = 0;
  for (const group of groups.values()) {
    const trouble = groupTrouble(group);
    looked += 1;
    if (trouble !== null || looked % CALM_GROUPS_PER_STEP === 0) yield trouble;
  }
  for (const set of brokerSets.values()) yield set.master === null ? noMaster(set) : null;
  for (const set of namedSets.values())
    yield brokerSets.has(set.name) || set.addresses.has(0) ? null : noMaster(set);
  for (const { by } of stops) yield { isCritical: false, what: 'automatic action stopped by', who: by };
}

export const serverTrouble = ({ role, state, group, id }: ServerHealth): Trouble => ({
  isCritical: role === 'master' && state !== 'unknown',
  what:
    state === 'up'
      ? 'outside of the sync set'
      : `${role === 'master' ? role : 'slave'} ${state === 'wrongRole' ? 'in the wrong role' : state}`,
  who: id.startsWith(group) ? id : `${id} of ${group}`,
});

const alertTrouble = (alert: Alert): Trouble => ({
  isCritical: isCritical(alert),
  what: alert.name,
  who: alert.subject.idc ?? alert.subject.node ?? alert.subject.application ?? releasedGroup(alert.subject),
});

type HealthApi = Pick<NodeApi, 'state' | 'isCurrent' | 'alerts' | 'nodeHealth'>;

function* troublesOfTier(
  nodeApi: HealthApi,
  servers: Iterable<ServerHealth>,
  nodeAlerts: readonly Alert[],
  alerts: readonly Alert[],
): Generator<Trouble | null> {
  const { self, nodes } = nodeApi.nodeHealth();
  // A lost IDC explains most other reasons, so it is named first.
  yield* [...lostIdcsIn(alerts).values()].map(alertTrouble);
  yield* nodeAlerts.filter(isTrouble).map(alertTrouble);
  for (const { node, state } of nodes)
    if (state === 'unknown') yield { isCritical: false, what: 'not heard yet', who: node };
  for (const server of servers) yield isServerWell(server) ? null : serverTrouble(server);
  yield* stateTroubles(nodeApi.state());
  for (const alert of alerts.filter(isTrouble)) yield alertTrouble(alert);
  if (nodeApi.state().tierId === null) yield { isCritical: true, what: 'in no tier yet', who: self };
  else if (isBelowBaseLevel(nodeApi.state()))
    yield { isCritical: true, what: 'no failovers before the next step of `pollux tier upgrade`', who: self };
  else if (!nodeApi.isCurrent()) yield { isCritical: false, what: 'not current', who: self };
}

function reasonOf(what: string, all: ReadonlySet<string>): string {
  const named: string[] = [];
  for (const who of all) if (named.push(who) === NAMES_PER_REASON) break;
  return `${what}: ${firstNames(named, NAMES_PER_REASON, all.size)}`;
}

/**
 * Computes the health level, with one reason for each kind of problem, the critical ones first. `servers` may leave out
 * the healthy ones.
 */
export function* judgeHealth(
  nodeApi: HealthApi,
  servers: Iterable<ServerHealth>,
  nodeAlerts: readonly Alert[],
  alerts: readonly Alert[] = nodeApi.alerts(),
): Steps<TierHealth> {
  const critical = new Map<string, Set<string>>();
  const others = new Map<string, Set<string>>();
  for (const trouble of troublesOfTier(nodeApi, servers, nodeAlerts, alerts)) {
    if (trouble !== null) {
      const names = trouble.isCritical ? critical : others;
      names.set(trouble.what, (names.get(trouble.what) ?? new Set<string>()).add(trouble.who));
    }
    yield VALUE_WORK_BYTES;
  }
  const reasons = [...critical, ...others].map(([what, all]) => reasonOf(what, all));
  return { level: critical.size > 0 ? 'critical' : others.size > 0 ? 'warning' : 'ok', reasons };
}

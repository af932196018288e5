/**
 * The metrics that the Prometheus alert rules use: health, alerts, and whether each group and broker set
 * takes writes.
 */

import { type Alert, isTrouble, mostSevere } from '../core/alerts/board.ts';
import { entryOf } from '../core/alerts/catalogue.ts';
import { followsCutLine, lostIdcsIn } from '../core/alerts/consequences.ts';
import { isOutage } from '../core/alerts/outages.ts';
import { impactOf } from '../core/alerts/page-text.ts';
import { ALERT_CODES } from '../core/alerts/released.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import { SERVER_STATES, type ServerHealth } from '../core/node/server-health.ts';
import { judgeHealth } from '../core/node/tier-health.ts';
import { healthOfServers } from '../core/node/views.ts';
import { groupKey } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { type Steps, VALUE_WORK_BYTES } from '../core/primitives/steps.ts';
import { pushTo } from '../core/routing/allocate.ts';
import { acknowledgingCount } from '../core/state/queries.ts';
import type { BrokerGroup } from '../core/state/state.ts';
import { ownerOfAlerts } from '../governance/paging/alert-owners.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';
import { LARGE_STEP } from '../platform/turns.ts';

const HEALTH_VALUES = { ok: 0, warning: 1, critical: 2 } as const;
const WRITE_GAUGES = [
  'pollux_group_active',
  'pollux_group_blocked',
  'pollux_broker_set_mastered',
  'pollux_broker_set_blocked',
] as const;

export function* setHealth(
  measures: MetricsRegistry,
  nodeApi: NodeApi,
  nodeAlerts: readonly Alert[],
  wallMs: number,
): Steps<void> {
  const servers = yield* healthOfServers(nodeApi);
  const alerts = [...nodeAlerts, ...nodeApi.alerts()];
  for (const state of SERVER_STATES) {
    measures.set('pollux_servers', { state }, servers.filter((server) => server.state === state).length);
    yield LARGE_STEP;
  }
  const { level } = yield* judgeHealth(nodeApi, servers, nodeAlerts);
  measures.set('pollux_health', {}, HEALTH_VALUES[level]);
  yield* setAlerts(measures, alerts, ownerOfAlerts(nodeApi.state(), wallMs));
  setAlertTexts(measures, alerts);
  setReleasedAlerts(measures, nodeApi, alerts);
  yield* setWrites(measures, nodeApi, servers, alerts);
}

function* setAlerts(
  measures: MetricsRegistry,
  alerts: readonly Alert[],
  ownerOf: ReturnType<typeof ownerOfAlerts>,
): Steps<void> {
  measures.clear('pollux_alert');
  measures.clear('pollux_alert_cause');
  measures.clear('pollux_alert_lost_idc');
  measures.clear('pollux_alert_cut_line');
  const idcByAlertId = new Map([...lostIdcsIn(alerts)].map(([idc, { id }]) => [id, idc]));
  for (const alert of mostSevere(alerts, LIMITS.alertsListed)) {
    const { name, severity, subject, backlogCause: cause } = alert;
    const {
      kind,
      node = '',
      group = '',
      server = '',
      topic = '',
      consumerGroup = '',
      application = '',
    } = subject;
    const found = ownerOf({ name, subject });
    const place = kind === 'brokerSet' ? { group: '', broker_set: group } : { group, broker_set: '' };
    const labels = {
      name,
      severity,
      subject: kind,
      node,
      ...place,
      server,
      topic,
      consumer_group: consumerGroup,
      application: found?.key ?? application,
      owner: found?.application.owner ?? '',
      class: found?.application.class ?? '',
      silenced: found === null ? '' : String(found.silence !== null),
    };
    measures.set('pollux_alert', labels, 1);
    const lostIdc = idcByAlertId.get(alert.causedBy ?? alert.id);
    if (lostIdc !== undefined)
      measures.set(
        'pollux_alert_lost_idc',
        { name, severity, subject: kind, node, ...place, server, lost_idc: lostIdc },
        1,
      );
    if (severity === 'critical' && followsCutLine(alert))
      measures.set('pollux_alert_cut_line', { name, ...place }, 1);
    // The cause changes while the alert lasts. As a label of `pollux_alert`, it would restart the `for` of a rule.
    if (cause !== undefined)
      measures.set(
        'pollux_alert_cause',
        { name, application, topic, consumer_group: consumerGroup, cause },
        1,
      );
    yield VALUE_WORK_BYTES;
  }
}

function setAlertTexts(measures: MetricsRegistry, alerts: readonly Alert[]): void {
  measures.clear('pollux_alert_info');
  for (const name of new Set(alerts.map((alert) => alert.name))) {
    const impact = impactOf(name);
    const entry = entryOf(name);
    if (impact !== null && entry !== null)
      measures.set('pollux_alert_info', { name, impact, meaning: entry.meaning, remedy: entry.remedy }, 1);
  }
}

/** Sets `pollux_alerts` and `pollux_node_alerts`, the older metrics that are kept beside `pollux_alert`. */
function setReleasedAlerts(measures: MetricsRegistry, nodeApi: NodeApi, alerts: readonly Alert[]): void {
  // Only the leader counts, so that a sum over the nodes is right.
  const counted = nodeApi.status().role === 'leader' ? alerts.filter(isTrouble) : [];
  for (const code of ALERT_CODES)
    measures.set('pollux_alerts', { code }, counted.filter((alert) => alert.code === code).length);
  measures.clear('pollux_node_alerts');
  for (const { node } of nodeApi.nodeHealth().nodes)
    measures.set('pollux_node_alerts', { peer: node, cause: 'nodeSilent' }, 0);
  for (const { name, subject } of alerts)
    if (subject.kind === 'node') measures.set('pollux_node_alerts', { peer: subject.node, cause: name }, 1);
}

/**
 * An `unknown` server counts as healthy, so that a witness without a route to the servers raises no false
 * alarm.
 */
const mayServe = ({ state }: ServerHealth): boolean => state === 'up' || state === 'unknown';

/** A `failing` master is not gone: it answers, but refuses writes. */
const isMasterGone = (servers: readonly ServerHealth[]): boolean =>
  servers.some((server) => server.role === 'master' && !mayServe(server) && server.state !== 'failing');

function isBlocked(group: BrokerGroup, servers: readonly ServerHealth[]): boolean {
  const set = group.syncSets.at(-1);
  if (set === undefined || servers.some(({ role, state }) => role === 'master' && state === 'failing'))
    return true;
  // The slaves of a dead master have no link. That is one outage, and `pollux_group_active` shows it.
  const missing =
    group.watchOnly || isMasterGone(servers)
      ? []
      : servers.filter((server) => server.role === 'slave' && !mayServe(server));
  return acknowledgingCount(set) > set.members.length - missing.length;
}

/**
 * Sets the gauges that say whether each group and broker set takes writes. It uses the node's own probes as well as the
 * replicated state, because the state cannot change without a majority.
 */
function* setWrites(
  measures: MetricsRegistry,
  nodeApi: NodeApi,
  servers: readonly ServerHealth[],
  alerts: readonly Alert[],
): Steps<void> {
  const byGroup = new Map<string, ServerHealth[]>();
  for (const server of servers) {
    pushTo(byGroup, groupKey(server.cluster, server.group), server);
    yield VALUE_WORK_BYTES;
  }
  const stopped = new Set(alerts.filter(isOutage).map(({ subject }) => subject.group));
  for (const name of WRITE_GAUGES) measures.clear(name);
  for (const group of [...nodeApi.state().groups.values()]) {
    yield VALUE_WORK_BYTES;
    const labels = { group: group.key };
    const own = byGroup.get(group.key) ?? [];
    const isActive = group.phase.kind === 'active' && group.master !== null && !isMasterGone(own);
    measures.set('pollux_group_active', labels, Number(isActive));
    // A group without a master does not count as blocked too, so that one outage fires one rule.
    const isRefusing = isActive && stopped.has(group.key);
    measures.set('pollux_group_blocked', labels, Number(isRefusing || isBlocked(group, own)));
  }
  const { brokerSets, namedSets } = nodeApi.state();
  const registering = [...namedSets.values()].filter(({ name }) => !brokerSets.has(name));
  for (const set of [...brokerSets.values(), ...registering]) {
    yield VALUE_WORK_BYTES;
    const key = groupKey(set.cluster, set.name);
    const hasMaster = 'master' in set ? set.master !== null : set.addresses.has(0);
    const isMastered = hasMaster && !isMasterGone(byGroup.get(key) ?? []);
    measures.set('pollux_broker_set_mastered', { broker_set: key }, Number(isMastered));
    measures.set('pollux_broker_set_blocked', { broker_set: key }, Number(isMastered && stopped.has(key)));
  }
}

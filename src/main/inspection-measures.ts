/**
 * The metrics of what the worker finds at the brokers: probes, the masters' memory and disk, and the message rates of
 * clusters and topics. Only the leader has them, so each figure has one series.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { NodeApi } from '../core/node/node-api.ts';
import type { TopicMeasures } from '../governance/topics/flows/views.ts';
import type { GroupHealth, InspectionView } from '../governance/topics/inspection/views.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';

const INSPECTION_METRIC_LIMITS = {
  /** The most groups that are exported, the worst first. */
  groups: 500,
  /** The most topics that are exported, the busiest first. */
  topics: 2_000,
  /** A scrape waits this long for a busy worker, and then uses the previous figures. */
  waitMs: 1_000,
} as const;

const USAGE_GAUGES = [
  ['pollux_master_memory_used_bytes', ({ memory }) => memory?.usedBytes ?? null],
  ['pollux_master_memory_limit_bytes', ({ memory }) => memory?.limitBytes ?? null],
  ['pollux_master_disk_used_ratio', ({ disk }) => disk?.usedShare ?? null],
] as const satisfies readonly (readonly [string, (health: GroupHealth) => number | null])[];

type Sources = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'status'>;
  readonly governance?: () => Pick<GovernancePort, 'view'>;
};

function setGroup(measures: MetricsRegistry, health: GroupHealth): void {
  const group = `${health.cluster}/${health.group}`;
  for (const { idc, light, tookMs } of health.probes) {
    if (light !== 'unknown')
      measures.set('pollux_inspection_probe_success', { group, idc }, Number(tookMs !== null));
    if (tookMs !== null)
      measures.set('pollux_inspection_probe_seconds', { group, idc }, Math.round(tookMs * 10) / 10_000);
  }
  for (const [name, figureOf] of USAGE_GAUGES) {
    const figure = figureOf(health);
    if (figure !== null) measures.set(name, { group }, figure);
  }
}

function setBrokers(measures: MetricsRegistry, view: InspectionView | null): void {
  measures.clear('pollux_inspection_probe_success');
  measures.clear('pollux_inspection_probe_seconds');
  measures.clear('pollux_cluster_written_per_second');
  for (const [name] of USAGE_GAUGES) measures.clear(name);
  for (const health of view?.groups ?? []) setGroup(measures, health);
  for (const { cluster, written } of view?.clusters ?? [])
    if (written.perSecond !== null)
      measures.set('pollux_cluster_written_per_second', { broker_cluster: cluster }, written.perSecond);
}

function setTopics(measures: MetricsRegistry, view: TopicMeasures | null): void {
  measures.clear('pollux_topic_written_per_second');
  measures.set('pollux_topics_left_off', {}, view?.leftOff ?? 0);
  for (const { cluster, topic, writtenPerSecond } of view?.topics ?? [])
    if (writtenPerSecond !== null)
      measures.set('pollux_topic_written_per_second', { broker_cluster: cluster, topic }, writtenPerSecond);
}

/** A figure that is not known has no series, because a forecast would take 0 for a measurement. */
export async function setInspection(
  measures: MetricsRegistry,
  { nodeApi, governance }: Sources,
): Promise<void> {
  const state = nodeApi.state();
  // A question would start the worker, which a tier of caches does not need.
  const isDue = nodeApi.status().role === 'leader' && state.topics.size + state.namedSets.size > 0;
  const worker = isDue ? governance?.() : undefined;
  const asked = Promise.all([
    worker?.view('inspection', { limit: INSPECTION_METRIC_LIMITS.groups }),
    worker?.view('topicMeasures', { limit: INSPECTION_METRIC_LIMITS.topics }),
  ]);
  const views = await Promise.race([asked, sleep(INSPECTION_METRIC_LIMITS.waitMs, null, { ref: false })]);
  if (views === null) return;
  const [brokers, topics] = views;
  setBrokers(measures, brokers?.ok ? brokers.value : null);
  // Each half sets thousands of series in a large tier, and this is the consensus thread.
  await nextTurn();
  setTopics(measures, topics?.ok ? topics.value : null);
}

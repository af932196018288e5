/** The metrics of the inspection's probes. Only the leader has them, so each probe has one series. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeApi } from '../core/node/node-api.ts';
import type { NodeMetrics as Measures } from '../platform/metrics.ts';
import type { GovernancePort } from '../worker/governance-port.ts';

const PROBE_METRIC_LIMITS = {
  /** The most groups that are exported, the worst first. */
  groups: 500,
  /** A scrape waits this long for a busy worker, and then uses the previous figures. */
  waitMs: 1_000,
} as const;

type Sources = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'status'>;
  readonly governance?: () => Pick<GovernancePort, 'view'>;
};

export async function setProbes(measures: Measures, { nodeApi, governance }: Sources): Promise<void> {
  const { topics, namedSets } = nodeApi.state();
  // A question would start the worker, which a tier of caches does not need.
  const isDue = nodeApi.status().role === 'leader' && topics.size + namedSets.size > 0;
  const { groups: limit, waitMs } = PROBE_METRIC_LIMITS;
  const view = isDue
    ? await Promise.race([governance?.().view('inspection', { limit }), sleep(waitMs, null, { ref: false })])
    : undefined;
  if (view === null) return;
  measures.clear('pollux_inspection_probe_success');
  measures.clear('pollux_inspection_probe_seconds');
  for (const { cluster, group, probes } of view?.ok ? view.value.groups : []) {
    for (const { idc, light, tookMs } of probes) {
      const labels = { group: `${cluster}/${group}`, idc };
      if (light !== 'unknown')
        measures.set('pollux_inspection_probe_success', labels, Number(tookMs !== null));
      if (tookMs !== null)
        measures.set('pollux_inspection_probe_seconds', labels, Math.round(tookMs * 10) / 10_000);
    }
  }
}

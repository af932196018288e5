/** The metrics of services' hosts and calls. Only the leader has them, so each resource has one series. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { NodeApi } from '../core/node/node-api.ts';
import type { ResourceFigures, ServiceMeasures } from '../governance/applications/services/figures.ts';
import { SERVICE_LIMITS } from '../governance/applications/services/limits.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';

const SERVICE_METRIC_LIMITS = {
  servicesPerTurn: 50,
  /** A scrape waits this long for a busy worker, and then uses the previous figures. */
  waitMs: 1_000,
} as const;

const perSecond = (calls: number): number => Number(((1_000 * calls) / SERVICE_LIMITS.countedMs).toFixed(3));

const GAUGES = [
  ['pollux_service_passed_per_second', ({ passed }) => perSecond(passed)],
  ['pollux_service_blocked_per_second', ({ blocked }) => perSecond(blocked)],
  ['pollux_service_failed_per_second', ({ failed }) => perSecond(failed)],
  ['pollux_service_open_breakers', ({ openAt }) => openAt.length],
] as const satisfies readonly (readonly [string, (figures: ResourceFigures) => number])[];

type Sources = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'status'>;
  readonly governance?: () => Pick<GovernancePort, 'view'>;
};

function setService(measures: MetricsRegistry, service: ServiceMeasures): void {
  const { application, owner, readHosts, unreadHosts, resources } = service;
  measures.set('pollux_service_hosts', { application, owner, state: 'read' }, readHosts);
  measures.set('pollux_service_hosts', { application, owner, state: 'unreadable' }, unreadHosts);
  for (const figures of resources)
    for (const [name, figureOf] of GAUGES)
      measures.set(name, { application, owner, resource: figures.resource }, figureOf(figures));
}

/** Returns the function that a scrape calls to bring the metrics of services up to date. */
export function serviceMeasures(
  measures: MetricsRegistry,
  { nodeApi, governance }: Sources,
): () => Promise<void> {
  const refresh = async (): Promise<void> => {
    const isDue = nodeApi.status().role === 'leader' && nodeApi.state().applications.size > 0;
    const { servicesPerTurn, waitMs } = SERVICE_METRIC_LIMITS;
    const limit = SERVICE_LIMITS.resourcesMeasured;
    const asked = isDue ? governance?.().view('serviceMeasures', { limit }) : undefined;
    const view = asked && (await Promise.race([asked, sleep(waitMs, null, { ref: false })]));
    if (view === null) return;
    for (const name of [...GAUGES.map(([one]) => one), 'pollux_service_hosts'] as const) measures.clear(name);
    for (const [index, service] of (view?.ok ? view.value : []).entries()) {
      setService(measures, service);
      if ((index + 1) % servicesPerTurn === 0) await nextTurn();
    }
  };
  // Concurrent scrapes share one refresh, so that neither clears the series that the other has set.
  let refreshing: Promise<void> | null = null;
  return () => {
    refreshing ??= refresh().finally(() => {
      refreshing = null;
    });
    return refreshing;
  };
}

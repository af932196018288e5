/** The metrics of owners' flows: backlog, age, rates and cause. Only the leader has them, so each flow has one series. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { NodeApi } from '../core/node/node-api.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { FLOW_LIMITS } from '../governance/topics/flows/limits.ts';
import type { FlowRow } from '../governance/topics/flows/views.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';

const FLOW_METRIC_LIMITS = {
  flowsPerTurn: 200,
  /** Scrapes within this time share one answer of the worker. */
  cachedMs: 2_000,
  /** A scrape waits this long for a busy worker, and then uses the previous figures. */
  waitMs: 1_000,
} as const;

const GAUGES = [
  ['pollux_flow_backlog_messages', (flow) => flow.backlog],
  ['pollux_flow_oldest_age_seconds', ({ oldestAgeMs }) => oldestAgeMs && oldestAgeMs / 1_000],
  ['pollux_flow_written_per_second', (flow) => flow.writtenPerSecond],
  ['pollux_flow_consumed_per_second', (flow) => flow.consumedPerSecond],
  ['pollux_flow_dead_letters', (flow) => flow.deadLetters],
] as const satisfies readonly (readonly [string, (flow: FlowRow) => number | null])[];

type Sources = {
  readonly nodeApi: Pick<NodeApi, 'state' | 'status'>;
  readonly clock: ClockPort;
  readonly governance?: () => Pick<GovernancePort, 'view'>;
};

function setFlow(measures: MetricsRegistry, flow: FlowRow): void {
  const { cluster, application, owner, topic, consumerGroup, cause } = flow;
  if (application === null) return;
  const labels = {
    application: `${cluster}/${application}`,
    owner: owner ?? '',
    topic,
    consumer_group: consumerGroup,
  };
  for (const [name, figureOf] of GAUGES) {
    const figure = figureOf(flow);
    if (figure !== null) measures.set(name, labels, figure);
  }
  measures.set('pollux_flow_cause', { ...labels, cause }, 1);
}

/** Returns the function that a scrape calls to bring the metrics of flows up to date. */
export function flowMeasures(
  measures: MetricsRegistry,
  { nodeApi, clock, governance }: Sources,
): () => Promise<void> {
  let asked = { atMs: Number.NEGATIVE_INFINITY, isDone: true, answered: Promise.resolve() };
  let setting = Promise.resolve();
  const set = async (flows: readonly FlowRow[], leftOff: number): Promise<void> => {
    for (const name of [...GAUGES.map(([one]) => one), 'pollux_flow_cause'] as const) measures.clear(name);
    measures.set('pollux_flows_left_off', {}, leftOff);
    for (const [index, flow] of flows.entries()) {
      setFlow(measures, flow);
      if ((index + 1) % FLOW_METRIC_LIMITS.flowsPerTurn === 0) await nextTurn();
    }
  };
  const refresh = async (): Promise<void> => {
    const isDue = nodeApi.status().role === 'leader' && nodeApi.state().applications.size > 0;
    const list = isDue
      ? await governance?.().view('flowList', { limit: FLOW_LIMITS.measured, isLimitShared: true })
      : null;
    setting = list?.ok ? set(list.value.flows, list.value.leftOff) : set([], 0);
    await setting;
    asked.isDone = true;
  };
  return async () => {
    const { monotonicMs } = clock.now();
    if (asked.isDone && monotonicMs - asked.atMs >= FLOW_METRIC_LIMITS.cachedMs)
      asked = { atMs: monotonicMs, isDone: false, answered: refresh() };
    await Promise.race([asked.answered, sleep(FLOW_METRIC_LIMITS.waitMs, null, { ref: false })]);
    await setting;
  };
}

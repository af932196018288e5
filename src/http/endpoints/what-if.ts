/** Forecasts what a failure would cost. The node answers from its own view, with or without a leader. */

import type { z } from 'zod';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { declaredCapacity, type GroupForecastAnswer, type WhatIfAnswer } from '../../contract/what-if.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import { viewsOf } from '../../core/node/views.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import type { AssumedFailure } from '../../core/what-if/aftermath.ts';
import { type ForecastRow, forecast } from '../../core/what-if/forecast.ts';
import { withKafka } from '../../core/what-if/kafka.ts';
import { UNTOUCHED } from '../../core/what-if/outlook.ts';
import { masterIn, namesOf, presentOf, type ServerView } from '../../core/what-if/present.ts';
import { understand } from '../../core/what-if/question.ts';
import { type HttpListenerPorts, serve } from '../endpoint.ts';

/** Forecasts need no token and run on the consensus thread, so their number and their time slices are limited. */
const COST_LIMITS = { forecastsAtOnce: 4, sliceMs: 3, pauseMs: 3 } as const;

type Query = z.output<typeof ENDPOINTS.whatIf.query>;

const placed = ({ id, site }: ServerView) => ({ id, site });

function rowView(row: ForecastRow): GroupForecastAnswer {
  const { view, outcome, cause, detail, order, pauseMs, degraded, loss, command, race, nextMaster } = row;
  const { cluster, name: group } = namesOf(view);
  const master = masterIn(view);
  return {
    cluster,
    group,
    kind: view.kind === 'group' ? view.group.kind : 'rocketmq',
    outcome,
    cause,
    detail,
    order,
    pauseMs,
    degraded,
    loss,
    command,
    master: master === null ? null : placed(master),
    nextMaster: nextMaster === null ? null : placed(nextMaster),
    otherCandidates: row.otherCandidates.map(placed),
    race: race === null ? null : { detail: race.detail, otherOutcomes: [...race.otherOutcomes] },
  };
}

function* answer(
  { nodeApi, clock, provenRate }: HttpListenerPorts,
  query: Query,
): Steps<Result<WhatIfAnswer & { readonly failure: AssumedFailure }>> {
  const views = yield* viewsOf(nodeApi);
  const { node, leader } = nodeApi.status();
  const { wallMs } = clock.now();
  const stale = !nodeApi.isCurrent();
  const present = presentOf(nodeApi.state(), nodeApi.nodeHealth(), leader, nodeApi.figures().timing, wallMs);
  const understood = understand(present, views, query);
  if (!understood.ok) return understood;
  const { text, command, isMaster = false } = understood.value;
  const { rows, ...sums } = yield* forecast(present, views, understood.value, (idc) => ({
    declaredBytesPerSecond: query.capacityBytesPerSecond ?? declaredCapacity(nodeApi.state().keyValues, idc),
    provenBytesPerSecond: provenRate?.(idc) ?? null,
  }));
  yield 1;
  const search = query.search?.toLowerCase();
  const listed = rows.filter(({ view, cause }) =>
    search === undefined
      ? query.all === 'true' || cause !== UNTOUCHED
      : namesOf(view).name.toLowerCase().includes(search),
  );
  return accepted({
    question: { failure: query.failure, text, command, isMaster },
    failure: understood.value.failure,
    ...sums,
    groups: listed.slice(0, query.limit).map(rowView),
    leftOut: Math.max(0, listed.length - query.limit),
    node,
    stale,
    wallMs,
  });
}

async function inSlices<Value>({ clock, timers }: HttpListenerPorts, steps: Steps<Value>): Promise<Value> {
  for (;;) {
    const untilMs = clock.now().monotonicMs + COST_LIMITS.sliceMs;
    do {
      const step = steps.next();
      if (step.done === true) return step.value;
    } while (clock.now().monotonicMs < untilMs);
    await new Promise<void>((goOn) => timers.after(COST_LIMITS.pauseMs, goOn));
  }
}

async function withExternalClusters(
  { nodeApi, governance }: HttpListenerPorts,
  ofGroups: WhatIfAnswer,
  failure: AssumedFailure,
  limit: number,
): Promise<WhatIfAnswer> {
  const { externalClusters, sites } = nodeApi.state();
  if (externalClusters.size === 0) return ofGroups;
  if (failure.kind === 'linkCut')
    return {
      ...ofGroups,
      notes: [...ofGroups.notes, 'Topics on Kafka are foreseen only for the loss of an IDC.'],
    };
  if (failure.kind !== 'siteLost' || sites.get(failure.site)?.kind !== 'idc') return ofGroups;
  const kafka = await governance.view('kafkaForecasts', { idc: failure.site, limit });
  if (kafka.ok) return withKafka(ofGroups, kafka.value);
  const verdict = `${ofGroups.verdict} Topics on external clusters cannot be foreseen. ${kafka.refusal.message}`;
  return { ...ofGroups, verdict, level: ofGroups.level === 'ok' ? 'warning' : ofGroups.level };
}

const underWay = new WeakMap<NodeApi, number>();

export const whatIf = serve(ENDPOINTS.whatIf, async ({ query, ports }) => {
  const count = (more: number): void => {
    underWay.set(ports.nodeApi, (underWay.get(ports.nodeApi) ?? 0) + more);
  };
  if ((underWay.get(ports.nodeApi) ?? 0) >= COST_LIMITS.forecastsAtOnce)
    return refused(
      'overloaded',
      'This node is busy with other forecasts; try again shortly, or ask another node.',
    );
  count(1);
  try {
    const found = await inSlices(ports, answer(ports, query));
    if (!found.ok) return found;
    const { failure, ...ofGroups } = found.value;
    return accepted(await withExternalClusters(ports, ofGroups, failure, query.limit));
  } finally {
    count(-1);
  }
});

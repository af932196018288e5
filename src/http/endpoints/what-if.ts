/** What a failure would cost. The node that is asked answers from what it sees itself, with or without a leader. */

import type { z } from 'zod';
import { capacityKey } from '../../contract/choices.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { GroupForecastAnswer, WhatIfAnswer } from '../../contract/what-if.ts';
import type { NodeFace } from '../../core/node/face.ts';
import { sightsOf } from '../../core/node/sights.ts';
import type { SiteName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { forecast, type Row } from '../../core/what-if/forecast.ts';
import { UNTOUCHED } from '../../core/what-if/outlook.ts';
import { masterIn, namesOf, presentOf, type ServerSight } from '../../core/what-if/present.ts';
import { understand } from '../../core/what-if/question.ts';
import { type HttpListenerPorts, serve } from '../endpoint.ts';

/** Anybody may ask, and the loop of the node shares its thread with the answer. */
const COST_LIMITS = { forecastsAtOnce: 4, sliceMs: 3, pauseMs: 3 } as const;

type Query = z.output<typeof ENDPOINTS.whatIf.query>;

const placed = ({ id, site }: ServerSight) => ({ id, site });

function rowView(row: Row): GroupForecastAnswer {
  const { sight, outcome, cause, detail, order, pauseMs, degraded, loss, command, race, nextMaster } = row;
  const { cluster, name: group } = namesOf(sight);
  const master = masterIn(sight);
  return {
    ...{ cluster, group, kind: sight.kind === 'group' ? sight.group.kind : 'rocketmq' },
    ...{ outcome, cause, detail, order, pauseMs, degraded, loss, command },
    master: master === null ? null : placed(master),
    nextMaster: nextMaster === null ? null : placed(nextMaster),
    otherCandidates: row.otherCandidates.map(placed),
    race: race === null ? null : { detail: race.detail, otherOutcomes: [...race.otherOutcomes] },
  };
}

/** Any client may write the key-value, so what is no rate counts as no declaration. */
function declaredRate(face: NodeFace, idc: SiteName): number | null {
  const text = face.state().keyValues.get(capacityKey(idc));
  const parsed = ENDPOINTS.whatIf.query.shape.capacityBytesPerSecond.safeParse(text);
  return parsed.data ?? null;
}

function* answer({ face, clock, provenRate }: HttpListenerPorts, query: Query): Steps<Result<WhatIfAnswer>> {
  const sights = yield* sightsOf(face);
  const { node, leader } = face.status();
  const { wallMs } = clock.now();
  const stale = !face.isCurrent();
  const present = presentOf(face.state(), face.nodeHealth(), leader, face.figures().timing, wallMs);
  const understood = understand(present, sights, query);
  if (!understood.ok) return understood;
  const { text, command } = understood.value;
  const { rows, ...sums } = yield* forecast(present, sights, understood.value, (idc) => ({
    declaredBytesPerSecond: query.capacityBytesPerSecond ?? declaredRate(face, idc),
    provenBytesPerSecond: provenRate?.(idc) ?? null,
  }));
  yield 1;
  const search = query.search?.toLowerCase();
  const listed = rows.filter(({ sight, cause }) =>
    search === undefined
      ? query.all === 'true' || cause !== UNTOUCHED
      : namesOf(sight).name.toLowerCase().includes(search),
  );
  return accepted({
    question: { failure: query.failure, text, command },
    ...sums,
    groups: listed.slice(0, query.limit).map(rowView),
    leftOut: Math.max(0, listed.length - query.limit),
    ...{ node, stale, wallMs },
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

const underWay = new WeakMap<NodeFace, number>();

export const whatIfHandlers = {
  whatIf: serve(ENDPOINTS.whatIf, async ({ query, ports }) => {
    const count = (more: number): void => {
      underWay.set(ports.face, (underWay.get(ports.face) ?? 0) + more);
    };
    if ((underWay.get(ports.face) ?? 0) >= COST_LIMITS.forecastsAtOnce)
      return refused(
        'overloaded',
        'This node works on other forecasts; try again shortly, or ask another node.',
      );
    count(1);
    try {
      return await inSlices(ports, answer(ports, query));
    } finally {
      count(-1);
    }
  }),
};

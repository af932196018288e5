/** Endpoints that plan, start, show, pause, resume and abort rotations. */

import { randomUUID } from 'node:crypto';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { RotationPlanAnswer } from '../../contract/rotations.ts';
import type { ReplyValue } from '../../core/leader/requests.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { stalledWaitCount } from '../../core/promotion/draining.ts';
import { interruptedTopics } from '../../core/site-moves/set-redirects.ts';
import {
  type Prediction,
  predictedMsOf,
  predictedSteps,
  predictorOf,
} from '../../core/state/rotations/prediction.ts';
import { isRotation } from '../../core/state/rotations/report-queries.ts';
import type { RotationTerms } from '../../core/state/rotations/report-state.ts';
import { checkRotationBegin, checkTerms } from '../../core/state/rotations/rotations.ts';
import { standingOf } from '../../core/state/site-moves/drill-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { inSlices } from '../../platform/turns.ts';
import {
  type Caller,
  type HttpListenerPorts,
  propose,
  readBarrier,
  serve,
  serveBody,
  unexpectedReply,
} from '../endpoint.ts';
import { successorWarnings } from './broker-configs.ts';
import { brokerSetWarnings, setMovesOf, switchOffWarnings, warningOf } from './plan-warnings.ts';
import { reportOf, reportSummaryView, termsView } from './report-views.ts';
import { termsOf } from './schedules.ts';

const BASES: Readonly<Record<Prediction['basis'], string>> = {
  own: 'its moves in the last drill',
  alike: 'moves of its kind in earlier drills',
  default: 'nothing: no move of its kind was measured yet',
};

type Plan = Extract<ReplyValue, { kind: 'rotationPlan' }>;

function fixedWaitWarnings(state: MetadataState, { idcs, holdMs }: RotationTerms, { rows }: Plan): string[] {
  const counts = rows.map(({ group }) => stalledWaitCount(state.groups.get(group), idcs));
  return [...new Set(counts)].flatMap((count) =>
    warningOf(
      rows.filter((_, at) => count !== null && counts[at] === count),
      `Clients that send a fixed WAIT ${count} get no acknowledgement from an evacuation until its return, longer than the hold of ${durationText(holdMs)}, in`,
    ),
  );
}

/** Why no rotation begins now: with a node missing, switching an IDC off would cost the majority. */
function missingNodes({ nodeApi }: HttpListenerPorts): string[] {
  const missing = nodeApi
    .nodeHealth()
    .nodes.filter(({ state, isLearner }) => state === 'silent' || isLearner);
  if (missing.length === 0) return [];
  const names = missing.map(({ node }) => node).join(', ');
  return [
    `A node is missing (${names}), so the loss of an IDC could cost the majority. Bring it back, or give --allow-missing-node.`,
  ];
}

function warningsOf(state: MetadataState, { rows, findings }: Plan): string[] {
  return [
    ...findings.map((detail) => `A guard would pause it now: ${detail}`),
    ...warningOf(
      rows.filter(({ problem }) => problem !== null),
      'It would end incomplete, because these cannot be moved now',
    ),
    ...warningOf(
      rows.filter(({ move, isBrokerSet }) => !isBrokerSet && move?.withoutOldIdc?.state === 'degraded'),
      'While an IDC is evacuated, these groups acknowledge writes with fewer copies than their policy asks for',
    ),
    ...switchOffWarnings(rows),
    ...brokerSetWarnings(state, setMovesOf(state, rows)),
  ];
}

function planView(state: MetadataState, terms: RotationTerms, plan: Plan): RotationPlanAnswer {
  const steps = predictedSteps(state, terms);
  const predict = predictorOf(state);
  const checked = checkRotationBegin(state, terms);
  const groups = plan.rows.flatMap((row) => {
    const standing = standingOf(state, row);
    if (standing === null) return [];
    const { gapMs, basis } = predict(standing);
    return {
      ...keyParts(row.group),
      kind: standing.kind,
      from: row.from,
      to: row.move?.to ?? null,
      predictedGapMs: row.move === null || basis === 'default' ? null : gapMs,
      basis: BASES[basis],
      problem: row.problem?.message ?? null,
    };
  });
  return {
    terms: termsView(terms),
    steps: steps.map(({ kind, idc, groups, predictedMs }) => ({ kind, idc, groups, predictedMs })),
    predictedMs: predictedMsOf(steps),
    groups,
    leftOff: plan.leftOff,
    obstacles: checked.ok ? [] : [checked.refusal.message],
    warnings: [...fixedWaitWarnings(state, terms, plan), ...warningsOf(state, plan)],
  };
}

async function planRotation(
  ports: HttpListenerPorts,
  caller: Caller | null,
  terms: RotationTerms,
): Promise<Result<RotationPlanAnswer>> {
  const { nodeApi } = ports;
  const checked = checkTerms(nodeApi.state(), terms);
  if (!checked.ok) return checked;
  const reply = await nodeApi.submit({ type: 'rotationPlan', terms });
  if (!reply.ok) return reply;
  if (reply.value.kind !== 'rotationPlan') return unexpectedReply('rotationPlan', reply.value);
  const plan = planView(nodeApi.state(), terms, reply.value);
  plan.warnings.unshift(
    ...(await successorWarnings(ports, caller, setMovesOf(nodeApi.state(), reply.value.rows))),
  );
  const interrupted = await inSlices(interruptedTopics(nodeApi.state()));
  const sets = new Set(
    reply.value.rows.flatMap(({ group, isBrokerSet }) => (isBrokerSet ? keyParts(group).group : [])),
  );
  for (const [set, { named, count }] of interrupted) {
    if (sets.has(set))
      plan.warnings.push(
        `Sends can fail while ${set} moves, because these topics have no other set to go to: ${firstNames(named, named.length, count)}.`,
      );
  }
  return accepted(plan);
}

const saidTo = (rotationId: string, by: string, { clock }: HttpListenerPorts) => ({
  rotationId,
  by,
  wallMs: clock.now().wallMs,
});

export const rotationPlan = serveBody(
  ENDPOINTS.rotationPlan,
  async ({ body: { allowMissingNode, ...body }, caller, ports }) => {
    const current = await readBarrier(ports);
    const plan = current.ok
      ? await planRotation(ports, caller, termsOf(ports.nodeApi.state(), body))
      : current;
    if (plan.ok && !allowMissingNode) plan.value.obstacles.push(...missingNodes(ports));
    return plan;
  },
);

export const rotationBegin = serveBody(
  ENDPOINTS.rotationBegin,
  async ({ body: { allowMissingNode, ...body }, by, ports }) => {
    const current = await readBarrier(ports);
    if (!current.ok) return current;
    const [missing] = allowMissingNode ? [] : missingNodes(ports);
    if (missing !== undefined) return refused('majorityAtRisk', missing, { field: 'allowMissingNode' });
    const rotationId = `rotation-${randomUUID().slice(0, 13)}`;
    const terms = termsOf(ports.nodeApi.state(), body);
    const begun = await propose(
      ports,
      { type: 'rotation.begin', terms, ...saidTo(rotationId, by, ports) },
      'terms',
    );
    return begun.ok ? accepted({ kind: 'rotationStarted' as const, rotationId }) : begun;
  },
);

export const rotationList = serve(ENDPOINTS.rotationList, ({ ports: { nodeApi } }) => {
  const state = nodeApi.state();
  return accepted({
    rotations: state.reports
      .filter(isRotation)
      .map((one) => reportSummaryView(state, one))
      .reverse(),
  });
});

export const rotationGet = serve(ENDPOINTS.rotationGet, async ({ parameters: { id }, ports }) => {
  const report = await reportOf(ports, id);
  if (!report.ok || report.value.kind === 'rotation') return report;
  return refused('unknownRecord', `${id} is not a rotation; GET /v1/reports/${id} has its report.`, {
    field: 'id',
  });
});

export const rotationPause = serveBody(ENDPOINTS.rotationPause, ({ parameters: { id }, body, by, ports }) =>
  propose(ports, {
    type: 'rotation.pause',
    cause: 'operator',
    detail: body.reason,
    ...saidTo(id, by, ports),
  }),
);

export const rotationResume = serveBody(ENDPOINTS.rotationResume, ({ parameters: { id }, by, ports }) =>
  propose(ports, { type: 'rotation.resume', isAutomatic: false, ...saidTo(id, by, ports) }),
);

export const rotationAbort = serveBody(ENDPOINTS.rotationAbort, ({ parameters: { id }, body, by, ports }) =>
  propose(ports, { type: 'rotation.abort', isAutomatic: false, ...body, ...saidTo(id, by, ports) }),
);

export const reportGet = serve(ENDPOINTS.reportGet, ({ parameters: { id }, ports }) => reportOf(ports, id));

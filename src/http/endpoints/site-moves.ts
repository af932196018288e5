/** Drills, which move masters out of an IDC and back, and the rules for returning. */

import { randomUUID } from 'node:crypto';
import type { z } from 'zod';
import type {
  DrillDetail,
  DrillPlanAnswer,
  DrillSummary,
  ReturnRuleAnswer,
  returnRuleRemovalSchema,
} from '../../contract/drills.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ClientRequest, ReplyValue } from '../../core/leader/requests.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { type GroupKey, keyParts, parseGroupKey, siteName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { PROGRAM_STEPS, programErrorsIn } from '../../core/promotion/programs.ts';
import { type InterruptedTopics, interruptedTopics } from '../../core/site-moves/set-redirects.ts';
import { displacedFrom } from '../../core/state/site-moves/displaced.ts';
import {
  type Drill,
  type ReturnRule,
  type ReturnScope,
  TIER_RULE,
} from '../../core/state/site-moves/drill-state.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { inSlices } from '../../platform/turns.ts';
import {
  type Caller,
  type HttpListenerPorts,
  keyOf,
  propose,
  serve,
  serveBody,
  unexpectedReply,
  withFieldNamed,
} from '../endpoint.ts';
import { successorWarnings } from './broker-configs.ts';
import { brokerSetWarnings, setMovesOf, switchOffWarnings } from './plan-warnings.ts';

export function drillSummaryView(drill: Drill): DrillSummary;
export function drillSummaryView(drill: Drill | null): DrillSummary | null;
export function drillSummaryView(drill: Drill | null): DrillSummary | null {
  if (drill === null) return null;
  const { abort, troubles: _troubles, changedWallMs: _changed, ...rest } = drill;
  return { ...rest, counts: { ...rest.counts }, abortedBy: abort?.by ?? null };
}

/** The steps of a move's history record that are added to a drill's rows: changed settings, and errors of clients. */
const REPORTED_STEPS: readonly string[] = ['aligned', PROGRAM_STEPS.after];

/**
 * Lists each group's move in the newest drill. A move's entry in the state is not updated once the master has moved, so
 * later client errors are added from the history.
 */
function moveViews({ drillMoves, history }: MetadataState): DrillDetail['moves'] {
  const moves = history.filter(({ reason }) => reason === 'switchover');
  const stepsOf = new Map(moves.map(({ group, epoch, steps }) => [`${group} ${epoch}`, steps]));
  return [...drillMoves.values()].map(({ group, ...move }) => {
    const isMovedGroup = move.state === 'moved' && move.attempts > 0 && move.isBrokerSet !== true;
    const steps = (isMovedGroup && stepsOf.get(`${group} ${move.epoch + 1}`)) || [];
    const hasErrors = programErrorsIn(move.detail).length > 0;
    const further = steps.filter(
      ({ step }) => REPORTED_STEPS.includes(step) && !(hasErrors && step === PROGRAM_STEPS.after),
    );
    return { ...keyParts(group), ...move, detail: [move, ...further].map(({ detail }) => detail).join('; ') };
  });
}

/** For each cluster, the command that brings back the masters which a return leaves out. */
function displacedWarnings(state: MetadataState, idc: Drill['idc'], moved: readonly GroupKey[]): string[] {
  const left = displacedFrom(state, idc)
    .filter((key) => !moved.includes(key))
    .map(keyParts);
  return [...new Set(left.map(({ cluster }) => cluster))].map((cluster) => {
    const names = left.flatMap((one) => (one.cluster === cluster ? one.group : []));
    const command = commandLine('idc return', [idc, ...names.slice(0, LIMITS.groupsPerNamedDrill)], {
      cluster,
    });
    return `This return leaves out ${counted(names.length, 'master')} that a failover took out of ${idc}. For that move back, run: ${command}`;
  });
}

function drillDetailView(state: MetadataState, drill: Drill): DrillDetail {
  const isNewest = state.drills.at(-1) === drill;
  const hasReturned = isNewest && drill.kind === 'return' && drill.outcome === 'completed';
  const warnings = hasReturned ? displacedWarnings(state, drill.idc, []) : [];
  return {
    ...drillSummaryView(drill),
    moves: isNewest ? moveViews(state) : [],
    troubles: drill.troubles.map(({ group, detail }) => ({ ...keyParts(group), detail })),
    ...(warnings.length > 0 && { warnings }),
  };
}

type DrillPlan = Extract<ReplyValue, { kind: 'drillPlan' }>;

const drillPlanView = (
  { rows, leftOff }: DrillPlan,
  interrupted: ReadonlyMap<string, InterruptedTopics>,
): DrillPlanAnswer => ({
  kind: 'drillPlan',
  rows: rows.map(({ group, move, ...row }) => ({
    ...keyParts(group),
    ...row,
    ...(row.isBrokerSet && {
      interruptedTopics: interrupted.get(keyParts(group).group) ?? { named: [], count: 0 },
    }),
    move: move === null ? null : { ...move, lagBytes: move.lagBytes.toString() },
  })),
  leftOff,
});

const returnRuleView = (key: string, rule: ReturnRule): ReturnRuleAnswer => ({
  scope: key === TIER_RULE ? { kind: 'all' } : { kind: 'group', ...keyParts(parseGroupKey(key)) },
  ...rule,
});

export const drillList = serve(ENDPOINTS.drillList, ({ ports: { nodeApi } }) =>
  accepted({
    drills: nodeApi
      .state()
      .drills.map((drill) => drillSummaryView(drill))
      .reverse(),
  }),
);

export const drillGet = serve(ENDPOINTS.drillGet, async ({ parameters: { id }, ports }) => {
  // A follower may not have applied a drill that has just begun.
  if (!ports.nodeApi.state().drills.some((one) => one.id === id))
    await ports.nodeApi.submit({ type: 'readBarrier' });
  const state = ports.nodeApi.state();
  const drill = state.drills.find((one) => one.id === id);
  return drill === undefined
    ? refused('unknownRecord', `No drill ${id} is kept; \`pollux drill list\` shows all.`, { field: 'id' })
    : accepted(drillDetailView(state, drill));
});

async function planDrill(
  ports: HttpListenerPorts,
  caller: Caller | null,
  request: Extract<ClientRequest, { type: 'drillPlan' }>,
) {
  const reply = await ports.nodeApi.submit(request);
  if (!reply.ok) return reply;
  if (reply.value.kind !== 'drillPlan') return unexpectedReply('drillPlan', reply.value);
  const plan = drillPlanView(reply.value, await inSlices(interruptedTopics(ports.nodeApi.state())));
  const moves = setMovesOf(ports.nodeApi.state(), reply.value.rows);
  const planned = reply.value.rows.map(({ group }) => group);
  const warnings = [
    ...(await successorWarnings(ports, caller, moves)),
    ...(request.kind === 'evacuation'
      ? switchOffWarnings(reply.value.rows)
      : displacedWarnings(ports.nodeApi.state(), request.idc, planned)),
    ...brokerSetWarnings(ports.nodeApi.state(), moves),
  ];
  return accepted(warnings.length === 0 ? plan : { ...plan, warnings });
}

export const drillPlan = serveBody(ENDPOINTS.drillPlan, ({ query, body, caller, ports }) => {
  const groups = body.groups?.map((name) => keyOf(query, name)) ?? null;
  return planDrill(ports, caller, { type: 'drillPlan', kind: body.kind, idc: siteName(body.idc), groups });
});

export const drillBegin = serveBody(ENDPOINTS.drillBegin, async ({ query, body, by, caller, ports }) => {
  const { kind, parallel, resyncs, healthyMs, plan } = body;
  const idc = siteName(body.idc);
  const groups = body.groups?.map((name) => keyOf(query, name)) ?? null;
  if (plan) {
    const planned = await planDrill(ports, caller, { type: 'drillPlan', kind, idc, groups });
    return planned.ok ? { ...planned, lookedOnly: true } : planned;
  }
  const drillId = `drill-${randomUUID()}`;
  const { wallMs } = ports.clock.now();
  const command = {
    type: 'drill.begin',
    drillId,
    kind,
    idc,
    groups,
    parallel,
    resyncs,
    by,
    wallMs,
    healthyMs: kind === 'return' ? healthyMs : 0,
  } as const;
  const begun = await propose(ports, command);
  return begun.ok ? accepted({ kind: 'drillStarted' as const, drillId }) : begun;
});

export const drillAbort = serveBody(ENDPOINTS.drillAbort, ({ body, by, ports }) =>
  propose(ports, { type: 'drill.abort', idc: siteName(body.idc), by, wallMs: ports.clock.now().wallMs }),
);

type Scope = z.output<typeof returnRuleRemovalSchema>['scope'];

const scopeOf = (query: { readonly cluster: string }, scope: Scope): ReturnScope =>
  scope.kind === 'all' ? { kind: 'all' } : { kind: 'group', group: keyOf(query, scope.group) };

export const returnRuleList = serve(ENDPOINTS.returnRuleList, ({ ports: { nodeApi } }) =>
  accepted({ rules: [...nodeApi.state().returnRules].map(([key, rule]) => returnRuleView(key, rule)) }),
);

type RuleChange = { readonly scope: ReturnScope; readonly rule: ReturnRule | null; readonly by: string };

async function setRule(ports: HttpListenerPorts, change: RuleChange) {
  const { wallMs } = ports.clock.now();
  const reply = await propose(ports, { type: 'return.setRule', ...change, wallMs }, 'rule');
  return withFieldNamed(reply, 'key', 'scope.group');
}

export const returnRuleSet = serveBody(ENDPOINTS.returnRuleSet, ({ query, body, by, ports }) => {
  const rule = { preferredIdc: siteName(body.preferredIdc), returnAfterMs: body.returnAfterMs };
  return setRule(ports, { scope: scopeOf(query, body.scope), rule, by });
});

export const returnRuleRemove = serveBody(ENDPOINTS.returnRuleRemove, ({ query, body, by, ports }) =>
  setRule(ports, { scope: scopeOf(query, body.scope), rule: null, by }),
);

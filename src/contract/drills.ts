/** Evacuations of an IDC and returns into it: previews, runs with the state of each group, and rules for returning. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, none, ofCluster, read, write } from './endpoint-shapes.ts';
import { refusalCodeSchema } from './errors.ts';
import {
  committedSchema,
  countSchema,
  decimalSchema,
  epochSchema,
  knownNameSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';

const drillRequestSchema = z.strictObject({
  /** `evacuation`: masters leave the IDC. `return`: the IDC is opened again, and its masters move back. */
  kind: z.enum(['evacuation', 'return']),
  idc: nameSchema,
  /** Move only these groups or broker sets of the cluster. Default: all affected ones, in every cluster. */
  groups: z.array(nameSchema).max(LIMITS.groupsPerNamedDrill).optional(),
  /** The maximum number of groups that move concurrently. */
  parallel: z.int().min(1).max(LIMITS.drillMovesAtOnce).default(1),
  /** The maximum number of concurrent full resyncs. Further groups wait. */
  resyncs: z.int().min(1).max(LIMITS.drillResyncsAtOnce).default(1),
  /** For a return: how long a group's servers in the IDC must have been healthy before its master moves back. */
  healthyMs: z.int().min(0).max(LIMITS.returnAfterMs).default(10_000),
  /** Return the plan and change nothing. */
  plan: z.boolean().default(false),
});

const drillAbortRequestSchema = z.strictObject({ idc: nameSchema });

/** The drill is committed and runs in the background. `GET /v1/drills/:id` shows its progress. */
const drillStartedSchema = z.object({ kind: z.literal('drillStarted'), drillId: z.string() });

/** A server and its site. A broker of a RocketMQ set is named by its id, such as "2". */
export const placeSchema = z.object({ replica: knownNameSchema, site: knownNameSchema });

/** True where `group` names a RocketMQ broker set; left out otherwise. */
const brokerSetMark = { isBrokerSet: z.boolean().optional() };

const policyOutlookSchema = z.object({
  state: z.enum(['met', 'degraded', 'blocked']),
  waitCount: countSchema.nullable(),
  detail: z.string(),
  /** True if the outcome depends on a setting that pollux has not read. `state` is then the worse case. */
  isUnknown: z.boolean().optional(),
});

const drillPlanRowSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema,
  ...brokerSetMark,
  from: placeSchema,
  /** The planned move of the master. Null if the master cannot be moved at the moment; `problem` says why. */
  move: z
    .object({
      to: placeSchema,
      lagBytes: decimalSchema,
      why: z.string(),
      /** Whether the group meets its write policy after the move, with the old master as a slave. */
      after: policyOutlookSchema,
      /**
       * Like `after`, but with all servers of the old master's IDC switched off; null if the master stays in that IDC.
       */
      withoutOldIdc: policyOutlookSchema.nullable(),
    })
    .nullable(),
  problem: z.object({ code: refusalCodeSchema, message: z.string() }).nullable(),
  /** What a return would wait for before it moves this group: healthy servers, paused automation or a cool-down. */
  waitsFor: z.string().nullable(),
  /** For a broker set: the topics whose sends can fail during its move, because they have no other writable set. */
  interruptedTopics: z.object({ named: z.array(z.string()), count: countSchema }).optional(),
});

const drillPlanSchema = z.object({
  kind: z.literal('drillPlan'),
  rows: z.array(drillPlanRowSchema),
  /** The number of groups that did not fit into `rows`. */
  leftOff: countSchema,
  /** What the moves of broker sets cost, and which masters a return leaves where they are, in sentences for the operator. */
  warnings: z.array(z.string()).optional(),
});

const drillAnswerSchema = z.discriminatedUnion('kind', [drillStartedSchema, drillPlanSchema]);

export const drillMoveStateSchema = z.enum(['waiting', 'moving', 'moved', 'failed', 'notBegun', 'takenBack']);

export const drillSummarySchema = z.object({
  id: z.string(),
  kind: z.enum(['evacuation', 'return']),
  idc: knownNameSchema,
  by: z.string(),
  parallel: countSchema,
  resyncs: countSchema,
  healthyMs: countSchema,
  outcome: z.enum(['running', 'completed', 'incomplete', 'aborted']),
  startedWallMs: wallMsSchema,
  endedWallMs: wallMsSchema.nullable(),
  abortedBy: z.string().nullable(),
  /** The number of the drill's groups in each state. */
  counts: z.record(drillMoveStateSchema, countSchema),
  /** The rotation of which this drill is a step. */
  rotationId: z.string().optional(),
});

const drillMoveSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema,
  ...brokerSetMark,
  state: drillMoveStateSchema,
  from: knownNameSchema,
  to: knownNameSchema.nullable(),
  /** Attempts so far, including the current one. */
  attempts: countSchema,
  /** The group's epoch before the last attempt. */
  epoch: epochSchema,
  detail: z.string(),
  changedWallMs: wallMsSchema,
});

const drillDetailSchema = drillSummarySchema.extend({
  /** The state of each group's move. It is kept only for the newest drill, and is empty for older ones. */
  moves: z.array(drillMoveSchema),
  /** The first few groups whose move did not end as requested. */
  troubles: z.array(z.object({ cluster: knownNameSchema, group: knownNameSchema, detail: z.string() })),
  /** For the newest drill, if it is a completed return: which masters a failover has left in another IDC. */
  warnings: z.array(z.string()).optional(),
});

/** A list of drills, newest first. */
const drillListAnswerSchema = z.object({ drills: z.array(drillSummarySchema) });

export const idcSchema = z.object({
  name: knownNameSchema,
  /**
   * `draining`: the IDC is being evacuated, but something still depends on it. `drained`: the IDC is safe to shut down.
   * In both states it gets a master only if no server elsewhere is proven to hold all acknowledged writes.
   */
  state: z.enum(['active', 'draining', 'drained']),
  /** True while the alert `idcLost` is raised. `state` only says whether operators allow masters in the IDC. */
  lost: z.boolean().optional(),
  masters: countSchema,
  /** Present once the evacuation has completed: what still depends on the IDC. */
  neededBy: z.array(z.object({ message: z.string(), needsOperator: z.boolean() })).optional(),
});

/** What a return rule applies to: all groups, or one group of the cluster that `?cluster=` names. */
const ruleScopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('all') }),
  z.strictObject({ kind: z.literal('group'), group: nameSchema }),
]);

const returnRuleRequestSchema = z.strictObject({
  scope: ruleScopeSchema,
  preferredIdc: nameSchema,
  /**
   * Masters return automatically once `preferredIdc` has been healthy for this long. Null: only on an operator's
   * command.
   */
  returnAfterMs: z.int().min(LIMITS.returnAfterAtLeastMs).max(LIMITS.returnAfterMs).nullable().default(null),
});

export const returnRuleRemovalSchema = z.strictObject({ scope: ruleScopeSchema });

const returnRuleListAnswerSchema = z.object({
  rules: z.array(
    z.object({
      scope: z.discriminatedUnion('kind', [
        z.object({ kind: z.literal('all') }),
        z.object({ kind: z.literal('group'), cluster: knownNameSchema, group: knownNameSchema }),
      ]),
      preferredIdc: knownNameSchema,
      returnAfterMs: countSchema.nullable(),
    }),
  ),
});

export type DrillRequest = z.input<typeof drillRequestSchema>;
export type DrillPlanAnswer = z.infer<typeof drillPlanSchema>;
export type DrillSummary = z.infer<typeof drillSummarySchema>;
export type DrillDetail = z.infer<typeof drillDetailSchema>;
export type DrillMoveAnswer = z.infer<typeof drillMoveSchema>;
export type IdcAnswer = z.infer<typeof idcSchema>;
export type ReturnRuleScope = z.input<typeof ruleScopeSchema>;
export type ReturnRuleAnswer = z.infer<typeof returnRuleListAnswerSchema>['rules'][number];

/** The endpoints that move masters out of an IDC and back. */
export const drillEndpoints = {
  drillList: {
    ...read('read'),
    ...bare,
    path: '/v1/drills',
    summary: 'List the evacuations of IDCs and the returns into them, newest first',
    answer: drillListAnswerSchema,
  },
  drillGet: {
    ...read('read'),
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    path: '/v1/drills/:id',
    summary: 'Get an evacuation or a return, with the state of each of its groups',
    answer: drillDetailSchema,
  },
  drillBegin: {
    ...write('operate'),
    planPermission: 'plan',
    ...ofCluster,
    path: '/v1/drills',
    summary:
      'Move the masters out of an IDC, or back into it, group by group. With "plan": true, only return the plan, with status 200',
    body: drillRequestSchema,
    answer: drillAnswerSchema,
    successStatus: 202,
  },
  /** Changes nothing, so it needs no token although it is a POST. */
  drillPlan: {
    ...write('read'),
    ...ofCluster,
    changes: false,
    path: '/v1/drill-plans',
    summary: 'Show what an evacuation of an IDC, or a return into it, would do',
    body: drillRequestSchema.pick({ kind: true, idc: true, groups: true }),
    answer: drillPlanSchema,
  },
  drillAbort: {
    ...write('operate'),
    ...bare,
    path: '/v1/drills/abort',
    summary:
      'Abort a drill. Moves that have not promoted a new master yet are rolled back, and finished moves are not undone',
    body: drillAbortRequestSchema,
    answer: committedSchema,
  },
  returnRuleList: {
    ...read('read'),
    ...bare,
    path: '/v1/return-rules',
    summary: 'List the preferred IDCs of masters, and whether masters return there automatically',
    answer: returnRuleListAnswerSchema,
  },
  returnRuleSet: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/return-rules',
    summary: 'Set the preferred IDC of all groups or of one group',
    body: returnRuleRequestSchema,
    answer: committedSchema,
  },
  returnRuleRemove: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/return-rules/remove',
    summary: 'Remove the preferred IDC of all groups or of one group',
    body: returnRuleRemovalSchema,
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

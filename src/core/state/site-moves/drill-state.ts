/**
 * The replicated state of drills, which move masters out of an IDC and back. One drill runs at a time. Each group's
 * progress (its row) is committed before the leader acts, so that a new leader can continue the drill.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import {
  countSchema,
  detailSchema,
  epochSchema,
  groupKeySchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';

/**
 * `draining`: masters are being moved out of the IDC. `drained`: none is left. In both states a failover
 * promotes a server there only if no other is proven to have all writes.
 */
export const closedIdcSchema = z.enum(['draining', 'drained']);
export type IdcState = 'active' | Replicated<typeof closedIdcSchema>;

export const drillKindSchema = z.enum(['evacuation', 'return']);

/**
 * `waiting` and `moving` are temporary, and the others are final. `notBegun`: the drill was aborted or paused
 * before the move. `takenBack`: the drill was aborted during the move, and the old master stayed.
 */
export const drillMoveStateSchema = z.enum(['waiting', 'moving', 'moved', 'failed', 'notBegun', 'takenBack']);
export type DrillMoveState = Replicated<typeof drillMoveStateSchema>;

/** A broker group, or a RocketMQ broker set. In place of a replica, a set has the id of a broker as text. */
export const movableShape = { group: groupKeySchema, isBrokerSet: z.literal(true).optional() };
export type Movable = Replicated<z.ZodObject<typeof movableShape>>;

/** A map key for a group or broker set. Sets get a suffix, because a group and a set may have the same name. */
export const movableKey = ({ group, isBrokerSet }: Movable): string => (isBrokerSet ? `${group}/set` : group);

/** The progress of one group or broker set in the newest drill. */
export const drillMoveSchema = z.strictObject({
  ...movableShape,
  state: drillMoveStateSchema,
  /** The group's master when the drill began, or when the latest attempt to move it began. */
  from: replicaIdSchema,
  /** The target server of the latest attempt. Null before the first. */
  to: replicaIdSchema.nullable(),
  /** Tries so far, the one under way included. */
  attempts: countSchema,
  /** The epoch that the last attempt was meant to end. */
  epoch: epochSchema,
  detail: detailSchema,
  changedWallMs: wallMsSchema,
});
export type DrillMove = Replicated<typeof drillMoveSchema>;

/** The longest time in one move for which an IDC's probe writes were not acknowledged. */
export const probedGapSchema = z.strictObject({
  idc: siteNameSchema,
  longestMs: countSchema,
  /** The gap had not ended when the drill stopped waiting for the group. */
  isOpen: z.boolean(),
});
export type ProbedGap = Replicated<typeof probedGapSchema>;

/** The options of a drill. */
export const drillTermsShape = {
  kind: drillKindSchema,
  idc: siteNameSchema,
  /** The maximum number of groups that move concurrently. */
  parallel: z.int().min(1).max(LIMITS.drillMovesAtOnce),
  /** The maximum number of concurrent full resyncs. Further groups wait. */
  resyncs: z.int().min(1).max(LIMITS.drillResyncsAtOnce),
  /** For a return: how long a group's servers in the IDC must have been healthy before it is moved. */
  healthyMs: z.int().min(0).max(LIMITS.returnAfterMs),
  by: textSchema,
};

export const drillSchema = z.strictObject({
  id: recordIdSchema,
  ...drillTermsShape,
  /** The id of the rotation that this drill is a step of, if any. */
  rotationId: recordIdSchema.optional(),
  startedWallMs: wallMsSchema,
  changedWallMs: wallMsSchema,
  abort: z.strictObject({ by: textSchema, wallMs: wallMsSchema }).nullable(),
  outcome: z.enum(['running', 'completed', 'incomplete', 'aborted']),
  endedWallMs: wallMsSchema.nullable(),
  /** The number of the drill's groups in each state. */
  counts: z.record(drillMoveStateSchema, countSchema),
  /** The first few groups that did not move as asked. They are kept after the rows are dropped. */
  troubles: z.array(z.strictObject({ group: groupKeySchema, detail: detailSchema })),
});
export type Drill = Replicated<typeof drillSchema>;
export type DrillCounts = Drill['counts'];

/** The preferred IDC for masters, and how long it must be healthy before they return automatically. */
export const returnRuleSchema = z.strictObject({
  preferredIdc: siteNameSchema,
  /** How long the IDC must be healthy before masters return automatically. Null: only an operator returns them. */
  returnAfterMs: z.int().min(LIMITS.returnAfterAtLeastMs).max(LIMITS.returnAfterMs).nullable(),
});
export type ReturnRule = Replicated<typeof returnRuleSchema>;

/** What a return rule applies to: all groups, or one group. A group's own rule takes precedence. */
export const returnScopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('all') }),
  z.strictObject({ kind: z.literal('group'), group: groupKeySchema }),
]);
export type ReturnScope = Replicated<typeof returnScopeSchema>;

/** The key in `returnRules` of the default rule. It cannot collide with a group's key, which contains a slash. */
export const TIER_RULE = 'tier';

/**
 * History records: changes of a group's master, and suspected failures that led to no change, each with the nodes'
 * probe results.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  clusterQuerySchema,
  countText,
  decimalSchema,
  epochSchema,
  knownNameSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';
import { shownScopeSchema } from './stops.ts';
import { keptTailSchema } from './tails.ts';

/** One node's probe result for the suspected master. Records of groups and of broker sets share this schema. */
export const recordEvidenceSchema = z.object({
  node: knownNameSchema,
  site: knownNameSchema,
  verdict: z.enum(['dead', 'alive', 'abstain', 'neverReached']),
  detail: z.string(),
  wallMs: wallMsSchema,
});

export const recordStepSchema = z.object({ step: z.string(), wallMs: wallMsSchema, detail: z.string() });

export const historyQuerySchema = clusterQuerySchema.extend({
  /** Only records of this group. */
  group: nameSchema.optional(),
  limit: countText(1, LIMITS.historyRecords).default(20),
});

export const historyRecordSchema = z.object({
  id: z.string(),
  cluster: knownNameSchema,
  group: knownNameSchema,
  reason: z.enum([
    'adoption',
    'masterLost',
    'masterRestarted',
    'switchover',
    'operatorFailover',
    'promotionFailed',
    'observed',
  ]),
  epoch: epochSchema,
  from: knownNameSchema.nullable(),
  to: knownNameSchema.nullable(),
  by: z.string(),
  /**
   * For a move: `running`, `completed`, `superseded` by another move, or `reinstated` (the old master stays).
   *
   * For a suspected failure: `refuted`, `held` (slaves still receive from the master), `undecided`, or `carriedOut` (a
   * move followed, in a record of its own). If the master was dead but not replaced: `unprovable`, `automaticStopped`,
   * `coolingDown`, or `wouldHave` for a watch-only group.
   */
  outcome: z.enum([
    'running',
    'completed',
    'superseded',
    'reinstated',
    'refuted',
    'held',
    'undecided',
    'unprovable',
    'automaticStopped',
    'coolingDown',
    'wouldHave',
    'carriedOut',
  ]),
  /**
   * Lost acknowledged bytes; null if unknown. `measuredBytes` is an upper bound, from the unreplicated writes found
   * on the old master when it returned.
   */
  loss: z.object({ predictedBytes: decimalSchema.nullable(), measuredBytes: decimalSchema.nullable() }),
  /** The saved unreplicated writes of the old master; null if none were saved. */
  tail: keptTailSchema.nullable(),
  evidence: z.array(recordEvidenceSchema),
  steps: z.array(recordStepSchema),
  candidates: z.array(
    z.object({
      replica: knownNameSchema,
      site: knownNameSchema,
      /** The candidate's replication offset; null if it was not read. */
      offset: decimalSchema.nullable(),
      epoch: epochSchema,
      chosen: z.boolean(),
      detail: z.string(),
    }),
  ),
});

/** A list of history records, newest first. */
export const historyListAnswerSchema = z.object({ records: z.array(historyRecordSchema) });

export type HistoryRecordAnswer = z.infer<typeof historyRecordSchema>;

/** The query for operators' changes, such as pauses of automation and settings of groups. */
export const changesQuerySchema = z.strictObject({ limit: countText(1, LIMITS.historyChanges).default(20) });

export const changeListAnswerSchema = z.object({
  changes: z.array(
    z.object({
      /** What the change applies to. */
      scope: shownScopeSchema,
      change: z.enum([
        'automaticStopped',
        'automaticResumed',
        'stopExpired',
        'groupSet',
        'acknowledged',
        'returnRuleSet',
      ]),
      /**
       * The real kind of a change that `change` cannot name. Clients before 0.5.0 refuse unknown values of `change`, so
       * that field says `groupSet` for all newer kinds.
       */
      kind: z.string().optional(),
      by: z.string(),
      detail: z.string(),
      wallMs: wallMsSchema,
    }),
  ),
});

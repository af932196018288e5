/** What a failure would cost, by the state and the evidence of this moment. Asking changes nothing. */
import { z } from 'zod';
import { FAILURE_KINDS } from './choices.ts';
import { type EndpointShape, none, read } from './endpoint-shapes.ts';
import {
  brokerKindSchema,
  countSchema,
  countText,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';

/** An answer lists so many groups. Its counts are of all groups. */
export const WHAT_IF_GROUPS = { byDefault: 200, atMost: 2_000 } as const;

const targetSchema = z.string().min(1).max(400);

const whatIfQuerySchema = z.strictObject({
  failure: z.enum(FAILURE_KINDS).default('lost'),
  /**
   * A site, a node, `leader`, `witness`, a server (`ID`, `GROUP/ID` or its address), or a group, which stands for its
   * master. Of `linkCut`: one end. `dnsGone` takes none.
   */
  target: targetSchema.optional(),
  /** Of `linkCut`: the other end. */
  peer: targetSchema.optional(),
  /** Where a name is in use in several clusters. */
  cluster: nameSchema.optional(),
  /** Lists only the groups whose name has this text in it, also those that the failure does not touch. */
  search: targetSchema.optional(),
  /** Lists the untouched groups too. */
  all: z.enum(['true', 'false']).default('false'),
  limit: countText(0, WHAT_IF_GROUPS.atMost).default(WHAT_IF_GROUPS.byDefault),
  /** What an IDC can carry, in place of what is declared for it. */
  capacityBytesPerSecond: z
    .string()
    .regex(/^[1-9]\d{0,14}$/, { error: 'a whole number of bytes above 0, such as 40000000' })
    .transform(Number)
    .optional(),
});

/**
 * `unaffected`: no acknowledgement waits. `goesOn`: the master stays, and writes may pause until a slave has left the sync
 * set. `failsOver`: another server takes writes by itself. `blocked`: there is a master, and the policy lets it acknowledge
 * nothing. `staysDown`: nobody is promoted without an operator. `unknown`: this node lacks the evidence to tell.
 */
const outcomeSchema = z.enum(['unaffected', 'goesOn', 'failsOver', 'blocked', 'staysDown', 'unknown']);

const placedSchema = z.object({ id: knownNameSchema, site: knownNameSchema.nullable() });

const groupForecastSchema = z.object({
  cluster: knownNameSchema,
  /** A broker group, or a broker set of RocketMQ. */
  group: knownNameSchema,
  kind: brokerKindSchema,
  outcome: outcomeSchema,
  /** A stable word for the reason, such as `unprovable` or `automaticStopped`. Later releases add further words. */
  cause: z.string(),
  /** The reason in sentences. */
  detail: z.string(),
  master: placedSchema.nullable(),
  /** The master afterwards; null where there is none. */
  nextMaster: placedSchema.nullable(),
  /** These become the master instead if they hold more at that moment. */
  otherCandidates: z.array(placedSchema),
  /** Among the groups that fail over, from 1. Groups that move at about the same time share a place. */
  order: countSchema.nullable(),
  /** About how long no write is acknowledged; null: until somebody acts, or the failure ends. */
  pauseMs: millisecondsSchema.nullable(),
  /** Writes are acknowledged by fewer servers than the policy asks for, afterwards. */
  degraded: z.boolean(),
  /**
   * Of acknowledged writes, at worst. `none`: proven. `possible`: the policy promises nothing. `ifForced`: none while the
   * group waits, but an operator who forces a failover may lose some. `bytes` is an estimate; null: nobody can say.
   */
  loss: z.object({ kind: z.enum(['none', 'possible', 'ifForced']), bytes: countSchema.nullable() }),
  /** What helps, as an operator may copy it. */
  command: z.string().nullable(),
  /** Where the outcome depends on a race: what it depends on, and the other outcomes. The worst one is the row's own. */
  race: z.object({ detail: z.string(), otherOutcomes: z.array(outcomeSchema) }).nullable(),
});

const tierForecastSchema = z.object({
  keepsMajority: z.boolean(),
  nodes: countSchema,
  /** The nodes that can still make a majority together; without one, those that run. */
  nodesLeft: z.array(knownNameSchema),
  leader: knownNameSchema.nullable(),
  /** Who leads afterwards. Several: an election decides, which is a race. None: nobody. */
  nextLeaders: z.array(knownNameSchema),
  /** About how long nobody leads; null: until nodes return. */
  leaderlessMs: millisecondsSchema.nullable(),
  detail: z.string(),
});

/** Rates are bytes a second that masters write to their slaves. */
const idcLoadSchema = z.object({
  idc: knownNameSchema,
  masters: countSchema,
  mastersAfter: countSchema,
  /** Null: not measured. */
  bytesPerSecond: countSchema.nullable(),
  bytesPerSecondAfter: countSchema.nullable(),
  declaredBytesPerSecond: countSchema.nullable(),
  /** The highest rate that the answering node has seen this IDC carry for a while. */
  provenBytesPerSecond: countSchema.nullable(),
  carries: z.enum(['yes', 'no', 'unknown']),
  detail: z.string(),
});

const whatIfAnswerSchema = z.object({
  /** The question as it was understood. `text` goes on from "If", such as `IDC idc-a is lost`. */
  question: z.object({ failure: z.enum(FAILURE_KINDS), text: z.string(), command: z.string() }),
  /** `ok`: all groups take writes again by themselves, and lose nothing. `critical`: some do not, or the majority goes. */
  level: z.enum(['ok', 'warning', 'critical']),
  /** The answer in a sentence or two. */
  verdict: z.string(),
  tier: tierForecastSchema,
  counts: z.record(outcomeSchema, countSchema),
  /** Until the last group that comes back by itself takes writes; null where none pauses. */
  longestPauseMs: millisecondsSchema.nullable(),
  /** Groups that may lose acknowledged writes without an operator's word, and the sum of their estimates. */
  loss: z.object({ groups: countSchema, bytes: countSchema.nullable() }),
  /** Those that do not come back, then the others in the order in which they do. Untouched ones only with `all` or `search`. */
  groups: z.array(groupForecastSchema),
  /** Groups that did not fit into the list. */
  leftOut: countSchema,
  /** The IDCs that are left. */
  idcs: z.array(idcLoadSchema),
  /** What is amiss already, and what the answer assumes. */
  notes: z.array(z.string()),
  node: knownNameSchema,
  stale: z.boolean(),
  wallMs: wallMsSchema,
});

export type WhatIfAnswer = z.infer<typeof whatIfAnswerSchema>;
export type GroupForecastAnswer = z.infer<typeof groupForecastSchema>;

export const whatIfEndpoints = {
  whatIf: {
    ...read,
    parameters: none,
    query: whatIfQuerySchema,
    path: '/v1/what-if',
    summary:
      'What a failure would cost now: which groups come back by themselves, when, and what could be lost',
    answer: whatIfAnswerSchema,
  },
} as const satisfies Record<string, EndpointShape>;

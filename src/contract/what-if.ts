/** Forecasts of what a failure would cost, from the current state and probe results. A request changes nothing. */
import { z } from 'zod';
import { capacityKey, FAILURE_KINDS } from './choices.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import {
  brokerKindSchema,
  countSchema,
  countText,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';

/** The number of groups that an answer lists. Its counts always cover all groups. */
export const WHAT_IF_GROUPS = { byDefault: 200, atMost: 2_000 } as const;

const targetSchema = z.string().min(1).max(400);

const whatIfQuerySchema = z.strictObject({
  failure: z.enum(FAILURE_KINDS).default('lost'),
  /**
   * A site, a node, `leader`, `witness`, a server (`ID`, `GROUP/ID` or its address), or a group, which means its
   * master. For `linkCut` it is one end of the link. `dnsGone` takes no target.
   */
  target: targetSchema.optional(),
  /** For `linkCut`: the other end of the link. */
  peer: targetSchema.optional(),
  /** Needed if the target's name exists in several clusters. */
  cluster: nameSchema.optional(),
  /** Lists only the groups whose name has this text in it, also those that the failure does not touch. */
  search: targetSchema.optional(),
  /** Lists the untouched groups too. */
  all: z.enum(['true', 'false']).default('false'),
  limit: countText(0, WHAT_IF_GROUPS.atMost).default(WHAT_IF_GROUPS.byDefault),
  /** The write capacity of an IDC. It overrides the declared capacity. */
  capacityBytesPerSecond: z
    .string()
    .regex(/^[1-9]\d{0,14}$/, { error: 'a whole number of bytes above 0, such as 40000000' })
    .transform(Number)
    .optional(),
});

/**
 * The IDC's declared capacity. The key-value store accepts any text, so a value that is not a valid rate counts as
 * undeclared.
 */
export function declaredCapacity(keyValues: ReadonlyMap<string, string>, idc: string): number | null {
  return (
    whatIfQuerySchema.shape.capacityBytesPerSecond.safeParse(keyValues.get(capacityKey(idc))).data ?? null
  );
}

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
  /** The group's master after the failure; null if it would have none. */
  nextMaster: placedSchema.nullable(),
  /** Servers that become master instead of `nextMaster` if they have a higher offset at that moment. */
  otherCandidates: z.array(placedSchema),
  /**
   * The group's position in the order of failovers, counted from 1. Groups that move at about the same time get the
   * same number.
   */
  order: countSchema.nullable(),
  /** Roughly how long no write is acknowledged. Null: until an operator acts, or the failure ends. */
  pauseMs: millisecondsSchema.nullable(),
  /** True if, after the failure, writes are acknowledged by fewer servers than the policy asks for. */
  degraded: z.boolean(),
  /**
   * The worst loss of acknowledged writes. `none`: proven to be none. `possible`: the policy promises nothing.
   * `ifForced`: none while the group waits, but a forced failover may lose some. `bytes` is an estimate, or null if
   * unknown.
   */
  loss: z.object({ kind: z.enum(['none', 'possible', 'ifForced']), bytes: countSchema.nullable() }),
  /** The command that would help, ready to copy. */
  command: z.string().nullable(),
  /** Set if the outcome depends on a race. The row shows the worst outcome, and this lists the others. */
  race: z.object({ detail: z.string(), otherOutcomes: z.array(outcomeSchema) }).nullable(),
});

const tierForecastSchema = z.object({
  keepsMajority: z.boolean(),
  nodes: countSchema,
  /** The nodes that still form a majority together. Without a majority, the nodes that still run. */
  nodesLeft: z.array(knownNameSchema),
  leader: knownNameSchema.nullable(),
  /**
   * The possible leaders afterwards. With several, an election decides. If the list is empty, no leader can be elected.
   */
  nextLeaders: z.array(knownNameSchema),
  /** Roughly how long the pollux nodes have no Raft leader. Null: until nodes return. */
  leaderlessMs: millisecondsSchema.nullable(),
  detail: z.string(),
});

/**
 * An IDC's load before and after the failure. The rates are the bytes per second that its masters replicate to their
 * slaves.
 */
const idcLoadSchema = z.object({
  idc: knownNameSchema,
  masters: countSchema,
  mastersAfter: countSchema,
  /** The IDC's current write rate; null if it has not been measured. */
  bytesPerSecond: countSchema.nullable(),
  bytesPerSecondAfter: countSchema.nullable(),
  declaredBytesPerSecond: countSchema.nullable(),
  /** The highest one-minute write rate that the answering node has observed in this IDC. */
  provenBytesPerSecond: countSchema.nullable(),
  carries: z.enum(['yes', 'no', 'unknown']),
  detail: z.string(),
});

/** One Kafka cluster, with the tier's topics on it and `__consumer_offsets`. */
const kafkaForecastSchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  /** The outcomes of the topics assume that Kafka's controllers keep their majority. Null: that is unknown. */
  quorum: z.object({ keepsMajority: z.boolean().nullable(), detail: z.string() }),
  /** The numbers of topics with a partition that takes no writes, and of topics that cannot be foreseen. */
  stopped: countSchema,
  unknown: countSchema,
  /** The worst first, without the unaffected ones. A topic has the outcome of its worst partition. */
  topics: z.array(
    z.object({
      topic: knownNameSchema,
      outcome: outcomeSchema.exclude(['failsOver']),
      detail: z.string(),
      partitions: countSchema,
      /** The partitions that refuse writes with `acks=all`, and those among them that have no leader. */
      unwritable: z.array(countSchema),
      unreadable: z.array(countSchema),
    }),
  ),
  leftOut: countSchema,
});
export type KafkaForecast = z.infer<typeof kafkaForecastSchema>;

const whatIfAnswerSchema = z.object({
  /** The failure as the node interpreted it. `text` completes a sentence after "If", such as `IDC idc-a is lost`. */
  question: z.object({
    failure: z.enum(FAILURE_KINDS),
    text: z.string(),
    command: z.string(),
    /** Whether the failure is that of a master. */
    isMaster: z.boolean(),
  }),
  /**
   * `ok`: all groups recover by themselves without loss. `critical`: some do not, or the pollux nodes lose their Raft
   * majority.
   */
  level: z.enum(['ok', 'warning', 'critical']),
  /** The answer in a sentence or two. */
  verdict: z.string(),
  tier: tierForecastSchema,
  counts: z.record(outcomeSchema, countSchema),
  /** The time until the last group that recovers by itself takes writes again; null if no group pauses. */
  longestPauseMs: millisecondsSchema.nullable(),
  /** The number of groups that may lose acknowledged writes without a forced failover, and their estimated loss. */
  loss: z.object({ groups: countSchema, bytes: countSchema.nullable() }),
  /** Groups that do not recover, then the others in order of recovery. Unaffected ones only with `all` or `search`. */
  groups: z.array(groupForecastSchema),
  /** The number of groups that did not fit into `groups`. */
  leftOut: countSchema,
  /** Only for the loss of an IDC, and if topics are on Kafka. */
  kafka: z.array(kafkaForecastSchema).optional(),
  /** The load on each IDC that survives the failure. */
  idcs: z.array(idcLoadSchema),
  /** Existing problems, and the assumptions of the forecast. */
  notes: z.array(z.string()),
  node: knownNameSchema,
  stale: z.boolean(),
  wallMs: wallMsSchema,
});

export type WhatIfAnswer = z.infer<typeof whatIfAnswerSchema>;
export type GroupForecastAnswer = z.infer<typeof groupForecastSchema>;

export const whatIfEndpoints = {
  whatIf: {
    ...read('read'),
    parameters: none,
    query: whatIfQuerySchema,
    path: '/v1/what-if',
    summary:
      'Predict what a failure would cost now: which groups would recover automatically, how soon, and which writes could be lost',
    answer: whatIfAnswerSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

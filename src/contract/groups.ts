/** Broker groups: their declaration, the plan for adding one, and the details that `group show` prints. */

import { z } from 'zod';
import { GROUP_DEFAULTS, LIMITS } from '../core/primitives/limits.ts';
import { alertSchema } from './alerts.ts';
import { USERS_IN } from './choices.ts';
import { evidenceSchema, reportedSchema } from './evidence.ts';
import { accessAnswerSchema, accessSchema } from './group-access.ts';
import { nextPageSchema } from './pages.ts';
import {
  addressSchema,
  brokerKindSchema,
  committedSchema,
  countSchema,
  decimalSchema,
  detectionMsSchema,
  epochSchema,
  knownNameSchema,
  labelsSchema,
  millisecondsSchema,
  nameSchema,
  noteSchema,
  onShortageSchema,
  wallMsSchema,
  writePolicySchema,
} from './scalars.ts';

export const DEFAULT_PRIORITY = 100;

export const replicaDeclarationSchema = z.strictObject({
  /** The server's id, unique within the cluster. Default: `<group>-<position>`, with positions counted from 1. */
  id: nameSchema.optional(),
  site: nameSchema,
  endpoints: z.strictObject({
    /** The address at which clients and pollux reach the server. */
    client: addressSchema,
    /** The address at which its slaves reach it. Default: `client`. */
    replication: addressSchema.optional(),
    /** The address that clients are given instead of `client`. */
    announced: addressSchema.nullable().default(null),
  }),
  /** Breaks ties between equally synchronised candidates; lower is preferred. */
  priority: z.int().min(0).max(1_000).default(DEFAULT_PRIORITY),
});

/** The settings of a group. The declaration, the change request and the answer share them. */
const settingsShape = {
  policy: writePolicySchema,
  onShortage: onShortageSchema,
  timeFenceSeconds: z.int().min(0).max(LIMITS.timeFenceSeconds).meta({
    description: 'seconds without enough slaves after which a master refuses writes; 0 turns this off',
  }),
  /** How long a master may be silent before it is suspected to be dead. */
  detectionMs: detectionMsSchema,
  /** The busy timeout: how long a master may leave commands unanswered while its host accepts connections. */
  patienceMs: z.int().min(LIMITS.shortestDetectionMs).max(LIMITS.longestBusyTimeoutMs).optional(),
  /** How long after an automatic failover no further one starts, unless an operator acknowledges it. 0 turns it off. */
  cooldownMs: z.int().min(0).max(LIMITS.longestCooldownMs),
  /**
   * Which configuration file declares the servers' ACL users: the main file or an included one. If it is not given,
   * pollux writes files that are valid in both cases.
   */
  usersIn: z.enum(USERS_IN).optional(),
};

export const groupDeclarationSchema = z.strictObject({
  name: nameSchema,
  kind: brokerKindSchema.default('redis'),
  /** Only monitor the group and record what pollux would have done. No server is changed. */
  watchOnly: z.boolean().default(false),
  replicas: z.array(replicaDeclarationSchema).min(1).max(LIMITS.replicasPerGroup),
  /** The first master. Null: the server that is a master now, or that holds the data. */
  preferredMaster: nameSchema.nullable().default(null),
  policy: settingsShape.policy.default(GROUP_DEFAULTS.policy),
  onShortage: settingsShape.onShortage.default(GROUP_DEFAULTS.onShortage),
  timeFenceSeconds: settingsShape.timeFenceSeconds.default(GROUP_DEFAULTS.timeFenceSeconds),
  detectionMs: settingsShape.detectionMs.default(GROUP_DEFAULTS.detectionMs),
  patienceMs: settingsShape.patienceMs,
  cooldownMs: settingsShape.cooldownMs.default(GROUP_DEFAULTS.cooldownMs),
  usersIn: settingsShape.usersIn,
  owner: noteSchema.default(''),
  labels: labelsSchema.default({}),
  access: accessSchema.optional(),
  /** Give the other servers the first master's settings, in memory and in their files. */
  alignSettings: z.boolean().optional(),
  /** Return the plan and change nothing. */
  plan: z.boolean().default(false),
});

export const inspectionSchema = z.object({
  report: reportedSchema,
  version: z.string(),
  configFile: z.string().nullable(),
  prepared: z.boolean(),
  keys: decimalSchema,
  /** The size of the server's data, and its `maxmemory`; null for no limit. */
  memory: z.object({ dataBytes: z.number(), limitBytes: z.number().nullable() }).optional(),
  persistence: z.enum(['none', 'rdb', 'aof', 'both']),
  watchedBySentinel: z.boolean(),
  problems: z.array(z.object({ code: z.string(), message: z.string() })),
  changes: z.array(z.string()),
});

export const survivalRowSchema = z.object({
  failure: z.string(),
  outcome: z.enum(['zeroLoss', 'writesGoOn', 'shortage', 'stop', 'loss']),
  /** Whether no write is acknowledged after this failure. */
  writesStop: z.boolean(),
  detail: z.string(),
});

const planFindingSchema = z.object({
  replica: knownNameSchema.nullable(),
  code: z.string(),
  message: z.string(),
});

export const groupPlanSchema = z.object({
  fit: z.boolean(),
  master: knownNameSchema.nullable(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      site: knownNameSchema,
      address: addressSchema,
      /** What pollux found on the server. Null if it did not answer; `error` then says why. */
      inspection: inspectionSchema.nullable(),
      error: z.string().nullable(),
    }),
  ),
  problems: z.array(planFindingSchema),
  /** Findings that an operator should know, but that do not prevent adding the group. */
  warnings: z.array(planFindingSchema),
  survives: z.array(survivalRowSchema),
  waitCount: countSchema,
});

/** The answer is a `plan` if the request has `plan: true`. Otherwise it confirms the committed change. */
export const groupAddAnswerSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('plan'), plan: groupPlanSchema }),
  committedSchema,
]);

const changeableShape = { ...settingsShape, owner: noteSchema, labels: labelsSchema };

/** A change of a group. Omitted fields stay unchanged, and at least one field is required. `labels` replaces all labels. */
export const groupChangeSchema = z
  .strictObject(changeableShape)
  .partial()
  .refine((change) => Object.values(change).some((value) => value !== undefined), {
    error: `at least one of ${Object.keys(changeableShape).join(', ')}`,
  });

export const takeRequestSchema = z.strictObject({
  /** The first master. Null: the server that is observed to be the master now. */
  preferredMaster: nameSchema.nullable().default(null),
  /** Give the other servers the first master's settings, in memory and in their files. */
  alignSettings: z.boolean().optional(),
  /** Return the plan and change nothing. */
  plan: z.boolean().default(false),
});

export const acknowledgeRequestSchema = z.strictObject({ note: noteSchema.default('') });

export const groupPhaseSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('active') }),
  z.object({
    kind: z.literal('fencing'),
    epoch: epochSchema,
    reason: z.string(),
    recordId: z.string(),
    preferred: knownNameSchema.nullable(),
    unsafe: z.boolean(),
  }),
  z.object({
    kind: z.literal('promoting'),
    epoch: epochSchema,
    reason: z.string(),
    recordId: z.string(),
    candidate: knownNameSchema,
    cut: decimalSchema,
  }),
]);

export const syncSetSchema = z.object({
  version: countSchema,
  epoch: epochSchema,
  members: z.array(z.object({ replica: knownNameSchema, incarnation: z.string(), caughtUp: z.boolean() })),
  rule: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('anyOf'), k: countSchema }),
    z.object({ kind: z.literal('allOf') }),
  ]),
  author: z.enum(['pollux', 'master']),
  degraded: z.boolean(),
});

export const groupSummarySchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  kind: brokerKindSchema,
  /** pollux only monitors the group. Something else, such as Sentinel, manages it. */
  watchOnly: z.boolean(),
  policy: settingsShape.policy,
  onShortage: settingsShape.onShortage,
  timeFenceSeconds: settingsShape.timeFenceSeconds,
  /** The current epoch, or the last one during a failover; 0 before the first. */
  epoch: epochSchema,
  /** The group's master; null if it has never had one. During a failover, this is still the old master. */
  master: z.object({ replica: knownNameSchema, site: knownNameSchema, address: addressSchema }).nullable(),
  phase: groupPhaseSchema,
  replicas: countSchema,
  syncSetVersion: countSchema.nullable(),
  /** The `WAIT` count: how many slaves must confirm a write now. Null while no write can be acknowledged. */
  waitCount: countSchema.nullable(),
  degraded: z.boolean(),
  automaticStopped: z.boolean(),
});

export const groupReplicaSchema = z.object({
  id: knownNameSchema,
  site: knownNameSchema,
  endpoints: z.object({
    client: addressSchema,
    replication: addressSchema,
    announced: addressSchema.nullable(),
  }),
  priority: z.int(),
  /**
   * The run id that pollux recorded when it revoked the server's write access and admitted it to the group. Null until
   * then.
   */
  incarnation: z.string().nullable(),
  /** The server's own `replica-priority`. Present only for a slave whose value is not the default. */
  replicaPriority: z.int().optional(),
  /** The server has `replica-announced no`. */
  hidden: z.boolean().optional(),
  /** `group align` has not written the server's configuration file yet. */
  alignmentPending: z.boolean().optional(),
  role: z.enum(['master', 'syncSetMember', 'outside']),
  caughtUp: z.boolean(),
  evidence: z.array(evidenceSchema),
});

const serverChangeSchema = z.object({
  replica: knownNameSchema,
  address: addressSchema,
  /**
   * The stage of the change. Its current values are preparing, joining, draining, drained, leaving, releasing or away.
   */
  stage: z.string(),
  message: z.string(),
  /** The change cannot continue without an operator; `message` says what to do. */
  needsOperator: z.boolean(),
});
export type ServerChange = z.infer<typeof serverChangeSchema>;

export const groupDetailSchema = groupSummarySchema.extend({
  ...settingsShape,
  /** These two fields were released as plain numbers, not integers, and an answer must keep its type. */
  detectionMs: millisecondsSchema,
  cooldownMs: millisecondsSchema,
  replicas: z.array(groupReplicaSchema),
  /** Servers that are being added, drained or removed; left out if there is none. */
  serverChanges: z.array(serverChangeSchema).optional(),
  capabilities: z.object({ canRevoke: z.boolean(), syncSetAuthor: z.enum(['pollux', 'master']) }),
  /**
   * The versions of the sync set (the slaves that confirm writes) under which writes may still be acknowledged, oldest
   * first.
   */
  syncSets: z.array(syncSetSchema),
  /** A `WAIT` count that satisfies the policy under every possible master, for clients that send `WAIT` themselves. */
  waitCountAnyMaster: countSchema.nullable(),
  /** The highest replication offset up to which writes are known to have been acknowledged. */
  floor: decimalSchema,
  /** The group's epochs, each with its master and the offset at which it began. */
  reigns: z.array(
    z.object({
      epoch: epochSchema,
      master: knownNameSchema,
      incarnation: z.string(),
      lineage: z.string(),
      cut: decimalSchema,
    }),
  ),
  /** Promotions that were aborted since the newest epoch began. Each candidate may have become a master anyway. */
  givenUp: z.array(
    z.object({
      epoch: epochSchema,
      candidate: knownNameSchema,
      incarnation: z.string(),
      cut: decimalSchema,
      /**
       * The new replication id that the candidate got on becoming master; null until a server with that id has been
       * probed.
       */
      lineage: z.string().nullable(),
    }),
  ),
  /** For each kind of client, a sentence on how it is protected against the loss of writes. */
  protection: z.array(z.object({ client: z.string(), protection: z.string() })),
  /**
   * The current cool-down, during which a silent master is replaced later: the failover that started it, and when it
   * ends. Null if there is none.
   */
  cooldown: z
    .object({ recordId: z.string(), sinceWallMs: wallMsSchema, untilWallMs: wallMsSchema })
    .nullable(),
  owner: z.string(),
  labels: z.record(z.string(), z.string()),
  access: accessAnswerSchema.optional(),
  /**
   * For a group taken over from Sentinels: its name at the Sentinels, and the commands that make each of them watch it
   * again.
   */
  fromSentinels: z
    .object({
      name: z.string(),
      sentinels: z.array(z.object({ address: z.string(), putBack: z.array(z.string()) })),
    })
    .optional(),
  alerts: z.array(alertSchema),
  stale: z.boolean(),
});

export const groupListAnswerSchema = z.object({
  groups: z.array(groupSummarySchema.extend({ labels: z.record(z.string(), z.string()) })),
  stale: z.boolean(),
  next: nextPageSchema,
});

export type GroupSettingsAnswer = z.infer<z.ZodObject<typeof settingsShape>>;
export type ReplicaDeclaration = z.input<typeof replicaDeclarationSchema>;
export type GroupDeclarationRequest = z.input<typeof groupDeclarationSchema>;
export type GroupPlanAnswer = z.infer<typeof groupPlanSchema>;
export type GroupAddAnswer = z.infer<typeof groupAddAnswerSchema>;
export type GroupPhaseAnswer = z.infer<typeof groupPhaseSchema>;
export type GroupSummary = z.infer<typeof groupSummarySchema>;
export type GroupReplica = z.infer<typeof groupReplicaSchema>;
export type GroupDetail = z.infer<typeof groupDetailSchema>;

/**
 * What a JSON message of a peer must look like. Peers have proven the tier's secret, but may run another build. So the tags are
 * checked here, and every field that consensus or a failover decides upon. An invalid message ends its connection, never the
 * process. Unknown fields are passed on.
 */

import { z } from 'zod';
import { SEVERITIES } from '../../core/alerts/catalogue.ts';
import { ALERT_CODES } from '../../core/alerts/released.ts';
import type { BrokerSetMessage, CoordinatorMessage } from '../../core/context/messages.ts';
import type {
  BrokerSetRequest,
  ClientRequest,
  GroupDeclaration,
  Heartbeat,
} from '../../core/context/requests.ts';
import type { BrokerAnswer, BrokerAsk } from '../../core/context/rocketmq-port.ts';
import type { MaintenanceRequest } from '../../core/context/session-requests.ts';
import type {
  Observation,
  ProbeOutcome,
  ReplicaRef,
  ServerReport,
  ProbeResult,
} from '../../core/detection/evidence.ts';
import type { PeerMessage } from '../../core/node/ports.ts';
import { type Term, term } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { Carry, ServerProfile } from '../../core/promotion/server-profile.ts';
import type {
  Inspection,
  ServerCheck,
  ControlAction,
  ControlOutcome,
  ControlRequest,
} from '../../core/promotion/control.ts';
import type { RaftMessage } from '../../core/raft/types.ts';
import type { Command } from '../../core/state/command.ts';
import { checkCommand } from '../../core/state/command-codec.ts';
import { serverAsFoundSchema, usersInSchema } from '../../core/state/groups/as-found.ts';
import {
  FILE_ACTION_SCHEMAS,
  fileOutcomeSchema,
  releaseOrderSchema,
} from '../../core/state/groups/control-by-file.ts';
import { takeoverTermsSchema } from '../../core/state/groups/from-sentinels.ts';
import { replicaOrderSchema } from '../../core/state/groups/server-changes.ts';
import { memoryLimitSchema, settingValuesSchema } from '../../core/state/groups/server-notes-state.ts';
import { serverUsersSchema, userRecordSchema } from '../../core/state/groups/user-record.ts';
import { rotationTermsSchema } from '../../core/state/rotations/report-state.ts';
import { drillKindSchema } from '../../core/state/site-moves/drill-state.ts';
import {
  accountsVersionSchema,
  brokerKindSchema,
  declaredReplicaSchema,
  groupDeclarationShape,
  keptTailSchema,
} from '../../core/state/state.ts';
import {
  clusterNameSchema,
  countSchema,
  epochSchema,
  groupKeySchema,
  groupNameSchema,
  incarnationSchema,
  lineageSchema,
  nodeNameSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
} from '../../core/state/state-parts.ts';
import { sessionRequestSchemas } from './session-schemas.ts';
import { audienceSchema, maintenanceActionSchema, maintenanceOutcomeSchemas } from './maintenance-schemas.ts';

const termSchema: z.ZodType<Term> = countSchema.transform((value) => term(value));
const millisecondsSchema = z.number().min(0);
const addressSchema = z.string().max(LIMITS.opaqueCharacters);

const probeResultSchema = z.looseObject({
  site: siteNameSchema,
  verdict: z.enum(['dead', 'alive', 'abstain', 'neverReached']),
  ground: z.enum(['answer', 'receipt', 'links', 'otherProcess', 'refusal', 'silence']).optional(),
  detail: z.string(),
  brokerSiteHeard: z.boolean().optional(),
}) satisfies z.ZodType<ProbeResult>;

const nameSchema = { cluster: clusterNameSchema, name: groupNameSchema };
const brokerRefSchema = z.looseObject({ ...nameSchema, address: addressSchema });
const idsSchema = z.array(countSchema).max(LIMITS.brokersPerSet);

const askSchema = z.discriminatedUnion('kind', [
  z.looseObject({ kind: z.literal('probe') }),
  z.looseObject({
    kind: z.literal('changeRole'),
    masterAddress: addressSchema.nullable(),
    masterBrokerId: countSchema.nullable(),
    masterEpoch: countSchema,
    syncStateSet: idsSchema,
    syncStateSetEpoch: countSchema,
  }),
]) satisfies z.ZodType<BrokerAsk>;

const brokerEpochSchema = z.looseObject({
  epoch: z.number(),
  startOffset: z.bigint(),
  endOffset: z.bigint(),
});

const heartbeatSeenSchema = z.looseObject({
  epoch: z.int(),
  maxOffset: z.bigint(),
  confirmOffset: z.bigint().optional(),
  priority: z.int(),
  serves: z.boolean(),
  grows: z.boolean(),
  ageMs: millisecondsSchema,
  heartbeatMs: millisecondsSchema.nullable(),
  rolePollMs: millisecondsSchema.nullable(),
  timeoutMs: millisecondsSchema,
});

const answerSchema = z.discriminatedUnion('kind', [
  z.looseObject({
    kind: z.literal('answered'),
    answerMs: millisecondsSchema,
    epochs: z.array(brokerEpochSchema).max(LIMITS.brokerEpochs).nullable(),
    maxOffset: z.bigint().nullable(),
    brokerId: z.number().nullable(),
    brokerName: z.string().nullable(),
  }),
  z.looseObject({ kind: z.literal('acknowledged') }),
  z.looseObject({ kind: z.literal('answeredError'), code: z.number(), remark: z.string() }),
  z.looseObject({ kind: z.literal('refused'), error: z.string() }),
  z.looseObject({ kind: z.literal('disconnected'), error: z.string() }),
  z.looseObject({ kind: z.literal('silent'), waitedMs: millisecondsSchema }),
]) satisfies z.ZodType<BrokerAnswer>;

const confirmSchema = { term: termSchema, confirmId: countSchema, broker: brokerRefSchema };
const questionSchema = { term: termSchema, askId: countSchema };

const brokerSetMessageSchemas = [
  z.looseObject({ type: z.literal('confirmBroker'), ...confirmSchema }),
  z.looseObject({ type: z.literal('confirmBrokerReply'), ...confirmSchema, testimony: probeResultSchema }),
  z.looseObject({
    type: z.literal('askBroker'),
    ...questionSchema,
    address: addressSchema,
    ask: askSchema,
    timeoutMs: millisecondsSchema,
  }),
  z.looseObject({ type: z.literal('brokerAnswered'), ...questionSchema, answer: answerSchema }),
  z.looseObject({
    type: z.literal('brokersSeen'),
    brokers: z
      .array(
        z.looseObject({
          ...brokerRefSchema.shape,
          ageMs: millisecondsSchema,
          closed: z.boolean(),
          heartbeat: heartbeatSeenSchema.optional(),
        }),
      )
      .max(LIMITS.brokersSeenAtOnce),
  }),
] as const satisfies readonly z.ZodType<BrokerSetMessage>[];

const brokerSetRequestSchema = z.discriminatedUnion('kind', [
  z.looseObject({
    kind: z.literal('electMaster'),
    ...nameSchema,
    brokerId: countSchema.nullable(),
    designated: z.boolean(),
    unsafe: z.boolean(),
    by: z.string().max(LIMITS.textCharacters),
  }),
  z.looseObject({
    kind: z.literal('alterSyncStateSet'),
    ...nameSchema,
    masterBrokerId: countSchema,
    masterEpoch: countSchema,
    syncStateSet: idsSchema,
    syncStateSetEpoch: countSchema,
  }),
]) satisfies z.ZodType<BrokerSetRequest>;

const voteSchema = { term: countSchema, lastIndex: countSchema, lastTerm: countSchema };
const snapshotMetaSchema = z.looseObject({ index: countSchema, term: countSchema });

/** Consensus messages that travel as JSON; the others are binary and never come this way. */
const raftSchema = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('preVote'), ...voteSchema }),
  z.looseObject({ type: z.literal('preVoteReply'), term: countSchema, granted: z.boolean() }),
  z.looseObject({ type: z.literal('vote'), ...voteSchema, transfer: z.boolean() }),
  z.looseObject({ type: z.literal('voteReply'), term: countSchema, granted: z.boolean() }),
  z.looseObject({
    type: z.literal('snapshotReply'),
    term: countSchema,
    snapshot: snapshotMetaSchema,
    receivedBytes: countSchema,
    round: countSchema,
  }),
  z.looseObject({ type: z.literal('timeoutNow'), term: countSchema }),
]) satisfies z.ZodType<RaftMessage>;

const refSchema = { group: groupKeySchema, replica: replicaIdSchema };
const replicaRefSchema = z.looseObject(refSchema) satisfies z.ZodType<ReplicaRef>;

const reportSchema = z.looseObject({
  incarnation: incarnationSchema,
  role: z.enum(['master', 'slave']),
  loading: z.boolean(),
  lineage: lineageSchema,
  secondLineage: lineageSchema.nullable(),
  secondOffset: z.bigint(),
  offset: z.bigint(),
  follows: z
    .looseObject({
      address: addressSchema,
      linkUp: z.boolean(),
      syncing: z.boolean(),
      lastReceivedSecondsAgo: z.number(),
    })
    .nullable(),
  connectedSlaves: countSchema,
  goodSlaves: countSchema.optional(),
  traits: z
    .looseObject({
      version: z.string(),
      clockMs: z.int(),
      hasExpiringKeys: z.literal(true).optional(),
      priority: z.int().optional(),
      isHidden: z.literal(true).optional(),
    })
    .optional(),
  epoch: z.number().nullable(),
  /** Nodes of 793f217 send none. */
  holds: z
    .looseObject({ keys: z.number(), lastSave: z.string().nullable(), backlogBytes: countSchema.optional() })
    .optional(),
  disk: z
    .looseObject({
      keys: countSchema,
      unsavedChanges: countSchema,
      appendOnlyFile: z
        .looseObject({ bytes: countSchema, baseBytes: countSchema, isRewriting: z.boolean() })
        .nullable(),
    })
    .optional(),
  diskFailure: z.enum(['snapshot', 'appendOnlyFile']).optional(),
}) satisfies z.ZodType<ServerReport>;

const outcomeSchema = z.discriminatedUnion('kind', [
  z.looseObject({ kind: z.literal('answered'), answerMs: millisecondsSchema, report: reportSchema }),
  z.looseObject({ kind: z.literal('answeredError'), answerMs: millisecondsSchema, error: z.string() }),
  z.looseObject({ kind: z.literal('disconnected'), error: z.string() }),
  z.looseObject({ kind: z.literal('refused'), error: z.string() }),
  z.looseObject({ kind: z.literal('silent'), waitedMs: millisecondsSchema }),
]) satisfies z.ZodType<ProbeOutcome>;

const obstacleSchema = z.looseObject({ cause: z.string(), detail: z.string() }).optional();

const observationSchema = z.looseObject({
  ref: replicaRefSchema,
  fresh: z.boolean(),
  outcome: outcomeSchema.refine(({ obstacle }) => obstacleSchema.safeParse(obstacle).success),
}) satisfies z.ZodType<Observation>;

const producerSchema = z.looseObject({
  syncSetVersion: countSchema,
  timeFence: z.looseObject({ minimumSlaves: countSchema, maximumLagSeconds: countSchema }).nullable(),
});
const membersSchema = z.array(replicaIdSchema).max(LIMITS.replicasPerGroup);

const carrySchema = z.looseObject({
  settings: settingValuesSchema,
  users: serverUsersSchema.optional(),
}) satisfies z.ZodType<Carry>;

const profileSchema = z.looseObject({
  version: z.string(),
  settings: settingValuesSchema,
  modules: z.array(z.looseObject({ name: z.string(), version: z.string() })).max(LIMITS.modulesPerServer),
  users: serverUsersSchema.nullish(),
  renamedWrites: z.array(z.string()).max(LIMITS.comparedCommands).optional(),
  dataBytes: z.number(),
  highestDatabase: countSchema,
  hasEvictedAlone: z.boolean(),
  failedCommands: z.number(),
}) satisfies z.ZodType<ServerProfile>;

const actionSchema = z.discriminatedUnion('kind', [
  maintenanceActionSchema,
  z.looseObject({ kind: z.literal('revoke'), killClients: z.boolean(), prepare: z.boolean() }),
  z.looseObject({
    kind: z.literal('promote'),
    epoch: epochSchema,
    expectedIncarnation: incarnationSchema,
    minimumOffset: z.bigint(),
    inheritance: z
      .looseObject({ missed: settingValuesSchema, memoryLimit: memoryLimitSchema.nullable() })
      .optional(),
    members: membersSchema,
    producer: producerSchema,
  }),
  z.looseObject({
    kind: z.literal('grant'),
    expectedIncarnation: incarnationSchema,
    members: membersSchema,
    producer: producerSchema.nullable(),
    /** Older nodes ignore it, and set the time fence at once. */
    awaitsJoiner: z.literal(true).optional(),
  }),
  z.looseObject({
    kind: z.literal('attach'),
    expectedIncarnation: incarnationSchema,
    masterAddress: addressSchema,
  }),
  z.looseObject({ kind: z.literal('identify'), isRequested: z.boolean() }),
  z.looseObject({
    kind: z.literal('take'),
    expectedIncarnation: incarnationSchema,
    keepsRole: z.boolean(),
    isRequested: z.boolean(),
    formerNames: z.array(replicaRefSchema).max(LIMITS.replicasPerGroup),
  }),
  z.looseObject({ kind: z.literal('pauseWrites'), forMs: millisecondsSchema }),
  z.looseObject({ kind: z.literal('resumeWrites') }),
  z.looseObject({
    kind: z.literal('inspect'),
    proveWritable: z.boolean().default(false),
    readGrant: z.literal(true).optional(),
    servers: z
      .array(z.looseObject({ replica: replicaIdSchema, client: z.string(), replication: z.string() }))
      .max(LIMITS.replicasPerGroup)
      .optional(),
    carry: carrySchema.optional(),
  }),
  z.looseObject({
    kind: z.literal('align'),
    expectedIncarnation: incarnationSchema,
    carry: carrySchema.nullable(),
    names: z.array(z.string()).max(LIMITS.serverSettingsAtOnce),
  }),
  z.looseObject({
    kind: z.literal('check'),
    expectedIncarnation: incarnationSchema,
    master: z.looseObject({ members: membersSchema, producer: producerSchema }).nullable(),
    writeFile: z.boolean(),
    alignment: z.looseObject({ id: z.string(), missed: settingValuesSchema }).optional(),
  }),
  z.looseObject({
    kind: z.literal('keepTail'),
    expectedIncarnation: incarnationSchema,
    lineage: lineageSchema,
    cut: z.bigint(),
    epoch: epochSchema,
  }),
  z.looseObject({ kind: z.literal('release'), order: releaseOrderSchema.optional() }),
  ...FILE_ACTION_SCHEMAS,
]) satisfies z.ZodType<ControlAction>;

const accountsSchema = z.looseObject({
  version: accountsVersionSchema,
  fileVersion: accountsVersionSchema,
  users: userRecordSchema.optional(),
  usersIn: usersInSchema.or(z.literal('unknown')).optional(),
  requestedUntilWallMs: z.number().nullable(),
  tier: z.looseObject({ id: z.string(), claim: z.enum(['adoption', 'restore']).nullable() }).optional(),
  upstreams: z
    .array(z.looseObject({ replica: replicaIdSchema, address: addressSchema }))
    .max(LIMITS.replicasPerGroup),
});

const controlRequestSchema = z.looseObject({
  steerId: countSchema,
  term: termSchema,
  path: countSchema,
  target: z.looseObject({ ...refSchema, address: addressSchema, accounts: accountsSchema.optional() }),
  action: actionSchema,
}) satisfies z.ZodType<ControlRequest>;

const inspectionSchema = z.looseObject({
  report: reportSchema,
  version: z.string(),
  profile: profileSchema.optional(),
  configFile: z.string().nullable(),
  prepared: z.boolean(),
  asFound: serverAsFoundSchema.optional(),
  keys: z.bigint(),
  audience: audienceSchema.optional(),
  persistence: z.enum(['none', 'rdb', 'aof', 'both']),
  watchedBySentinel: z.boolean(),
  problems: z.array(z.looseObject({ code: z.string(), message: z.string() })),
  warnings: z.array(z.looseObject({ code: z.string(), message: z.string() })).optional(),
  changes: z.array(z.string()),
}) satisfies z.ZodType<Inspection>;

const serverCheckSchema = z.looseObject({
  profile: profileSchema.optional(),
  findings: z
    .array(
      z.looseObject({
        what: z.string(),
        expected: z.string(),
        found: z.string(),
        mended: z.boolean(),
        advice: z.string(),
      }),
    )
    .max(LIMITS.findingsPerCheck),
  administrators: z.array(z.string()).max(LIMITS.administratorsPerCheck),
  usersRevision: countSchema.optional(),
  outOfMemoryErrors: countSchema.optional(),
  fileWrites: countSchema,
  fileWritten: z.boolean(),
}) satisfies z.ZodType<ServerCheck>;

const identitySchema = z.looseObject({
  report: reportSchema,
  keys: countSchema,
  unsavedChanges: countSchema,
  keeper: z.enum(['own', 'none', 'other']),
  otherTier: z.looseObject({ id: z.string(), hasSteered: z.boolean() }).nullable(),
  dataOf: z.string().nullable(),
  isFenced: z.boolean(),
  wasSteered: z.boolean(),
  hasJustStartedEmpty: z.boolean(),
  isOneOfSeveral: z.boolean(),
});

const controlOutcomeSchema = z.discriminatedUnion('kind', [
  ...maintenanceOutcomeSchemas,
  z.looseObject({
    kind: z.literal('done'),
    ...fileOutcomeSchema.shape,
    report: reportSchema.nullable(),
    syncSetVersion: countSchema.optional(),
    inherited: settingValuesSchema.optional(),
  }),
  z.looseObject({ kind: z.literal('identified'), identity: identitySchema }),
  z.looseObject({ kind: z.literal('inspected'), inspection: inspectionSchema }),
  z.looseObject({ kind: z.literal('profiled'), profile: profileSchema }),
  z.looseObject({ kind: z.literal('checked'), check: serverCheckSchema }),
  z.looseObject({ kind: z.literal('tailKept'), tail: keptTailSchema }),
  z.looseObject({
    kind: z.literal('failed'),
    incarnation: incarnationSchema.optional(),
    reason: z.enum(['unreachable', 'mismatch', 'refused', 'superseded']),
    detail: z.string(),
  }),
]) satisfies z.ZodType<ControlOutcome>;

const ofGroup = { group: groupKeySchema };
const alertSubjectSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('group'), ...ofGroup }),
  z.object({ kind: z.literal('brokerSet'), ...ofGroup }),
  z.object({ kind: z.literal('server'), ...ofGroup, server: replicaIdSchema }),
  z.object({ kind: z.literal('topic'), ...ofGroup, topic: z.string() }),
  z.object({ kind: z.literal('consumerGroup'), ...ofGroup, topic: z.string(), consumerGroup: z.string() }),
  z.object({ kind: z.literal('application'), application: z.string() }),
]);

const sharedAlertsSchema = z
  .array(
    z.looseObject({
      ...ofGroup,
      code: z.enum(ALERT_CODES),
      cause: z.string().optional(),
      replica: replicaIdSchema.nullable(),
      // What a later release adds here must not end the connection: the released fields stand in for it.
      severity: z.enum(SEVERITIES).optional().catch(undefined),
      subject: alertSubjectSchema.optional().catch(undefined),
      message: z.string(),
      sinceWallMs: z.number(),
    }),
  )
  .max(LIMITS.alertsShared);

const coordinatorSchema = z.discriminatedUnion('type', [
  z.looseObject({
    type: z.literal('confirm'),
    term: termSchema,
    confirmId: countSchema,
    ref: replicaRefSchema,
    incarnation: incarnationSchema,
  }),
  z.looseObject({
    type: z.literal('confirmReply'),
    term: termSchema,
    confirmId: countSchema,
    ref: replicaRefSchema,
    testimony: probeResultSchema,
  }),
  z.looseObject({
    type: z.literal('evidence'),
    sender: z
      .looseObject({
        appliedIndex: countSchema,
        restartedMsAgo: millisecondsSchema.nullable(),
        heard: z.array(z.looseObject({ node: nodeNameSchema, ageMs: millisecondsSchema })),
      })
      .optional(),
    observations: z
      .array(z.looseObject({ observation: observationSchema, ageMs: millisecondsSchema }))
      .max(LIMITS.groups * LIMITS.replicasPerGroup),
  }),
  z.looseObject({
    type: z.literal('alerts'),
    term: termSchema,
    alerts: sharedAlertsSchema,
    page: z
      .looseObject({ after: z.string(), upTo: z.string().nullable(), alerts: sharedAlertsSchema })
      .optional(),
  }),
  z.looseObject({ type: z.literal('steer'), broker: brokerKindSchema, request: controlRequestSchema }),
  z.looseObject({
    type: z.literal('steered'),
    result: z.looseObject({
      steerId: countSchema,
      term: termSchema,
      ref: replicaRefSchema,
      outcome: controlOutcomeSchema,
    }),
  }),
  ...brokerSetMessageSchemas,
]) satisfies z.ZodType<CoordinatorMessage>;

const declarationSchema = z.looseObject({
  ...groupDeclarationShape,
  replicas: z.array(declaredReplicaSchema).max(LIMITS.replicasPerGroup),
}) satisfies z.ZodType<GroupDeclaration>;

const heartbeatSchema = z.looseObject({
  ...refSchema,
  report: reportSchema,
  ordersSeen: z.string().nullable(),
  holdMs: millisecondsSchema,
}) satisfies z.ZodType<Heartbeat>;

/** A command that is not fit for the log would end the leader that proposes it. */
const commandSchema = z.custom<Command>((value) => checkCommand(value as Command).ok, 'expected a command');
const moveSchema = { group: groupKeySchema, to: replicaIdSchema.nullable(), by: z.string() };

const requestSchema = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('propose'), command: commandSchema, untilApplied: z.boolean().optional() }),
  z.looseObject({ type: z.literal('readBarrier') }),
  z.looseObject({
    type: z.literal('addGroup'),
    declaration: declarationSchema,
    planOnly: z.boolean(),
    proveWritable: z.boolean().optional(),
    alignSettings: z.boolean().optional(),
    by: z.string(),
  }),
  z.looseObject({
    type: z.literal('failover'),
    ...moveSchema,
    unsafe: z.boolean(),
    note: textSchema.optional(),
  }),
  z.looseObject({
    type: z.literal('failoverPlan'),
    group: groupKeySchema,
    to: replicaIdSchema.nullable(),
    unsafe: z.boolean(),
  }),
  z.looseObject({ type: z.literal('switchover'), ...moveSchema, planOnly: z.boolean() }),
  z.looseObject({
    type: z.literal('takeReplica'),
    ...refSchema,
    planOnly: z.boolean(),
    unsafe: z.boolean(),
    by: textSchema,
  }),
  z.looseObject({
    type: z.literal('addReplica'),
    group: groupKeySchema,
    server: declaredReplicaSchema,
    replaces: replicaIdSchema.nullable(),
    alignSettings: z.boolean(),
    planOnly: z.boolean(),
    by: textSchema,
  }),
  z.looseObject({
    type: z.literal('orderReplica'),
    ...refSchema,
    order: replicaOrderSchema,
    planOnly: z.boolean(),
    by: textSchema,
  }),
  z.looseObject({
    type: z.literal('drillPlan'),
    kind: drillKindSchema,
    idc: siteNameSchema,
    groups: z.array(groupKeySchema).max(LIMITS.groupsPerNamedDrill).nullable(),
  }),
  z.looseObject({
    type: z.literal('takeGroup'),
    group: groupKeySchema,
    terms: takeoverTermsSchema.optional(),
    preferredMaster: replicaIdSchema.nullable(),
    planOnly: z.boolean(),
    proveWritable: z.boolean().optional(),
    alignSettings: z.boolean().optional(),
    by: z.string(),
  }),
  z.looseObject({
    type: z.literal('alignGroup'),
    group: groupKeySchema,
    set: settingValuesSchema,
    replica: replicaIdSchema.nullable(),
    unsafe: z.boolean(),
    planOnly: z.boolean(),
    by: z.string(),
  }),
  z.looseObject({ type: z.literal('removeGroup'), group: groupKeySchema, by: z.string() }),
  z.looseObject({ type: z.literal('rotationPlan'), terms: rotationTermsSchema }),
  z.looseObject({ type: z.literal('assess'), group: groupKeySchema }),
  z.looseObject({ type: z.literal('heartbeat'), heartbeat: heartbeatSchema }),
  z.looseObject({ type: z.literal('brokerSet'), request: brokerSetRequestSchema }),
  ...sessionRequestSchemas,
]) satisfies z.ZodType<ClientRequest>;

/** Nothing is decided upon a reply: it goes to the listener that asked. */
const replySchema = z.discriminatedUnion('ok', [
  z.looseObject({
    ok: z.literal(true),
    value: z.looseObject({
      kind: z.enum([
        'committed',
        'current',
        'applied',
        'plan',
        'alignmentPlan',
        'replicaPlan',
        'moveStarted',
        'movePlan',
        'failoverPlan',
        'drillPlan',
        'rotationPlan',
        'assessment',
        'orders',
        'sessionOrders',
        'polledShares',
        'clientList',
      ]),
    }),
  }),
  z.looseObject({
    ok: z.literal(false),
    refusal: z.looseObject({ code: z.string(), message: z.string() }),
  }),
]);

const envelopeSchema = z.looseObject({
  clock: z
    .looseObject({
      monotonicMs: z.number(),
      wallMs: z.number(),
      tierMs: z.number(),
      isConfirmed: z.boolean(),
      echoMs: z.number().nullable(),
    })
    .optional(),
  settings: z.record(z.string().max(LIMITS.nameCharacters), z.string().max(LIMITS.nameCharacters)).optional(),
});

const peerMessageSchema = z.discriminatedUnion('kind', [
  envelopeSchema.extend({ kind: z.literal('raft'), message: raftSchema }),
  envelopeSchema.extend({ kind: z.literal('coordinator'), message: coordinatorSchema }),
  envelopeSchema.extend({ kind: z.literal('forward'), forwardId: countSchema, request: requestSchema }),
  envelopeSchema.extend({ kind: z.literal('forwardReply'), forwardId: countSchema, reply: replySchema }),
]);

/** Does not compile while a message, a request or a kind is missing above. */
type Listed<All, Known> = Exclude<All, Known> extends never ? true : never;
const everythingIsListed: readonly [
  Listed<PeerMessage['kind'], z.infer<typeof peerMessageSchema>['kind']>,
  Listed<
    Exclude<RaftMessage['type'], 'append' | 'appendReply' | 'snapshotChunk'>,
    z.infer<typeof raftSchema>['type']
  >,
  Listed<CoordinatorMessage['type'], z.infer<typeof coordinatorSchema>['type']>,
  Listed<Exclude<ClientRequest, MaintenanceRequest>['type'], z.infer<typeof requestSchema>['type']>,
  Listed<ControlAction['kind'], z.infer<typeof actionSchema>['kind']>,
] = [true, true, true, true, true];
void everythingIsListed;

/** The value itself, if it is a message: a copy made by the schema would only cost time. */
export function checkPeerMessage(
  value: unknown,
): { readonly ok: true; readonly message: PeerMessage } | { readonly ok: false; readonly problem: string } {
  const parsed = peerMessageSchema.safeParse(value);
  if (parsed.success) return { ok: true, message: value as PeerMessage };
  const [issue] = parsed.error.issues;
  return {
    ok: false,
    problem: `a message whose ${issue?.path.join('.') || 'kind'} is wrong: ${issue?.message}`,
  };
}

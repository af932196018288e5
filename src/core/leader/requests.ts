/**
 * The requests that listeners make of a node, and their replies. A refusal is a reply like any other. Reads that any node
 * can answer from its applied state are not requests: a listener reads them from `NodeApi.state()`.
 */

import { z } from 'zod';
import type { AlignmentPlanAnswer } from '../../contract/alignment.ts';
import type { FailoverPlanAnswer } from '../../contract/forced-failover.ts';
import { replicaRefSchema, type ServerReport, serverReportSchema } from '../detection/evidence.ts';
import { type Message, millisecondsSchema, unchecked } from '../detection/message-parts.ts';
import type { Epoch, GroupKey, Lineage, ReplicaId, SiteName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type RefusalCode, type Result, refused } from '../primitives/refusal.ts';
import type { ServerInspection } from '../promotion/control.ts';
import type { SurvivalRow } from '../promotion/predict.ts';
import { type Truncation, truncationSchema } from '../promotion/truncation.ts';
import type { Command } from '../state/command.ts';
import { checkCommand } from '../state/command-codec.ts';
import { groupLoginSchema } from '../state/groups/access-state.ts';
import { takeoverTermsSchema } from '../state/groups/from-sentinels.ts';
import { replicaOrderSchema } from '../state/groups/server-changes.ts';
import { settingValuesSchema } from '../state/groups/server-notes-state.ts';
import { rotationTermsSchema } from '../state/rotations/report-state.ts';
import { drillKindSchema } from '../state/site-moves/drill-state.ts';
import { declaredReplicaSchema, groupDeclarationShape } from '../state/state.ts';
import {
  clusterNameSchema,
  countSchema,
  groupKeySchema,
  groupNameSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
} from '../state/state-parts.ts';
import { type MemberPlan, memberRequestShape } from '../state/tier/member-plan.ts';
import { moveProbesSchema } from './move-probes.ts';
import { type MaintenanceRequest, SESSION_REQUEST_SCHEMAS, type SessionReply } from './session-requests.ts';

const brokerSetShape = { cluster: clusterNameSchema, name: groupNameSchema };

/**
 * Requests of brokers and operators about a broker set. Only the leader can decide them, because they depend on its evidence.
 * The reply is `applied`, once the state of the node that was asked shows the outcome.
 */
const brokerSetRequestSchema = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('electMaster'),
    ...brokerSetShape,
    /** The requesting broker, or the `designated` one. Null: any eligible broker. */
    brokerId: countSchema.nullable(),
    /** True if an operator chose the broker; false if a broker asks for itself. */
    designated: z.boolean(),
    /** Accepts the loss of messages that only members of the sync state set hold. */
    unsafe: z.boolean(),
    by: textSchema,
  }),
  /** Sent by the master, which decides its own sync state set. */
  z.object({
    kind: z.literal('alterSyncStateSet'),
    ...brokerSetShape,
    masterBrokerId: countSchema,
    masterEpoch: countSchema,
    syncStateSet: z.array(countSchema).max(LIMITS.brokersPerSet),
    /** The epoch of the sync state set that the new one replaces. */
    syncStateSetEpoch: countSchema,
  }),
]);
export type BrokerSetRequest = Message<typeof brokerSetRequestSchema>;

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/**
 * Checks the ids, epochs and lists that a broker has supplied. This must happen before the request is forwarded,
 * because the leader closes its connection to a node that sends invalid ones.
 */
export function checkBrokerSetRequest(request: BrokerSetRequest): Result<null> {
  const { kind } = request;
  const numbers =
    kind === 'electMaster'
      ? [request.brokerId ?? 0]
      : [request.masterBrokerId, request.masterEpoch, request.syncStateSetEpoch, ...request.syncStateSet];
  if (!numbers.every(isCount))
    return refused('invalidRequest', 'Ids and epochs of brokers are whole numbers of at least 0.');
  if (kind === 'alterSyncStateSet' && request.syncStateSet.length > LIMITS.brokersPerSet)
    return refused('limitReached', `A broker set has at most ${LIMITS.brokersPerSet} brokers.`);
  return accepted(null);
}

/** The operator's part of the command `group.add`. The leader adds the other fields. */
export type GroupDeclaration = Omit<
  Extract<Command, { type: 'group.add' }>,
  'type' | 'key' | 'capabilities' | 'users' | 'recordId' | 'by' | 'wallMs'
>;

const declarationSchema: z.ZodType<GroupDeclaration> = z.object({
  ...groupDeclarationShape,
  replicas: z.array(declaredReplicaSchema).max(LIMITS.replicasPerGroup),
});

/** A line of a plan, with a stable code. `replica` is null where it is about the whole group. */
export type PlanFinding = {
  readonly replica: ReplicaId | null;
  readonly code: string;
  readonly message: string;
};

export type GroupPlan = {
  readonly fit: boolean;
  readonly master: ReplicaId | null;
  readonly servers: readonly {
    readonly replica: ReplicaId;
    readonly site: SiteName;
    readonly address: string;
    /** What preflight read from the server. Null if it did not answer, and `error` then says why. */
    readonly inspection: ServerInspection | null;
    readonly error: string | null;
  }[];
  readonly problems: readonly PlanFinding[];
  /** Findings that do not prevent the adoption. */
  readonly warnings: readonly PlanFinding[];
  readonly survives: readonly SurvivalRow[];
  readonly waitCount: number;
};

export type AlignmentPlan = Readonly<AlignmentPlanAnswer>;

/** The report of a self-registering broker. The reply may be held open for up to `holdMs`. */
const heartbeatSchema = replicaRefSchema.extend({
  report: serverReportSchema,
  /** The newest instructions that the broker has carried out. The reply is held back until there are newer ones. */
  ordersSeen: z.string().nullable(),
  /** What the broker kept when it took its lineage; null if it reports nothing. Absent in heartbeat protocol 1. */
  kept: truncationSchema.nullable().optional(),
  holdMs: millisecondsSchema,
});
export type Heartbeat = Message<typeof heartbeatSchema>;

export type HeartbeatOrders = {
  /** An opaque id of these instructions. The broker returns it as `ordersSeen` once it has carried them out. */
  readonly orders: string;
  readonly role: 'master' | 'slave' | 'fenced';
  readonly epoch: Epoch;
  readonly follow: { readonly replica: ReplicaId; readonly address: string } | null;
  /** The replicas that may replicate from this broker. */
  readonly accept: readonly ReplicaId[];
  /** For a slave: the lineage to take, and what a log of each earlier lineage may keep. */
  readonly history: { readonly lineage: Lineage; readonly keep: readonly Truncation[] } | null;
  /** For a master: how many of which replicas must hold a write before it is acknowledged. */
  readonly acknowledge: { readonly count: number; readonly from: readonly ReplicaId[] } | null;
  /** For a master: how long it appends no write, for a planned move. */
  readonly pauseMs: number;
  /** How long after sending this heartbeat a master may acknowledge writes that need no replica. Null: no limit. */
  readonly leaseMs: number | null;
  readonly nextHeartbeatMs: number;
};

/** Whether the write policy could be met by the members that are left. */
export type PolicyOutlook = {
  /** `degraded` and `blocked`: the members left cannot meet the policy, and `onShortage` says what then happens. */
  readonly state: 'met' | 'degraded' | 'blocked';
  /** Acknowledgements that a producer would wait for; null while nothing can be acknowledged. */
  readonly waitCount: number | null;
  readonly detail: string;
  /** Set if the outcome depends on a setting that pollux has not read. `state` is then the worse case. */
  readonly isUnknown?: true;
};

type Place = { readonly replica: ReplicaId; readonly site: SiteName };

export type DrillPlanRow = {
  readonly group: GroupKey;
  readonly isBrokerSet?: true;
  readonly from: Place;
  /** The move that would be made. Null if the group cannot be moved now, and `problem` then says why. */
  readonly move: {
    readonly to: Place;
    readonly lagBytes: bigint;
    readonly why: string;
    readonly after: PolicyOutlook;
    readonly withoutOldIdc: PolicyOutlook | null;
  } | null;
  readonly problem: { readonly code: RefusalCode; readonly message: string } | null;
  /** What a return would wait for before moving this group (healthy servers, a pause, a cool-down), or null. */
  readonly waitsFor: string | null;
};

export type DrillPreview = { readonly rows: readonly DrillPlanRow[]; readonly leftOff: number };

/** What a forced failover would do now. `contract/forced-failover.ts` explains the fields. */
export type FailoverPlan = Readonly<FailoverPlanAnswer>;

/** A forwarded command is validated on arrival, because an invalid one would crash the leader that proposes it. */
const commandSchema = z.custom<Command>((value) => checkCommand(value as Command).ok, 'expected a command');
const moveShape = { group: groupKeySchema, to: replicaIdSchema.nullable() };

/** The requests that a follower forwards to the leader. */
export const forwardedRequestSchema = z.discriminatedUnion('type', [
  /**
   * Proposes one command, which is validated when it is applied. The reply waits until the node that was asked has
   * applied it, but at most for `LONGEST_HOLD_MS`. With `untilApplied` it waits on, and is refused on a timeout.
   */
  z.object({ type: z.literal('propose'), command: commandSchema, untilApplied: z.boolean().optional() }),
  /**
   * Answered once this node has applied everything that was committed before the request. With `isLeaseEnough`, a leader that
   * holds its lease answers without asking a majority; followers use that to learn how stale they are.
   */
  z.object({ type: z.literal('readBarrier'), isLeaseEnough: unchecked<true>().exactOptional() }),
  /** Runs preflight, then commits unless `planOnly`. The reply follows the commit; the adoption continues after it. */
  z.object({
    type: z.literal('addGroup'),
    declaration: declarationSchema,
    planOnly: z.boolean(),
    /** With `planOnly`: also test that the configuration files are writable, if a Sentinel is the only problem. */
    proveWritable: z.boolean().optional(),
    alignSettings: z.boolean().optional(),
    by: z.string(),
  }),
  /** A forced failover. `unsafe` accepts the loss of writes that the new master cannot be proven to hold. */
  z.object({
    type: z.literal('failover'),
    ...moveShape,
    by: z.string(),
    unsafe: z.boolean(),
    /** The operator's reason, kept in the history. */
    note: textSchema.optional(),
  }),
  z.object({ type: z.literal('failoverPlan'), ...moveShape, unsafe: z.boolean() }),
  /** A planned move without loss. `planOnly` only reports what would happen. */
  z.object({ type: z.literal('switchover'), ...moveShape, by: z.string(), planOnly: z.boolean() }),
  /**
   * Takes control of the server at a replica's address. `unsafe` accepts the loss of keys that are not proven to be the
   * group's.
   */
  z.object({
    type: z.literal('takeReplica'),
    ...replicaRefSchema.shape,
    planOnly: z.boolean(),
    unsafe: z.boolean(),
    by: textSchema,
  }),
  /** Runs preflight, then commits unless `planOnly`. The change continues after the reply. */
  z.object({
    type: z.literal('addReplica'),
    group: groupKeySchema,
    server: declaredReplicaSchema,
    replaces: replicaIdSchema.nullable(),
    login: groupLoginSchema.optional(),
    alignSettings: z.boolean(),
    planOnly: z.boolean(),
    by: textSchema,
  }),
  z.object({
    type: z.literal('orderReplica'),
    ...replicaRefSchema.shape,
    order: replicaOrderSchema,
    planOnly: z.boolean(),
    by: textSchema,
  }),
  /** Previews an evacuation or a return. The command `drill.begin` starts it. */
  z.object({
    type: z.literal('drillPlan'),
    kind: drillKindSchema,
    idc: siteNameSchema,
    groups: z.array(groupKeySchema).max(LIMITS.groupsPerNamedDrill).nullable(),
  }),
  /** Asks for the part of a rotation's plan that needs the leader's probe results. */
  z.object({ type: z.literal('rotationPlan'), terms: rotationTermsSchema }),
  moveProbesSchema,
  /** Adopts a watch-only group: runs preflight, then commits unless `planOnly`. */
  z.object({
    type: z.literal('takeGroup'),
    group: groupKeySchema,
    terms: takeoverTermsSchema.optional(),
    /** The first master. Null means the server that is observed to be the master. */
    preferredMaster: replicaIdSchema.nullable(),
    planOnly: z.boolean(),
    proveWritable: z.boolean().optional(),
    alignSettings: z.boolean().optional(),
    by: z.string(),
  }),
  /** Sets the values in `set` on all servers, or on `replica` alone, and copies the master's settings to them. */
  z.object({
    type: z.literal('alignGroup'),
    group: groupKeySchema,
    set: settingValuesSchema,
    replica: replicaIdSchema.nullable(),
    unsafe: z.boolean(),
    planOnly: z.boolean(),
    by: z.string(),
  }),
  /** Adds, removes, replaces or updates a pollux node. The reply is `memberPlan` with `planOnly`, and else `committed`. */
  z.object({
    type: z.literal('changeMembers'),
    ...memberRequestShape,
    planOnly: z.boolean(),
    by: textSchema,
  }),
  z.object({ type: z.literal('removeGroup'), group: groupKeySchema, by: z.string() }),
  /** Asks whether a promotion could be proven lossless if the master died now. */
  z.object({ type: z.literal('assess'), group: groupKeySchema }),
  z.object({ type: z.literal('heartbeat'), heartbeat: heartbeatSchema }),
  z.object({ type: z.literal('brokerSet'), request: brokerSetRequestSchema }),
  ...SESSION_REQUEST_SCHEMAS,
]);

export type ClientRequest = Message<typeof forwardedRequestSchema> | MaintenanceRequest;

export type ReplyValue =
  /** Only the reply to `member.join` has the entry's `term`. */
  | { readonly kind: 'committed'; readonly index: number; readonly term?: number }
  | { readonly kind: 'memberPlan'; readonly plan: MemberPlan }
  | { readonly kind: 'current'; readonly index: number }
  /** The node that was asked has applied the outcome. `changed` is false if the request had nothing to change. */
  | { readonly kind: 'applied'; readonly index: number; readonly changed: boolean }
  | { readonly kind: 'plan'; readonly plan: GroupPlan }
  | { readonly kind: 'alignmentPlan'; readonly plan: AlignmentPlan }
  | {
      readonly kind: 'replicaPlan';
      readonly address: string;
      readonly role: ServerReport['role'];
      readonly keys: number;
      readonly finding: string;
      readonly managed: boolean;
      readonly needsUnsafe: boolean;
      readonly taken: boolean;
    }
  | { readonly kind: 'moveStarted'; readonly recordId: string; readonly epoch: Epoch }
  | {
      readonly kind: 'movePlan';
      readonly from: ReplicaId;
      readonly to: ReplicaId;
      readonly lagBytes: bigint;
      readonly steps: readonly string[];
      readonly waitsFor?: string;
    }
  | FailoverPlan
  | ({ readonly kind: 'drillPlan' } & DrillPreview)
  /** The rows of all evacuations of the rotation, and what its guards would report now. */
  | ({ readonly kind: 'rotationPlan'; readonly findings: readonly string[] } & DrillPreview)
  /** `detail` says what is missing; it means nothing where the promotion is provable. */
  | { readonly kind: 'assessment'; readonly provable: boolean; readonly detail: string }
  | { readonly kind: 'orders'; readonly orders: HeartbeatOrders }
  | SessionReply;

export type ClientReply = Result<ReplyValue>;

/**
 * The actions that the leader may ask a driver to perform on a server, and their outcomes. Every action is idempotent,
 * because a new leader that resumes a phase issues it again. A driver performs the actions on one server in order, one
 * at a time. It rejects an action whose Raft term or `path` number is older than the newest one that has controlled the
 * server.
 *
 * `done` means that the server confirmed every part of the action. Anything else is `failed`, and the action may then
 * have been performed in part.
 */

import { z } from 'zod';
import { replicaRefSchema, serverReportSchema } from '../detection/evidence.ts';
import {
  anyAddressSchema,
  type Message,
  millisecondsSchema,
  termSchema,
  unchecked,
} from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import { groupAccessSchema } from '../state/groups/access-state.ts';
import { controllingTierSchema, type ServerAccounts } from '../state/groups/accounts.ts';
import { serverAsFoundSchema, usersInSchema } from '../state/groups/as-found.ts';
import {
  FILE_ACTION_SCHEMAS,
  fileOutcomeSchema,
  releaseOrderSchema,
} from '../state/groups/control-by-file.ts';
import { memoryLimitSchema, settingValuesSchema } from '../state/groups/server-notes-state.ts';
import { userRecordSchema } from '../state/groups/user-record.ts';
import { accountsVersionSchema, keptTailSchema } from '../state/state.ts';
import {
  countSchema,
  epochSchema,
  incarnationSchema,
  ipSchema,
  lineageSchema,
  replicaIdSchema,
} from '../state/state-parts.ts';
import { serverIdentitySchema } from './identity.ts';
import { audienceSchema, MAINTENANCE_OUTCOME_SCHEMAS, maintenanceActionSchema } from './maintenance.ts';
import { carrySchema, serverProfileSchema } from './server-profile.ts';

/** An address that refuses connections. A fenced Redis server follows it. */
export const BLACKHOLE = { host: '127.0.0.1', port: 1 } as const;

const accountsSchema: z.ZodType<ServerAccounts> = z.object({
  version: accountsVersionSchema,
  fileVersion: accountsVersionSchema,
  users: userRecordSchema.optional(),
  usersIn: usersInSchema.or(z.literal('unknown')).optional(),
  requestedUntilWallMs: z.number().nullable(),
  marksRoom: z.boolean().optional(),
  access: groupAccessSchema.optional(),
  keepsAdministrator: z.boolean().optional(),
  tier: controllingTierSchema.optional(),
  upstreams: z
    .array(
      z.object({
        replica: replicaIdSchema,
        address: anyAddressSchema,
        resolved: z.object({ ip: ipSchema, isCurrent: z.boolean() }).optional(),
      }),
    )
    .max(LIMITS.replicasPerGroup),
});

/** Everything that a driver needs to know about the server that an action is for. */
const controlTargetSchema = replicaRefSchema.extend({
  address: anyAddressSchema,
  /** The versions of pollux's ACL users on the server, and related facts. Only a probe may leave this out. */
  accounts: accountsSchema.optional(),
  /** Asks a probe on a new connection to read only the version of the sync set whose producers the server admits. */
  readsGrant: unchecked<true>().optional(),
});
export type ControlTarget = Message<typeof controlTargetSchema>;

/** The master refuses writes once too few slaves are within the lag: `min-replicas-to-write`, `min-replicas-max-lag`. */
const timeFenceSchema = z.object({ minimumSlaves: countSchema, maximumLagSeconds: countSchema });
export type TimeFence = Message<typeof timeFenceSchema>;

const producerGrantSchema = z.object({
  /** Producers that wait for this sync set's acknowledgement count write as the Redis user `w-<version>`. */
  syncSetVersion: countSchema,
  /** The limit at which the master refuses all writes, even from clients that do not WAIT. Null: there is none. */
  timeFence: timeFenceSchema.nullable(),
});
export type ProducerGrant = Message<typeof producerGrantSchema>;

/**
 * Settings applied to a candidate before its promotion: those that it missed in a `group align`, and a memory limit at
 * least as high as the old master's.
 */
const inheritanceSchema = z.object({
  missed: settingValuesSchema,
  memoryLimit: memoryLimitSchema.nullable(),
});
export type Inheritance = Message<typeof inheritanceSchema>;

const declaredServerSchema = z.object({
  replica: replicaIdSchema,
  client: z.string(),
  replication: z.string(),
});
export type DeclaredServer = Message<typeof declaredServerSchema>;

const membersSchema = z.array(replicaIdSchema).max(LIMITS.replicasPerGroup);

/** An action with `expectedIncarnation` is refused if another process runs at the address. */
const controlActionSchema = z.discriminatedUnion('kind', [
  maintenanceActionSchema,
  /**
   * Stops the server from acknowledging any write, as master or as slave. It deletes the users of slaves and producers, and
   * makes the server follow nobody (Redis: the blackhole). `killClients` also disconnects the clients that wrote. `prepare`
   * (adoption only) first makes the configuration file boot the server fenced. The report is read after all of that.
   */
  z.object({ kind: z.literal('revoke'), killClients: z.boolean(), prepare: z.boolean() }),
  /**
   * Makes the server a master from which exactly `members` may replicate. Incarnation and offset are verified before and
   * after, and the role after. The report carries the new lineage.
   */
  z.object({
    kind: z.literal('promote'),
    epoch: epochSchema,
    expectedIncarnation: incarnationSchema,
    minimumOffset: z.bigint(),
    inheritance: inheritanceSchema.optional(),
    members: membersSchema,
    producer: producerGrantSchema,
  }),
  /**
   * Sets who may connect to a master, or to a slave that feeds another: exactly `members` may replicate from it, and
   * exactly `producer` may write. With a null `producer` nobody may write, and `min-replicas-to-write` is left as it
   * is.
   */
  z.object({
    kind: z.literal('grant'),
    expectedIncarnation: incarnationSchema,
    members: membersSchema,
    producer: producerGrantSchema.nullable(),
    /** Set `min-replicas-to-write` only once enough slaves are attached, or after a short wait. */
    awaitsJoiner: z.literal(true).optional(),
  }),
  /** Makes the server follow `masterAddress`, logging in there as this replica's own replication user. */
  z.object({
    kind: z.literal('attach'),
    expectedIncarnation: incarnationSchema,
    masterAddress: anyAddressSchema,
  }),
  /** Reads the server's identity, and changes nothing. `isRequested`: an operator asked, so the operator's login may be sent. */
  z.object({ kind: z.literal('identify'), isRequested: z.boolean() }),
  /**
   * Takes control of the identified process by creating this replica's ACL users on it. Unless `keepsRole` is set, the
   * server is also fenced, and its file made to boot it fenced. If an operator asked, the logins of `formerNames` are
   * tried too.
   */
  z.object({
    kind: z.literal('take'),
    expectedIncarnation: incarnationSchema,
    keepsRole: z.boolean(),
    isRequested: z.boolean(),
    formerNames: z.array(replicaRefSchema).max(LIMITS.replicasPerGroup),
  }),
  /** Pauses writes for a planned move, until `resumeWrites` or for at most `forMs`. */
  z.object({ kind: z.literal('pauseWrites'), forMs: millisecondsSchema }),
  z.object({ kind: z.literal('resumeWrites') }),
  /** Checks whether the server can be adopted. It changes nothing, except as `proveWritable` and `carry` say. */
  z.object({
    kind: z.literal('inspect'),
    /** Rewrite an unprepared configuration file with the running settings. Nothing else shows whether it is writable. */
    proveWritable: z.boolean().exactOptional(),
    /** On a managed Redis server: read only its report, and the version of the sync set whose producers it admits. */
    readGrant: z.literal(true).optional(),
    /** The servers of the inspected server's group, which it must be able to follow. */
    servers: z.array(declaredServerSchema).max(LIMITS.replicasPerGroup).optional(),
    /** Settings and users of the master to apply to the server first, in memory, because an operator asked for that. */
    carry: carrySchema.optional(),
  }),
  /**
   * Applies the settings and users in `carry` to a managed server, in memory. Then reads its profile, including the
   * settings `names`.
   */
  z.object({
    kind: z.literal('align'),
    expectedIncarnation: incarnationSchema,
    carry: carrySchema.nullable(),
    names: z.array(z.string()).max(LIMITS.serverSettingsAtOnce),
  }),
  /** Checks the settings that the group's guarantees rely on, and corrects wrong ones in memory. */
  z.object({
    kind: z.literal('check'),
    expectedIncarnation: incarnationSchema,
    /** The slaves and producers that the master last confirmed it admits; null for any other server. */
    master: z.object({ members: membersSchema, producer: producerGrantSchema }).nullable(),
    /** Rewrite a slave's configuration file, in the same way as at its adoption. */
    writeFile: z.boolean(),
    /**
     * A `group align` that is not yet in the server's configuration file. `missed`: its settings that the running
     * server lacks too.
     */
    alignment: z.object({ id: z.string(), missed: settingValuesSchema }).optional(),
  }),
  /**
   * Saves an old master's unreplicated writes to a file on the acting node: everything on `lineage` beyond `cut`, the offset
   * at which `epoch` began. The server takes no writes from then on. The action is bounded in bytes and time.
   */
  z.object({
    kind: z.literal('keepTail'),
    expectedIncarnation: incarnationSchema,
    lineage: lineageSchema,
    cut: z.bigint(),
    epoch: epochSchema,
  }),
  /** Returns the server to its operator as an ordinary one, without pollux's grants and users. */
  z.object({ kind: z.literal('release'), order: releaseOrderSchema.optional() }),
  ...FILE_ACTION_SCHEMAS,
]);
export type ControlAction = Message<typeof controlActionSchema>;

/** A list of problems or warnings, each with a stable code and a sentence. */
const remarksSchema = z.array(z.object({ code: z.string(), message: z.string() }));

/** The result of preflight on one server. */
const inspectionSchema = z.object({
  report: serverReportSchema,
  version: z.string(),
  profile: serverProfileSchema.optional(),
  /** Path of the server's configuration file; null when it was started without one. */
  configFile: z.string().nullable(),
  /** The file already boots the server fenced, and declares pollux's permanent users. */
  prepared: z.boolean(),
  /** The original configuration, which a release restores. Only for a server that pollux has not changed yet. */
  asFound: serverAsFoundSchema.optional(),
  keys: z.bigint(),
  audience: audienceSchema.optional(),
  persistence: z.enum(['none', 'rdb', 'aof', 'both']),
  watchedBySentinel: z.boolean(),
  /** The reasons why the server cannot be adopted. Empty if it can. */
  problems: remarksSchema,
  /** Facts that the operator should know, but that do not prevent the adoption. */
  warnings: remarksSchema.optional(),
  /** The changes that an adoption would make, one a line, in order. */
  changes: z.array(z.string()),
});
export type ServerInspection = Message<typeof inspectionSchema>;

/** A setting or user of a server that differs from what pollux expects. */
const findingSchema = z.object({
  what: z.string(),
  expected: z.string(),
  found: z.string(),
  /** Whether the check has repaired the difference, in memory. */
  mended: z.boolean(),
  advice: z.string(),
});
export type SettingDeviation = Message<typeof findingSchema>;

const serverCheckSchema = z.object({
  profile: serverProfileSchema.optional(),
  findings: z.array(findingSchema).max(LIMITS.findingsPerCheck),
  /** Users with administrative rights, other than pollux's own. The leader decides whether one of them is new. */
  administrators: z.array(z.string()).max(LIMITS.administratorsPerCheck),
  /** The revision of the group's users that was applied before the server was read. Left out if applying it failed. */
  usersRevision: countSchema.optional(),
  /** How often this process was told to change a setting or a user. */
  changeCount: countSchema,
  /** How often this process was asked to rewrite its configuration file. */
  fileWrites: countSchema,
  /** This check rewrote the file. */
  fileWritten: z.boolean(),
});
export type ServerCheck = Message<typeof serverCheckSchema>;

const controlOutcomeSchema = z.discriminatedUnion('kind', [
  ...MAINTENANCE_OUTCOME_SCHEMAS,
  z.object({
    kind: z.literal('done'),
    ...fileOutcomeSchema.shape,
    report: serverReportSchema.nullable(),
    syncSetVersion: countSchema.optional(),
    /** The settings that a promotion has changed. */
    inherited: settingValuesSchema.optional(),
  }),
  z.object({ kind: z.literal('identified'), identity: serverIdentitySchema }),
  z.object({ kind: z.literal('inspected'), inspection: inspectionSchema }),
  z.object({ kind: z.literal('profiled'), profile: serverProfileSchema }),
  z.object({ kind: z.literal('checked'), check: serverCheckSchema }),
  z.object({ kind: z.literal('tailKept'), tail: keptTailSchema }),
  z.object({
    kind: z.literal('failed'),
    /** The process that refused an inspection, if it identified itself. */
    incarnation: incarnationSchema.optional(),
    /**
     * `unreachable`: the action may or may not have been sent. `mismatch`: the server is not the expected one. `refused`: it
     * answered with an error. `superseded`: a newer term or path controls the server.
     */
    reason: z.enum(['unreachable', 'mismatch', 'refused', 'superseded']),
    detail: z.string(),
  }),
]);
export type ControlOutcome = Message<typeof controlOutcomeSchema>;

export const controlRequestSchema = z.object({
  /** The id of this request, which its result repeats. */
  steerId: countSchema,
  term: termSchema,
  /**
   * Numbers the paths by which the leader has reached the server in its term, directly or through another node. A higher
   * number cancels the actions still in flight on earlier paths, however long a node or the network delays them.
   */
  path: countSchema,
  target: controlTargetSchema.extend({ accounts: accountsSchema }),
  action: controlActionSchema,
});
export type ControlRequest = Message<typeof controlRequestSchema>;

export const controlResultSchema = z.object({
  steerId: countSchema,
  term: termSchema,
  ref: replicaRefSchema,
  outcome: controlOutcomeSchema,
});
export type ControlResult = Message<typeof controlResultSchema>;

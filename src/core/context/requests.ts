/**
 * What listeners ask of a node. A listener validates and translates; the answer is a value, a refusal included.
 * Reads that any node answers from its applied state do not pass here: a listener reads them from NodeApi.state().
 */

import type { ServerReport } from '../detection/evidence.ts';
import type {
  ClusterName,
  Epoch,
  GroupKey,
  GroupName,
  ReplicaId,
  SiteName,
} from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type RefusalCode, type Result, refused } from '../primitives/refusal.ts';
import type { SurvivalRow } from '../promotion/predict.ts';
import type { Inspection } from '../promotion/control.ts';
import type { Command } from '../state/command.ts';
import type { TakeoverTerms } from '../state/groups/from-sentinels.ts';
import type { ReplicaAdd, ReplicaOrder } from '../state/groups/server-changes.ts';
import { SERVER_NOTES_LEVEL, type SettingValues } from '../state/groups/server-notes-state.ts';
import type { RotationTerms } from '../state/rotations/report-state.ts';
import type { DrillKind } from '../state/site-moves/drill-state.ts';
import type { SessionReply, SessionRequest, MaintenanceRequest } from './session-requests.ts';

/**
 * What brokers and operators ask of a broker set that only a leader can judge, because it takes evidence. Answered with
 * `applied` once the state of the node that was asked shows the outcome.
 */
export type BrokerSetRequest =
  | {
      readonly kind: 'electMaster';
      readonly cluster: ClusterName;
      readonly name: GroupName;
      /** Who asks, or who is wanted (`designated`); null: whoever is fit. */
      readonly brokerId: number | null;
      /** Wanted by an operator; else a broker asks for itself. */
      readonly designated: boolean;
      /** Accepts the loss of messages that only members of the sync state set hold. */
      readonly unsafe: boolean;
      readonly by: string;
    }
  /** By the master, which is the author of its sync state set. */
  | {
      readonly kind: 'alterSyncStateSet';
      readonly cluster: ClusterName;
      readonly name: GroupName;
      readonly masterBrokerId: number;
      readonly masterEpoch: number;
      readonly syncStateSet: readonly number[];
      /** The one that it goes on from. */
      readonly syncStateSetEpoch: number;
    };

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** What no other node could read is not asked of one: numbers and lists are those that brokers wrote. */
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

/** What is declared of a group: all of its command but what the leader adds. */
export type GroupDeclaration = Omit<
  Extract<Command, { type: 'group.add' }>,
  'type' | 'key' | 'capabilities' | 'users' | 'recordId' | 'by' | 'wallMs'
>;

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
    /** Null when it did not answer; `error` says why. */
    readonly inspection: Inspection | null;
    readonly error: string | null;
  }[];
  readonly problems: readonly PlanFinding[];
  /** What an operator should know, and what refuses nothing. A leader of an older release sends none. */
  readonly warnings?: readonly PlanFinding[];
  readonly survives: readonly SurvivalRow[];
  readonly waitCount: number;
};

export type AlignmentPlan = {
  readonly master: ReplicaId;
  readonly servers: readonly {
    readonly replica: ReplicaId;
    readonly changes: readonly string[];
    /** Differences that aligning does not repair, each with its remedy. */
    readonly left: readonly string[];
    /** Why it could not be read. */
    readonly error: string | null;
  }[];
};

/** What a self-registering broker says of itself. The reply may be held open up to `holdMs`. */
export type Heartbeat = {
  readonly group: GroupKey;
  readonly replica: ReplicaId;
  readonly report: ServerReport;
  /** Newest order that the broker has carried out; the reply is held while there is nothing newer. */
  readonly ordersSeen: string | null;
  readonly holdMs: number;
};

export type HeartbeatOrders = {
  /** Opaque; the broker repeats it as `ordersSeen` once it acts accordingly. */
  readonly orders: string;
  readonly role: 'master' | 'slave' | 'fenced';
  readonly epoch: Epoch;
  readonly follow: { readonly replica: ReplicaId; readonly address: string } | null;
  /** Replicas whose replication this master has to accept; empty for others. */
  readonly accept: readonly ReplicaId[];
  readonly nextHeartbeatMs: number;
};

/** Whether the write policy could be met by the members that are left. */
export type PolicyOutlook = {
  /** `degraded` and `blocked`: the members left cannot meet the policy, and `onShortage` says what then happens. */
  readonly state: 'met' | 'degraded' | 'blocked';
  /** Acknowledgements that a producer would wait for; null while nothing can be acknowledged. */
  readonly waitCount: number | null;
  readonly detail: string;
};

type Place = { readonly replica: ReplicaId; readonly site: SiteName };

export type DrillPlanRow = {
  readonly group: GroupKey;
  readonly isBrokerSet?: true;
  readonly from: Place;
  /** Null: it could not be moved at this moment, and `problem` says why. */
  readonly move: {
    readonly to: Place;
    readonly lagBytes: bigint;
    readonly why: string;
    readonly after: PolicyOutlook;
    readonly withoutOldIdc: PolicyOutlook | null;
  } | null;
  readonly problem: { readonly code: RefusalCode; readonly message: string } | null;
  /** What a return would wait for before it begins this group: health, a stop, a cool-down. Null: nothing. */
  readonly waitsFor: string | null;
};

export type DrillPreview = { readonly rows: readonly DrillPlanRow[]; readonly leftOff: number };

/** What a forced failover would do now. `contract/forced-failover.ts` explains the fields. */
export type FailoverPlan = {
  readonly kind: 'failoverPlan';
  readonly chosen: ReplicaId | null;
  readonly detail: string;
  readonly retained: readonly ReplicaId[];
  readonly blocked: boolean;
  readonly servers: readonly (Place & {
    readonly membership: string;
    readonly holds: {
      readonly restarted: boolean;
      readonly offset: string;
      readonly keys: number | null;
      readonly appendOnlyBytes: number | null;
      readonly lastSave: string | null;
    } | null;
    readonly cost: string;
  })[];
};

export type ClientRequest =
  /** One command, judged by its own rule when it is applied. `untilApplied`: answered once it is applied here, too. */
  | { readonly type: 'propose'; readonly command: Command; readonly untilApplied?: boolean | undefined }
  /**
   * Answered once this node's state is at least as new as the moment of asking. `isLeaseEnough`: a follower asks how old its
   * own state is, and a leader within its lease answers without asking a majority. Leaders that do not know the field ask one.
   */
  | { readonly type: 'readBarrier'; readonly isLeaseEnough?: true }
  /** Preflight, then (unless planOnly) commit; answered when committed, adoption goes on by itself. */
  | {
      readonly type: 'addGroup';
      readonly declaration: GroupDeclaration;
      readonly planOnly: boolean;
      /** Of a plan: files are proven writable too, where nothing but a Sentinel stands against the group. */
      readonly proveWritable?: boolean | undefined;
      readonly alignSettings?: boolean | undefined;
      readonly by: string;
    }
  /** Forced move. `unsafe` accepts the loss of what cannot be proven to be held. */
  | {
      readonly type: 'failover';
      readonly group: GroupKey;
      readonly to: ReplicaId | null;
      readonly unsafe: boolean;
      readonly by: string;
      /** Why; kept in the history. */
      readonly note?: string | undefined;
    }
  | {
      readonly type: 'failoverPlan';
      readonly group: GroupKey;
      readonly to: ReplicaId | null;
      readonly unsafe: boolean;
    }
  /** Planned zero-loss move; `planOnly` says what would happen. */
  | {
      readonly type: 'switchover';
      readonly group: GroupKey;
      readonly to: ReplicaId | null;
      readonly planOnly: boolean;
      readonly by: string;
    }
  /** Takes the server at a replica's address. `unsafe` accepts the loss of keys that are not proven to be the group's. */
  | {
      readonly type: 'takeReplica';
      readonly group: GroupKey;
      readonly replica: ReplicaId;
      readonly planOnly: boolean;
      readonly unsafe: boolean;
      readonly by: string;
    }
  /** Preflight, then (unless planOnly) commit; the change goes on by itself. */
  | {
      readonly type: 'addReplica';
      readonly group: GroupKey;
      readonly server: ReplicaAdd['server'];
      readonly replaces: ReplicaId | null;
      readonly alignSettings: boolean;
      readonly planOnly: boolean;
      readonly by: string;
    }
  | {
      readonly type: 'orderReplica';
      readonly group: GroupKey;
      readonly replica: ReplicaId;
      readonly order: ReplicaOrder['order'];
      readonly planOnly: boolean;
      readonly by: string;
    }
  /** What an evacuation or a return would do; begun by the command drill.begin. */
  | {
      readonly type: 'drillPlan';
      readonly kind: DrillKind;
      readonly idc: SiteName;
      readonly groups: readonly GroupKey[] | null;
    }
  /** What only a leader knows of the plan of a rotation. */
  | { readonly type: 'rotationPlan'; readonly terms: RotationTerms }
  /** Ends watch-only by the ordinary adoption: preflight, then (unless planOnly) commit. */
  | {
      readonly type: 'takeGroup';
      readonly group: GroupKey;
      readonly terms?: TakeoverTerms | undefined;
      /** Null: the master that is seen to epoch. */
      readonly preferredMaster: ReplicaId | null;
      readonly planOnly: boolean;
      readonly proveWritable?: boolean | undefined;
      readonly alignSettings?: boolean | undefined;
      readonly by: string;
    }
  /** Sets `set` on all servers, or on `replica` alone, and gives them what the master has. */
  | {
      readonly type: 'alignGroup';
      readonly group: GroupKey;
      readonly set: SettingValues;
      readonly replica: ReplicaId | null;
      readonly unsafe: boolean;
      readonly planOnly: boolean;
      readonly by: string;
    }
  | { readonly type: 'removeGroup'; readonly group: GroupKey; readonly by: string }
  /** Whether a promotion could be proven lossless if the master died now. */
  | { readonly type: 'assess'; readonly group: GroupKey }
  | { readonly type: 'heartbeat'; readonly heartbeat: Heartbeat }
  | { readonly type: 'brokerSet'; readonly request: BrokerSetRequest }
  | SessionRequest
  | MaintenanceRequest;

export type ReplyValue =
  | { readonly kind: 'committed'; readonly index: number }
  | { readonly kind: 'current'; readonly index: number }
  /** The state of the node that was asked shows it. `changed` false: everything was as asked already. */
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
  /** The rows of all its evacuations, and what its guards would find now. */
  | ({ readonly kind: 'rotationPlan'; readonly findings: readonly string[] } & DrillPreview)
  /** `detail` says what is missing; it means nothing where the promotion is provable. */
  | { readonly kind: 'assessment'; readonly provable: boolean; readonly detail: string }
  | { readonly kind: 'orders'; readonly orders: HeartbeatOrders }
  | SessionReply;

export type ClientReply = Result<ReplyValue>;

/** A leader of an older release would ignore `alignSettings`, and end the connection over `alignGroup`. */
export function checkAlignmentLevel(request: ClientRequest, featureLevel: number): Result<null> {
  const aligns =
    request.type === 'alignGroup' || ('alignSettings' in request && request.alignSettings === true);
  if (!aligns || featureLevel >= SERVER_NOTES_LEVEL) return accepted(null);
  const why =
    'The tier aligns no servers before its upgrade is finished: run `pollux tier upgrade finish`, then try again.';
  return refused('upgradeUnfinished', why);
}
